import EventLoop
import Synchronization

/// The connection limit shared by the pools of all event loops for one database. `PoolSlotAllocator` decides which pool
/// is served next.
///
/// A connection occupies a slot from the start of its connection attempt until it is closed, whether it is in use or
/// idle.
package final class PoolBudget: Sendable {
    private struct State {
        var allocator: PoolSlotAllocator
        /// One callback per pool. A pool is woken when a slot may be free for its callers, or another pool needs the
        /// slot of its idle connection.
        var wakeUpCallbacks: [LoopCallback] = []
        /// The pools that have a wake-up pending.
        var notifiedPools: Set<Int> = []
        var crowdedUsers: [Int: Set<String>] = [:]
        var waiterCount = 0
        var resettingCount: Int = 0
        var overflowSlotsInUse = 0

        /// Marks the matching pools as notified and returns their callbacks, which must be called after the lock is
        /// released.
        mutating func notify(_ isMeant: (Int) -> Bool) -> [LoopCallback] {
            wakeUpCallbacks.indices.filter { isMeant($0) && notifiedPools.insert($0).inserted }.map {
                wakeUpCallbacks[$0]
            }
        }

        /// Returns the callbacks of the waiting pools, after capacity has become free.
        mutating func notifyWaitingPools() -> [LoopCallback] {
            guard allocator.waitingPoolCount > 0 else { return [] }
            let places = allocator
            return notify { places.hasPendingRequests($0) }
        }
    }

    /// The number of connections allowed beyond the pool limit, for statements that no client waits for.
    /// `max_connections` leaves room for them.
    package static let overflowSlotsMax = 32

    private let state: Mutex<State>

    package init(connectionsMax: Int) {
        state = Mutex(State(allocator: PoolSlotAllocator(connectionsMax: connectionsMax)))
    }

    package var connectionsMax: Int {
        get { state.withLock(\.allocator.connectionsMax) }
        set {
            updateAndNotify {
                $0.allocator.connectionsMax = newValue
                return $0.notifyWaitingPools()
            }
        }
    }

    /// The number of connections that callers hold or that are being opened for them.
    package var inUseCount: Int { state.withLock { $0.allocator.inUseCount - $0.resettingCount } }
    package var idleCount: Int {
        state.withLock { $0.allocator.occupiedSlotCount - $0.allocator.inUseCount + $0.resettingCount }
    }
    package var waiterCount: Int { state.withLock(\.waiterCount) }

    private func updateAndNotify(_ body: (inout State) -> [LoopCallback]) {
        for look in state.withLock({ body(&$0) }) { look.call() }
    }

    // MARK: Pools

    func registerPool(look: LoopCallback) -> Int {
        state.withLock { state in
            state.wakeUpCallbacks.append(look)
            return state.allocator.registerPool()
        }
    }

    /// Asks all pools to close their idle connections of a user whose connection limit is reached.
    func requestIdleClose(of user: String) {
        updateAndNotify { state in
            for pool in state.wakeUpCallbacks.indices { state.crowdedUsers[pool, default: []].insert(user) }
            return state.notify { _ in true }
        }
    }

    func takeCrowdedUsers(_ pool: Int) -> Set<String> {
        state.withLock { $0.crowdedUsers.removeValue(forKey: pool) ?? [] }
    }

    func adjustResettingCount(_ change: Int) { state.withLock { $0.resettingCount += change } }
    func adjustWaiterCount(_ change: Int) { state.withLock { $0.waiterCount += change } }

    /// Clears the pool's pending wake-up, so that any later change notifies it again.
    func clearPendingWakeUp(_ pool: Int) { state.withLock { _ = $0.notifiedPools.remove(pool) } }

    // MARK: Slots

    /// Acquires a slot for one more connection. Returns false if none is free.
    func acquireSlot() -> Bool { state.withLock { $0.allocator.acquireSlot() } }

    var hasWaitingPools: Bool { state.withLock { $0.allocator.waitingPoolCount > 0 } }

    func releaseSlot() {
        updateAndNotify {
            $0.allocator.releaseSlot()
            return $0.notifyWaitingPools()
        }
    }

    /// Whether another pool's callers need an idle connection to be closed.
    func isAnyPoolWaiting(except pool: Int) -> Bool { state.withLock { $0.allocator.isAnyPoolWaiting(except: pool) } }

    /// Records the requests that a pool's callers are waiting on. If one of them can be served now, records nothing and
    /// returns true.
    func recordRequests(_ wants: [PoolSlotAllocator.SlotRequest], of pool: Int) -> Bool {
        let nowMs = EventLoop.nowMs()
        var isThere = false
        updateAndNotify { state in
            let hasFreeSlot = state.allocator.occupiedSlotCount < state.allocator.connectionsMax
            if hasFreeSlot, wants.contains(where: state.allocator.isWithinLimits),
                state.allocator.poolWithPriority(before: pool, nowMs: nowMs) == nil
            {
                isThere = true
                return []
            }
            let beginsToWait: Bool = !wants.isEmpty && !state.allocator.hasPendingRequests(pool)
            state.allocator.recordRequests(wants, of: pool, nowMs: nowMs)
            // Wake the other pools if they may have to give up a connection, or if they were queued behind this pool.
            if beginsToWait || state.allocator.isAnyPoolWaiting(except: nil) { return state.notify { $0 != pool } }
            let places = state.allocator
            return hasFreeSlot ? state.notify { $0 != pool && places.isNext($0, nowMs: nowMs) } : []
        }
        return isThere
    }

    // MARK: Shares

    var availableCount: Int { state.withLock { $0.allocator.connectionsMax - $0.allocator.inUseCount } }

    func isWithinLimits(_ want: PoolSlotAllocator.SlotRequest) -> Bool {
        state.withLock { $0.allocator.isWithinLimits(want) }
    }

    /// Whether the pool may use one more connection for `want`. If another pool has priority, that pool is notified.
    func mayAcquire(_ want: PoolSlotAllocator.SlotRequest, _ pool: Int) -> Bool {
        var may = false
        updateAndNotify { state in
            guard state.allocator.isWithinLimits(want) else { return [] }
            guard state.allocator.waitingPoolCount > 0,
                let first = state.allocator.poolWithPriority(before: pool, nowMs: EventLoop.nowMs())
            else {
                may = true
                return []
            }
            return state.notify { $0 == first }
        }
        return may
    }

    /// Adjusts the number of connections that a pool's callers hold for an account.
    func adjustInUseCount(_ pool: Int, _ account: DatabaseAccount, _ change: Int) {
        let nowMs = EventLoop.nowMs()
        self.updateAndNotify {
            $0.allocator.adjustInUseCount(pool, account, change, nowMs: nowMs)
            return change < 0 ? $0.notifyWaitingPools() : []
        }
    }

    func connectionsHeld(of account: DatabaseAccount) -> Int { state.withLock { $0.allocator.shares[account] } }

    // MARK: Overflow slots

    /// Acquires an overflow slot beyond the pool limit. Returns false if none is free.
    package func acquireOverflowSlot() -> Bool {
        state.withLock { state in
            guard state.overflowSlotsInUse < Self.overflowSlotsMax else { return false }
            state.overflowSlotsInUse += 1
            return true
        }
    }

    package func releaseOverflowSlot() { state.withLock { $0.overflowSlotsInUse -= 1 } }
}
