import ClusterModel
import ComponentHarness
import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import SchemaCatalog
import StatementGate
import Testing

@LoopActor struct SchemaReaderTests {
    private static let traits: [SchemaTraits] = (0..<32).map { SchemaTraits(rawValue: 1 << $0) }

    private func contents(_ reader: SchemaReader) async throws -> [String] {
        let _: Bool = try await answer { _, done in reader.afterReading { done(true) } }
        return Self.traits.flatMap { trait in
            reader.shared.objects(with: trait).map { "\($0.name.quoted) \(trait.rawValue)" }
        }.sorted()
    }

    private func statement(_ dice: inout UInt64) -> String {
        func pick(_ choices: String...) -> String {
            dice = dice &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return choices[Int(dice >> 33) % choices.count]
        }
        func name() -> String { pick("", "", "", ".", "a.", "`b-é`.") + pick("t", "T", "u", "`ü v`", "`view`") }
        let body = pick("DO 0", "SET @a = 1", "DO LASTVAL(a.s)", "DO ROW_COUNT()", "DO GET_LOCK('l', 0)")
        let options = pick("", "ENGINE=MEMORY", "ENGINE=MyISAM", "ENGINE=InnoDB", "WITH SYSTEM VERSIONING")
        return pick(
            "CREATE OR REPLACE TABLE \(name()) (i INT DEFAULT \(pick("0", "NEXTVAL(a.s)"))) \(options)",
            "CREATE TABLE \(name()) LIKE \(name())",
            "CREATE TABLE \(name()) \(options) SELECT 1 AS i",
            "ALTER TABLE \(name()) \(options)",
            "ALTER TABLE \(name()) RENAME \(pick("", "TO", "=", "AS")) \(name())",
            "RENAME TABLE \(name()) TO \(name()), \(name()) TO \(name())",
            "DROP TABLE IF EXISTS \(name()), \(name())",
            "DROP VIEW \(name())",
            "CREATE OR REPLACE SEQUENCE \(name())",
            "CREATE OR REPLACE VIEW \(name()) AS SELECT \(pick("1", "LAST_INSERT_ID()")) AS i",
            "CREATE OR REPLACE TRIGGER \(name()) BEFORE \(pick("INSERT", "DELETE")) ON \(name()) FOR EACH ROW \(body)",
            "DROP TRIGGER \(name())",
            "/*!50003 CREATE*/ /*!50003 TRIGGER \(name()) AFTER INSERT ON \(name()) FOR EACH ROW \(body) */",
            "CREATE OR REPLACE PROCEDURE \(name())() \(body)",
            "CREATE OR REPLACE FUNCTION \(name())() RETURNS INT BEGIN \(body); RETURN 1; END",
            "DROP \(pick("PROCEDURE", "FUNCTION")) \(name())",
            "SET STATEMENT lock_wait_timeout=5 FOR DROP SEQUENCE \(name())",
            pick("CREATE OR REPLACE DATABASE `b-é`", "DO 0", "DO 0")
        )
    }

    @Test(arguments: ["0", "1"]) func `reading what the log names gives what reading everything gives`(
        lowerCaseNames: String
    ) async throws {
        try await withServer(extra: [.init(name: "lower-case-table-names", value: lowerCaseNames)]) { server in
            try await server.sql("CREATE DATABASE a; CREATE DATABASE `b-é`; CREATE SEQUENCE a.s")
            let reader = try await server.readSchema()
            var dice: UInt64 = 1
            var seen: Set<String> = []
            for _ in 0..<25 {
                try await server.sql("RESET MASTER")
                let statements = (0..<12).map { _ in "SET NAMES utf8mb4; USE a; " + statement(&dice) }
                for sql in statements { _ = try? await server.sql(sql) }
                for event in try await server.sql("SHOW BINLOG EVENTS").rows where event[2] == "Query" {
                    let sql = Array((event[5] ?? "").trimmingPrefix("use `a`; ").utf8)
                    reader.invalidate(
                        SchemaScope.changed(by: LoggedStatement(sql, database: "a", mode: .standard), isUTF8: true)
                    )
                }
                let fresh = try await server.readSchema()
                let expected = try await contents(fresh)
                fresh.setTarget(nil, isNewRun: false)
                try #require(try await contents(reader) == expected, "\(statements)")
                seen.formUnion(expected)
            }
            #expect(seen.count { !$0.hasPrefix("`sys`") } > 40)
            reader.setTarget(nil, isNewRun: false)
        }
    }

    @Test func `a database that differs from the server's only in case is a user's`() async throws {
        try await withServer { server in
            for name in ["MySQL", "Sys"] {
                try await server.sql("CREATE DATABASE \(name); CREATE TABLE \(name).m (i INT) ENGINE=MEMORY")
            }
            let reader = try await server.readSchema()
            #expect(reader.shared.objects(with: .memory).map(\.name.database).sorted() == ["MySQL", "Sys"])
            reader.setTarget(nil, isNewRun: false)
        }
    }

    @Test func `the server's own views read no session state, and a locked table delays no other`() async throws {
        try await withServer { server in
            try await server.sql(
                "CREATE VIEW test.plain AS SELECT 1 AS id; CREATE FUNCTION test.f() RETURNS INT RETURN LAST_INSERT_ID()"
            )
            let reader = try await server.readSchema()
            #expect(!reader.shared.mayHaveSessionView)
            let slow = Task { try await server.sql("CREATE TABLE test.slow ENGINE=MEMORY SELECT SLEEP(60) AS i") }
            let sleeper = "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"
            while try await server.sql(sleeper).rows.isEmpty {}
            try await server.sql("CREATE VIEW test.called AS SELECT test.f() AS id")
            reader.invalidate(["slow", "called"].map { SchemaScope.table(ObjectName(database: "test", name: $0)) })
            #expect(try await contents(reader).contains("`test`.`slow` \(SchemaTraits.staleTable.rawValue)"))
            #expect(reader.shared.objects(with: .sessionView).map(\.name.name) == ["called"])
            try await server.sql("KILL QUERY \(try await server.sql(sleeper).firstField ?? "")")
            _ = try? await slow.value
            try await until("the table is read again") { reader.shared.traits.isDisjoint(with: .stale) }
            reader.setTarget(nil, isNewRun: false)
        }
    }
}
