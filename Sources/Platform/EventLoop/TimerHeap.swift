import HeapModule

/// Names a timer until it fires or is cancelled.
package struct TimerID: Hashable, Sendable {
    let number: UInt64
}

/// The loop's deadlines, soonest first. Cancelled entries stay until they surface or outnumber the live.
struct TimerHeap<Action> {
    private struct Entry: Comparable {
        let deadline: UInt64
        let id: UInt64

        static func < (a: Entry, b: Entry) -> Bool { (a.deadline, a.id) < (b.deadline, b.id) }
    }

    private var entries = Heap<Entry>()
    private var actions: [UInt64: Action] = [:]
    private var lastID: UInt64 = 0

    /// The soonest deadline, in the clock's nanoseconds; cancelled entries may make it too soon, never too late.
    var soonest: UInt64? { entries.min?.deadline }

    mutating func insert(deadline: UInt64, _ action: Action) -> TimerID {
        lastID += 1
        actions[lastID] = action
        entries.insert(Entry(deadline: deadline, id: lastID))
        return TimerID(number: lastID)
    }

    mutating func cancel(_ id: TimerID) {
        guard actions.removeValue(forKey: id.number) != nil, entries.count > 64, entries.count > 2 * actions.count else { return }
        entries = Heap(entries.unordered.filter { actions[$0.id] != nil })
    }

    /// The next action due at `now`, removed; nil when none is.
    mutating func popDue(now: UInt64) -> Action? {
        while let first = entries.min, first.deadline <= now {
            entries.removeMin()
            if let action = actions.removeValue(forKey: first.id) { return action }
        }
        return nil
    }
}
