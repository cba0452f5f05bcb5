import Synchronization

/// A limit on the total unsent output of channels across all loops. The first `smallBufferBytes` of each channel are
/// not counted.
package final class OutputBudget: Sendable {
    private let limitBytes: Atomic<Int>
    private let usedBytes = Atomic<Int>(0)

    package init(bytesMax: Int) { limitBytes = Atomic(bytesMax) }

    package var bytesMax: Int {
        get { limitBytes.load(ordering: .relaxed) }
        set { limitBytes.store(newValue, ordering: .relaxed) }
    }

    func adjustUsedBytes(_ change: Int) { usedBytes.wrappingAdd(change, ordering: .relaxed) }

    package var isExhausted: Bool { usedBytes.load(ordering: .relaxed) > bytesMax }
}
