/// Allocates one database's connection slots among several pools.
///
/// A waiting pool has priority over another if it holds fewer connections, or holds as many and has waited longer.
/// A busy pool therefore cannot starve the others.
struct PoolSlotAllocator {
    /// A pool's request for a connection.
    struct SlotRequest: Equatable {
        /// Nil for a login, which no account's share limits.
        let account: DatabaseAccount?
        var isDefault = false
    }

    private struct Pool {
        /// The number of connections that the pool's callers hold or that are being opened for them.
        var held = 0
        var wants: [SlotRequest] = []
        /// The time at which the pool began to wait or last received a connection.
        var sinceMs = 0
    }

    /// The minimum interval at which pools with equally many connections take turns. Each turn closes one connection and opens another.
    static let patienceMs = 50

    var connectionsMax: Int
    /// The number of connections that are open or being opened.
    private(set) var taken = 0
    /// The number of connections that callers hold, in all pools.
    private(set) var busy = 0
    private(set) var shares = PoolShares()
    private var pools: [Pool] = []
    private(set) var lacking = 0

    init(connectionsMax: Int) { self.connectionsMax = connectionsMax }

    mutating func join() -> Int {
        pools.append(Pool())
        return pools.count - 1
    }

    func lacks(_ pool: Int) -> Bool { !pools[pool].wants.isEmpty }

    /// Whether one of the pool's requests can be served and no other pool has priority.
    func isNext(_ pool: Int, nowMs: Int) -> Bool { canBeServed(pool) && first(before: pool, nowMs: nowMs) == nil }

    private func canBeServed(_ pool: Int) -> Bool { pools[pool].wants.contains(where: isFree) }

    // MARK: Slots

    mutating func acquireSlot() -> Bool {
        guard taken < connectionsMax else { return false }
        taken += 1
        return true
    }

    mutating func releaseSlot() { taken -= 1 }

    /// Adjusts the number of connections that a pool's callers hold.
    mutating func use(_ pool: Int, _ account: DatabaseAccount, _ change: Int, nowMs: Int) {
        busy += change
        shares.count(account, change)
        pools[pool].held += change
        if change > 0 { pools[pool].sinceMs = nowMs }
    }

    // MARK: Priority

    /// Whether the limits allow a connection for this request, regardless of the pool.
    func isFree(_ want: SlotRequest) -> Bool {
        let free = connectionsMax - busy
        guard let account = want.account, !want.isDefault else { return free > 0 }
        return shares.mayGrow(account, free: free)
    }

    /// Returns a pool that has priority over `pool`, or nil if `pool` may have another connection.
    func first(before pool: Int, nowMs: Int) -> Int? {
        guard lacking > 0 else { return nil }
        let own = pools[pool]
        let sinceMs = own.wants.isEmpty ? nowMs : own.sinceMs
        return pools.indices.first { other in
            guard other != pool, canBeServed(other) else { return false }
            let held = pools[other].held
            return held < own.held || held == own.held && pools[other].sinceMs + Self.patienceMs < sinceMs
        }
    }

    /// Whether a pool other than `pool` needs an idle connection to be closed.
    func needsSlot(besides pool: Int?) -> Bool {
        lacking > 0 && taken >= connectionsMax && pools.indices.contains { $0 != pool && canBeServed($0) }
    }

    mutating func note(_ wants: [SlotRequest], of pool: Int, nowMs: Int) {
        let old = pools[pool].wants
        if old.isEmpty, !wants.isEmpty { pools[pool].sinceMs = nowMs }
        pools[pool].wants = wants
        lacking += (wants.isEmpty ? 0 : 1) - (old.isEmpty ? 0 : 1)
    }
}
