package import EventLoop

/// Connections to the node's database, shared by the sessions that keep no state in them.
///
/// Connections of all accounts, and of other loops' pools, count against one limit, of which none takes all: see `PoolBudget` and `PoolShares`. While the
/// database is down callers wait, and the pool tries again with a growing pause.
package final class ConnectionPool {
    let loop: EventLoop
    private let killing: Killing
    package var limits: PoolLimits { didSet { budget.connectionsMax = limits.connectionsMax } }
    package let budget: PoolBudget
    /// Its number there.
    var number = 0
    /// Others know that callers wait here.
    private var isLackingHere = false
    /// How a connection is opened; nil while the database is known to be down. The account in it is the default one.
    var target: DatabaseTarget?
    private var idle = IdleConnections()
    private var queue = PoolQueue() { didSet { countWaiters() } }
    private var countedWaiters = 0
    var proofs: [AccountProof] = []
    private var lastTicket: UInt64 = 0
    private var droppedMs = 0
    let retry: RetryPause
    var isClosed = false
    private let rights: RightsAge
    /// As it was when this pool last looked.
    var rightsAge: UInt64
    /// Accounts' rights changed: no connection that is shared now is to serve another statement.
    package var retired: (() -> Void)?
    /// Callers wait, here or on another loop, and no idle connection can make room: whoever holds one that it can do without gives it back.
    package var lacking: (() -> Void)?
    /// Connections that callers hold, on all loops.
    package var inUse: Int { budget.inUse }
    package var waiting: Int { queue.count }
    /// Somebody waits for a connection, on whatever loop, for want of a place.
    package var isLacking: Bool { isLackingHere || budget.needsPlace(besides: number) }

    /// - Parameters:
    ///   - budget: shared with the pools of other loops; nil: it has all connections for itself.
    ///   - rights: likewise.
    package init(_ loop: EventLoop, limits: PoolLimits, budget: PoolBudget? = nil, rights: RightsAge = RightsAge()) {
        self.loop = loop
        self.limits = limits
        self.budget = budget ?? PoolBudget(connectionsMax: limits.connectionsMax)
        self.rights = rights
        rightsAge = rights.value
        killing = Killing(loop)
        retry = RetryPause(loop)
        number = self.budget.join(look: loop.callback { [weak self] in self?.lookAgain() })
        trimLater()
    }

    private func countWaiters() {
        guard queue.count != countedWaiters else { return }
        budget.wait(queue.count - countedWaiters)
        countedWaiters = queue.count
    }

    /// Follows the database: a target when it is up, nil when it is down. Idle connections to what was before are closed.
    /// - Parameter administrator: who may end what any account runs; nil: the target's account, whose own connections are the only ones.
    package func use(_ target: DatabaseTarget?, administrator: DatabaseAccount? = nil) {
        self.target = target
        var killer = target
        if let administrator { killer?.account = administrator }
        killing.use(killer)
        closeIdle()
        retry.startOver()
        openForWaiters()
    }

    /// What accounts may do may have changed: nobody is given a connection any more that was opened before. Those that are held end with their holders.
    package func rightsChanged() {
        rights.changed()
        noticeRights()
    }

    /// They may have changed by a statement of another loop.
    package func noticeRights() {
        let age = rights.value
        guard age != rightsAge else { return }
        rightsAge = age
        closeIdle()
        retired?()
        openForWaiters()
    }

    // MARK: Taking and giving back

    /// Gives an idle connection of `account` (nil: the default one), the one of number `preferred` if that is idle, else one whose database is `database`;
    /// or opens one; or waits. `done` may be called before this returns; then the ticket means nothing any more.
    package func acquire(
        account: DatabaseAccount?, database: [UInt8]?, preferred: UInt?,
        done: @escaping (Result<MariaDBConnection, PoolError>) -> Void
    ) -> PoolTicket? {
        guard !isClosed else {
            done(.failure(.closed))
            return nil
        }
        noticeRights()
        if queue.isEmpty || queue.opening == 0, let wanted = account ?? target?.account, mayTake(wanted),
            let connection = takeIdle(wanted, database, preferred)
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
        let timer = loop.after(milliseconds: limits.waitMs) { [weak self] in self?.waitedTooLong(ticket) }
        queue.add(PoolWaiter(ticket: ticket, account: account, database: database, timer: timer, done: done))
        openForWaiters()
        return ticket
    }

    func nextTicket() -> PoolTicket {
        lastTicket += 1
        return PoolTicket(number: lastTicket)
    }

    /// Stops waiting; `done` is not called.
    package func cancel(_ ticket: PoolTicket) {
        guard let waiter = queue.remove(ticket) else { return }
        loop.cancel(waiter.timer)
        if isLackingHere { openForWaiters() }
    }

    /// A connection of that account (nil: the default one) ran something in the database within the last second: so it is there, and may be entered.
    package func wasLately(in database: [UInt8], _ account: DatabaseAccount?) -> Bool {
        noticeRights()
        let sinceMs = max(EventLoop.nowMs() - Self.latelyMs, droppedMs)
        return (account ?? target?.account).map { idle.has($0, in: database, sinceMs: sinceMs) } ?? false
    }

    private static let latelyMs = 1000

    /// Some database may be gone.
    package func databaseDropped() { droppedMs = EventLoop.nowMs() }

    /// Makes a connection that its session keeps as new as one that is opened now.
    package func renew(_ connection: MariaDBConnection, done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        connection.target.setup = target?.setup ?? connection.target.setup
        connection.target.account.options.sqlMode = nil
        connection.renew(done: done)
    }

    /// Gives a connection back that keeps no state of a session.
    package func release(_ connection: MariaDBConnection) { take(connection) }

    /// It was opened for the database, the role and the accounts' rights as they are.
    package func isCurrent(_ connection: MariaDBConnection) -> Bool {
        connection.isOpen && connection.rightsAge == rightsAge && connection.target.endpoint == target?.endpoint
            && connection.target.setup == target?.setup
    }

    /// - Parameter isNew: it was opened for who waits here, whoever else waits by now.
    private func take(_ connection: MariaDBConnection, isNew: Bool = false) {
        noticeRights()
        unuse(connection)
        // The role may have changed since it was opened, and with it what it was set up for.
        guard connection.isIdle, !isClosed, isCurrent(connection), let target else {
            close(connection)
            return openForWaiters()
        }
        if let waiter = queue.waiters.first(where: { suits(connection, $0, target) }), isNew || mayTake(connection.target.account) {
            // One that came before needs a connection of its own.
            guard proofs.first.map({ $0.ticket.number > waiter.ticket.number }) ?? true || budget.free > 1 else {
                close(connection)
                return openForWaiters()
            }
            hand(connection, to: waiter)
        } else if budget.needsPlace(besides: number) {
            close(connection)
            openForWaiters()
        } else {
            connection.lostWhileIdle = { [weak self, unowned connection] in
                self?.idle.remove(connection)
                self?.budget.leavePlace()
            }
            idle.add(connection)
            openForWaiters()
        }
    }

    /// Gives a connection back that can't be used again: it is closed.
    package func discard(_ connection: MariaDBConnection) {
        unuse(connection)
        close(connection)
        openForWaiters()
    }

    /// Leaves a connection to its statement, whose end nobody waits for: another may be opened in its place. It is the caller's to close.
    package func letGo(_ connection: MariaDBConnection) {
        unuse(connection)
        budget.leavePlace()
        openForWaiters()
    }

    /// A session is over: what it may have left in idle connections, as a lock that a function took, goes now and not with their next use.
    package func renewIdle(leftBy session: UInt64) {
        for connection in idle.takeAll(where: { connection, _ in connection.isTainted && connection.lastUser == session }) {
            connection.lostWhileIdle = nil
            connection.isReserved = false
            use(connection)
            connection.renew { [weak self] result in
                if case .success = result { self?.release(connection) } else { self?.discard(connection) }
            }
        }
        idle.leave(by: session)
    }

    private func takeIdle(_ account: DatabaseAccount, _ database: [UInt8]?, _ preferred: UInt?) -> MariaDBConnection? {
        let connection = idle.take(account, database, preferred, sparing: budget.hasPlace)
        connection?.lostWhileIdle = nil
        return connection
    }

    /// A caller outside of any database can't leave the one that a connection is in.
    private func suits(_ connection: MariaDBConnection, _ waiter: PoolWaiter, _ target: DatabaseTarget) -> Bool {
        (waiter.account ?? target.account) == connection.target.account && (waiter.database != nil || connection.database == nil)
    }

    private func hand(_ connection: MariaDBConnection, to waiter: PoolWaiter) {
        _ = queue.remove(waiter.ticket)
        loop.cancel(waiter.timer)
        connection.lostWhileIdle = nil
        use(connection)
        waiter.done(.success(connection))
    }

    /// Ends that wait with the error that tells what was lacking.
    package func waitedTooLong(_ ticket: PoolTicket) {
        let error = target == nil || retry.error != nil ? PoolError.databaseDown(retry.error) : .exhausted(connectionsMax: limits.connectionsMax)
        if let waiter = queue.remove(ticket) {
            loop.cancel(waiter.timer)
            defer { if isLackingHere { openForWaiters() } }
            guard case .exhausted = error, let account = waiter.account, budget.free > 0, !budget.isFree(want(account)) else {
                return waiter.done(.failure(error))
            }
            waiter.done(.failure(.accountFull(connections: budget.share(of: account.owner), of: limits.connectionsMax)))
        } else if let index = proofs.firstIndex(where: { $0.ticket == ticket }) {
            let proof = proofs.remove(at: index)
            if isLackingHere { openForWaiters() }
            proof.done(.failure(error))
        }
    }

    // MARK: Shares

    private func want(_ account: DatabaseAccount) -> PoolPlaces.Want {
        PoolPlaces.Want(account: account.owner, isDefault: account.owner == target?.account)
    }
    private func mayTake(_ account: DatabaseAccount) -> Bool { budget.mayTake(want(account), number) }

    func use(_ connection: MariaDBConnection) { budget.use(number, connection.target.account.owner, 1) }
    func unuse(_ connection: MariaDBConnection) { budget.use(number, connection.target.account.owner, -1) }

    // MARK: Opening

    /// Something became free, or another loop's callers need an idle connection's place.
    private func lookAgain() {
        budget.looks(number)
        if budget.needsPlace(besides: number) { if let oldest = idle.takeOldest() { close(oldest) } else { lacking?() } }
        openForWaiters()
    }

    func openForWaiters() {
        // Nobody is given an old one.
        noticeRights()
        var lacks = openWhatMay()
        while !lacks.isEmpty, budget.note(lacks, of: number) { lacks = openWhatMay() }
        if lacks.isEmpty, isLackingHere { _ = budget.note([], of: number) }
        isLackingHere = !lacks.isEmpty
        if isLackingHere { lacking?() }
    }

    /// Gives what is lacking for those who wait on.
    private func openWhatMay() -> [PoolPlaces.Want] {
        guard let target, !isClosed else { return [] }
        // An attempt may fail at once, and then the pause counts.
        while !retry.isOn {
            // A database that could not be reached is asked by one attempt, not by one for each who waits.
            let isTrying = retry.error != nil && queue.opening > 0
            let (waiter, lacking) = isTrying ? (nil, []) : queue.next(target.account, mayTake: mayTake, hasFree: { budget.free > 0 })
            let login = PoolPlaces.Want(account: nil)
            let proof = proofs.first.flatMap { budget.mayTake(login, number) ? $0 : nil }
            // Whoever came first.
            if let proof, waiter.map({ proof.ticket.number < $0.ticket.number }) ?? true {
                guard makeRoom() else { return [login] }
                proofs.removeFirst()
                prove(proof, target)
            } else if let waiter {
                let account = waiter.account ?? target.account
                // It was left idle for another loop, which needs it no more.
                if let connection = takeIdle(account, waiter.database, nil) {
                    hand(connection, to: waiter)
                } else {
                    guard makeRoom() else { return [want(account)] }
                    open(account, target)
                }
            } else {
                return lacking.map(want) + (proofs.isEmpty ? [] : [login])
            }
        }
        return []
    }

    /// Takes a place for a new connection. Idle ones of other accounts make room.
    private func makeRoom() -> Bool {
        while !budget.takePlace() {
            guard let oldest = idle.takeOldest() else { return false }
            close(oldest)
        }
        return true
    }

    private func close(_ connection: MariaDBConnection) {
        connection.close()
        budget.leavePlace()
    }

    private func open(_ account: DatabaseAccount, _ target: DatabaseTarget) {
        var target = target
        target.account = account
        queue.opens(account)
        budget.use(number, account.owner, 1)
        let age = rightsAge
        MariaDBConnection.open(loop, target, for: self) { $0.opened($1, account, age) }
    }

    private func opened(_ result: Result<MariaDBConnection, DatabaseError>, _ account: DatabaseAccount, _ age: UInt64) {
        queue.opened(account)
        budget.use(number, account.owner, -1)
        if case .failure = result { budget.leavePlace() }
        switch result {
        case .success(let connection):
            connection.rightsAge = age
            retry.reached()
            use(connection)
            take(connection, isNew: true)
        case .failure(let error) where error.isUnreachable: retryLater(error)
        case .failure(let error):
            if let waiter = queue.removeFirst(where: { ($0.account ?? target?.account) == account }) {
                loop.cancel(waiter.timer)
                waiter.done(.failure(.refused(error)))
            }
            openForWaiters()
        }
    }

    func retryLater(_ error: DatabaseError) { retry.failed(error) { [weak self] in self?.openForWaiters() } }

    // MARK: Killing

    /// Ends what a connection runs, from a connection of its own; nobody waits for it.
    package func kill(_ connectionID: UInt) { killing.kill(connectionID) }

    // MARK: Ending

    /// - Parameter account: nil: all.
    func closeIdle(of account: DatabaseAccount? = nil) {
        for connection in idle.takeAll(where: { idle, _ in account == nil || idle.target.account == account }) { close(connection) }
    }

    private func trimLater() {
        loop.after(milliseconds: max(1000, limits.idleMs / 4)) { [weak self] in
            guard let self, !self.isClosed else { return }
            let old = EventLoop.nowMs() - self.limits.idleMs
            for connection in self.idle.takeAll(where: { _, sinceMs in sinceMs < old }) { self.close(connection) }
            self.trimLater()
        }
    }

    /// Closes what is idle and turns everybody away; what callers hold they give back.
    package func close() {
        isClosed = true
        closeIdle()
        retry.end()
        for waiter in queue.removeAll() {
            loop.cancel(waiter.timer)
            waiter.done(.failure(.closed))
        }
        let proofs = self.proofs
        self.proofs = []
        for proof in proofs {
            loop.cancel(proof.timer)
            proof.done(.failure(.closed))
        }
    }
}
