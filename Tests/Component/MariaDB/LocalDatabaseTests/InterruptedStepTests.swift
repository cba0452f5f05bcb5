import ComponentHarness
import EventLoop
import LocalDatabase
import MariaDBConnector
import Testing

/// An account's limits make the node's own statements fail.
@LoopActor struct InterruptedStepTests {
    private let limited = DatabaseAccount(user: "limited", password: "p")
    /// The tests' account lacks GRANT OPTION.
    private let allowGrants = """
        UPDATE mysql.global_priv SET priv = JSON_SET(priv, '$.access', JSON_VALUE(priv, '$.access') | 1024) WHERE user \
        = 'test'; FLUSH PRIVILEGES
        """

    @Test func `the replication of an account changes nothing on the master, whichever of its statements fails`()
        async throws
    {
        try await withServer { server in
            try await server.sql(allowGrants)
            try await server.sql(
                """
                SET GLOBAL read_only = 0; CREATE USER clerk IDENTIFIED BY 'a'; CREATE ROLE reader; GRANT reader TO \
                clerk;
                CREATE TABLE test.t (id INT); GRANT SELECT (id) ON test.t TO clerk; GRANT INSERT ON test.* TO clerk;
                CREATE USER limited@localhost IDENTIFIED BY 'p'; GRANT ALL ON *.* TO limited@localhost
                """
            )
            let digests = AccountReplication.digestsSQL(of: ["'clerk'"])
            let before = try await server.sql(digests).rows
            var count = 0
            var result: Result<Void, DatabaseError>
            repeat {
                count += 1
                try #require(count < 100)
                // The first statement would wait for a lock that the last attempt has left.
                try await server.sql(
                    "ALTER USER limited@localhost WITH MAX_QUERIES_PER_HOUR \(count); FLUSH USER_RESOURCES"
                )
                result = try await answer { loop, done in
                    AccountReplication(of: ["clerk@%"], loop, server.target(limited)).run { done($0) }
                }
                #expect(try await server.sql(digests).rows == before, "\(count)")
            } while (try? result.get()) == nil
            #expect(count > 25)
        }
    }

    @Test func `an event keeps its character set if its enabling fails halfway`() async throws {
        try await withServer { server in
            try await server.sql(allowGrants)
            try await server.sql(
                """
                CREATE USER limited@localhost IDENTIFIED BY 'p'; GRANT SELECT, EVENT, BINLOG ADMIN, SET USER ON *.* TO \
                limited@localhost;
                GRANT UPDATE (last_executed, modified) ON mysql.event TO limited@localhost;
                SET NAMES latin2; CREATE EVENT test.e ON SCHEDULE EVERY 1 YEAR DISABLE DO DO 1; UPDATE mysql.event SET \
                name = x'C3A4'
                """
            )
            let local = try await server.sql(EventStatuses.localSQL).rows.map { $0.map { $0 ?? "" } }
            let statements = EventStatuses.copyingSQL(from: [["test", "ä", "1"]], to: local)
            let connection = try await onLoop { ControlConnection($0) }
            connection.setTarget(server.target(limited))
            let failed: Result<Void, DatabaseError> = try await answer { _, done in
                connection.runInOrder(statements) { done($0) }
            }
            #expect(throws: DatabaseError.self) { try failed.get() }
            #expect(
                try await server.sql("SELECT status, character_set_client FROM mysql.event").rows == [
                    ["ENABLED", "latin2"]
                ]
            )
            #expect(try await connection.result(of: "SELECT @@character_set_client").firstField == "utf8mb4")

            try await server.sql("GRANT UPDATE ON mysql.* TO limited@localhost")
            let again = try await onLoop { ControlConnection($0) }
            again.setTarget(server.target(limited))
            let succeeded: Result<Void, DatabaseError> = try await answer { _, done in
                again.runInOrder(statements) { done($0) }
            }
            try succeeded.get()
            #expect(try await again.result(of: "SELECT @@character_set_client").firstField == "utf8mb4")
        }
    }
}
