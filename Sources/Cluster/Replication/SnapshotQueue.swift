/// A FIFO queue of the nodes that have requested a snapshot. One is served at a time.
package struct SnapshotQueue<Joiner: Equatable & Sendable>: Sendable {
    private var joiners: [Joiner] = []

    package init() {}

    /// The joiner that is being served.
    package var current: Joiner? { joiners.first }

    /// The waiting joiners, the next one first.
    package var waiting: ArraySlice<Joiner> { joiners.dropFirst() }

    /// Returns the number of joiners ahead of this one (0 if it is being served), or nil if it is not queued.
    package func countAhead(of joiner: Joiner) -> Int? { joiners.firstIndex(of: joiner) }

    package mutating func enqueue(_ joiner: Joiner) {
        precondition(!joiners.contains(joiner), "a joiner is queued only once")
        joiners.append(joiner)
    }

    /// Returns whether the joiner was queued.
    @discardableResult package mutating func remove(_ joiner: Joiner) -> Bool {
        guard let index = joiners.firstIndex(of: joiner) else { return false }
        joiners.remove(at: index)
        return true
    }
}
