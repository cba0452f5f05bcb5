import ClusterModel
import MySQLProtocol
import StatementGate
import Testing

@testable import SessionMachine

@Suite struct CarriedSessionTests {
    private static let locks = CarriedLocks([Array("a".utf8)], term: MasterTerm(serverID: 1, run: 1))

    private func statement(_ sql: String) throws -> Statement {
        let bytes = Array(sql.utf8)
        let kind = try bytes.withUnsafeBytes { classify($0, mode: .standard, prepared: PreparedStatements()) }.get()
        return Statement(bytes, kind)
    }

    @Test(arguments: [[LockClaimResult.noMaster, .accepted], [.refused], []])
    func `a session with carried locks runs nothing before its claim is accepted`(_ claims: [LockClaimResult]) throws {
        var session = SimulatedSession(.slave, isDriver: true)
        session.machine.state.locksCarried(try #require(Self.locks))
        session.lockClaims = claims
        let isAccepted = claims.last == .accepted
        #expect(session.send("UPDATE t SET v = 1") == [isAccepted ? .alreadyWritten : .closeConnection])
        #expect(session.runs.count == (isAccepted ? 1 : 0))
    }

    @Test func `locks are known only while every call has shown its effect`() throws {
        func names(after calls: [(String, LockReply?)]) throws -> [String]? {
            var locks = KnownLocks()
            for (sql, reply) in calls { locks.record(try statement(sql), reply: reply, mode: .standard) }
            return locks.names?.map { String(decoding: $0, as: UTF8.self) }
        }
        let take: (String, LockReply?) = ("SELECT GET_LOCK('a', 0)", .one)
        #expect(try names(after: [take, take, ("SELECT GET_LOCK('b', 0)", .zeroOrNull)]) == ["a", "a"])
        #expect(try names(after: [take, take, ("DO RELEASE_LOCK('a')", .other)]) == ["a"])
        let unclear: [(String, LockReply?)] = [
            ("DO GET_LOCK('b', 0)", .other), ("SELECT GET_LOCK(@b, 0)", .one), ("SELECT GET_LOCK('b', 0)", nil),
            ("SELECT RELEASE_LOCK('A')", .one), ("SELECT RELEASE_LOCK(name) FROM t", .one),
        ]
        for call in unclear { #expect(try names(after: [take, call, take]) == nil, "\(call.0)") }
    }

    @Test func `lost DDL runs again only if it was not permitted, or the log lacks it`() {
        func lose(isAnnounced: Bool, _ outcomes: [TransactionOutcome?]) -> (runs: Int, isError: Bool) {
            var session = SimulatedSession(.slave, isDriver: true)
            session.node.replaysTransactions = true
            session.node.masterWaitMs = 5000
            session.announcesDDL = isAnnounced
            session.outcomes = outcomes
            session.fault = .lostBeforeRunning
            let replies = session.send("ALTER TABLE t ADD c INT")
            return (session.runs.count, replies.first?.error != nil)
        }
        #expect(lose(isAnnounced: false, []) == (1, false))
        #expect(lose(isAnnounced: true, [nil, .notCommitted]) == (1, false))
        #expect(lose(isAnnounced: true, [.committed(nil)]) == (0, false))
        #expect(lose(isAnnounced: true, [.untraceable]) == (0, true))
    }

    @Test func `only DDL whose log entry proves its success is traced`() throws {
        for sql in [
            "CREATE TABLE t (i INT)", "ALTER TABLE t ADD i INT, DROP j", "DROP TABLE t", "TRUNCATE t",
            "CREATE UNIQUE INDEX i ON t (a, b)", "RENAME TABLE a TO b, c TO d", "CREATE VIEW v AS SELECT 1",
        ] {
            #expect(try statement(sql).isTraceableDDL(mode: .standard), "\(sql)")
        }
        for sql in [
            "DROP TABLE a, b", "CREATE TABLE t SELECT 1", "CREATE TABLE t AS VALUES (1)", "DROP DATABASE d",
            "CREATE TEMPORARY TABLE t (i INT)", "CREATE USER u", "OPTIMIZE TABLE t", "LOCK TABLES t WRITE",
            "CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1", "EXECUTE IMMEDIATE 'DROP TABLE t'",
        ] {
            #expect(try !statement(sql).isTraceableDDL(mode: .standard), "\(sql)")
        }
    }

    @Test func `the names of user variables are complete or unknown`() {
        func names(_ text: String) -> [Set<String>?] {
            [UserVariableNames(statement: Array(text.utf8), mode: .standard), UserVariableNames(definition: text)].map(
                \.known
            )
        }
        let expected: Set<String> = ["A.b$", "c d", "e", "f"]
        #expect(names("SELECT @@x, '@', 1 INTO @A.b$, @`c d`, @'e', @\"f\"") == [expected, expected])
        for text in ["SET @é = 1", "SET @`a``b` = 1", "SET @'a\\n' = 1", "SET @'a,b' = 1", "SET @'' = 1"] {
            #expect(names(text) == [nil, nil], "\(text)")
        }
    }
}
