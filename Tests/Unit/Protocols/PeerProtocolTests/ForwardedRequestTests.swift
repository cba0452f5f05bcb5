import ClusterModel
import MySQLProtocol
import PeerProtocol
import SessionMachine
import StatementGate
import Testing

@Suite struct ForwardedRequestTests {
    private static let automaticID = TransactionID.makeAutomatic(unixTimeMs: 1_800_000_000_000)

    private static func samples() throws -> [ForwardedRequest] {
        let sql = Array("SELECT ?\n".utf8)
        let id = try #require(TransactionID("order-7"))
        let values = StatementValues(
            .bulk,
            payload: [0, 1, 2],
            long: [.init(parameter: 3, bytes: [9, 10])],
            database: Array("shop".utf8),
            cursor: 4
        )
        var options = RunOptions(
            pinnedValues: PinnedValues(unixTimeMicroseconds: 1, randomSeed: 2, insertID: 3),
            isRepetition: true
        )
        options.commitID = automaticID
        options.followsSlaveRead = true
        options.missingCounts = .all
        options.pinnedValues?.term = MasterTerm(rawValue: 1 << 40 | 9)
        let identity = ForwardedIdentity(
            id: SessionID(node: try #require(NodeID(rawValue: 2)), number: 5),
            isBoundToMaster: true,
            lastInsertID: .max,
            level: .current,
            mayHaveLostSequenceValues: true
        )
        return [
            .statement(sql, .text), .statement([0, 8], .text), .statement([], .text), .statement(sql, .preparation),
            .statement(sql, .fieldList), .statement(sql, .execution(values)),
            .statement([], .fetch(StatementCursor(statement: 1, rows: 2))),
            .loginOptions(
                LoginOptions(countsFoundRows: true, sendsFiles: true, collation: "latin1_bin"),
                isDriver: true
            ), .login([1, 2]), .identity(identity), .consistency(.linearizable), .transactionID(id),
            .commitID(automaticID), .outcome(id), .closeCursor(7), .runOptions(options),
            .runOptions(RunOptions(outcomeID: automaticID)), .filePart([]), .interruption, .reset,
            .checkNames(["a", "b c"]), .claim(MasterTerm(serverID: 257, run: 9)),
            .statement(Array(repeating: 0x20, count: Packet.payloadBytesMax - 1), .text),
            .kill, .traceDDL, .permitDDL, .deferredBegin, .deferredReset,
            .locks(try #require(CarriedLocks([[0x61], [0x61], [0x20]], term: MasterTerm(serverID: 257, run: 9)))),
            .ddlOutcome(DDLMark(writer: 257, threadID: .max, after: Position(GTID("0-257-9")), title: "ALTER TABLE é")),
            .ddlOutcome(DDLMark(writer: 257, threadID: 1, after: .start, title: "")),
        ]
    }

    @Test func `a collation cannot carry SQL`() {
        for text in ["utf8mb4_bin, sql_log_bin=0", "utf8mb4_bin;DO 1", "a'b"] {
            var bytes: [UInt8] = []
            ForwardedRequest.loginOptions(
                LoginOptions(countsFoundRows: false, sendsFiles: false, collation: text),
                isDriver: true
            ).encode(
                into: &bytes
            )
            #expect(bytes[4...].withUnsafeBytes { ForwardedRequest($0) } == nil)
        }
    }

    @Test func `every request comes out of its frame as it went in`() throws {
        let requests = try Self.samples()
        var bytes = [UInt8]()
        var reader = PacketReader(payloadBytesMax: .max)
        var found = [ForwardedRequest?]()
        for request in requests { request.encode(into: &bytes) }
        bytes.withUnsafeBytes { reader.append($0) }
        while try reader.deliverNext({ found.append(ForwardedRequest($0)) }) {}
        #expect(found == requests)
    }

    @Test(
        arguments: [[], [0], [99], [2, 0x17], [3, 1], [10, 0x20], [11, 0, 0, 0, 0], [12, 0], [15, 0x78]] as [[UInt8]]
    )
    func `a frame that is cut short, unknown or invalid is no request`(frame: [UInt8]) {
        #expect(frame.withUnsafeBytes { ForwardedRequest($0) } == nil)
    }

    @Test func `run options accept only an ID that a node has made`() {
        let frame = [12, 64] + [UInt8](repeating: 0, count: 24) + Array("order-7".utf8)
        #expect(frame.withUnsafeBytes { ForwardedRequest($0) } == nil)
    }
}
