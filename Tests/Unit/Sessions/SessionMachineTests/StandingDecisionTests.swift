import ClusterModel
import MySQLProtocol
import StatementGate
import Testing

@testable import SessionMachine

@Suite struct StandingDecisionTests {
    private static let plain = [
        "SELECT v FROM t WHERE id = 1", "SELECT SUM(v) FROM t FOR UPDATE", "INSERT INTO t VALUES (1, NOW())",
        "UPDATE t SET v = 2", "DELETE FROM t", "BEGIN", "START TRANSACTION READ ONLY", "COMMIT", "ROLLBACK",
    ]
    private static let others = [
        "SET time_zone = '+01:00'", "SET @v = 1", "SET autocommit = 0", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
        "SELECT f()", "SELECT @v", "SELECT LAST_INSERT_ID()", "SELECT ROW_COUNT()", "SELECT GET_LOCK('a', 1)",
        "SELECT NEXTVAL(s)", "SELECT MASTER_GTID_WAIT('0-1-5', 0)", "SELECT * FROM information_schema.TABLES",
        "SHOW WARNINGS", "SHOW TABLES", "CALL p()", "USE shop", "KILL 7",
        "INSERT INTO t VALUES (1) RETURNING id", "LOAD DATA LOCAL INFILE 'f' INTO TABLE t",
        "CREATE TEMPORARY TABLE u (id INT)", "TRUNCATE t", "LOCK TABLES t WRITE", "SAVEPOINT s", "COMMIT AND CHAIN",
        "XA START 'x'", "START TRANSACTION WITH CONSISTENT SNAPSHOT",
        "SET STATEMENT max_statement_time = 1 FOR SELECT 1", "BEGIN NOT ATOMIC SELECT 1; END",
    ]

    private static func statement(_ sql: String) throws -> Statement {
        let bytes = Array(sql.utf8)
        return Statement(
            bytes,
            try bytes.withUnsafeBytes { classify($0, mode: .standard, prepared: PreparedStatements()) }.get()
        )
    }

    @Test func `only the listed kinds of statement are plain`() throws {
        for sql in Self.plain + Self.others {
            #expect(try Self.statement(sql).isPlain == Self.plain.contains(sql), "\(sql)")
        }
    }

    /// The events come from a generator of its own, so that a seed repeats them.
    @Test(arguments: 1...40)
    func `a standing decision sends a statement where the whole machine would, without a step between`(seed: UInt64)
        throws
    {
        var number = seed
        func roll(_ sides: Int) -> Int {
            number = number &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(number >> 33) % sides
        }
        var decidedCount = 0
        for _ in 0..<20 {
            var session = SimulatedSession(roll(2) == 0 ? .master : .slave, isDriver: true)
            session.node.allowsStandingDecisions = true
            session.node.replaysTransactions = true
            session.reportsDetails = true
            session.machine.state.portChosen(isMasterPort: roll(4) == 0)
            for _ in 0..<25 {
                disturb(
                    &session,
                    roll(60),
                    fault: SimulatedSession.Fault.allCases[roll(SimulatedSession.Fault.allCases.count)]
                )
                let sql = roll(6) == 0 ? Self.others[roll(Self.others.count)] : Self.plain[roll(Self.plain.count)]
                if try compare(sql, in: session) { decidedCount += 1 }
                session.send(sql)
            }
        }
        #expect(decidedCount > 50)
    }

    private func disturb(_ session: inout SimulatedSession, _ event: Int, fault: SimulatedSession.Fault) {
        session.node.delaysNewWrites = event == 0
        session.node.writeRefusal = event == 1 ? ReplyError(.noQuorum, "test") : nil
        session.node.notReadyError = event == 2 ? ReplyError(.notReady, "test") : nil
        session.node.isStopping = event == 3
        session.machine.consistencyChosen(event == 4 ? .linearizable : .session)
        session.machine.maxStalenessChosen(milliseconds: event == 5 ? 10 : nil)
        if event == 6 { session.changeRole() }
        if event == 7 { session.loseMaster() }
        if event == 8 { session.machine.markKilled(request: session.request + 1) }
        if event == 9, let id = TransactionID("id\(session.request)") { session.machine.state.nextTransactionNamed(id) }
        if event == 10 { session.fault = fault }
    }

    /// Returns whether a standing decision covers the statement.
    private func compare(_ sql: String, in session: SimulatedSession) throws -> Bool {
        let statement = try Self.statement(sql)
        let number = session.request + 1
        guard let route = session.machine.standingDecision(forRequest: number, session.node)?.route(statement) else {
            return false
        }
        var machine = session.machine
        _ = machine.statementReceived(statement.sql, .text, number: number, session.context)
        let actions = machine.classified(GateVerdict(statement), session.context)
        guard actions.count == 1, case .execute(let execution) = actions[0] else {
            Issue.record("\(sql) takes the route \(route), but the machine answers \(actions)")
            return true
        }
        #expect(
            execution.location == (route == .master ? .master : .local) && execution.transactionIDPlan == nil,
            "\(sql)"
        )
        return true
    }
}
