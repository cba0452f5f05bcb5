import SchemaCatalog
import StatementGate
import Testing

struct SchemaIndexTests {
    private var index = SchemaIndex()

    private static func routine(
        _ database: String,
        _ name: String,
        _ body: String,
        _ traits: SchemaTraits = [],
        plain: String? = nil
    ) -> [String?] {
        [database, name, body, "\(traits.rawValue)", "PROCEDURE", body, "", plain ?? name]
    }

    private mutating func read(_ routines: [[String?]], as scope: SchemaScope = SchemaScope(.routines)) {
        index.store(SchemaObject.routines(routines), of: scope, after: index.staleScopes[scope] ?? 0)
    }

    private mutating func traits(_ identifiers: String..., in database: String = "a") -> SchemaTraits {
        index.reach(of: Mentions(Set(identifiers), in: Array(database.utf8)), along: .routines).traits
    }

    @Test mutating func `a trait is reached through every definition that leads to it, in its own database`() {
        read([
            Self.routine("a", "Audit-Log", "SET @a = 1", .leavesState),
            Self.routine("a", "log_it", "CALL `audit-log`(); CALL orders()"),
            Self.routine("a", "orders", "CALL/*!50000log_it*/()"), Self.routine("b", "report", "CALL a.orders()"),
            Self.routine("b", "orders", "DO 0"), Self.routine("a", "other", "CALL audited()"),
        ])
        for name in ["audit-log", "log_it", "orders"] { #expect(traits("call", name) == .leavesState, "\(name)") }
        #expect(traits("report", in: "b") == .leavesState)
        #expect(traits("a", "orders", in: "b") == .leavesState)
        #expect(traits("orders", in: "b") == [])
        #expect(traits("other") == [])
        #expect(traits("execute", "immediate") == .leavesState)
        #expect(index.reach(of: Mentions(inAnyDatabase: ["orders"]), along: .routines).traits == .leavesState)
        #expect(index.reach(of: Mentions(nil, in: nil), along: .routines).traits == .leavesState)
    }

    @Test mutating func `a variable names no routine, but a name may have its sign`() {
        read([
            Self.routine("a", "total", "", .defines), Self.routine("a", "sets", "SET @total = 1"),
            Self.routine("b", "x@y", "", .defines), Self.routine("b", "calls", "CALL `x@y`()"),
        ])
        #expect(traits("sets") == [])
        for name in ["x@y", "calls"] { #expect(traits(name, in: "b") == .defines, "\(name)") }
    }

    @Test mutating func `accents and other character sets hide no routine`() {
        read([
            Self.routine("a", "créer", "", .defines, plain: "CREER"), Self.routine("b", "eleve", "", .defines),
            Self.routine("库", "p", "", .defines),
        ])
        for name in ["creer", "créer", "cr\u{FFFD}er"] { #expect(traits(name) == .defines, "\(name)") }
        #expect(traits("élève", in: "b") == .defines)
        #expect(traits("\u{FFFD}\u{FFFD}", "p", in: "c") == .defines)
        #expect(traits("过程", in: "b") == [])
    }

    @Test mutating func `DDL makes only the texts that reach its object wait`() {
        read([Self.routine("a", "outer", "CALL later()"), Self.routine("a", "other", "DO 0")])
        #expect(traits("outer") == [])
        let scope = SchemaScope(.routines, database: "a", name: "later")
        index.invalidate(scope)
        #expect(traits("outer") == .staleRoutine)
        #expect(traits("other") == [])
        read([Self.routine("a", "later", "", .defines)], as: scope)
        #expect(traits("outer") == .defines)
    }

    @Test mutating func `an object that changes while it is read stays stale`() throws {
        read([])
        let scope = SchemaScope(.routines, database: "a", name: "p")
        index.invalidate(scope)
        let change = try #require(index.staleScopes[scope])
        index.invalidate(scope)
        index.store(SchemaObject.routines([Self.routine("a", "p", "")]), of: scope, after: change)
        #expect(traits("p") == .staleRoutine)
    }

    @Test mutating func `a sequence counts from its DDL on, until a reading shows that there is none`() throws {
        index.store([], of: SchemaScope(.tables), after: try #require(index.staleScopes[SchemaScope(.tables)]))
        for (sql, mayBeSequence) in [
            ("CREATE SEQUENCE s", true), ("ALTER TABLE s SEQUENCE=1", true), ("CREATE TABLE s (sequence INT)", false),
            ("DROP SEQUENCE s", false),
        ] {
            for scope in SchemaScope.changed(
                by: LoggedStatement(Array(sql.utf8), database: "d", mode: .standard),
                isUTF8: true
            ) {
                index.invalidate(scope)
            }
            #expect(index.traits.contains(.sequence) == mayBeSequence, "\(sql)")
            let scope = SchemaScope(.tables, database: "d", name: "s")
            index.store([], of: scope, after: try #require(index.staleScopes[scope]))
            #expect(!index.traits.contains(.sequence), "\(sql)")
        }
    }

    @Test(arguments: [
        ("CREATE TABLE t (i INT)", "tables d.t"),
        ("RENAME TABLE a TO e.b, c TO a", "tables d.a, tables e.b, tables d.c, tables d.a"),
        ("ALTER TABLE e.t RENAME TO u", "tables e.t, tables d.u"), ("CREATE UNIQUE INDEX i ON e.t (i)", "tables e.t"),
        ("ALTER TABLE t RENAME = u", "tables d.t, tables d.u"), ("RENAME TABLE .t TO .u", "tables d.t, tables d.u"),
        ("CREATE ALGORITHM=UNDEFINED DEFINER=`table`@`h` SQL SECURITY DEFINER VIEW `v` AS SELECT 1", "tables d.v"),
        ("DROP VIEW IF EXISTS v, e.w", "tables d.v, tables e.w"), ("DROP PACKAGE BODY k", "routines d.k"),
        ("CREATE DEFINER=`u`@`h` AGGREGATE FUNCTION IF NOT EXISTS `e`.`f`(x INT) RETURNS INT RETURN 1", "routines e.f"),
        ("CREATE DEFINER=`u`@`h` TRIGGER e.g BEFORE INSERT ON t FOR EACH ROW DO 0", "tables d.t, tables e.t"),
        ("DROP TRIGGER g", "trigger d.g"), ("CREATE OR REPLACE DATABASE e", "tables e.*, routines e.*"),
        ("DROP TABLE `é`", "tables d.*"), ("DROP TABLE `é`.t", "tables *.*"),
        ("CREATE NOVELTY n", "tables *.*, routines *.*"), ("CREATE DATABASE e", ""), ("TRUNCATE t", ""),
        ("DROP EVENT e", ""), ("CREATE USER u", ""),
    ])
    func `a logged statement changes what it names`(sql: String, expected: String) {
        let scopes = SchemaScope.changed(
            by: LoggedStatement(Array(sql.utf8), database: "d", mode: .standard),
            isUTF8: false
        )
        #expect(scopes.map { "\($0.kind) \($0.database ?? "*").\($0.name ?? "*")" }.joined(separator: ", ") == expected)
    }
}
