package import ClusterModel

/// A buffer of the newest binlog events, in batches, shared by the readers that are caught up.
///
/// Batches are appended at the end. The owner drops the oldest ones when the buffer exceeds its limit.
package struct EventRing: Sendable {
    package struct Batch: Sendable {
        /// The events in wire format.
        package let frame: [UInt8]
        /// The last complete transaction up to the end of the batch.
        package let last: Position
        package let isOpen: Bool
    }

    private let bytesMax: Int
    /// The first `droppedSlotCount` elements are placeholders for dropped batches.
    private var batches: [Batch] = []
    private var dead = 0
    private var base: Position
    private var baseIsOpen = false
    package private(set) var first = 0
    package private(set) var bytes = 0

    /// Creates an empty buffer that starts after `position`.
    package init(after position: Position, bytesMax: Int) {
        base = position
        self.bytesMax = bytesMax
    }

    package var end: Int { first + batches.count - dead }
    package var isOverfull: Bool { bytes > bytesMax }

    package mutating func append(_ frame: [UInt8], last: Position, isOpen: Bool) {
        batches.append(Batch(frame: frame, last: last, isOpen: isOpen))
        bytes += frame.count
    }

    /// Returns nil if the batch was dropped or does not exist yet.
    package func batch(_ number: Int) -> Batch? { number >= first && number < end ? batches[dead + number - first] : nil }

    package mutating func dropFirst() {
        guard dead < batches.count else { return }
        let oldest = batches[dead]
        (base, baseIsOpen) = (oldest.last, oldest.isOpen)
        bytes -= oldest.frame.count
        batches[dead] = Batch(frame: [], last: oldest.last, isOpen: oldest.isOpen)
        dead += 1
        first += 1
        // Compact only occasionally, because each compaction moves all remaining batches.
        guard dead >= 64, dead * 2 >= batches.count else { return }
        batches.removeSubrange(..<dead)
        dead = 0
    }

    /// Returns the number of the next batch for a reader that has everything up to `position`, or nil if no batch starts there.
    package func follower(of position: Position) -> Int? {
        if position == base, !baseIsOpen { return first }
        var (low, high) = (dead, batches.count)
        while low < high {
            let middle = (low + high) / 2
            if batches[middle].last < position { low = middle + 1 } else { high = middle }
        }
        // Among batches with the same last transaction, only the first can end exactly at that transaction's end.
        guard low < batches.count, batches[low].last == position, !batches[low].isOpen else { return nil }
        return first + low - dead + 1
    }
}
