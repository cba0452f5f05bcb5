import BinlogFormat
import Testing

struct XAHistoryTests {
    /// Each letter is a group of the transaction 'x': P prepares it with rows, E prepares it without rows, and C
    /// completes it.
    private func history(_ groups: String, hasCommitID: Bool = false) throws -> XAHistory {
        var history = XAHistory()
        for (index, letter) in groups.enumerated() {
            let flags: UInt8 = (letter == "C" ? 0x81 : 0x44) | (hasCommitID ? 2 : 0)
            let fields: [UInt8] =
                [UInt8(index + 1)] + Array(repeating: 0, count: 11) + [flags]
                + Array(repeating: 9, count: hasCommitID ? 8 : 0)
            let events =
                [makeEvent(.gtid, fields + [1, 0, 0, 0, 1, 0, UInt8(ascii: "x")])]
                + (letter == "P" ? [makeEvent(.writeRowsV1, [0])] : [])
            for event in events { try event.withUnsafeBytes { try history.add($0, header: #require(EventHeader($0))) } }
        }
        return history
    }

    private let x = XID(sql: "'x'")

    @Test(arguments: [
        ("", false, true), ("", true, false), ("P", true, true), ("P", false, false), ("PC", false, true),
        ("PC", true, false), ("E", false, true), ("E", true, true), ("PCP", true, false), ("PCE", true, false),
        ("PCPC", false, true),
    ])
    func `a master agrees with its binlog only if each prepared transaction is explained`(
        groups: String,
        isPrepared: Bool,
        agrees: Bool
    ) throws {
        for hasCommitID in [false, true] {
            #expect(
                try history(groups, hasCommitID: hasCommitID).disagreements(with: isPrepared ? [x] : [])
                    == (agrees ? [] : [x])
            )
        }
    }

    @Test func `a replica's binlog is ahead only by groups after its position`() throws {
        #expect(try history("PC").isAhead(of: [x], after: 1) && history("P").isAhead(of: [], after: 0))
        #expect(try !history("PC").isAhead(of: [], after: 1) && !history("P").isAhead(of: [x], after: 0))
        #expect(try !history("P").isAhead(of: [], after: 1))
    }

    @Test func `both forms of XA RECOVER name the same transaction`() {
        #expect(XID(sql: "'a,b','X',7") == XID(sql: "X'612C62',X'58',7"))
        #expect("\(XID(sql: "X'00ff'"))" == "X'00ff',X''")
    }
}
