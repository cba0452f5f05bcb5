import Synchronization

/// A limit on the total unsent output of channels across all loops. The first `smallBufferBytes` of each channel are not counted.
package final class OutputBudget: Sendable {
    private let limit: Atomic<Int>
    private let held = Atomic<Int>(0)

    package init(bytesMax: Int) { limit = Atomic(bytesMax) }

    package var bytesMax: Int {
        get { limit.load(ordering: .relaxed) }
        set { limit.store(newValue, ordering: .relaxed) }
    }

    func count(_ change: Int) { held.wrappingAdd(change, ordering: .relaxed) }

    package var isExhausted: Bool { held.load(ordering: .relaxed) > bytesMax }
}
