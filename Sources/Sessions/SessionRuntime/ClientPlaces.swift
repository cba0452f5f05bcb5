import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import TLS
package import TextProtocol

/// How many clients there is room for, whatever protocol they speak, and who holds a place for nothing.
extension ClientService {
    /// Time to log in, where clients have accounts, whatever is sent meanwhile.
    package static let loginMs = 10_000
    /// One address may hold this part of the places without having logged in.
    static let hostsShare = 4

    package var hasPlace: Bool { common.clients < settings.limits.connectionsMax }

    /// Why a client is turned away.
    package func noPlace(for want: Shortages.Kind) -> ReplyError {
        if want == .descriptors {
            return ReplyError(.tooManyConnections, "this node has no descriptor left for clients; try again later, or raise its open-files limit")
        }
        return ReplyError(
            .tooManyConnections, "this node serves \(common.clients) clients already (limits.connectionsMax); try again later")
    }

    /// With all places taken, the client that has not logged in for longest gives way, on whatever loop it is.
    package func giveUpStranger() { common.nextStranger()?.giveUp.call() }

    /// It was the one; where it has logged in or is gone, the next is.
    func giveUp(stranger number: UInt64) {
        guard let session = sessions[number], !session.isAllowed, session.isIdle || session.isLoggingIn else { return giveUpStranger() }
        session.turnOut(noPlace(for: .places))
    }

    /// What the loops have to know of a client that has not logged in.
    func stranger(_ session: ClientSession) -> ClientsInCommon.Stranger {
        let number = session.number
        return ClientsInCommon.Stranger(
            session: number, host: session.host,
            giveUp: loop.callback { [weak self] in self?.giveUp(stranger: number) },
            leave: loop.callback { [weak self] in self?.turnOut(stranger: number) })
    }

    func turnOut(stranger number: UInt64) {
        guard let session = sessions[number], !session.isAllowed else { return }
        // It has said who it is, and waits for the database: it gives way where all places are taken, as others do.
        guard !session.isLoggingIn else { return common.keep(stranger(session)) }
        let most = settings.limits.connectionsMax / Self.hostsShare
        session.turnOut(
            ReplyError(.tooManyConnections, "more than \(most) connections of your address have not logged in; log in at once, or connect later"))
    }

    /// Ends what holds a place for nothing.
    func sweep() {
        sweepStrangers()
        sweepUnread()
        sweepRevoked()
        let limit = settings.limits.idleMs
        guard limit > 0 else { return }
        let old = EventLoop.nowMs() - limit
        for session in Array(sessions.values) where session.isIdle && !session.isReplica && session.lastActiveMs < old {
            session.turnOut(ReplyError(.idleTimeout, "nothing was asked for \(limit) ms (limits.idleMs); connect again"))
        }
    }

    private func sweepRevoked() {
        for session in Array(sessions.values) where common.encryption.hasRevoked(session.client?.transport) {
            log.record("a client was disconnected whose certificate counts no more", ["who": session.who])
            session.client?.close()
        }
    }

    /// Clients that do not say who they are hold a place for a while only.
    private func sweepStrangers() {
        guard settings.authentication == .accounts else { return }
        // A login that waits for the database has limits of its own.
        for session in Array(sessions.values) where session.isOverdue && !session.isLoggingIn { session.turnOut(.noLogin) }
    }
}

extension ReplyError {
    static let noLogin = ReplyError(
        .idleTimeout, "no login came for \(ClientService.loginMs) ms; connect again, and say .auth <user> <password> first")
}

extension ClientSession {
    /// Its time to log in is over.
    var isOverdue: Bool { !isAllowed && EventLoop.nowMs() - unprovenSinceMs > ClientService.loginMs }

    /// Ends it while nothing of it runs, and says why.
    func turnOut(_ error: ReplyError) {
        replies.failed(error)
        client?.closeWhenSent()
    }
}
