package import EventLoop
import MySQLProtocol

/// A pool of connections to the node's database, shared by sessions that keep no state in them.
///
/// The connections of all accounts and all event loops count against one limit, and no account or loop can exhaust it: see `PoolBudget` and
/// `PoolShares`. While the database is down, callers wait and the pool retries with exponential backoff.
package final class ConnectionPool {
    let loop: EventLoop
    private let queryKiller: QueryKiller
    package var limits: PoolLimits { didSet { budget.connectionsMax = limits.connectionsMax } }
    package let budget: PoolBudget
    /// This pool's index among the pools that share `budget`.
    var poolIndex = 0
    /// Whether this pool has reported to `budget` that its callers are waiting.
    private var hasBlockedWaiters = false
    /// The connection parameters, including the default account. Nil while the database is known to be down.
    var target: DatabaseTarget?
    private var idleConnections = IdleConnections()
    private var queue = PoolQueue() { didSet { reportWaiterCount() } }
    private var reportedWaiterCount = 0
    var pendingLogins: [PendingLogin] = []
    private var lastTicket: UInt64 = 0
    private var lastDatabaseDropMs = 0
    let reconnectBackoff: ReconnectBackoff
    var isClosed = false
    private let sharedPrivilegeGeneration: PrivilegeGeneration
    /// The privilege generation when this pool last checked it.
    var privilegeGeneration: UInt64
    /// Called when privileges have changed. Connections that are currently shared must not run further statements.
    package var onPrivilegesChanged: (() -> Void)?
    /// The budget of the clients' pools, if this is another one. Their idle connections count toward an account's limit too.
    package var clientBudget: PoolBudget?
    /// Called when callers on any loop are waiting and no idle connection can be closed for them. Sessions should release the connections they can.
    package var onSlotShortage: (() -> Void)?
    /// The number of connections that callers hold, on all loops.
    package var inUseCount: Int { budget.inUseCount }
    package var waiterCount: Int { queue.count }
    /// Whether a caller on any loop is waiting for a free connection slot.
    package var hasSlotShortage: Bool { hasBlockedWaiters || budget.isAnyPoolWaiting(except: poolIndex) }

    /// - Parameters:
    ///   - budget: shared with the pools of other loops. If nil, this pool has all connections to itself.
    ///   - rights: the privilege generation, also shared with the other pools.
    package init(_ loop: EventLoop, limits: PoolLimits, budget: PoolBudget? = nil, rights: PrivilegeGeneration = PrivilegeGeneration()) {
        self.loop = loop
        self.limits = limits
        self.budget = budget ?? PoolBudget(connectionsMax: limits.connectionsMax)
        self.sharedPrivilegeGeneration = rights
        privilegeGeneration = rights.value
        queryKiller = QueryKiller(loop)
        reconnectBackoff = ReconnectBackoff(loop)
        poolIndex = self.budget.registerPool(
            look: loop.makeCallback { [weak self] in
                self?.closeIdleOfCrowdedUsers()
                self?.wakeUp()
            })
        scheduleIdleExpiry()
    }

    private func reportWaiterCount() {
        guard queue.count != reportedWaiterCount else { return }
        budget.adjustWaiterCount(queue.count - reportedWaiterCount)
        reportedWaiterCount = queue.count
    }

    /// Sets the target when the database is up, or nil when it is down, and closes the idle connections.
    /// - Parameter administrator: an account that may kill any connection. Pass nil if all connections use the target's account.
    package func use(_ target: DatabaseTarget?, administrator: DatabaseAccount? = nil) {
        self.target = target
        var killer = target
        if let administrator { killer?.account = administrator }
        queryKiller.setTarget(killer)
        closeIdle()
        reconnectBackoff.resetDelay()
        openForWaiters()
    }

    /// Invalidates all open connections because privileges may have changed. Connections in use are closed when they are released.
    package func privilegesChanged() {
        sharedPrivilegeGeneration.increment()
        checkPrivilegeGeneration()
    }

    /// Checks whether privileges have changed, possibly through a statement on another loop.
    package func checkPrivilegeGeneration() {
        let age = sharedPrivilegeGeneration.value
        guard age != privilegeGeneration else { return }
        privilegeGeneration = age
        closeIdle()
        onPrivilegesChanged?()
        openForWaiters()
    }

    // MARK: Acquiring and releasing

    /// Provides a connection of `account` (nil for the default account). Among idle connections, the one with ID `preferred` comes first, then one
    /// that is in `database`. If none is idle, opens one or waits. Returns a ticket for the wait, which is void if `done` has already been called.
    package func acquire(
        account: DatabaseAccount?, database: [UInt8]?, preferred: UInt?,
        done: @escaping (Result<MariaDBConnection, PoolError>) -> Void
    ) -> PoolTicket? {
        guard !isClosed else {
            done(.failure(.closed))
            return nil
        }
        checkPrivilegeGeneration()
        if queue.isEmpty || queue.openingCount == 0, let wanted = account ?? target?.account, mayAcquire(wanted),
            let connection = removeIdle(wanted, database, preferred)
        {
            use(connection)
            done(.success(connection))
            return nil
        }
        guard queue.count < limits.waitersMax else {
            done(.failure(.exhausted(connectionsMax: limits.connectionsMax)))
            return nil
        }
        let ticket = nextTicket()
        let timer = loop.after(milliseconds: limits.waitTimeoutMs) { [weak self] in self?.failWaitingRequest(ticket) }
        queue.add(PoolWaiter(ticket: ticket, account: account, database: database, timer: timer, done: done))
        openForWaiters()
        return ticket
    }

    func nextTicket() -> PoolTicket {
        lastTicket += 1
        return PoolTicket(number: lastTicket)
    }

    /// Cancels the wait without calling its `done`.
    package func cancel(_ ticket: PoolTicket) {
        guard let waiter = queue.remove(ticket) else { return }
        loop.cancel(waiter.timer)
        if hasBlockedWaiters { openForWaiters() }
    }

    /// Whether a connection of `account` (nil for the default) used `database` in the last second. If so, the database exists and is accessible.
    package func wasRecentlyUsed(in database: [UInt8], _ account: DatabaseAccount?) -> Bool {
        checkPrivilegeGeneration()
        let sinceMs = max(EventLoop.nowMs() - Self.recentUseWindowMs, lastDatabaseDropMs)
        return (account ?? target?.account).map { idleConnections.hasRecentlyUsed($0, in: database, sinceMs: sinceMs) } ?? false
    }

    private static let recentUseWindowMs = 1000

    /// Records that a database may have been dropped.
    package func databaseDropped() { lastDatabaseDropMs = EventLoop.nowMs() }

    /// Resets a connection to the state of a newly opened one, while its session continues to hold it.
    package func resetSession(_ connection: MariaDBConnection, done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        connection.target.setupStatements = target?.setupStatements ?? connection.target.setupStatements
        connection.target.account.options.sqlMode = nil
        connection.resetSession(done: done)
    }

    /// Returns a connection to the pool. The connection must hold no session state.
    package func release(_ connection: MariaDBConnection) { addToPool(connection) }

    /// Whether the connection was opened for the current endpoint, node role and privilege generation.
    package func isCurrent(_ connection: MariaDBConnection) -> Bool {
        connection.isOpen && connection.login.privilegeGeneration == privilegeGeneration && connection.target.endpoint == target?.endpoint
            && connection.target.setupStatements == target?.setupStatements
    }

    /// - Parameter isNew: the connection was just opened for a waiter of this pool. That waiter gets it even if other pools are waiting by now.
    private func addToPool(_ connection: MariaDBConnection, isNew: Bool = false) {
        checkPrivilegeGeneration()
        markNotInUse(connection)
        let hasLostLimit: Bool = connection.login.hasHourlyLimit && connection.resetCount > 0
        // The node's role, and with it the setup statements, may have changed since the connection was opened.
        guard connection.isIdle, !isClosed, isCurrent(connection), !hasLostLimit, let target else {
            close(connection)
            return openForWaiters()
        }
        if let waiter = queue.waiters.first(where: { matches(connection, $0, target) }), isNew || mayAcquire(connection.target.account) {
            // An earlier login request needs this slot for a connection of its own.
            guard pendingLogins.first.map({ $0.ticket.number > waiter.ticket.number }) ?? true || budget.availableCount > 1 else {
                close(connection)
                return openForWaiters()
            }
            assign(connection, to: waiter)
        } else if budget.isAnyPoolWaiting(except: poolIndex) {
            close(connection)
            openForWaiters()
        } else {
            connection.onLostWhileIdle = { [weak self, unowned connection] in
                self?.idleConnections.remove(connection)
                self?.budget.releaseSlot()
            }
            idleConnections.add(connection)
            openForWaiters()
        }
    }

    /// Closes a connection that cannot be reused and frees its slot.
    package func discard(_ connection: MariaDBConnection) {
        markNotInUse(connection)
        close(connection)
        openForWaiters()
    }

    /// Frees the slot of a connection that runs a statement for a departed client. The caller must close the connection later.
    package func releaseSlotWithoutClosing(_ connection: MariaDBConnection) {
        markNotInUse(connection)
        budget.releaseSlot()
        openForWaiters()
    }

    /// Resets the idle connections on which an ended session may have left state, so that leftovers such as a function's lock are released now.
    package func resetIdleConnections(leftBy session: UInt64) {
        for connection in idleConnections.extractAll(where: { connection, _ in
            connection.residue.needsReset && connection.residue.lastSessionID == session
        }) {
            connection.onLostWhileIdle = nil
            connection.residue.isReserved = false
            use(connection)
            connection.resetSession { [weak self] result in
                if case .success = result { self?.release(connection) } else { self?.discard(connection) }
            }
        }
        idleConnections.clearReservations(by: session)
    }

    private func removeIdle(_ account: DatabaseAccount, _ database: [UInt8]?, _ preferred: UInt?) -> MariaDBConnection? {
        let connection = idleConnections.extractBestMatch(account, database, preferred, sparing: budget.hasFreeSlot)
        connection?.onLostWhileIdle = nil
        return connection
    }

    /// A connection cannot leave its default database, so a caller without a database needs a connection without one.
    private func matches(_ connection: MariaDBConnection, _ waiter: PoolWaiter, _ target: DatabaseTarget) -> Bool {
        (waiter.account ?? target.account) == connection.target.account && (waiter.database != nil || connection.session.database == nil)
    }

    private func assign(_ connection: MariaDBConnection, to waiter: PoolWaiter) {
        _ = queue.remove(waiter.ticket)
        loop.cancel(waiter.timer)
        connection.onLostWhileIdle = nil
        use(connection)
        waiter.done(.success(connection))
    }

    /// Fails a waiting request with an error that names the cause of the wait.
    package func failWaitingRequest(_ ticket: PoolTicket) {
        let error =
            target == nil || reconnectBackoff.lastError != nil
            ? PoolError.databaseDown(reconnectBackoff.lastError) : .exhausted(connectionsMax: limits.connectionsMax)
        if let waiter = queue.remove(ticket) {
            loop.cancel(waiter.timer)
            defer { if hasBlockedWaiters { openForWaiters() } }
            guard case .exhausted = error, let account = waiter.account, budget.availableCount > 0, !budget.isWithinLimits(slotRequest(account))
            else {
                return waiter.done(.failure(error))
            }
            waiter.done(.failure(.accountFull(connections: budget.connectionsHeld(of: account.withoutLoginOptions), of: limits.connectionsMax)))
        } else if let index = pendingLogins.firstIndex(where: { $0.ticket == ticket }) {
            let proof = pendingLogins.remove(at: index)
            if hasBlockedWaiters { openForWaiters() }
            proof.done(.failure(error))
        }
    }

    // MARK: Shares

    private func slotRequest(_ account: DatabaseAccount) -> PoolSlotAllocator.SlotRequest {
        PoolSlotAllocator.SlotRequest(account: account.withoutLoginOptions, isDefaultAccount: account.withoutLoginOptions == target?.account)
    }
    private func mayAcquire(_ account: DatabaseAccount) -> Bool { budget.mayAcquire(slotRequest(account), poolIndex) }

    func use(_ connection: MariaDBConnection) { budget.adjustInUseCount(poolIndex, connection.target.account.withoutLoginOptions, 1) }
    func markNotInUse(_ connection: MariaDBConnection) { budget.adjustInUseCount(poolIndex, connection.target.account.withoutLoginOptions, -1) }

    // MARK: Opening

    /// Called when a slot has become free, or when another loop's callers need the slot of an idle connection.
    private func wakeUp() {
        budget.clearPendingWakeUp(poolIndex)
        if budget.isAnyPoolWaiting(except: poolIndex) { if let oldest = idleConnections.extractOldest() { close(oldest) } else { onSlotShortage?() } }
        openForWaiters()
    }

    func openForWaiters() {
        // Drop connections with stale privileges before any is handed out.
        checkPrivilegeGeneration()
        var lacks = serveWaiters()
        while !lacks.isEmpty, budget.recordRequests(lacks, of: poolIndex) { lacks = serveWaiters() }
        if lacks.isEmpty, hasBlockedWaiters { _ = budget.recordRequests([], of: poolIndex) }
        hasBlockedWaiters = !lacks.isEmpty
        if hasBlockedWaiters { onSlotShortage?() }
    }

    /// Serves as many waiters as possible, and returns the slot requests of the remaining ones.
    private func serveWaiters() -> [PoolSlotAllocator.SlotRequest] {
        guard !queue.isEmpty || !pendingLogins.isEmpty, let target, !isClosed else { return [] }
        // An attempt can fail synchronously and start the backoff.
        while !reconnectBackoff.isRetryScheduled {
            // Probe an unreachable database with a single attempt instead of one per waiter.
            let isTrying = reconnectBackoff.lastError != nil && queue.openingCount > 0
            let (waiter, lacking) =
                isTrying ? (nil, []) : queue.nextWaiterToServe(target.account, mayAcquire: mayAcquire, hasFree: { budget.availableCount > 0 })
            let login = PoolSlotAllocator.SlotRequest(account: nil)
            let proof = pendingLogins.first.flatMap { budget.mayAcquire(login, poolIndex) ? $0 : nil }
            // Logins and waiters are served in order of arrival.
            if let proof, waiter.map({ proof.ticket.number < $0.ticket.number }) ?? true {
                guard acquireSlotEvictingIdle() else { return [login] }
                pendingLogins.removeFirst()
                authenticate(proof, target)
            } else if let waiter {
                let account = waiter.account ?? target.account
                // A matching connection may have been left idle for another loop that no longer needs its slot.
                if let connection = removeIdle(account, waiter.database, nil) {
                    assign(connection, to: waiter)
                } else {
                    guard acquireSlotEvictingIdle() else { return [slotRequest(account)] }
                    open(account, target)
                }
            } else {
                return lacking.map(slotRequest) + (pendingLogins.isEmpty ? [] : [login])
            }
        }
        return []
    }

    /// Acquires a slot for a new connection, closing idle connections if necessary.
    private func acquireSlotEvictingIdle() -> Bool {
        while !budget.acquireSlot() {
            guard let oldest = idleConnections.extractOldest() else { return false }
            close(oldest)
        }
        return true
    }

    private func close(_ connection: MariaDBConnection) {
        connection.close()
        budget.releaseSlot()
    }

    private func open(_ account: DatabaseAccount, _ target: DatabaseTarget) {
        var target = target
        target.account = account
        queue.recordConnectStarted(account)
        budget.adjustInUseCount(poolIndex, account.withoutLoginOptions, 1)
        let age = privilegeGeneration
        connect(to: target) { [weak self] in self?.handleConnectResult($0, account, age) }
    }

    private func handleConnectResult(_ result: Result<MariaDBConnection, DatabaseError>, _ account: DatabaseAccount, _ age: UInt64) {
        queue.recordConnectEnded(account)
        budget.adjustInUseCount(poolIndex, account.withoutLoginOptions, -1)
        if case .failure = result { budget.releaseSlot() }
        switch result {
        case .success(let connection):
            connection.login.privilegeGeneration = age
            reconnectBackoff.recordSuccess()
            use(connection)
            addToPool(connection, isNew: true)
        case .failure(let error) where error.isUnreachable: retryLater(error)
        case .failure(let error):
            if let waiter = queue.removeFirst(where: { ($0.account ?? target?.account) == account }) {
                loop.cancel(waiter.timer)
                waiter.done(.failure(.refused(error)))
            }
            openForWaiters()
        }
    }

    func retryLater(_ error: DatabaseError) { reconnectBackoff.recordFailure(error) { [weak self] in self?.openForWaiters() } }

    // MARK: Killing statements

    /// Sends `KILL` for a connection over a separate connection, without waiting for the result.
    package func kill(_ connectionID: UInt) { queryKiller.kill(connectionID) }

    // MARK: Closing

    /// Closes the idle connections of `account`, or all of them if it is nil.
    func closeIdle(of account: DatabaseAccount? = nil) {
        for connection in idleConnections.extractAll(where: { idle, _ in account == nil || idle.target.account == account }) { close(connection) }
    }

    private func closeIdleOfCrowdedUsers() {
        guard case let users = budget.takeCrowdedUsers(poolIndex), !users.isEmpty else { return }
        for connection in idleConnections.extractAll(where: { idle, _ in users.contains(idle.target.account.user) }) { close(connection) }
    }

    private func scheduleIdleExpiry() {
        loop.after(milliseconds: max(250, limits.idleTimeoutMs / 4)) { [weak self] in
            guard let self, !self.isClosed else { return }
            let old = EventLoop.nowMs() - self.limits.idleTimeoutMs
            for connection in self.idleConnections.extractAll(where: { _, sinceMs in sinceMs < old }) { self.close(connection) }
            self.scheduleIdleExpiry()
        }
    }

    /// Closes the idle connections and fails all waiters. Callers must still release the connections that they hold.
    package func close() {
        isClosed = true
        closeIdle()
        reconnectBackoff.cancelRetry()
        for waiter in queue.removeAll() {
            loop.cancel(waiter.timer)
            waiter.done(.failure(.closed))
        }
        let proofs = self.pendingLogins
        self.pendingLogins = []
        for proof in proofs {
            loop.cancel(proof.timer)
            proof.done(.failure(.closed))
        }
    }
}
