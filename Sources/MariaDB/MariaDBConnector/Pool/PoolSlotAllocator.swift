/// Allocates one database's connection slots among several pools.
///
/// A waiting pool has priority over another if it holds fewer connections, or holds as many and has waited longer.
/// A busy pool therefore cannot starve the others.
struct PoolSlotAllocator {
    /// A pool's request for a connection.
    struct SlotRequest: Equatable {
        /// Nil for a login, which no account's share limits.
        let account: DatabaseAccount?
        var isDefaultAccount = false
    }

    private struct Pool {
        /// The number of connections that the pool's callers hold or that are being opened for them.
        var inUseCount = 0
        var pendingRequests: [SlotRequest] = []
        /// The time at which the pool began to wait or last received a connection.
        var waitingSinceMs = 0
    }

    /// The minimum interval at which pools with equally many connections take turns. Each turn closes one connection
    /// and opens another.
    static let turnIntervalMs = 50

    var connectionsMax: Int
    /// The number of connections that are open or being opened.
    private(set) var occupiedSlotCount = 0
    /// The number of connections that callers hold, in all pools.
    private(set) var inUseCount = 0
    private(set) var shares = PoolShares()
    private var pools: [Pool] = []
    private(set) var waitingPoolCount = 0

    init(connectionsMax: Int) { self.connectionsMax = connectionsMax }

    mutating func registerPool() -> Int {
        pools.append(Pool())
        return pools.count - 1
    }

    func hasPendingRequests(_ pool: Int) -> Bool { !pools[pool].pendingRequests.isEmpty }

    /// Whether one of the pool's requests can be served and no other pool has priority.
    func isNext(_ pool: Int, nowMs: Int) -> Bool {
        canBeServed(pool) && poolWithPriority(before: pool, nowMs: nowMs) == nil
    }

    private func canBeServed(_ pool: Int) -> Bool { pools[pool].pendingRequests.contains(where: isWithinLimits) }

    // MARK: Slots

    mutating func acquireSlot() -> Bool {
        guard occupiedSlotCount < connectionsMax else { return false }
        occupiedSlotCount += 1
        return true
    }

    mutating func releaseSlot() { occupiedSlotCount -= 1 }

    /// Adjusts the number of connections that a pool's callers hold.
    mutating func adjustInUseCount(_ pool: Int, _ account: DatabaseAccount, _ change: Int, nowMs: Int) {
        inUseCount += change
        shares.adjustCount(account, change)
        pools[pool].inUseCount += change
        if change > 0 { pools[pool].waitingSinceMs = nowMs }
    }

    // MARK: Priority

    /// Whether the limits allow a connection for this request, regardless of the pool.
    func isWithinLimits(_ want: SlotRequest) -> Bool {
        let free = connectionsMax - inUseCount
        guard let account = want.account, !want.isDefaultAccount else { return free > 0 }
        return shares.mayAcquireAnother(account, free: free)
    }

    /// Returns a pool that has priority over `pool`, or nil if `pool` may have another connection.
    func poolWithPriority(before pool: Int, nowMs: Int) -> Int? {
        guard waitingPoolCount > 0 else { return nil }
        let own = pools[pool]
        let sinceMs = own.pendingRequests.isEmpty ? nowMs : own.waitingSinceMs
        return pools.indices.first { other in
            guard other != pool, canBeServed(other) else { return false }
            let held = pools[other].inUseCount
            return held < own.inUseCount
                || held == own.inUseCount && pools[other].waitingSinceMs + Self.turnIntervalMs < sinceMs
        }
    }

    /// Whether a pool other than `pool` needs an idle connection to be closed.
    func isAnyPoolWaiting(except pool: Int?) -> Bool {
        waitingPoolCount > 0 && occupiedSlotCount >= connectionsMax
            && pools.indices.contains { $0 != pool && canBeServed($0) }
    }

    mutating func recordRequests(_ wants: [SlotRequest], of pool: Int, nowMs: Int) {
        let old = pools[pool].pendingRequests
        if old.isEmpty, !wants.isEmpty { pools[pool].waitingSinceMs = nowMs }
        pools[pool].pendingRequests = wants
        waitingPoolCount += (wants.isEmpty ? 0 : 1) - (old.isEmpty ? 0 : 1)
    }
}
