package import ClusterModel

/// Decides which slaves receive each transaction at once, and which receive batches.
///
/// A commit needs only the fastest slaves. Under load, the others receive the log every few milliseconds, which saves
/// each of them most wake-ups and syncs. Each batch goes to all slaves at the same time, so a slave that has become
/// faster takes over the role.
package struct ShippingPacer: Sendable {
    private static let batchingPerSecond: Int = 40
    /// From this rate on, a shorter interval already saves most wake-ups.
    private static let heavyPerSecond: Int = 300
    private static let lightBatchMs: Int = 20, heavyBatchMs: Int = 8

    private var rate = EventRate()
    private var lastSequence: UInt64 = 0
    private var batchSentAtMs: Int = 0
    /// The voters by their acknowledged position, highest first. Among equals, the one that got there first is ahead.
    private var ranking: [(id: NodeID, sequence: UInt64)] = []

    package init() {}

    /// Whether the load is high enough for batches.
    package var isBusy: Bool { rate.perSecond >= Self.batchingPerSecond }

    package var batchMs: Int { rate.perSecond >= Self.heavyPerSecond ? Self.heavyBatchMs : Self.lightBatchMs }

    /// Records that the log has grown. Returns true if all slaves must receive it now.
    package mutating func logGrew(to position: Position, nowMs: Int) -> Bool {
        rate.record(Int(min(max(position.sequence, lastSequence) - lastSequence, 1000)), nowMs: nowMs)
        lastSequence = position.sequence
        return !isBusy || nowMs - batchSentAtMs >= batchMs
    }

    package mutating func batchSent(nowMs: Int) { batchSentAtMs = nowMs }

    package mutating func recordAck(by id: NodeID, to position: Position) {
        if let index = ranking.firstIndex(where: { $0.id == id }) {
            guard ranking[index].sequence != position.sequence else { return }
            ranking.remove(at: index)
        }
        ranking.insert(
            (id, position.sequence),
            at: ranking.firstIndex { $0.sequence < position.sequence } ?? ranking.count
        )
    }

    package mutating func remove(_ id: NodeID) { ranking.removeAll { $0.id == id } }

    /// Whether `count` other voters have been faster than this slave.
    package func isSpare(_ id: NodeID, needing count: Int) -> Bool {
        ranking.count >= count && !ranking.prefix(count).contains { $0.id == id }
    }
}
