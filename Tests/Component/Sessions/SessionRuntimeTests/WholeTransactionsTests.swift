import BinlogFormat
import ClusterModel
import MySQLProtocol
import Testing

@testable import SessionRuntime

@Suite struct WholeTransactionsTests {
    private struct Reader {
        var transactions = WholeTransactions(after: .start)
        var sent: [UInt8] = []
        var received: [UInt8] = []

        /// Adds the packet of an event, whose checksum nobody reads.
        mutating func add(_ type: EventType, _ body: [UInt8] = []) throws {
            let size = withUnsafeBytes(of: UInt32(23 + body.count).littleEndian, Array.init)
            let header: [UInt8] = [0, 0, 0, 0, type.rawValue, 1, 0, 0, 0] + size + [0, 0, 0, 0, 0, 0]
            let packet: [UInt8] = [0] + header + body + [0, 0, 0, 0]
            sent += packet
            try packet.withUnsafeBytes { payload in
                var pieces: [PayloadChunk] = []
                PayloadChunk.split(payload) { pieces.append($0) }
                for piece in pieces { try transactions.add(piece) { received += $0.bytes } }
            }
        }

        mutating func begin(_ sequence: UInt8) throws {
            try add(.gtid, [sequence] + [UInt8](repeating: 0, count: 18))
        }
    }

    @Test(arguments: [0, 100, 3 << 20, 5 << 20, (16 << 20) - 25, 33 << 20])
    func `a reader gets a part of a transaction only above the limit, and the position says so`(bytes: Int) throws {
        var reader = Reader()
        try reader.begin(1)
        try reader.add(.xid)
        let first = reader.sent
        try reader.begin(2)
        try reader.add(.annotateRows, [UInt8](repeating: 7, count: bytes))
        let isLarge = bytes > WholeTransactions.transactionBytesMax
        #expect(reader.transactions.isWithinTransaction == isLarge)
        #expect(reader.received.count == (isLarge ? reader.sent : first).count)
        #expect(reader.transactions.position.sequence == 1)

        try reader.add(.xid)
        let isComplete = reader.received == reader.sent
        #expect(isComplete)
        #expect(!reader.transactions.isWithinTransaction)
        #expect(reader.transactions.position.sequence == 2)
    }

    @Test func `a heartbeat passes at once, and a transaction that another interrupts never does`() throws {
        var reader = Reader()
        try reader.add(.heartbeat)
        let heartbeat = reader.sent
        try reader.begin(1)
        #expect(throws: BinlogError.self) { try reader.begin(2) }
        #expect(reader.received == heartbeat)
    }
}
