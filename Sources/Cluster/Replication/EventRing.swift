package import ClusterModel

/// A buffer of the newest binlog events, in batches, shared by the readers that are caught up.
///
/// Batches are appended at the end. The owner drops the oldest ones when the buffer exceeds its limit.
package struct EventRing: Sendable {
    package struct Batch: Sendable {
        /// The events in wire format.
        package let frame: [UInt8]
        /// The last complete transaction up to the end of the batch.
        package let lastTransaction: Position
        package let endsMidTransaction: Bool
    }

    private let bytesMax: Int
    /// The first `droppedSlotCount` elements are placeholders for dropped batches.
    private var batches: [Batch] = []
    private var droppedSlotCount = 0
    private var startsAfter: Position
    private var startsMidTransaction = false
    package private(set) var firstBatchNumber = 0
    package private(set) var totalBytes = 0

    /// Creates an empty buffer that starts after `position`.
    package init(after position: Position, bytesMax: Int) {
        startsAfter = position
        self.bytesMax = bytesMax
    }

    package var nextBatchNumber: Int { firstBatchNumber + batches.count - droppedSlotCount }
    package var isOverfull: Bool { totalBytes > bytesMax }

    package mutating func append(_ frame: [UInt8], last: Position, isOpen: Bool) {
        batches.append(Batch(frame: frame, lastTransaction: last, endsMidTransaction: isOpen))
        totalBytes += frame.count
    }

    /// Returns nil if the batch was dropped or does not exist yet.
    package func batch(_ number: Int) -> Batch? {
        number >= firstBatchNumber && number < nextBatchNumber
            ? batches[droppedSlotCount + number - firstBatchNumber] : nil
    }

    package mutating func dropFirst() {
        guard droppedSlotCount < batches.count else { return }
        let oldest = batches[droppedSlotCount]
        startsAfter = oldest.lastTransaction
        startsMidTransaction = oldest.endsMidTransaction
        totalBytes -= oldest.frame.count
        batches[droppedSlotCount] = Batch(
            frame: [],
            lastTransaction: oldest.lastTransaction,
            endsMidTransaction: oldest.endsMidTransaction
        )
        droppedSlotCount += 1
        firstBatchNumber += 1
        // Compact only occasionally, because each compaction moves all remaining batches.
        guard droppedSlotCount >= 64, droppedSlotCount * 2 >= batches.count else { return }
        batches.removeSubrange(..<droppedSlotCount)
        droppedSlotCount = 0
    }

    /// Returns the number of the next batch for a reader that has everything up to `position`, or nil if no batch
    /// starts there.
    package func batchNumberAfter(of position: Position) -> Int? {
        if position == startsAfter, !startsMidTransaction { return firstBatchNumber }
        var low = droppedSlotCount
        var high = batches.count
        while low < high {
            let middle = (low + high) / 2
            if batches[middle].lastTransaction < position { low = middle + 1 } else { high = middle }
        }
        // Among batches with the same last transaction, only the first can end exactly at that transaction's end.
        guard low < batches.count, batches[low].lastTransaction == position, !batches[low].endsMidTransaction else {
            return nil
        }
        return firstBatchNumber + low - droppedSlotCount + 1
    }
}
