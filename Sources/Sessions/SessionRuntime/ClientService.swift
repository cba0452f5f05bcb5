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
    private static let tickMs = 1000
    /// Clients of one address that have not logged in may hold at most `limits.connectionsMax` divided by this many slots.
    private static let anonymousHostShare = 4
    /// A client that reads nothing of its replies for this long is disconnected, as with MariaDB's `net_write_timeout`.
    private static let unreadMs = 60_000

    package let environment: SessionEnvironment
    package private(set) var sessions: [UInt64: ClientSession] = [:]
    /// Connections that found no free client slot. They are held until their first line shows whether they come from another node.
    package let unidentified: PreAuthConnectionLimiter
    /// HTTP connections have their own limit and take no client slot.
    package let httpConnections: PreAuthConnectionLimiter
    private var isReclaiming = false
    private var whenDrained: (() -> Void)?

    init(_ environment: SessionEnvironment) {
        self.environment = environment
        unidentified = PreAuthConnectionLimiter(environment.loop, milliseconds: PreAuthConnectionLimiter.authTimeoutMs)
        httpConnections = PreAuthConnectionLimiter(environment.loop, milliseconds: Authenticator.loginMs)
        environment.pool.lacking = { [weak self] in self?.reclaimConnectionLater() }
        tickLater()
    }

    private var slots: ClientSlots { environment.common.slots }
    private var limits: LimitSettings { environment.settings.limits }

    // MARK: Admission

    package var hasFreeSlot: Bool { slots.count < limits.connectionsMax }

    /// The error for a client that is turned away.
    package func admissionError(_ shortage: ResourceShortages.Kind) -> ReplyError {
        let message =
            shortage == .descriptors
            ? "this node has no descriptor left for clients; try again later, or raise its open-files limit"
            : "this node serves \(slots.count) clients already (limits.connectionsMax); try again later"
        return ReplyError(.tooManyConnections, message)
    }

    /// Creates a session that has no slot until `serve` is called.
    package func newSession(_ client: any FrontEnd, _ replies: any ReplySink) -> ClientSession {
        ClientSession(environment, client, replies) { [self] in ended(session: $0) }
    }

    package func serve(_ session: ClientSession) {
        sessions[session.identity.number] = session
        slots.enter(session.identity.isAllowed ? nil : anonymous(session), anonymousPerHostMax: max(1, anonymousPerHostMax))
    }

    /// Disconnects the client that has been connected longest without logging in, on whichever loop it is.
    package func evictAnonymousClient() { slots.takeOldestAnonymous()?.evictForNewClient.call() }

    private var anonymousPerHostMax: Int { limits.connectionsMax / Self.anonymousHostShare }

    private func anonymous(_ session: ClientSession) -> ClientSlots.Anonymous {
        let (number, loop) = (session.identity.number, environment.loop)
        return ClientSlots.Anonymous(
            session: number, host: session.identity.host, evictForNewClient: loop.callback { [weak self] in self?.evictForNewClient(number) },
            evictForHostLimit: loop.callback { [weak self] in self?.evictForHostLimit(number) })
    }

    private func evictForNewClient(_ number: UInt64) {
        guard let session = sessions[number], !session.identity.isAllowed, session.isIdle || session.identity.isLoggingIn else {
            return evictAnonymousClient()
        }
        session.disconnect(with: admissionError(.places))
    }

    private func evictForHostLimit(_ number: UInt64) {
        guard let session = sessions[number], !session.identity.isAllowed else { return }
        // A client whose login waits for the database is evicted only when all slots are taken.
        guard !session.identity.isLoggingIn else { return slots.keep(anonymous(session)) }
        let message = "more than \(anonymousPerHostMax) connections of your address have not logged in; log in at once, or connect later"
        session.disconnect(with: ReplyError(.tooManyConnections, message))
    }

    private func ended(session number: UInt64) {
        guard sessions.removeValue(forKey: number) != nil else { return }
        slots.leave(number)
        if sessions.isEmpty { whenDrained.take()?() }
    }

    // MARK: Events from the node

    func use(_ database: ClientDatabase) {
        let (old, new) = (environment.defaults, database.defaults)
        if !old.isKnown {
            // Drivers that logged in before the database was up were given status flags that have turned out wrong.
            if new.status != old.status { for session in Array(sessions.values) where session.isDriver { session.close() } }
        } else if new.sqlMode != old.sqlMode {
            for session in sessions.values { session.keep(sqlMode: old.sqlMode) }
        }
        environment.use(database)
    }

    /// Notifies every session. A session forwarded by a slave learns of the change only with its next statement, which the slave can redirect.
    package func masterChanged() { for session in Array(sessions.values) { session.masterChanged() } }

    package func closeMasterConnections() { for session in Array(sessions.values) { session.closeMasterConnection() } }

    /// Closes the sessions of a slave that may be frozen or gone, so that their locks are released.
    package func slaveFellSilent(_ id: NodeID) { for session in Array(sessions.values) where session.forwardingSlave == id { session.close() } }

    /// Returns the database connection IDs of the sessions that are writing or have an open transaction.
    func activeConnections(endingReadersAfterMs idleMs: Int) -> [UInt] {
        sessions.values.compactMap { $0.activeConnection(endingReaderAfterMs: idleMs) }
    }

    func perform(_ kill: SessionKill) -> SessionKill.Outcome {
        guard let session = sessions.values.first(where: { $0.connectionID == kill.number }) else { return .unknown }
        if let user = kill.user, session.identity.account?.user.utf8.elementsEqual(user.utf8) != true { return .foreign }
        if kill.isQuery { session.interrupt() } else { session.close() }
        return .done
    }

    // MARK: Timers

    private func tickLater() {
        let beganNs = EventLoop.now()
        environment.loop.after(milliseconds: Self.tickMs) { [self] in
            environment.meter.add(delayUs: max(0, Int(EventLoop.now() - beganNs) / 1000 - Self.tickMs * 1000))
            for session in Array(sessions.values) { sweep(session) }
            if environment.common.output.isExhausted { environment.reportShortage(of: .replyMemory) }
            environment.lanes.trim()
            tickLater()
        }
    }

    private func sweep(_ session: ClientSession) {
        let (identity, nowMs, idleMs) = (session.identity, EventLoop.nowMs(), limits.idleMs)
        // A login that waits for the database has its own time limit.
        if identity.isOverdue, !identity.isLoggingIn { session.disconnect(with: .loginTimedOut) }
        if let sinceMs = session.client?.stuckSinceMs, nowMs - sinceMs > Self.unreadMs {
            environment.log.warning("disconnected a client that did not read its reply", ["ms": "\(Self.unreadMs)"])
            session.close()
        }
        if environment.common.encryption.hasRevoked(session.client?.transport) {
            environment.log.record("a client was disconnected whose certificate counts no more", ["who": identity.auditName])
            session.close()
        }
        if idleMs > 0, identity.isConnected, session.isIdle, !session.readsBinlog, nowMs - session.lastActiveMs > idleMs {
            session.disconnect(with: ReplyError(.idleTimeout, "no request came for \(idleMs) ms (limits.idleMs); connect again"))
        }
    }

    /// Schedules freeing a pool connection from the longest-idle session that holds one only for its settings or diagnostics.
    private func reclaimConnectionLater() {
        guard !isReclaiming else { return }
        isReclaiming = true
        // The work is deferred because the pool calls this method in the middle of changing its own state.
        environment.loop.after(milliseconds: 0) { [self] in
            isReclaiming = false
            guard environment.pool.isLacking else { return }
            sessions.values.filter(\.canGiveUpConnection).min { $0.lastActiveMs < $1.lastActiveMs }?.giveUpConnection()
        }
    }

    /// Lets running requests finish within `shutdown.drainMs`, and calls `done` once all clients are gone.
    func drain(_ done: @escaping () -> Void) {
        whenDrained = done
        for session in Array(sessions.values) where session.isIdle { session.client?.closeWhenSent() }
        if sessions.isEmpty { return whenDrained.take()?() ?? () }
        environment.loop.after(milliseconds: environment.settings.shutdown.drainMs) { [self] in
            guard !sessions.isEmpty else { return }
            environment.log.warning("abandoning the requests that are still running", ["clients": "\(sessions.count)"])
            for session in Array(sessions.values) { session.close() }
        }
    }
}
