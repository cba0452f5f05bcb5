/// A pool's waiting callers, in order of arrival, and the connections that are being opened for them.
struct PoolQueue {
    private(set) var waiters: [PoolWaiter] = []
    private(set) var openingCount = 0
    private var openingCountByAccount: [DatabaseAccount: Int] = [:]

    var isEmpty: Bool { waiters.isEmpty }
    var count: Int { waiters.count }

    mutating func add(_ waiter: PoolWaiter) { waiters.append(waiter) }
    mutating func remove(_ ticket: PoolTicket) -> PoolWaiter? { removeFirst { $0.ticket == ticket } }
    mutating func removeFirst(where isMeant: (PoolWaiter) -> Bool) -> PoolWaiter? {
        waiters.firstIndex(where: isMeant).map { waiters.remove(at: $0) }
    }

    mutating func removeAll() -> [PoolWaiter] {
        defer { waiters = [] }
        return waiters
    }

    mutating func recordConnectStarted(_ account: DatabaseAccount) {
        openingCount += 1
        openingCountByAccount[account, default: 0] += 1
    }

    mutating func recordConnectEnded(_ account: DatabaseAccount) {
        openingCount -= 1
        openingCountByAccount[account] = openingCountByAccount[account].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    /// If no account can have a connection, the search stops after this many waiters.
    private static let scannedWaitersMax = 256

    /// Returns the first waiter that has no connection attempt yet and whose account may have another connection.
    /// If there is no such waiter, returns the accounts that must wait.
    /// - Parameter hasFree: whether any account may have a connection.
    func nextWaiterToServe(_ ownAccount: DatabaseAccount, mayAcquire: (DatabaseAccount) -> Bool, hasFree: () -> Bool)
        -> (
            waiter: PoolWaiter?, lacking: [DatabaseAccount]
        )
    {
        guard openingCount < waiters.count else { return (nil, []) }
        var served = openingCountByAccount
        var refused: [DatabaseAccount] = []
        for (index, waiter) in waiters.enumerated() {
            let account = waiter.account ?? ownAccount
            if let others = served[account], others > 0 {
                served[account] = others - 1
            } else if !refused.contains(account) {
                if mayAcquire(account) { return (waiter, []) }
                refused.append(account)
            }
            if index >= Self.scannedWaitersMax, !refused.isEmpty, !hasFree() { break }
        }
        return (nil, refused)
    }
}
