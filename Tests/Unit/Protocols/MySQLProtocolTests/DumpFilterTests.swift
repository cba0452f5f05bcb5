import ClusterModel
import Testing

@testable import MySQLProtocol

@Suite struct DumpFilterTests {
    private func event(_ type: UInt8, server: UInt32 = 7, _ body: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = [0, 0, 0, 0, 0, type]
        bytes.append(littleEndian: server)
        return bytes + [UInt8](repeating: 0, count: 10) + body + [UInt8](repeating: 0, count: 8)
    }

    private func tableMap(_ id: UInt8, _ database: String) -> [UInt8] {
        event(19, [id, 0, 0, 0, 0, 0, 1, 0, UInt8(database.utf8.count)] + database.utf8 + [0, 1, 116, 0])
    }

    private func rows(_ id: UInt8) -> [UInt8] { event(23, [id, 0, 0, 0, 0, 0, 1, 0]) }

    @Test func `rows of the nodes' own tables are dropped, others' are sent, also under a number that was the nodes'`()
    {
        var filter = DumpFilter()
        func judge(_ bytes: [UInt8]) -> DumpFilter.Verdict { bytes.withUnsafeBytes { filter.verdict($0) } }
        #expect(judge(tableMap(1, "ddbnode")) == .drop && judge(rows(1)) == .drop)
        #expect(judge(tableMap(2, "shop")) == .send && judge(rows(2)) == .send)
        #expect(judge(tableMap(1, "ddbnodes")) == .send && judge(rows(1)) == .send)
        #expect(judge(event(160, Array("INSERT".utf8))) == .hold)
        #expect(judge(event(16, [])) == .send && judge([0xfe]) == .send && judge([]) == .send)
    }

    @Test func `a transaction is known by its first event`() {
        var body: [UInt8] = []
        body.append(littleEndian: UInt64(42))
        body.append(littleEndian: UInt32(0))
        let found = event(162, server: 3, body).withUnsafeBytes { DumpFilter.startingGTID(in: $0) }
        #expect(found == GTID(domain: 0, server: 3, sequence: 42))
        #expect(rows(1).withUnsafeBytes { DumpFilter.startingGTID(in: $0) } == nil)
    }
}
