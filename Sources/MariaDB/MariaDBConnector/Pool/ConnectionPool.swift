package import EventLoop
import MySQLProtocol

/// A pool of connections to the node's database. Each caller gets one that is new, or has been reset to be like a new
/// one.
///
/// The connections of all accounts and all event loops count against one limit, and no account or loop can exhaust it:
/// see `PoolBudget` and `PoolShares`. While the database is down, callers wait and the pool retries with exponential
/// backoff.
package final class ConnectionPool: ConnectionLender {
    let loop: EventLoop
    private let queryKiller: QueryKiller
    package var limits: PoolLimits { didSet { budget.connectionsMax = limits.connectionsMax } }
    package let budget: PoolBudget
    /// This pool's index among the pools that share `budget`.
    var poolIndex = 0
    /// Whether this pool has reported to `budget` that its callers are waiting.
    package private(set) var hasBlockedWaiters = false
    /// The connection parameters, including the default account. Nil while the database is known to be down.
    var target: DatabaseTarget?
    private var idleConnections = IdleConnections()
    private var queue = PoolQueue() { didSet { reportWaiterCount() } }
    private var reportedWaiterCount = 0
    var pendingLogins: [PendingLogin] = []
    private var lastTicket: UInt64 = 0
    let reconnectBackoff: ReconnectBackoff
    var isClosed = false
    let sharedPrivilegeGeneration: PrivilegeGeneration
    /// The privilege generation when this pool last checked it.
    var privilegeGeneration: UInt64
    /// The budget of the clients' pools, if this is another one. Their idle connections count toward an account's limit
    /// too.
    package var clientBudget: PoolBudget?
    /// Called when callers on any loop begin to wait at the limit.
    package var onSlotShortage: (() -> Void)?
    /// The number of released connections that will soon be available.
    package private(set) var resettingCount: Int = 0 {
        didSet { budget.adjustResettingCount(resettingCount - oldValue) }
    }
    /// Whether a caller on any loop is waiting at the limit.
    package var hasSlotShortage: Bool { hasBlockedWaiters || budget.hasWaitingPools }
    private var isDatabaseDown: Bool { target == nil || reconnectBackoff.lastError != nil }

    /// - Parameters:
    ///   - budget: shared with the pools of other loops. If nil, this pool has all connections to itself.
    ///   - rights: the privilege generation, also shared with the other pools.
    package init(
        _ loop: EventLoop,
        limits: PoolLimits,
        budget: PoolBudget? = nil,
        rights: PrivilegeGeneration = PrivilegeGeneration()
    ) {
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
            }
        )
        scheduleIdleExpiry()
    }

    private func reportWaiterCount() {
        guard queue.count != reportedWaiterCount else { return }
        budget.adjustWaiterCount(queue.count - reportedWaiterCount)
        reportedWaiterCount = queue.count
    }

    /// Sets the target when the database is up, or nil when it is down, and closes the idle connections.
    /// - Parameter administrator: an account that may kill any connection. Pass nil if all connections use the target's
    ///   account.
    package func use(_ target: DatabaseTarget?, administrator: DatabaseAccount? = nil) {
        self.target = target
        var killer = target
        if let administrator { killer?.account = administrator }
        queryKiller.setTarget(killer)
        closeIdle()
        reconnectBackoff.cancelRetry()
        reconnectBackoff.resetDelay()
        openForWaiters()
    }

    /// Invalidates all open connections because privileges may have changed. Connections in use are closed when they
    /// are released.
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
        openForWaiters()
    }

    // MARK: Acquiring and releasing

    /// Provides an idle connection of `account` (nil for the default account). If none is idle, opens one or waits.
    /// Returns a ticket for the wait, which is void if `done` has already been called.
    package func acquire(account: DatabaseAccount?, done: @escaping (Result<MariaDBConnection, PoolError>) -> Void)
        -> PoolTicket?
    {
        guard !isClosed else {
            done(.failure(.closed))
            return nil
        }
        checkPrivilegeGeneration()
        if queue.isEmpty || queue.openingCount == 0, let wanted = account ?? target?.account, mayAcquire(wanted),
            let connection = removeIdle(wanted)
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
        queue.add(PoolWaiter(ticket: ticket, account: account, timer: timer, done: done))
        openForWaiters()
        return ticket
    }

    /// Whether `acquire` would not have to wait for another caller's connection.
    package func hasRoom(for account: DatabaseAccount?) -> Bool {
        guard let wanted = account ?? target?.account, target != nil else { return false }
        return !hasSlotShortage && reconnectBackoff.lastError == nil && budget.isWithinLimits(slotRequest(wanted))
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

    /// Ends the wait of a statement that was killed. The error names a shortage only if there is one.
    package func interrupt(_ ticket: PoolTicket) {
        guard !hasBlockedWaiters, !isDatabaseDown else { return failWaitingRequest(ticket) }
        let waiter: PoolWaiter? = queue.waiters.first { $0.ticket == ticket }
        cancel(ticket)
        waiter?.done(.failure(.interrupted))
    }

    /// Resets a connection to the state of a newly opened one, while its session continues to hold it.
    package func resetSession(
        _ connection: MariaDBConnection,
        done: @escaping (Result<SmallResult, DatabaseError>) -> Void
    ) {
        connection.target.setupStatements = target?.setupStatements ?? connection.target.setupStatements
        connection.target.account.options.sqlMode = nil
        connection.resetSession(done: done)
    }

    /// Resets a connection for the next caller, or closes it if that would not make it like a new one. It ignores one
    /// that has no slot.
    package func release(_ connection: MariaDBConnection) {
        guard connection.pool != nil else { return }
        checkPrivilegeGeneration()
        let isAtRest: Bool = connection.isIdle && connection.transaction == nil
        guard !isClosed, isAtRest, connection.isReusable, !connection.login.isIrreplaceable, isCurrent(connection)
        else { return discard(connection) }
        connection.onLostWhileIdle = nil
        resettingCount += 1
        connection.logInAgain { [self] isLikeNew in
            resettingCount -= 1
            if isLikeNew { addToPool(connection) } else { discard(connection) }
        }
    }

    /// Whether the connection was opened for the current endpoint, node role and privilege generation.
    package func isCurrent(_ connection: MariaDBConnection) -> Bool {
        connection.isOpen && connection.login.privilegeGeneration == privilegeGeneration
            && connection.target.endpoint == target?.endpoint
            && connection.target.setupStatements == target?.setupStatements
    }

    /// - Parameter isNew: the connection was just opened for a waiter of this pool. That waiter gets it even if other
    ///   pools are waiting by now.
    func addToPool(_ connection: MariaDBConnection, isNew: Bool = false) {
        checkPrivilegeGeneration()
        markNotInUse(connection)
        // The node's role, and with it the setup statements, may have changed since the connection was opened.
        guard !isClosed, isCurrent(connection), target != nil else {
            close(connection)
            return openForWaiters()
        }
        if let waiter = queue.waiters.first(where: { wantedAccount(of: $0) == connection.target.account }),
            isNew || mayAcquire(connection.target.account)
        {
            // An earlier login request needs this slot for a connection of its own.
            guard
                pendingLogins.first.map({ $0.ticket.number > waiter.ticket.number }) ?? true
                    || budget.availableCount > 1
            else {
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

    /// Closes a connection that cannot be reused, and frees its slot if it still has one.
    package func discard(_ connection: MariaDBConnection) {
        guard connection.pool != nil else { return connection.close() }
        markNotInUse(connection)
        close(connection)
        openForWaiters()
    }

    /// Frees the slot of a connection that runs a statement for a departed client. The caller must close the connection
    /// later.
    package func releaseSlotWithoutClosing(_ connection: MariaDBConnection) {
        markNotInUse(connection)
        budget.releaseSlot()
        openForWaiters()
    }

    private func removeIdle(_ account: DatabaseAccount) -> MariaDBConnection? {
        let connection = idleConnections.extractNewest(of: account)
        connection?.onLostWhileIdle = nil
        return connection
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
            isDatabaseDown
            ? PoolError.databaseDown(reconnectBackoff.lastError) : .exhausted(connectionsMax: limits.connectionsMax)
        if let waiter = queue.remove(ticket) {
            loop.cancel(waiter.timer)
            defer { if hasBlockedWaiters { openForWaiters() } }
            guard case .exhausted = error, let account = waiter.account, budget.availableCount > 0,
                !budget.isWithinLimits(slotRequest(account))
            else {
                return waiter.done(.failure(error))
            }
            waiter.done(
                .failure(
                    .accountFull(
                        connections: budget.connectionsHeld(of: account.withoutLoginOptions),
                        of: limits.connectionsMax
                    )
                )
            )
        } else if let index = pendingLogins.firstIndex(where: { $0.ticket == ticket }) {
            let proof = pendingLogins.remove(at: index)
            if hasBlockedWaiters { openForWaiters() }
            proof.done(.failure(error))
        }
    }

    // MARK: Shares

    private func slotRequest(_ account: DatabaseAccount) -> PoolSlotAllocator.SlotRequest {
        PoolSlotAllocator.SlotRequest(
            account: account.withoutLoginOptions,
            isDefaultAccount: account.withoutLoginOptions == target?.account
        )
    }
    private func mayAcquire(_ account: DatabaseAccount) -> Bool { budget.mayAcquire(slotRequest(account), poolIndex) }

    func use(_ connection: MariaDBConnection) {
        connection.pool = self
        budget.adjustInUseCount(poolIndex, connection.target.account.withoutLoginOptions, 1)
    }

    private func markNotInUse(_ connection: MariaDBConnection) {
        connection.pool = nil
        budget.adjustInUseCount(poolIndex, connection.target.account.withoutLoginOptions, -1)
    }

    /// - Parameter generation: the privilege generation from before the login.
    func loginSucceeded(on connection: MariaDBConnection, generation: UInt64) {
        connection.login.privilegeGeneration = generation
        connection.login.watchedAccount = connection.login.currentUser.map(sharedPrivilegeGeneration.watch)
        reconnectBackoff.recordSuccess()
    }

    // MARK: Opening

    /// Called when a slot has become free, or when another loop's callers need the slot of an idle connection.
    private func wakeUp() {
        budget.clearPendingWakeUp(poolIndex)
        if budget.isAnyPoolWaiting(except: poolIndex), let oldest = idleConnections.extractOldest() { close(oldest) }
        openForWaiters()
        if budget.hasWaitingPools { onSlotShortage?() }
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
                isTrying
                ? (nil, [])
                : queue.nextWaiterToServe(
                    target.account,
                    mayAcquire: mayAcquire,
                    hasFree: { budget.availableCount > 0 }
                )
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
                if let connection = removeIdle(account) {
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

    private func handleConnectResult(
        _ result: Result<MariaDBConnection, DatabaseError>,
        _ account: DatabaseAccount,
        _ age: UInt64
    ) {
        queue.recordConnectEnded(account)
        budget.adjustInUseCount(poolIndex, account.withoutLoginOptions, -1)
        if case .failure = result { budget.releaseSlot() }
        switch result {
        case .success(let connection):
            loginSucceeded(on: connection, generation: age)
            use(connection)
            addToPool(connection, isNew: true)
            // The other waiters may have been held back while this attempt probed the database.
            openForWaiters()
        case .failure(let error) where error.isUnreachable: retryLater(error)
        case .failure(let error):
            if let waiter = queue.removeFirst(where: { wantedAccount(of: $0) == account }) {
                loop.cancel(waiter.timer)
                waiter.done(.failure(.refused(error)))
            }
            openForWaiters()
        }
    }

    func retryLater(_ error: DatabaseError) {
        reconnectBackoff.recordFailure(error) { [weak self] in self?.openForWaiters() }
    }

    // MARK: Killing statements

    /// Sends `KILL` for a connection over a separate connection, without waiting for the result.
    package func kill(_ connectionID: UInt) { queryKiller.kill(connectionID) }

    // MARK: Closing

    /// Closes the idle connections of `account`, or all of them if it is nil.
    func closeIdle(of account: DatabaseAccount? = nil) {
        for connection in idleConnections.extractAll(where: { idle, _ in
            account == nil || idle.target.account == account
        }) { close(connection) }
    }

    /// A waiter without an account of its own wants the pool's.
    private func wantedAccount(of waiter: PoolWaiter) -> DatabaseAccount? {
        waiter.account ?? target?.account
    }

    private func closeIdleOfCrowdedUsers() {
        let users: Set<String> = budget.takeCrowdedUsers(poolIndex)
        guard !users.isEmpty else { return }
        for connection in idleConnections.extractAll(where: { idle, _ in users.contains(idle.target.account.user) }) {
            close(connection)
        }
    }

    private func scheduleIdleExpiry() {
        loop.after(milliseconds: max(250, limits.idleTimeoutMs / 4)) { [weak self] in
            guard let self, !self.isClosed else { return }
            let old = EventLoop.nowMs() - self.limits.idleTimeoutMs
            for connection in self.idleConnections.extractAll(where: { _, sinceMs in sinceMs < old }) {
                self.close(connection)
            }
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
