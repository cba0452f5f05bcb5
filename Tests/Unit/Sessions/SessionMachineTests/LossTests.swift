import ClusterModel
import Testing

@testable import SessionMachine

@Suite struct LossTests {
    private let insert = "INSERT INTO t VALUES (1)"

    /// Returns a driver's session on a slave, with a transaction that has written.
    private func writing() -> SimulatedSession {
        var session = SimulatedSession(.slave, isDriver: true)
        session.send("BEGIN")
        session.send(insert)
        return session
    }

    @Test func `a lost COMMIT is resolved by asking the next master`() throws {
        let gtid = try #require(GTID("0-257-9"))
        let cases: [([TransactionOutcome?], SessionMachine.Reply)] = [
            ([.committed(gtid)], .ok(ResultEnd(status: .autocommit, position: Position(gtid)))),
            ([nil, .open, .committed(gtid)], .ok(ResultEnd(status: .autocommit, position: Position(gtid)))),
            ([.open, .notCommitted], .error(.commitRolledBack)), ([], .error(.masterConnectionLost)),
        ]
        for (outcomes, expected) in cases {
            var session = writing()
            session.fault = .lostAfterRunning
            session.outcomes = outcomes
            #expect(session.send("COMMIT") == [expected], "\(outcomes)")
            #expect(session.send(insert) == [.alreadyWritten], "the session goes on")
        }
    }

    @Test func `a COMMIT that is lost with other state does not invite a retry in the same session`() {
        var session = writing()
        session.send("SET @a = 1")
        session.fault = .lostBeforeRunning
        session.outcomes = [.notCommitted]
        #expect(session.send("COMMIT") == [.error(.masterStateLost)])
        #expect(session.send(insert) == [.alreadyWritten], "the loss is reported once")
    }

    @Test func `a throttled write waits for its turn, but not on a former master`() {
        var session = SimulatedSession(.master)
        session.machine.state.becameForwarded()
        session.admissionDelayMs = 2000
        #expect(session.send(insert) == [.alreadyWritten])
        #expect(session.nowMs == 2000)
        session.roleChangeAtMs = 2010
        #expect(session.send(insert) == [.error(.noLongerMaster)])
        #expect(session.nowMs < 2100)
    }

    @Test(arguments: [false, true]) func `a master that stops lets a slave send the statement to its successor`(
        isForwarded: Bool
    ) {
        var session = SimulatedSession(.master)
        if isForwarded { session.machine.state.becameForwarded() }
        session.node.isStopping = true
        #expect(session.send(insert) == [.error(isForwarded ? .noLongerMaster : .shuttingDown)])
    }

    @Test(arguments: [false, true]) func `the row count of a recovered write is never taken from the next master`(
        isMasterPort: Bool
    ) {
        var session = SimulatedSession(.slave, isDriver: true)
        session.machine.state.portChosen(isMasterPort: isMasterPort)
        session.machine.state.recordRecoveredWrite(ResultEnd(affected: 3), role: .slave)
        #expect((session.send("SELECT ROW_COUNT()").first?.error != nil) == isMasterPort)
        #expect(session.runs.allSatisfy { $0.location != .master })
    }

    @Test func `only a transaction that cannot have committed is reported as rolled back`() {
        var session = writing()
        session.fault = .lostAfterRunning
        #expect(session.send(insert).first?.error?.isRolledBack == true)
        session = SimulatedSession(.slave, isDriver: true)
        session.fault = .lostAfterRunning
        #expect(session.send(insert) == [.error(.masterConnectionLost)])
    }

    @Test(arguments: [
        ("UPDATE t SET i = 2", true), ("SAVEPOINT s", true), ("CREATE TABLE u (i INT)", false), ("CALL p()", false),
        ("SET @a = 1", false), ("DO GET_LOCK('a', 0)", false),
    ])
    func `a statement whose report is lost counts as rolled back only if it can have left nothing else`(
        sql: String,
        isRolledBack: Bool
    ) {
        var session = writing()
        session.fault = .lostAfterReplying
        #expect(session.send(sql) == [.alreadyWritten])
        #expect(session.send(insert).first?.error?.isRolledBack == isRolledBack)
    }

    @Test func `a COMMIT is not sent to a master that has stepped down`() {
        var session = writing()
        session.refusesCommitID = true
        #expect(session.send("COMMIT").first?.error?.isRolledBack == true)
        #expect(session.runs.count == 2)
    }

    @Test func `the rest of a lost transaction is refused until the client ends it`() {
        for ending in ["ROLLBACK", "BEGIN"] {
            var session = writing()
            session.loseMaster()
            for sql in [insert, insert, "SELECT 1", "COMMIT"] {
                #expect(session.send(sql).map(\.error?.code) == [.node(.connectionLost)])
            }
            #expect(session.runs.count == 2)
            #expect(session.send(ending) + session.send(insert) == [.alreadyWritten, .alreadyWritten])
        }
    }

    @Test func `a BEGIN that was pipelined before the client knew of the loss is refused`() {
        var session = writing()
        session.fault = .lostBeforeRunning
        session.send(insert)
        #expect(session.send("BEGIN", pipelined: true).map(\.error?.code) == [.node(.connectionLost)])
        #expect(session.send("BEGIN") == [.alreadyWritten])
    }

    @Test func `the statements after a BEGIN that was refused because of a loss do not run under autocommit`() {
        var session = SimulatedSession(.master)
        session.send("SET @a = 1")
        session.changeRole()
        for sql in ["BEGIN", insert] { #expect(session.send(sql).map(\.error?.code) == [.node(.connectionLost)]) }
        #expect(session.runs.count == 1)
    }

    @Test func `a statement that cannot have had an effect is sent again, and a write is not`() {
        for (sql, runs) in [("BEGIN", 2), (insert, 1)] {
            var session = SimulatedSession(.slave)
            session.fault = .lostAfterRunning
            session.send(sql)
            #expect(session.runs.count == runs, "\(sql)")
        }
    }
}
