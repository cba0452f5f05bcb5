import Testing

@testable import MySQLProtocol

/// Rows that come piece by piece.
@Suite struct RowPartsTests {
    private static let fields: [[UInt8]?] = [
        Array("a".utf8), nil, [], [UInt8](repeating: 7, count: 300), nil, [UInt8](repeating: 0xfb, count: 70_000),
        Array("end".utf8),
    ]

    private static let payload: [UInt8] = fields.reduce(into: []) { row, field in
        if let field { row.append(lengthEncoded: field) } else { row.append(0xfb) }
    }

    /// The fields, as far as they came; nil where it is no row.
    private func read(_ payload: [UInt8], in step: Int, count: Int) -> (fields: [[UInt8]?], isWhole: Bool)? {
        var parts = StreamingRowParser(count: count)
        var fields: [[UInt8]?] = []
        var ended = false
        for start in stride(from: 0, to: payload.count, by: step) {
            let isSound = payload[start..<min(start + step, payload.count)].withUnsafeBytes { piece in
                parts.parse(piece) { part in
                    switch part {
                    case .null: fields.append(nil)
                    case .value: fields.append([])
                    case .bytes(let bytes): fields[fields.count - 1]?.append(contentsOf: bytes)
                    case .valueEnds: break
                    case .rowEnds: ended = true
                    }
                }
            }
            guard isSound else { return nil }
        }
        #expect(ended == parts.isComplete)
        return (fields, parts.isComplete)
    }

    @Test(arguments: [1, 2, 3, 7, 299, 70_001, 1 << 20]) func `however it is cut, a row has the same fields`(step: Int)
        throws
    {
        let found = try #require(read(Self.payload, in: step, count: Self.fields.count))
        #expect(found.fields == Self.fields && found.isWhole)
    }

    @Test func `what is more or less than a row is none`() {
        #expect(read(Self.payload, in: 100, count: Self.fields.count - 1) == nil)
        #expect(read(Self.payload, in: 100, count: Self.fields.count + 1)?.isWhole == false)
        #expect(read(Self.payload.dropLast(), in: 100, count: Self.fields.count)?.isWhole == false)
        #expect(read([0xff] + Self.payload, in: 100, count: Self.fields.count) == nil)
    }
}
