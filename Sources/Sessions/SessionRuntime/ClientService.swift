import Authentication
package import ClusterModel
package import EventLoop
import MariaDBConnector
import NodeConfig
import NodeLogging
import PeerProtocol
import TLS

/// Manages the sessions of one event loop: admits them, disconnects idle and stalled ones, and drains them at shutdown.
package final class ClientService {
    private static let sweepIntervalMs = 1000
    private static let claimPollMs: Int = 3
    /// Clients of one address that have not logged in may hold at most `limits.connectionsMax` divided by this many
    /// slots.
    private static let anonymousPerHostDivisor = 4
    /// A client that reads nothing of its replies for this long is disconnected, as with MariaDB's `net_write_timeout`.
    private static let unreadReplyTimeoutMs = 60_000

    package let environment: SessionEnvironment
    package private(set) var sessions: [UInt64: ClientSession] = [:]
    /// Connections that found no free client slot. They are held until their first line shows whether they come from
    /// another node.
    package let unidentifiedConnections: PreAuthConnectionLimiter
    /// HTTP connections have their own limit and take no client slot.
    package let httpConnections: PreAuthConnectionLimiter
    /// On a gateway: the number of connections that wait for its first master, and have no session yet.
    package var waitingConnectionCount: Int = 0
    let idleFrontEnds: IdleFrontEnds
    private(set) lazy var activityProbe: ActivityProbe = ActivityProbe(environment)
    private lazy var evictions: LoopMailbox<ClientSlots.Eviction> = LoopMailbox(environment.loop) { [weak self] in
        switch $0 {
        case .forNewClient(let number): self?.evictForNewClient(number)
        case .forHostLimit(let number): self?.evictForHostLimit(number)
        }
    }
    private lazy var reclaimer: ConnectionReclaimer = ConnectionReclaimer(environment) { [weak self] in
        self?.sessions[$0]?.upkeep
    }
    private var onAllSessionsEnded: (() -> Void)?

    init(_ environment: SessionEnvironment) {
        self.environment = environment
        idleFrontEnds = IdleFrontEnds(environment)
        unidentifiedConnections = PreAuthConnectionLimiter(
            environment.loop,
            milliseconds: PreAuthConnectionLimiter.authTimeoutMs
        )
        httpConnections = PreAuthConnectionLimiter(environment.loop, milliseconds: Authenticator.loginTimeoutMs)
        environment.pool.onSlotShortage = { [weak self] in self?.reclaimer.shortageBegan() }
        environment.privilegedPool.onSlotShortage = { [weak self] in
            environment.loop.after(milliseconds: 0) {
                self?.sessions.values.forEach { $0.upkeep.releasePrivilegedConnection() }
            }
        }
        scheduleSweep()
    }

    private var slots: ClientSlots { environment.sharedState.slots }
    private var limits: LimitSettings { environment.settings.limits }

    // MARK: Admission

    package var hasFreeSlot: Bool { slots.clientCount < limits.connectionsMax }

    /// Each loop has an equal share of the limit.
    package var hasRoomToWait: Bool { waitingConnectionCount * slots.loopCount < limits.connectionsMax }

    /// The error for a client that is turned away.
    package func admissionError(_ shortage: ResourceShortages.Kind) -> ReplyError {
        let message =
            shortage == .descriptors
            ? "this node has no descriptor left for clients; try again later, or raise its open-files limit"
            : "this node serves \(slots.clientCount) clients already (limits.connectionsMax); try again later"
        return ReplyError(.tooManyConnections, message)
    }

    /// Creates a session that has no slot until `serve` is called.
    package func newSession(_ client: any FrontEnd, _ replies: any ReplySink) -> ClientSession {
        ClientSession(environment, client, replies) { [self] in removeSession(session: $0) }
    }

    package func serve(_ session: ClientSession) {
        sessions[session.identity.clientNumber] = session
        slots.acquireSlot(
            session.identity.maySendRequests ? nil : makeAnonymousEntry(session),
            anonymousPerHostMax: max(1, anonymousPerHostMax)
        )
    }

    /// Answers a `.forwarded` or `.gateway-session` greeting. If the session is accepted, the channel has another
    /// handler from now on.
    package func acceptForwarding(
        of session: ClientSession,
        from origin: ForwardingOrigin,
        version: Int,
        over channel: Channel
    ) {
        do throws(ReplyError) { try session.admit(origin, version: version, over: channel) } catch {
            return session.answer(error)
        }
        session.answer(ForwardingGreeting.acceptanceReply(environment.node))
        guard channel.isOpen else { return }
        let replies: ForwardedReplies = ForwardedReplies(channel)
        let frontEnd: ForwardedFrontEnd = ForwardedFrontEnd(channel, from: origin, self, session, replies)
        session.beginForwarding(to: replies, through: frontEnd)
        channel.replaceHandler(to: frontEnd)
    }

    /// Disconnects the client that has been connected longest without logging in, on whichever loop it is.
    package func evictAnonymousClient() { slots.takeOldestAnonymous()?.evictForNewClient() }

    private var anonymousPerHostMax: Int { limits.connectionsMax / Self.anonymousPerHostDivisor }

    private func makeAnonymousEntry(_ session: ClientSession) -> ClientSlots.AnonymousClient {
        ClientSlots.AnonymousClient(
            session: session.identity.clientNumber,
            host: session.identity.host,
            evictions: evictions
        )
    }

    private func evictForNewClient(_ number: UInt64) {
        guard let session = sessions[number], !session.identity.maySendRequests,
            session.isIdle || session.identity.isLoggingIn
        else {
            return evictAnonymousClient()
        }
        session.disconnect(with: admissionError(.clientSlots))
    }

    private func evictForHostLimit(_ number: UInt64) {
        guard let session = sessions[number], !session.identity.maySendRequests else { return }
        // A client whose login waits for the database is evicted only when all slots are taken.
        guard !session.identity.isLoggingIn else { return slots.cancelEviction(makeAnonymousEntry(session)) }
        let message =
            """
            more than \(anonymousPerHostMax) connections of your address have not logged in; log in at once, or \
            connect later
            """
        session.disconnect(with: ReplyError(.tooManyConnections, message))
    }

    private func removeSession(session number: UInt64) {
        guard sessions.removeValue(forKey: number) != nil else { return }
        slots.releaseSlot(number)
        if sessions.isEmpty { onAllSessionsEnded.take()?() }
    }

    // MARK: Events from the node

    func use(_ database: ClientDatabase) {
        let old = environment.defaults
        let new = database.defaults
        if !old.isLoadedFromDatabase {
            // Drivers that logged in before the database was up were given status flags that have turned out wrong.
            if new.statusFlags != old.statusFlags {
                for session in Array(sessions.values) where session.isDriver { session.close() }
            }
        } else if new.sqlMode != old.sqlMode {
            for session in sessions.values { session.preserveSQLMode(sqlMode: old.sqlMode) }
        }
        let hasNewLimit: Bool = database.statementMsMax != environment.database?.statementMsMax
        environment.use(database)
        for session in Array(sessions.values) {
            session.upkeep.databaseChanged()
            if hasNewLimit { session.upkeep.renew() }
        }
    }

    /// Notifies every session. A session forwarded by a slave learns of the change only with its next statement, which
    /// the slave can redirect.
    package func masterChanged() { for session in Array(sessions.values) { session.masterChanged() } }

    /// On a gateway: ends the requests that wait for a silent master. Idle sessions keep their connections, because the
    /// master may return.
    package func masterFellSilent() {
        for session in Array(sessions.values) where !session.isIdle || session.identity.isLoggingIn {
            session.masterChanged()
        }
    }

    /// The master may have ended this process's sessions for its silence.
    package func forfeitLocks() { for session in sessions.values { session.forfeitLocks() } }

    /// Calls `done` once no session is still claiming locks on the new master, or after a time in which that master has
    /// certainly stopped waiting.
    func whenClaimsSettled(_ done: @escaping () -> Void) {
        let untilMs: Int = EventLoop.nowMs() + environment.masterWaitMs
        func poll(_ claimants: [ClientSession]) {
            let left: [ClientSession] = claimants.filter { $0.continueClaim() }
            guard !left.isEmpty, EventLoop.nowMs() < untilMs else { return done() }
            environment.loop.after(milliseconds: Self.claimPollMs) { poll(left) }
        }
        poll(Array(sessions.values))
    }

    package func globalsChanged() { for session in Array(sessions.values) { session.upkeep.globalsChanged() } }

    package func closeMasterConnections() { for session in Array(sessions.values) { session.closeMasterConnection() } }

    /// Closes the sessions of a slave that may be frozen or gone, so that their locks are released.
    package func slaveFellSilent(_ id: NodeID) {
        for session in Array(sessions.values) where session.forwardingSlave == id { session.close() }
    }

    package func closeSessions(ofGateways instances: Set<String>) {
        for session in Array(sessions.values) where session.gateway.map({ instances.contains($0.instance) }) == true {
            session.close()
        }
    }

    /// Closes the sessions that have been idle for this long, and have no open transaction.
    package func closeSessions(idleForMs idleMs: Int) {
        let nowMs: Int = EventLoop.nowMs()
        for session in Array(sessions.values)
        where session.isIdle && !session.isInTransaction && !session.identity.isLoggingIn {
            if nowMs - session.lastActiveAtMs >= idleMs { session.closeForStop() }
        }
    }

    package func closeAllSessions() { for session in Array(sessions.values) { session.close() } }

    /// On a gateway: applies the variables with which the master's sessions begin.
    package func useMastersDefaults(_ variables: [String: String]) {
        use(
            ClientDatabase(
                target: nil,
                defaults: SessionDefaults(variables: variables),
                administratorAccount: nil,
                grantingAccount: nil
            )
        )
    }

    func activeWork(endingReadersAfterMs idleMs: Int, holdsReplayable: Bool) -> [ActiveWork] {
        Array(sessions.values).compactMap {
            $0.activeWork(endingReaderAfterMs: idleMs, holdsReplayable: holdsReplayable)
        }
    }

    func perform(_ kill: SessionKill) -> SessionKill.Outcome {
        guard let session = sessions.values.first(where: { $0.connectionID == kill.targetConnectionID }) else {
            return .unknown
        }
        if let user = kill.restrictedToUser, session.identity.account?.user.utf8.elementsEqual(user.utf8) != true {
            return .foreign
        }
        if kill.killsQueryOnly { session.interrupt() } else { session.kill() }
        return .done
    }

    // MARK: Timers

    private func scheduleSweep() {
        let beganNs = EventLoop.nowNanoseconds()
        environment.loop.after(milliseconds: Self.sweepIntervalMs) { [self] in
            environment.meter.add(
                delayUs: max(0, Int(EventLoop.nowNanoseconds() - beganNs) / 1000 - Self.sweepIntervalMs * 1000)
            )
            for session in Array(sessions.values) { disconnectIfExpired(session) }
            if environment.sharedState.outputBudget.isExhausted { environment.reportShortage(of: .replyMemory) }
            idleFrontEnds.sweep()
            environment.masterConnections.sweep()
            scheduleSweep()
        }
    }

    private func disconnectIfExpired(_ session: ClientSession) {
        let identity = session.identity
        let nowMs = EventLoop.nowMs()
        let idleMs = limits.idleTimeoutMs
        session.closeIfNamedLocksLost()
        if session.isRunningStatement { environment.meter.statementIsRunning() }
        // A login that waits for the database has its own time limit.
        if identity.isLoginOverdue, !identity.isLoggingIn { session.disconnect(with: .loginTimedOut) }
        if let sinceMs = session.client?.repliesUnreadSinceMs, nowMs - sinceMs > Self.unreadReplyTimeoutMs {
            environment.log.warning(
                "disconnected a client that did not read its reply",
                ["ms": "\(Self.unreadReplyTimeoutMs)"]
            )
            session.close()
        }
        if environment.sharedState.encryption.isCertificateRevoked(session.client?.transport) {
            environment.log.logAndAudit(
                "a client was disconnected whose certificate counts no more",
                ["who": identity.auditName]
            )
            session.close()
        }
        if session.hasExceededServerIdleLimit { session.client?.closeWhenSent() }
        let isWaitingForRequest: Bool =
            identity.isConnected && session.isIdle && !identity.isLoggingIn && !session.readsBinlog
        if idleMs > 0, isWaitingForRequest, nowMs - session.lastActiveAtMs > idleMs {
            session.disconnect(
                with: ReplyError(.idleTimeout, "no request came for \(idleMs) ms (limits.idleMs); connect again")
            )
        }
    }

    /// Lets running requests finish within `shutdown.drainMs`, and calls `done` once all clients are gone.
    func drain(_ done: @escaping () -> Void) {
        onAllSessionsEnded = done
        for session in Array(sessions.values) where session.isIdle { session.closeForStop() }
        if sessions.isEmpty { return onAllSessionsEnded.take()?() ?? () }
        environment.loop.after(milliseconds: environment.settings.shutdown.drainTimeoutMs) { [self] in
            guard !sessions.isEmpty else { return }
            environment.log.warning("abandoning the requests that are still running", ["clients": "\(sessions.count)"])
            for session in Array(sessions.values) { session.close() }
        }
    }
}
