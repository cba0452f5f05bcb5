import Testing

@testable import MariaDBConnector

@Suite struct PoolPlacesTests {
    private let any = PoolSlotAllocator.SlotRequest(account: nil)
    private let account = DatabaseAccount(user: "a", password: "")

    /// Pools that hold so many connections of four.
    private func places(_ held: [Int]) -> PoolSlotAllocator {
        var places = PoolSlotAllocator(connectionsMax: 4)
        for count in held {
            let pool = places.registerPool()
            for _ in 0..<count {
                _ = places.acquireSlot()
                places.adjustInUseCount(pool, account, 1, nowMs: 0)
            }
        }
        return places
    }

    @Test func `a pool lets another go first that waits and holds fewer`() {
        var places = places([3, 0])
        #expect(places.poolWithPriority(before: 0, nowMs: 0) == nil)
        places.recordRequests([any], of: 1, nowMs: 0)
        #expect(places.poolWithPriority(before: 0, nowMs: 0) == 1)
        #expect(places.poolWithPriority(before: 1, nowMs: 0) == nil)
        places.recordRequests([], of: 1, nowMs: 0)
        #expect(places.poolWithPriority(before: 0, nowMs: 0) == nil)
    }

    @Test func `pools that hold equally many take turns, but not with each statement`() {
        var places = places([1, 1])
        places.recordRequests([any], of: 1, nowMs: 100)
        #expect(places.poolWithPriority(before: 0, nowMs: 100 + PoolSlotAllocator.turnIntervalMs) == nil)
        #expect(places.poolWithPriority(before: 0, nowMs: 101 + PoolSlotAllocator.turnIntervalMs) == 1)
        // Both wait: one of them goes on.
        places.recordRequests([any], of: 0, nowMs: 200)
        #expect(places.poolWithPriority(before: 0, nowMs: 300) == 1)
        #expect(places.poolWithPriority(before: 1, nowMs: 300) == nil)
    }

    @Test func `nobody waits for a pool that can't be helped`() {
        var places = places([4, 0])
        places.recordRequests([any], of: 1, nowMs: 0)
        #expect(places.poolWithPriority(before: 0, nowMs: 1000) == nil)
        #expect(!places.isAnyPoolWaiting(except: 0))
    }

    @Test func `an idle connection is in the way only where all places are taken`() {
        var places = places([3, 0])
        places.recordRequests([any], of: 1, nowMs: 0)
        #expect(!places.isAnyPoolWaiting(except: 0))
        let isTaken = places.acquireSlot()
        #expect(isTaken && places.isAnyPoolWaiting(except: 0))
        #expect(!places.isAnyPoolWaiting(except: 1))
    }

    @Test func `what another account of a pool waits for counts, too`() {
        var places = places([2, 0])
        // Its share is full, another's is not.
        let full = PoolSlotAllocator.SlotRequest(account: account),
            other = PoolSlotAllocator.SlotRequest(account: DatabaseAccount(user: "b", password: ""))
        places.adjustInUseCount(0, account, 1, nowMs: 0)
        places.recordRequests([full], of: 1, nowMs: 0)
        #expect(places.poolWithPriority(before: 0, nowMs: 0) == nil && !places.isNext(1, nowMs: 0))
        places.recordRequests([full, other], of: 1, nowMs: 0)
        #expect(places.poolWithPriority(before: 0, nowMs: 0) == 1 && places.isNext(1, nowMs: 0))
    }
}
