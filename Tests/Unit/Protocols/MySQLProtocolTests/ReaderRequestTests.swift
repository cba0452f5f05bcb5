import ByteCoding
import ClusterModel
import Testing

@testable import MySQLProtocol

struct ReaderRequestTests {
    private func request(file: String = "", offset: UInt8 = 4, start: String? = nil, stop: String? = nil)
        -> ReaderRequest
    {
        var request = ReaderRequest(command: [0x12, offset, 0, 0, 0, 0, 0, 9, 0, 0, 0] + file.utf8, registration: [])
        request.adoptVariables([nil, "NONE", "4", start, stop, nil, nil])
        return request
    }

    @Test func `only a reader by GTID without an end can continue on another node`() {
        #expect(request(start: "0-1-5").startPosition == Position(GTID(domain: 0, server: 1, sequence: 5)))
        #expect(request(start: "0-1-5", stop: "0-1-9").startPosition == nil)
        #expect(request(file: "binlog.1000000001").startPosition == nil)
    }

    @Test func `an offset counts unless the reader has a GTID`() {
        #expect(request(file: "binlog.000001").startFile == "binlog.000001")
        #expect(request(offset: 200).startFile == "" && request().startFile == nil)
        #expect(request(file: "binlog.000001", start: "").startFile == nil)
    }

    @Test func `a reader does not get the server ID of a node's own dump`() {
        let ids: [UInt32] = [0, 1, 254, 255, 0xffff_fd00]
        let given = ids.map { id in
            let command = [0x12, 4, 0, 0, 0, 0, 0] + withUnsafeBytes(of: id.littleEndian, Array.init)
            let rewritten = ReaderRequest(command: command, registration: []).databaseCommand
            return ReaderRequest(command: rewritten, registration: []).serverID
        }
        #expect(given == [0, 0xffff_fb01, 0xffff_fbfe, 255, 0xffff_fb00])
    }

    @Test func `a resumed dump keeps the reader's other domains, and has checksums`() {
        var resumed = request(start: "7-7-7,0-1-5")
        resumed.resume(after: Position(GTID(domain: 0, server: 2, sequence: 8)))
        for text in ["0-2-8,7-7-7", "CRC32"] {
            #expect(resumed.setupStatements.contains { $0.contains(Hex.encode(text)) })
        }
    }

    @Test func `a forwarded request can carry no command but a dump`() {
        func decoded(_ request: ReaderRequest) -> ReaderRequest? {
            var frame: [UInt8] = []
            request.encode(into: &frame)
            return frame.withUnsafeBytes {
                var reader = PayloadReader($0)
                return try? ReaderRequest(&reader)
            }
        }
        #expect(decoded(request(start: "0-1-5")) == request(start: "0-1-5"))
        #expect(decoded(ReaderRequest(command: [0x03] + "DROP DATABASE d".utf8, registration: [])) == nil)
        #expect(decoded(ReaderRequest(command: [0x12], registration: [0x03])) == nil)
    }

    @Test func `only the question about semi-synchronous replication is recognized`() {
        func column(_ sql: String) -> String? { ReaderRequest.semiSyncColumn(in: Array(sql.utf8)) }
        #expect(column("SELECT @@global.rpl_semi_sync_master_enabled") == "@@global.rpl_semi_sync_master_enabled")
        #expect(["SELECT @a", "SELECT @@global.server_id", "SELECT 1"].allSatisfy { column($0) == nil })
    }
}
