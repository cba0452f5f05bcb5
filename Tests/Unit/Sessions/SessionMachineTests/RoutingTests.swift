import ClusterModel
import Testing

@testable import SessionMachine

@Suite struct RoutingTests {
    private func location(of sql: String, after earlier: [String], on role: Role) -> Execution.Location? {
        var session = SimulatedSession(role)
        for statement in earlier { session.send(statement) }
        #expect(session.send(sql) == [.alreadyWritten])
        return session.runs.last?.location
    }

    @Test(
        arguments: [
            ([], "SELECT * FROM t", .local), ([], "SHOW TABLES", .local), ([], "START TRANSACTION READ ONLY", .local),
            ([], "COMMIT", .local), ([], "SET time_zone = '+01:00'", .local), ([], "SHOW WARNINGS", .local),
            (["INSERT INTO t VALUES (1)"], "SELECT * FROM t", .local),
            (["BEGIN", "COMMIT"], "SELECT * FROM t", .local),
            (["START TRANSACTION READ ONLY"], "INSERT INTO t VALUES (1)", .local),
            ([], "INSERT INTO t VALUES (1)", .master), ([], "SELECT * FROM t FOR UPDATE", .master),
            ([], "BEGIN", .master), ([], "SET @a = 1", .master), ([], "CALL p()", .master),
            ([], "SELECT GET_LOCK('a', 1)", .master), ([], "SET autocommit = 0", .master),
            ([], "CREATE TEMPORARY TABLE t (a INT)", .master), (["BEGIN"], "SELECT * FROM t", .master),
            (["SET @a = 1"], "SELECT @a", .master), (["INSERT INTO t VALUES (1)"], "SHOW WARNINGS", .master),
            ([], "SELECT IS_FREE_LOCK('a')", .master),
            ([], "SET TRANSACTION READ ONLY", .master), ([], "SET @@tx_isolation = 'SERIALIZABLE'", .master),
            ([], "SET insert_id = 5", .master), ([], "SET timestamp = UNIX_TIMESTAMP()", .master),
            ([], "SET timestamp = 5", .local), (["BEGIN"], "SHOW MASTER STATUS", .local),
            (["START TRANSACTION READ ONLY"], "BEGIN", .master),
            ([], "START TRANSACTION WITH CONSISTENT SNAPSHOT", .master),
            (
                ["SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"],
                "START TRANSACTION WITH CONSISTENT SNAPSHOT", .local
            ),
        ] as [([String], String, Execution.Location)]
    )
    func `a slave runs a statement where its state and its effects belong`(
        _ earlier: [String],
        _ sql: String,
        _ expected: Execution.Location
    ) {
        #expect(location(of: sql, after: earlier, on: .slave) == expected)
        #expect(location(of: sql, after: earlier, on: .master) == .local)
    }

    @Test func `a write waits for a master until its deadline, and a read does not wait`() {
        var session = SimulatedSession(.slave)
        session.node.knowsMaster = false
        #expect(session.send("SELECT 1") == [.alreadyWritten] && session.nowMs == 0)
        #expect(session.send("INSERT INTO t VALUES (1)").map(\.error?.code) == [.node(.masterUnreachable)])
        #expect(session.nowMs == session.node.masterWaitMs && session.runs.count == 1)
    }

    @Test func `a switchover holds new writes and lets an open transaction finish`() {
        var open = SimulatedSession(.master)
        var idle = SimulatedSession(.master)
        open.send("BEGIN")
        open.node.delaysNewWrites = true
        idle.node.delaysNewWrites = true
        #expect(open.send("INSERT INTO t VALUES (1)") + open.send("COMMIT") == [.alreadyWritten, .alreadyWritten])
        #expect(idle.send("INSERT INTO t VALUES (1)") == [.error(.switchoverInProgress)] && idle.runs.isEmpty)
        #expect(idle.send("SELECT 1") == [.alreadyWritten])
    }

    @Test func `a setting survives a change of role, and a transaction does not`() {
        var session = SimulatedSession(.master)
        session.send("SET time_zone = '+01:00'")
        session.changeRole()
        #expect(
            session.send("INSERT INTO t VALUES (1)") == [.alreadyWritten]
                && session.machine.state.forwarding.session.settings.statements.count == 1
        )
        session.send("BEGIN")
        session.changeRole()
        #expect(session.send("INSERT INTO t VALUES (1)").map(\.error?.code) == [.node(.connectionLost)])
    }

    @Test func `a read that a lagging slave cannot answer goes to the master, and fails only without one`() {
        var session = SimulatedSession(.slave)
        session.acknowledgedPosition = Position(GTID("0-257-9"))
        #expect(session.send("SELECT * FROM t") == [.alreadyWritten] && session.runs.map(\.location) == [.master])
        session.loseMaster()
        session.fault = .unreachable
        #expect(session.send("SELECT * FROM t").map(\.error?.code) == [.node(.staleRead)])
        session.machine.readPolicy.consistency = .local
        #expect(session.send("SELECT * FROM t") == [.alreadyWritten] && session.runs.last?.location == .local)
    }

    @Test func `the master never answers for the diagnostics of a slave's statement`() {
        var session = SimulatedSession(.slave)
        session.send("SELECT SQL_CALC_FOUND_ROWS * FROM t LIMIT 1")
        session.acknowledgedPosition = Position(GTID("0-257-9"))
        for sql in ["SHOW WARNINGS", "SELECT FOUND_ROWS() AS total", "SELECT ROW_COUNT(), @@warning_count"] {
            #expect(session.send(sql) == [.alreadyWritten], "\(sql)")
        }
        #expect(session.send("SELECT FOUND_ROWS() FROM t").map(\.error?.code) == [.node(.staleRead)])
        #expect(session.runs.allSatisfy { $0.location == .local })

        var dump = SimulatedSession(.slave)
        for sql in [
            "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "START TRANSACTION WITH CONSISTENT SNAPSHOT",
        ] { dump.send(sql) }
        #expect(dump.send("INSERT INTO t VALUES (FOUND_ROWS())").map(\.error?.code) == [.node(.diagnosticsGone)])
    }

    @Test func `after a read on the slave, the master runs a read only when it shows what it has released`() {
        var slave = SimulatedSession(.slave)
        slave.send("SELECT * FROM t")
        slave.machine.state.local.statementEnded()
        slave.acknowledgedPosition = Position(GTID("0-257-9"))
        slave.send("SELECT * FROM t")
        let afterLocalRead = slave.lastOptions
        slave.send("SELECT * FROM t")
        #expect(slave.runs.map(\.location) == [.local, .master, .master])

        var master = SimulatedSession(.master)
        master.node.readYourWritesWaitMs = 0
        master.releasedPosition = Position(GTID("0-257-9"))
        #expect(master.send("SELECT * FROM t", options: afterLocalRead).map(\.error?.code) == [.node(.staleRead)])
        #expect(master.nowMs == 1000, "it waits although readYourWritesMs is 0")
        #expect(master.send("SELECT * FROM t", options: slave.lastOptions) == [.alreadyWritten])
        master.releasedPosition = .start
        #expect(master.send("SELECT * FROM t", options: afterLocalRead) == [.alreadyWritten])
    }

    @Test func `a session of the master port runs nothing on a slave`() {
        var session = SimulatedSession(.slave, isDriver: true)
        session.machine.state.isBoundToMaster = true
        for sql in [
            "SELECT 1", "SET time_zone = '+01:00'", "SHOW MASTER STATUS", "START TRANSACTION READ ONLY", "COMMIT",
            "KILL 5",
        ] {
            session.send(sql)
        }
        #expect(session.runs.map(\.location) == Array(repeating: .master, count: 6))
    }

    @Test func `a setting replaces the earlier ones that it overrides`() {
        var session = SimulatedSession(.slave)
        for number in 0..<1000 {
            session.send(number % 2 == 0 ? "SET NAMES latin1" : "SET sql_select_limit = \(number)")
        }
        let statements = session.machine.state.forwarding.session.settings.statements.map {
            String(decoding: $0, as: UTF8.self)
        }
        #expect(statements == ["SET NAMES latin1", "SET sql_select_limit = 999"])
    }

    @Test func `a killed statement never runs`() {
        var session = SimulatedSession(.master)
        session.machine.markKilled(request: 1)
        #expect(session.send("INSERT INTO t VALUES (1)") == [.error(.interrupted)] && session.runs.isEmpty)
        #expect(session.send("INSERT INTO t VALUES (1)") == [.alreadyWritten])
    }
}
