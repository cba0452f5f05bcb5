import ComponentHarness
import EventLoop
import LocalDatabase
import MariaDBConnector
import SchemaCatalog
import Testing

@LoopActor struct TableQueryTests {
    private func describe(_ query: TableQuery, on server: TestServer, after setup: String = "DO 0") async throws
        -> TableDescription
    {
        let connection = try await onLoop { ControlConnection($0) }
        connection.setTarget(server.target(setup: [setup]))
        let result: Result<[TableDescription], DatabaseError> = try await answer { _, done in
            connection.readTables(query) { done($0) }
        }
        return try #require(try result.get().first)
    }

    @Test func `logged columns include an implicit period and the hash of a long key`() async throws {
        try await withServer { server in
            try await server.sql(
                """
                CREATE TABLE test.v (a INT, b TEXT, UNIQUE long_key (b)) WITH SYSTEM VERSIONING;
                CREATE TABLE test.m (a INT, KEY USING HASH (a)) ENGINE=MEMORY
                """
            )
            for (name, types) in [("v", ["int", "text", "timestamp", "timestamp", "bigint"]), ("m", ["int"])] {
                let query = TableQuery(ObjectName(database: "test", name: name), TableQuery.loggedColumnParts)
                #expect(try await describe(query, on: server).loggedColumns.map(\.type) == types)
            }
        }
    }

    @Test(arguments: [
        "sql_select_limit=1", "character_set_results=utf16", "character_set_results=latin1",
        "sql_mode='ORACLE,EMPTY_STRING_IS_NULL,NO_BACKSLASH_ESCAPES,ONLY_FULL_GROUP_BY'",
    ])
    func `a client's settings do not change a description`(setting: String) async throws {
        try await withServer { server in
            try await server.sql(
                """
                SET NAMES utf8mb4;
                CREATE TABLE test.t (id INT AUTO_INCREMENT PRIMARY KEY, ä INT, b INT, UNIQUE u (ä, b), KEY k (b))
                """
            )
            let query = TableQuery(
                where: "TABLE_SCHEMA = 'test' AND TABLE_NAME = 't'",
                [.columns, .indexes, .indexTypes],
                markedColumns: "COLUMN_NAME = 'ID'",
                markedKeyParts: "INDEX_NAME IN ('x') OR COLUMN_NAME IN ('A')",
                isForClientSession: true
            )
            let table = try await describe(query, on: server, after: "SET SESSION \(setting)")
            #expect(table.engine == "InnoDB")
            #expect(table.columns.map(\.name) == ["id", "ä", "b"])
            #expect(table.columns.map(\.isMarked) == [true, false, false])
            #expect(table.indexes.map(\.name) == ["PRIMARY", "k", "u"])
            #expect(table.indexes.map(\.isUnique) == [true, false, true])
            #expect(table.indexes.map(\.identifiesRows) == [true, false, false])
            #expect(table.indexes.map(\.isMarked) == [false, false, true])
        }
    }
}
