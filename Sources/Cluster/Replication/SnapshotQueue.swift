/// Who is given a snapshot, and who waits: one at a time, in the order in which they came.
package struct SnapshotQueue<Joiner: Equatable & Sendable>: Sendable {
    private var joiners: [Joiner] = []

    package init() {}

    /// Whose turn it is.
    package var current: Joiner? { joiners.first }

    /// Those who wait, the next one first.
    package var waiting: ArraySlice<Joiner> { joiners.dropFirst() }

    /// How many get theirs before; nil for who is not here. 0: it is its turn.
    package func ahead(of joiner: Joiner) -> Int? { joiners.firstIndex(of: joiner) }

    package mutating func joined(_ joiner: Joiner) {
        precondition(!joiners.contains(joiner), "nobody queues twice")
        joiners.append(joiner)
    }

    /// Whether it was here.
    @discardableResult package mutating func left(_ joiner: Joiner) -> Bool {
        guard let index = joiners.firstIndex(of: joiner) else { return false }
        joiners.remove(at: index)
        return true
    }
}
