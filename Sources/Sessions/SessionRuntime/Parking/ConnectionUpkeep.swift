import ClusterModel
import SessionMachine

protocol PausableSession: AnyObject {
    var isBetweenRequests: Bool { get }
    var lastActiveAtMs: Int { get }
    /// A paused session's next request waits, as for an earlier request.
    func setPaused(_ isPaused: Bool)
}

/// Takes away or replaces a session's connection between two of its requests.
final class ConnectionUpkeep {
    private let scope: SessionScope
    private let executor: LocalExecutor
    private weak var session: (any PausableSession)?
    /// Whether the session needs another connection, in order to get a new default.
    private(set) var isOutdated: Bool = false

    init(_ scope: SessionScope, _ executor: LocalExecutor, _ session: any PausableSession) {
        self.scope = scope
        self.executor = executor
        self.session = session
    }

    var lastActiveAtMs: Int { session?.lastActiveAtMs ?? 0 }
    private var isBetweenRequests: Bool { session?.isBetweenRequests == true }

    /// A session of a slave's own port reads there and writes on the master, and both its connections must have the
    /// same global values.
    func globalsChanged() {
        if !scope.state.isBoundToMaster, scope.environment.role == .slave || scope.state.isForwarded { renew() }
    }

    func databaseChanged() { if isBetweenRequests { executor.connection.dropIfUnusable() } }
    func releasePrivilegedConnection() { executor.privilegedConnections?.releaseConditions() }

    /// Parks the session as soon as its state allows that.
    func renew() {
        isOutdated = true
        if isBetweenRequests { _ = renewIfOutdated() }
    }

    /// Call this before each request. Returns whether the session has been paused.
    func renewIfOutdated() -> Bool {
        guard isOutdated else { return false }
        isOutdated = executor.connection.owned != nil
        guard executor.parkingCost != nil else { return false }
        park {}
        return true
    }

    /// Returns nil unless the session can be parked now, and has had its connection since that time.
    func parkingCost(ifOwnerSinceMs sinceMs: Int) -> SessionParking.Cost? {
        isBetweenRequests && executor.connection.ownedSinceMs <= sinceMs ? executor.parkingCost : nil
    }

    /// `done` is not called if the session ends first.
    func park(done: @escaping () -> Void) {
        session?.setPaused(true)
        executor.parking.park { [self] in
            session?.setPaused(false)
            done()
        }
    }
}
