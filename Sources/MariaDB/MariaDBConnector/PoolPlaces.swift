/// Which of several pools may have the next of one database's connections.
///
/// A pool lets another go first that waits and holds fewer, or holds as many and waits for longer: so a busy pool doesn't starve the others.
struct PoolPlaces {
    /// For whom a pool lacks a connection.
    struct Want: Equatable {
        /// Nil: a login, which is in nobody's share.
        let account: DatabaseAccount?
        var isDefault = false
    }

    private struct Pool {
        /// Connections that its callers hold, or that are being opened for them.
        var held = 0
        var wants: [Want] = []
        /// When it began to lack one, or was given one last.
        var sinceMs = 0
    }

    /// Pools with equally many connections take turns no more often: each time a connection is closed and another one opened.
    static let patienceMs = 50

    var connectionsMax: Int
    /// Connections that are open or being opened.
    private(set) var taken = 0
    /// Of these, what all pools' callers hold.
    private(set) var busy = 0
    private(set) var shares = PoolShares()
    private var pools: [Pool] = []
    /// How many pools lack something.
    private(set) var lacking = 0

    init(connectionsMax: Int) { self.connectionsMax = connectionsMax }

    mutating func join() -> Int {
        pools.append(Pool())
        return pools.count - 1
    }

    func lacks(_ pool: Int) -> Bool { !pools[pool].wants.isEmpty }

    /// There is something for a pool that lacks it, and nobody goes first.
    func isNext(_ pool: Int, nowMs: Int) -> Bool { canBeHelped(pool) && first(before: pool, nowMs: nowMs) == nil }

    private func canBeHelped(_ pool: Int) -> Bool { pools[pool].wants.contains(where: isFree) }

    // MARK: Places

    mutating func takePlace() -> Bool {
        guard taken < connectionsMax else { return false }
        taken += 1
        return true
    }

    mutating func leavePlace() { taken -= 1 }

    /// A pool's callers hold one more connection, or one less.
    mutating func use(_ pool: Int, _ account: DatabaseAccount, _ change: Int, nowMs: Int) {
        busy += change
        shares.count(account, change)
        pools[pool].held += change
        if change > 0 { pools[pool].sinceMs = nowMs }
    }

    // MARK: Who is next

    /// Whether there is a connection for that, whichever pool asks.
    func isFree(_ want: Want) -> Bool {
        let free = connectionsMax - busy
        guard let account = want.account, !want.isDefault else { return free > 0 }
        return shares.mayGrow(account, free: free)
    }

    /// The pool that goes first where `pool` wants one more; nil: it may have it.
    func first(before pool: Int, nowMs: Int) -> Int? {
        guard lacking > 0 else { return nil }
        let own = pools[pool]
        let sinceMs = own.wants.isEmpty ? nowMs : own.sinceMs
        return pools.indices.first { other in
            guard other != pool, canBeHelped(other) else { return false }
            let held = pools[other].held
            return held < own.held || held == own.held && pools[other].sinceMs + Self.patienceMs < sinceMs
        }
    }

    /// A pool, other than that, needs an idle connection closed.
    func needsPlace(besides pool: Int?) -> Bool {
        lacking > 0 && taken >= connectionsMax && pools.indices.contains { $0 != pool && canBeHelped($0) }
    }

    /// Notes what a pool lacks.
    mutating func note(_ wants: [Want], of pool: Int, nowMs: Int) {
        let old = pools[pool].wants
        if old.isEmpty, !wants.isEmpty { pools[pool].sinceMs = nowMs }
        pools[pool].wants = wants
        lacking += (wants.isEmpty ? 0 : 1) - (old.isEmpty ? 0 : 1)
    }
}
