import Synchronization

/// What channels hold for peers that don't read it, all together, whatever loops they are on. A little of each is not counted.
package final class OutputBudget: Sendable {
    private let limit: Atomic<Int>
    private let held = Atomic<Int>(0)

    package init(bytesMax: Int) { limit = Atomic(bytesMax) }

    package var bytesMax: Int {
        get { limit.load(ordering: .relaxed) }
        set { limit.store(newValue, ordering: .relaxed) }
    }

    func count(_ change: Int) { held.wrappingAdd(change, ordering: .relaxed) }

    package var isSpent: Bool { held.load(ordering: .relaxed) > bytesMax }
}
