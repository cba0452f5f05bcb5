import EventLoop
import Synchronization

/// The connection limit shared by the pools of all event loops for one database. `PoolSlotAllocator` decides which pool is served next.
///
/// A connection occupies a slot from the start of its connection attempt until it is closed, whether it is in use or idle.
package final class PoolBudget: Sendable {
    private struct State {
        var places: PoolSlotAllocator
        /// One callback per pool. A pool is woken when a slot may be free for its callers, or another pool needs the slot of its idle connection.
        var looks: [LoopCallback] = []
        /// The pools that have a wake-up pending.
        var notified: Set<Int> = []
        var waiting = 0
        var lanes = 0
        var besides = 0

        /// Marks the matching pools as notified and returns their callbacks, which must be called after the lock is released.
        mutating func notify(_ isMeant: (Int) -> Bool) -> [LoopCallback] {
            looks.indices.filter { isMeant($0) && notified.insert($0).inserted }.map { looks[$0] }
        }

        /// Returns the callbacks of the waiting pools, after capacity has become free.
        mutating func notifyWaitingPools() -> [LoopCallback] {
            guard places.lacking > 0 else { return [] }
            let places = places
            return notify { places.lacks($0) }
        }
    }

    /// The number of connections allowed beyond the pool limit, for statements that no client waits for. `max_connections` leaves room for them.
    package static let overflowSlotsMax = 32

    private let state: Mutex<State>

    package init(connectionsMax: Int) { state = Mutex(State(places: PoolSlotAllocator(connectionsMax: connectionsMax))) }

    package var connectionsMax: Int {
        get { state.withLock(\.places.connectionsMax) }
        set {
            change {
                $0.places.connectionsMax = newValue
                return $0.notifyWaitingPools()
            }
        }
    }

    /// The number of connections that callers hold or that are being opened for them.
    package var inUse: Int { state.withLock(\.places.busy) }
    package var idle: Int { state.withLock { $0.places.taken - $0.places.busy } }
    package var waiting: Int { state.withLock(\.waiting) }

    private func change(_ body: (inout State) -> [LoopCallback]) { for look in state.withLock({ body(&$0) }) { look.call() } }

    // MARK: Pools

    func join(look: LoopCallback) -> Int {
        state.withLock { state in
            state.looks.append(look)
            return state.places.join()
        }
    }

    func wait(_ change: Int) { state.withLock { $0.waiting += change } }

    /// Clears the pool's pending wake-up, so that any later change notifies it again.
    func looks(_ pool: Int) { state.withLock { _ = $0.notified.remove(pool) } }

    // MARK: Slots

    /// Acquires a slot for one more connection. Returns false if none is free.
    func acquireSlot() -> Bool { state.withLock { $0.places.acquireSlot() } }

    var hasFreeSlot: Bool { state.withLock { $0.places.taken < $0.places.connectionsMax } }

    func releaseSlot() {
        change {
            $0.places.releaseSlot()
            return $0.notifyWaitingPools()
        }
    }

    /// Whether another pool's callers need an idle connection to be closed.
    func needsSlot(besides pool: Int) -> Bool { state.withLock { $0.places.needsSlot(besides: pool) } }

    /// Records the requests that a pool's callers are waiting on. If one of them can be served now, records nothing and returns true.
    func note(_ wants: [PoolSlotAllocator.SlotRequest], of pool: Int) -> Bool {
        let nowMs = EventLoop.nowMs()
        var isThere = false
        change { state in
            let hasFreeSlot = state.places.taken < state.places.connectionsMax
            if hasFreeSlot, wants.contains(where: state.places.isFree), state.places.first(before: pool, nowMs: nowMs) == nil {
                isThere = true
                return []
            }
            state.places.note(wants, of: pool, nowMs: nowMs)
            // Wake the other pools if an idle connection must be closed, or if they were queued behind this pool.
            if state.places.needsSlot(besides: nil) { return state.notify { $0 != pool } }
            let places = state.places
            return hasFreeSlot ? state.notify { $0 != pool && places.isNext($0, nowMs: nowMs) } : []
        }
        return isThere
    }

    // MARK: Shares

    var free: Int { state.withLock { $0.places.connectionsMax - $0.places.busy } }

    func isFree(_ want: PoolSlotAllocator.SlotRequest) -> Bool { state.withLock { $0.places.isFree(want) } }

    /// Whether the pool may use one more connection for `want`. If another pool has priority, that pool is notified.
    func mayAcquire(_ want: PoolSlotAllocator.SlotRequest, _ pool: Int) -> Bool {
        var may = false
        change { state in
            guard state.places.isFree(want) else { return [] }
            guard state.places.lacking > 0, let first = state.places.first(before: pool, nowMs: EventLoop.nowMs()) else {
                may = true
                return []
            }
            return state.notify { $0 == first }
        }
        return may
    }

    /// Adjusts the number of connections that a pool's callers hold for an account.
    func use(_ pool: Int, _ account: DatabaseAccount, _ change: Int) {
        let nowMs = EventLoop.nowMs()
        self.change {
            $0.places.use(pool, account, change, nowMs: nowMs)
            return change < 0 ? $0.notifyWaitingPools() : []
        }
    }

    func share(of account: DatabaseAccount) -> Int { state.withLock { $0.places.shares[account] } }

    // MARK: Lanes

    /// Lanes may use at most a quarter of the slots.
    var hasRoomForLane: Bool { state.withLock { $0.lanes < $0.places.connectionsMax / 4 } }
    package var lanes: Int { state.withLock(\.lanes) }
    func lane(_ change: Int) { state.withLock { $0.lanes += change } }

    // MARK: Overflow slots

    /// Acquires an overflow slot beyond the pool limit. Returns false if none is free.
    package func acquireOverflowSlot() -> Bool {
        state.withLock { state in
            guard state.besides < Self.overflowSlotsMax else { return false }
            state.besides += 1
            return true
        }
    }

    package func releaseOverflowSlot() { state.withLock { $0.besides -= 1 } }
}

/// Counts privilege changes. No loop reuses a connection that was opened before the latest change.
package final class PrivilegeGeneration: Sendable {
    private let age = Atomic<UInt64>(0)

    package init() {}

    package var value: UInt64 { age.load(ordering: .acquiring) }
    package func changed() { age.wrappingAdd(1, ordering: .releasing) }
}
