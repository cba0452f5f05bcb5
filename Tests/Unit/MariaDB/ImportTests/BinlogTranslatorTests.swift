import BinlogFormat
import BlockingClient
import Digests
import Testing

@testable import Import

struct BinlogTranslatorTests {
    /// Builds the events of a source, and feeds them to a translator.
    private struct Stream {
        var translator = BinlogTranslator(at: SourcePosition(file: "b.000001", offset: 4), fileCreated: nil)
        var offset: UInt32 = 4

        static func bytes(_ number: UInt32) -> [UInt8] { withUnsafeBytes(of: number.littleEndian, Array.init) }

        init() throws { _ = try format(created: 1) }

        mutating func event(_ type: UInt8, _ body: [UInt8], time: UInt32 = 1) -> [UInt8] {
            let count = UInt32(19 + body.count + 4)
            offset += count
            let event = [Self.bytes(time), [type], Self.bytes(1), Self.bytes(count), Self.bytes(offset), [0, 0], body]
                .flatMap { $0 }
            return event + Self.bytes(event.withUnsafeBytes { Digests.crc32(0, $0) })
        }

        mutating func send(_ type: UInt8, _ body: [UInt8]) throws -> [BinlogTranslator.Step] {
            try translator.translate(event(type, body))
        }
        mutating func format(created: UInt32) throws -> [BinlogTranslator.Step] {
            try translator.translate(event(15, [4, 0, 1], time: created))
        }
        mutating func begin(flags: UInt8 = 0) throws { _ = try send(162, Array(repeating: 0, count: 12) + [flags]) }
        mutating func query(_ sql: String) throws -> [BinlogTranslator.Step] {
            try send(2, Array(repeating: 0, count: 14) + sql.utf8)
        }

        mutating func rows(in database: String) throws -> [BinlogTranslator.Step] {
            let id: [UInt8] = [7, 0, 0, 0, 0, 0, 0, 0]
            _ = try send(19, id + [UInt8(database.utf8.count)] + Array(database.utf8) + [0, 1, 0x74, 0])
            return try send(23, id + [1, 1, 0])
        }
    }

    @Test func `the position advances only between transactions`() throws {
        var stream = try Stream()
        let start = stream.translator.position
        try stream.begin()
        let steps = try stream.rows(in: "shop")
        #expect(steps.count == 1 && stream.translator.position == start)
        #expect(try stream.send(27, []) == [])
        #expect(try stream.send(16, [0]) == [.boundary])
        #expect(stream.translator.position.offset == stream.offset)
        #expect(try stream.send(27, []) == [.idle])
    }

    @Test func `a transaction that a crash has cut off is discarded`() throws {
        var stream = try Stream()
        try stream.begin()
        _ = try stream.rows(in: "shop")
        #expect(try stream.send(4, Array(repeating: 0, count: 8) + "b.000002".utf8) == [.discard, .boundary])
        #expect(stream.translator.position.description == "b.000002:4")
    }

    @Test func `rows of system tables are reported instead of applied`() throws {
        var stream = try Stream()
        try stream.begin()
        #expect(try stream.rows(in: "mysql") == [.leftOut("Changes to the rows of mysql.t were left out.")])
    }

    @Test func `a replaced file, a damaged event, XA and an unknown event are errors`() throws {
        var stream = try Stream()
        #expect(throws: OperationFailure.self) { try stream.format(created: 2) }
        #expect(throws: OperationFailure.self) { try stream.begin(flags: 0x40) }
        #expect(throws: OperationFailure.self) { try stream.send(200, [0]) }
        var event = stream.event(16, [0])
        event[19] = 1
        #expect(throws: OperationFailure.self) { try stream.translator.translate(event) }
    }

    @Test func `a write in statement format is passed on, unless it is to a system table`() throws {
        var stream = try Stream()
        try stream.begin()
        #expect(try stream.send(5, [0]) == [])
        #expect(try stream.query("UPDATE t SET i = 1").map(\.isChange) == [true])
        #expect(try stream.query("UPDATE mysql.beat SET i = 1").map(\.isChange) == [false])
    }

    @Test func `a compressed statement is inflated`() throws {
        var stream = try Stream()
        try stream.begin(flags: 1)
        // This is a zlib stream with one stored block.
        let text = Array("DROP TABLE t".utf8)
        let compressed: [UInt8] = [0x81, 12, 0x78, 0x01, 1, 12, 0, 0xF3, 0xFF] + text + [0x15, 0x77, 0x03, 0x52]
        guard case .definition(let statement)? = try stream.send(165, Array(repeating: 0, count: 14) + compressed).first
        else {
            Issue.record("it is no definition")
            return
        }
        #expect(statement.query.sql == text)
        #expect(throws: OperationFailure.self) {
            try stream.send(165, Array(repeating: 0, count: 14) + compressed.dropLast())
        }
    }

    @Test func `no truncated event crashes the translator`() throws {
        for type: UInt8 in [2, 4, 15, 16, 19, 23, 162, 165, 166, 167] {
            for count in 0..<40 {
                var stream = try Stream()
                let before = stream.translator.position
                if (try? stream.send(type, Array(repeating: 0xFF, count: count))) == nil {
                    #expect(stream.translator.position == before)
                }
            }
        }
    }
}
