import ClusterModel
import Replication
import Testing

struct ShippingPacerTests {
    private func position(_ sequence: Int) -> Position {
        Position(GTID(domain: 0, server: 1, sequence: UInt64(sequence)))
    }

    @Test(arguments: [
        (intervalMs: 30, batches: 200...200), (intervalMs: 10, batches: 100...105), (intervalMs: 1, batches: 25...50),
    ])
    func `batches begin only under load`(intervalMs: Int, batches: ClosedRange<Int>) {
        var pacer = ShippingPacer()
        let count = (1...200).count { step in
            let isDue = pacer.logGrew(to: position(step), nowMs: 1000 + step * intervalMs)
            if isDue { pacer.batchSent(nowMs: 1000 + step * intervalMs) }
            return isDue
        }
        #expect(batches.contains(count))
    }

    @Test func `the slave that acknowledges first is never spare`() throws {
        let first = try #require(NodeID(rawValue: 2))
        let second = try #require(NodeID(rawValue: 3))
        var pacer = ShippingPacer()
        #expect(!pacer.isSpare(first, needing: 1))
        pacer.recordAck(by: first, to: position(5))
        pacer.recordAck(by: second, to: position(5))
        #expect(!pacer.isSpare(first, needing: 1) && pacer.isSpare(second, needing: 1))
        #expect(!pacer.isSpare(second, needing: 2))

        pacer.recordAck(by: second, to: position(9))
        pacer.recordAck(by: first, to: position(9))
        #expect(pacer.isSpare(first, needing: 1))
        pacer.remove(second)
        #expect(!pacer.isSpare(first, needing: 1))
    }
}
