import ComponentHarness
import EventLoop
import LocalDatabase
import MariaDBConnector
import SchemaCatalog
import Testing

@LoopActor struct MemoryTableCopyTests {
    private let copy = MemoryTableCopy(of: ObjectName(database: "test", name: "t"))
    private let columns = ["id", "u", "wide"]

    private func connect(_ server: TestServer) async throws -> ControlConnection {
        try await onLoop { loop in
            let connection = ControlConnection(loop)
            connection.setTarget(server.target(setup: [DatabaseServer.administratorSetupSQL]))
            return connection
        }
    }

    @discardableResult private func run(_ statements: [String], on connection: ControlConnection) async throws
        -> [[[String?]]]
    {
        let result: Result<[[[String?]]], DatabaseError> = try await answer { _, done in
            connection.queryInOrder(statements) { done($0) }
        }
        return try result.get()
    }

    private func withTable(
        _ body: @LoopActor (TestServer, _ locker: ControlConnection, _ id: UInt64) async throws -> Void
    ) async throws {
        try await withServer { server in
            try await server.sql(
                """
                CREATE DATABASE IF NOT EXISTS ddbnode; SET max_heap_table_size = 64 << 20; USE test;
                CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, u INT UNIQUE, wide VARCHAR(2000)) ENGINE=MEMORY \
                CHARSET utf8mb4;
                INSERT INTO t SELECT seq, seq, 'x' FROM seq_1_to_2200; DELETE FROM t WHERE id > 2190
                """
            )
            let locker = try await connect(server)
            let id = try #require(UInt64(try await run(["SELECT CONNECTION_ID()"], on: locker)[0][0][0] ?? ""))
            try await body(server, locker, id)
        }
    }

    private func state(_ server: TestServer) async throws -> [[String?]] {
        try await server.sql(
            """
            SELECT AUTO_INCREMENT, MAX_DATA_LENGTH, (SELECT CONCAT(COUNT(*), ' ', SUM(u)) FROM test.t) FROM \
            information_schema.TABLES WHERE TABLE_SCHEMA = 'test' AND TABLE_NAME = 't'
            """
        ).rows
    }

    private func log(_ server: TestServer) async throws -> [String] {
        try await server.sql("SHOW BINLOG EVENTS").rows.filter { ["Query", "Table_map"].contains($0[2]) }.compactMap {
            $0[5]
        }
    }

    @Test(arguments: ["SIGNAL SQLSTATE '45000'", "KILL CONNECTION_ID()"])
    func `a failure after any step leaves the master's table as it was, and the next attempt works`(failure: String)
        async throws
    {
        try await withTable { server, locker, id in
            let connection = try await connect(server)
            let before = try await state(server)
            let steps = copy.steps(columns: columns, lockHolder: id)
            for count in 1...steps.count {
                try await server.sql("RESET MASTER")
                try await run(copy.lockSQL, on: locker)
                await #expect(throws: DatabaseError.self) {
                    try await run([MemoryTableCopy.block(steps.prefix(count) + [failure])], on: connection)
                }
                #expect(try await state(server) == before, "\(count)")
                // The first statement finds out that the connection was killed.
                _ = try? await run(["DO 0"], on: connection)
                try await run([MemoryTableCopy.block(steps)], on: connection)
                try await run(["UNLOCK TABLES"], on: locker)
                #expect(try await state(server) == before, "\(count)")
                // Only the swap changes a slave's table.
                let changes = try await log(server).filter {
                    $0.contains("test") && !$0.contains("CREATE OR REPLACE TABLE `ddbnode`")
                }
                #expect(!changes.isEmpty && changes.allSatisfy { $0.contains("RENAME TABLE") }, "\(count): \(changes)")
            }
        }
    }

    @Test func `no swap is logged once the lock is lost, or for a table with a trigger`() async throws {
        try await withTable { server, _, id in
            let connection = try await connect(server)
            await #expect(throws: DatabaseError.self) {
                try await run([MemoryTableCopy.block(copy.steps(columns: columns, lockHolder: 0))], on: connection)
            }
            try await run([copy.cleanupSQL], on: connection)
            #expect(try await server.sql("SHOW TABLES FROM ddbnode LIKE 'memory%'").rows.isEmpty)
            try await server.sql("CREATE TRIGGER test.seen AFTER DELETE ON test.t FOR EACH ROW DO 0")
            await #expect(throws: DatabaseError.self) {
                try await run([MemoryTableCopy.block(copy.steps(columns: columns, lockHolder: id))], on: connection)
            }
            #expect(try await log(server).allSatisfy { !$0.contains("RENAME") })
        }
    }

    @Test func `a writer that waits for the lock does not block the copy`() async throws {
        try await withTable { server, locker, id in
            try await run(copy.lockSQL, on: locker)
            let writer = Task { try await server.sql("DELETE FROM test.t WHERE id = 1") }
            let waiting =
                """
                SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'DELETE%' AND STATE LIKE 'Waiting%'
                """
            var polls = 0
            while try await server.sql(waiting).firstField != "1" {
                polls += 1
                try #require(polls < 10_000)
            }
            try await run([MemoryTableCopy.block(copy.steps(columns: columns, lockHolder: id))], on: connect(server))
            try await run(["UNLOCK TABLES"], on: locker)
            _ = try await writer.value
            #expect(try await server.sql("SELECT COUNT(*) FROM test.t").firstField == "2189")
        }
    }
}
