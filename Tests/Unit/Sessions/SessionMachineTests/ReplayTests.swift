import ClusterModel
import MySQLProtocol
import StatementGate
import Testing

@testable import SessionMachine

@Suite struct ReplayTests {
    /// A `ReplayMachine` beside a simulated session, which supplies the session's state.
    private struct Recorder {
        var session = SimulatedSession(.slave, isDriver: true)
        var machine = ReplayMachine()

        init(_ statements: [String], hiddenWrites: TransactionWrites = [], term: MasterTerm? = nil) {
            session.masterTerm = term
            session.node.replaysTransactions = true
            session.reportsDetails = true
            session.hiddenWrites = hiddenWrites
            for (index, sql) in statements.enumerated() {
                begin(sql)
                session.send(sql)
                #expect(end(checksum: UInt64(index)) == nil)
            }
        }

        mutating func begin(_ sql: String) {
            let bytes = Array(sql.utf8)
            machine.statementReceived(ReplayMachine.Request(bytes, .text, number: 7), hasID: false)
            let kind =
                (try? bytes.withUnsafeBytes { classify($0, mode: .standard, prepared: PreparedStatements()) }.get())
                ?? Classification()
            machine.classified(Statement(bytes, kind), session.machine.state, mode: .standard, session.node)
            machine.executionBegan(masterGeneration: session.node.masterGeneration)
        }

        mutating func end(checksum: UInt64 = 0, error: ReplyError? = nil) -> [String]? {
            var reply = ReplySummary()
            reply.checksum = checksum
            reply.heldError = error
            return machine.statementEnded(reply, PinnedValues(), session.machine.state, session.node, nowMs: 0)?.map(
                ReplayTests.name
            )
        }

        mutating func answerClaim(isAccepted: Bool) -> [String] {
            machine.claimAnswered(isAccepted: isAccepted, session.machine.state, session.node).map(ReplayTests.name)
        }

        mutating func lose(_ sql: String, _ error: ReplyError = .masterConnectionLost) -> [String]? {
            begin(sql)
            session.node.masterGeneration += 1
            return end(error: error)
        }
    }

    private static func name(_ action: ReplayMachine.Action) -> String {
        switch action {
        case .replay(let entry): String(decoding: entry.sql, as: UTF8.self)
        case .recordResult(let isCompleted): isCompleted ? "completed" : "failed"
        default: String("\(action)".prefix { $0 != "(" })
        }
    }

    private static let transaction = ["BEGIN", "UPDATE t SET v = 1"]

    @Test func `the client's statement resumes only after every reply has matched`() {
        var recorder = Recorder(Self.transaction)
        #expect(recorder.lose("SELECT v FROM t") == ["rewind", "BEGIN"])
        #expect(recorder.end(checksum: 0) == ["UPDATE t SET v = 1"])
        var differing = recorder
        #expect(recorder.end(checksum: 1) == ["completed", "resume"])
        #expect(differing.end(checksum: 2) == ["rewind", "abandon", "failed", "resume"])
    }

    @Test func `a transaction with locks continues only if the new master accepts its claim`() {
        var recorder = Recorder(Self.transaction, term: MasterTerm(serverID: 1, run: 1))
        _ = recorder.lose("SELECT v FROM t")
        _ = recorder.end(checksum: 0)
        #expect(recorder.end(checksum: 1) == ["claim"])
        var late = recorder
        #expect(recorder.answerClaim(isAccepted: true) == ["completed", "resume"])
        #expect(late.answerClaim(isAccepted: false) == ["rewind", "abandon", "failed", "resume"])
    }

    @Test func `only the beginning of a transaction with nothing but lasting writes is replayed`() {
        var recorder = Recorder(["BEGIN", "SELECT v FROM m", "SAVEPOINT s"])
        recorder.session.hiddenWrites = [.nonTransactional, .lastingOnly]
        recorder.begin("SELECT v FROM view")
        recorder.session.send("SELECT v FROM view")
        #expect(recorder.end() == nil)
        #expect(recorder.lose("COMMIT") == ["rewind", "BEGIN"])
        recorder.session.loseMaster()
        recorder.session.hiddenWrites = []
        for _ in 0..<2 { recorder.session.send("ROLLBACK") }
        #expect(recorder.end(checksum: 0) == ["SAVEPOINT s"])
        #expect(recorder.end(checksum: 2) == ["completed", "resume"])
    }

    @Test func `a transaction whose locks a living master has taken is not replayed`() {
        var recorder = Recorder(Self.transaction)
        recorder.machine.locksForfeited()
        #expect(recorder.lose("SELECT v FROM t") == ["rewind", "abandon", "failed", "resume"])
    }

    @Test(arguments: [
        "COMMIT", "CREATE TABLE u (i INT)", "CALL p()", "BEGIN", "SET autocommit = 1", "IF 1 THEN COMMIT; END IF",
        "ROLLBACK",
    ])
    func `a statement that may have ended the transaction is never sent again`(_ sql: String) {
        var recorder = Recorder(Self.transaction)
        #expect(recorder.lose(sql) == ["send", "finish"])
    }

    @Test func `an autocommit write after SET TRANSACTION is not recorded`() {
        var recorder = Recorder([])
        recorder.begin("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
        #expect(recorder.machine.isRecording)
        recorder.begin("UPDATE t SET v = v + 1")
        #expect(!recorder.machine.isRecording)
    }

    @Test func `a COMMIT is sent again if it is known to have failed`() {
        var recorder = Recorder(Self.transaction)
        #expect(recorder.lose("COMMIT", .commitRolledBack) == ["rewind", "BEGIN"])
    }

    @Test func `a BEGIN that commits a transaction begins another record`() {
        var recorder = Recorder(Self.transaction + ["BEGIN", "DO 1"])
        #expect(recorder.lose("COMMIT", .commitRolledBack) == ["rewind", "START TRANSACTION"])
    }

    @Test func `a statement that a replay could not repeat ends the record`() {
        #expect(Recorder(Self.transaction).machine.isRecording)
        for sql in [
            "CALL p()", "START TRANSACTION READ ONLY", "SET @a = 1", "SET time_zone = '+01:00'", "USE e",
            "DO '\(String(repeating: "x", count: 1 << 20))'",
        ] {
            #expect(!Recorder(Self.transaction + [sql, "DO 1"]).machine.isRecording, "\(sql.prefix(30))")
        }
    }

    @Test func `the server's report decides whether a query has written`() {
        let query = ["BEGIN", "SELECT * FROM view"]
        var reader = Recorder(query)
        var writer = Recorder(query, hiddenWrites: .transactional)
        #expect(reader.lose("COMMIT") == ["rewind", "BEGIN"])
        #expect(writer.lose("COMMIT") == ["send", "finish"])
        #expect(!Recorder(query, hiddenWrites: .nonTransactional).machine.isRecording)
    }

    @Test(arguments: [false, true]) func `only a statement that the server has reported on is replayed without a check`(
        isReported: Bool
    ) {
        var recorder = Recorder(Self.transaction, hiddenWrites: isReported ? [] : .unreported)
        recorder.session.node.masterGeneration += 1
        guard
            case .replay(let entry)? = recorder.machine.masterChanged(isTransactionLost: true, recorder.session.node)
                .last
        else {
            Issue.record("no replay began")
            return
        }
        #expect(entry.isConfirmed == isReported)
    }

    @Test(arguments: ["", "READ ONLY, ", "READ WRITE, "]) func `a consistent snapshot is never replayed`(mode: String) {
        #expect(!Recorder(["START TRANSACTION \(mode)WITH CONSISTENT SNAPSHOT", "SELECT 1"]).machine.isRecording)
    }

    @Test func `a snapshot moves from a slave to the master only if nothing has committed since`() {
        for hasCommitted in [false, true] {
            var session = SimulatedSession(.slave, isDriver: true)
            session.masterPosition = hasCommitted ? Position(GTID("0-1-5")) : .start
            for sql in [
                "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "START TRANSACTION WITH CONSISTENT SNAPSHOT",
            ] { session.send(sql) }
            #expect(session.send("UPDATE t SET v = 1").first?.error?.code == (hasCommitted ? .database(1213) : nil))
            #expect(session.runs.count == (hasCommitted ? 2 : 3))
        }
    }

    @Test func `counts are refused once their connection is gone, until a new statement replaces them`() {
        var session = SimulatedSession(.slave, isDriver: true)
        for sql in ["SELECT * FROM t FOR UPDATE", "UPDATE t SET v = 1"] { session.send(sql) }
        #expect(session.send("SHOW WARNINGS").first?.error == nil)
        session.loseMaster()
        for sql in ["SELECT ROW_COUNT()", "INSERT INTO t VALUES (FOUND_ROWS())"] {
            #expect(session.send(sql).first?.error == .diagnosticsLost)
        }
        #expect(session.send("SHOW WARNINGS").first?.error == nil)
        session.send("UPDATE t SET v = 2")
        #expect(session.send("SELECT FOUND_ROWS()").first?.error == .diagnosticsLost)
        #expect(session.send("SELECT ROW_COUNT()").first?.error == nil)
        #expect(session.send("SELECT FOUND_ROWS()").first?.error == nil)
    }

    @Test func `the status flags show a lost transaction until it is rolled back`() {
        var session = SimulatedSession(.slave, isDriver: true)
        for sql in Self.transaction { session.send(sql) }
        session.loseMaster()
        for sql in ["SELECT 1", "SELECT 2", "ROLLBACK"] {
            #expect(
                session.machine.state.statusFlags(reported: nil, mode: .standard).contains(.inTransaction),
                "before \(sql)"
            )
            session.send(sql)
        }
        #expect(!session.machine.state.statusFlags(reported: nil, mode: .standard).contains(.inTransaction))
    }

    @Test func `a session that loses user variables with its transaction is not told to retry`() {
        var session = SimulatedSession(.slave, isDriver: true)
        for sql in ["SET @a = 1"] + Self.transaction { session.send(sql) }
        session.loseMaster()
        #expect(session.send("COMMIT").first?.error?.isRolledBack == false)
    }

    @Test func `a connection that is lost without a change of master is reported`() {
        var recorder = Recorder(Self.transaction)
        recorder.begin("DO 1")
        #expect(recorder.end(error: .masterConnectionLost) == ["delay"])
        #expect(recorder.machine.delayEnded(recorder.session.node, nowMs: 1000).map(Self.name) == ["send", "finish"])
    }

    @Test func `a replay begins again with each further master, three times at most`() {
        var recorder = Recorder(Self.transaction)
        var actions = [recorder.lose("DO 1")]
        for _ in 0..<3 {
            recorder.machine.executionBegan(masterGeneration: recorder.session.node.masterGeneration)
            recorder.session.node.masterGeneration += 1
            actions.append(recorder.end(error: .masterConnectionLost))
        }
        #expect(
            actions == Array(repeating: ["rewind", "BEGIN"], count: 3) + [["rewind", "abandon", "failed", "resume"]]
        )
    }
}
