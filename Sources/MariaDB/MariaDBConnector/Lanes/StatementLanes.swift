package import EventLoop

/// The limits for lanes. A lane is a connection on which the statements of several sessions are pipelined.
package struct LaneLimits: Sendable {
    /// The maximum number of lanes per account and database, not counting stalled ones.
    package var lanesMax = 4
    /// The number of lanes that are filled before others are used. Pipelining saves more wake-ups when a few lanes carry many statements.
    package var preferredLaneCount = 2
    /// The number of statements in flight on each preferred lane before the other lanes are used.
    package var crowdedInFlightCount = 32
    package var inFlightPerLaneMax = 64
    /// A lane is stalled if it completes no statement for this long. Detection takes up to twice as long.
    package var stallTimeoutMs = 50

    package init() {}
}

/// Pipelines the short reads of many sessions over a few connections (lanes), which saves the database and the node most of their wake-ups.
///
/// The server replies in order, so a slow statement blocks those behind it. Callers therefore submit only statements that were fast before.
/// If a statement stalls its lane anyway, the statements behind it are rerun on other lanes. A statement can thus run twice, and must have no
/// side effects.
package final class StatementLanes {
    private struct Key: Hashable {
        let account: DatabaseAccount?
        let database: [UInt8]?
    }

    private let loop: EventLoop
    private let pool: ConnectionPool
    private let limits: LaneLimits
    private let budget: PoolBudget
    private var groups: [Key: LaneGroup] = [:]
    /// Caches the last lookup, because sessions rarely change their account or database.
    private var lastLookup: (key: Key, group: LaneGroup)?

    package init(_ loop: EventLoop, _ pool: ConnectionPool, limits: LaneLimits = LaneLimits()) {
        self.loop = loop
        self.pool = pool
        self.limits = limits
        budget = pool.budget
    }

    /// Whether a lane exists for this account and database, or can be opened. Lanes use at most a quarter of the pool.
    package func isLaneAvailable(account: DatabaseAccount?, database: [UInt8]?) -> Bool {
        guard pool.waiterCount == 0 else { return false }
        if budget.hasRoomForLane { return true }
        let key = Key(account: account, database: database)
        return (lastLookup?.key == key ? lastLookup?.group : groups[key])?.hasLane ?? false
    }

    /// Runs a job on a lane of `account` (nil for the pool's default account) and `database`.
    package func run(_ job: LaneJob, account: DatabaseAccount?, database: [UInt8]?) {
        pool.checkPrivilegeGeneration()
        group(Key(account: account, database: database)).add(job)
    }

    private func group(_ key: Key) -> LaneGroup {
        if let lastLookup, lastLookup.key == key { return lastLookup.group }
        let group = groups[key] ?? LaneGroup(loop, pool, limits, budget, account: key.account, database: key.database)
        groups[key] = group
        lastLookup = (key, group)
        return group
    }

    /// Releases each lane as soon as it is idle. Used at shutdown and when the connection setup changes.
    package func retire() {
        for group in groups.values { group.retire() }
        groups = [:]
        lastLookup = nil
    }

    package func releaseUnusedLanes() {
        for (key, group) in groups where group.releaseUnusedLanes() {
            groups[key] = nil
            if lastLookup?.key == key { lastLookup = nil }
        }
    }
}
