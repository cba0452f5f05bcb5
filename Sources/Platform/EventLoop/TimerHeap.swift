import HeapModule

/// Identifies a timer until it fires or is cancelled.
package struct TimerID: Hashable, Sendable {
    let number: UInt64
}

/// A min-heap of the loop's deadlines. Cancelled entries remain until they reach the top or outnumber the active ones.
struct TimerHeap<Action> {
    private struct Entry: Comparable {
        let deadline: UInt64
        let id: UInt64

        static func < (a: Entry, b: Entry) -> Bool { (a.deadline, a.id) < (b.deadline, b.id) }
    }

    private var entries = Heap<Entry>()
    private var actions: [UInt64: Action] = [:]
    private var lastID: UInt64 = 0

    /// The earliest deadline, in nanoseconds on the monotonic clock. A cancelled entry can make it too early, but never
    /// too late.
    var earliestDeadline: UInt64? { entries.min?.deadline }

    mutating func insert(deadline: UInt64, _ action: Action) -> TimerID {
        lastID += 1
        actions[lastID] = action
        entries.insert(Entry(deadline: deadline, id: lastID))
        return TimerID(number: lastID)
    }

    mutating func cancel(_ id: TimerID) {
        guard actions.removeValue(forKey: id.number) != nil, entries.count > 64, entries.count > 2 * actions.count
        else { return }
        entries = Heap(entries.unordered.filter { actions[$0.id] != nil })
    }

    /// Removes and returns the next action that is due at `now`, or returns nil if none is.
    mutating func popDue(now: UInt64) -> Action? {
        while let first = entries.min, first.deadline <= now {
            entries.removeMin()
            if let action = actions.removeValue(forKey: first.id) { return action }
        }
        return nil
    }
}
