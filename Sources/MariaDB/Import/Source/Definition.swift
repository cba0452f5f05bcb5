import BlockingClient
import ClusterModel

/// The statement that creates one object of the source, with the session that it needs.
struct Definition: Equatable, Sendable {
    /// The kinds are in the order in which they are created.
    enum Kind: String, CaseIterable, Sendable {
        case database = "DATABASE", sequence = "SEQUENCE", table = "TABLE"
        case package = "PACKAGE", packageBody = "PACKAGE BODY", function = "FUNCTION", procedure = "PROCEDURE"
        case view = "VIEW", trigger = "TRIGGER", event = "EVENT"
    }

    /// Tables of these engines become InnoDB tables, because only those can commit rows together with the source's
    /// position.
    static let convertedEngines: [String] = ["MyISAM", "Aria", "MEMORY", "ARCHIVE", "CSV"]

    let kind: Kind
    let database: String
    let name: String
    var sql: DDLText = DDLText([])
    /// Session variables and their values.
    var session: [String: String] = [:]

    var quotedName: String { Quoting.identifier(database) + (kind == .database ? "" : "." + Quoting.identifier(name)) }
    var label: String { "\(kind.rawValue.lowercased()) \(quotedName)" }

    /// Writes change this part of a table's definition.
    static func withoutCounter(_ sql: DDLText) -> [UInt8] {
        sql.editing { $0.replacing(/(\n\) ENGINE=\w+) AUTO_INCREMENT=\d+/) { $0.1 } }.bytes
    }

    /// Returns the objects without their statements.
    static func list(on server: BlockingConnection) throws(OperationFailure) -> [Definition] {
        let queries = [
            ("'DATABASE', SCHEMA_NAME, ''", "SCHEMATA", "SCHEMA_NAME", "2"),
            (
                "IF(TABLE_TYPE IN ('VIEW', 'SEQUENCE'), TABLE_TYPE, 'TABLE'), TABLE_SCHEMA, TABLE_NAME", "TABLES",
                "TABLE_SCHEMA", "2, 3"
            ),
            ("ROUTINE_TYPE, ROUTINE_SCHEMA, ROUTINE_NAME", "ROUTINES", "ROUTINE_SCHEMA", "2, 3"),
            ("'TRIGGER', TRIGGER_SCHEMA, TRIGGER_NAME", "TRIGGERS", "TRIGGER_SCHEMA", "ACTION_ORDER, 2, 3"),
            ("'EVENT', EVENT_SCHEMA, EVENT_NAME", "EVENTS", "EVENT_SCHEMA", "2, 3"),
        ]
        var rows: [[String]] = []
        for (fields, view, database, order) in queries {
            rows += try server.textRows(
                "SELECT \(fields) FROM information_schema.\(view) WHERE \(Table.isImported(database)) ORDER BY \(order)"
            )
        }
        // A file system's lost+found appears as a database.
        return Kind.allCases.flatMap { kind in
            rows.filter { $0[0] == kind.rawValue && !$0[1].hasPrefix("#mysql50#") }.map {
                Definition(kind: kind, database: $0[1], name: $0[2])
            }
        }
    }

    static func all(on source: BlockingConnection) throws(OperationFailure) -> [Definition] {
        var all = try list(on: source)
        for index in all.indices { try all[index].read(from: source) }
        return all
    }

    private mutating func read(from source: BlockingConnection) throws(OperationFailure) {
        let row: BlockingConnection.Row = try source.rows("SHOW CREATE \(kind.rawValue) \(quotedName)").first ?? []
        let columns: (statement: Int, session: [String: Int]) =
            switch kind {
            case .database, .sequence, .table: (1, [:])
            case .view: (1, ["collation_connection": 3])
            case .event: (3, ["sql_mode": 1, "time_zone": 2, "collation_connection": 5])
            case .package, .packageBody, .function, .procedure, .trigger:
                (2, ["sql_mode": 1, "collation_connection": 4])
            }
        sql = DDLText(row, column: columns.statement)
        session = columns.session.mapValues { String(decoding: $0 < row.count ? row[$0] ?? [] : [], as: UTF8.self) }
        guard !sql.bytes.isEmpty else {
            throw OperationFailure("the source hides the definition of the \(label); grant the account SELECT ON *.*")
        }
        if kind == .table || kind == .sequence { sql = sql.editing(Self.withInnoDB) }
        guard !source.isMariaDB else { return }
        sql = sql.editing(Self.withMariaDBCollations)
        session = session.mapValues(Self.withMariaDBCollations)
    }

    /// Quoted text in a definition contains no line break, so these patterns match only the table's own options.
    static func withInnoDB(_ sql: String) -> String {
        convertedEngines.reduce(sql) { sql, engine in
            guard let options = sql.firstRange(of: "\n) ENGINE=" + engine) else {
                return sql.hasPrefix("CREATE SEQUENCE")
                    ? sql.replacing(" ENGINE=" + engine, with: " ENGINE=InnoDB") : sql
            }
            let rest = String(sql[options.upperBound...]).replacing(" ENGINE = " + engine, with: " ENGINE = InnoDB")
            return sql[..<options.lowerBound] + "\n) ENGINE=InnoDB"
                + rest.replacing(/\x20(ROW_FORMAT=(FIXED|PAGE)|TRANSACTIONAL=\d)/, with: "")
        }
    }

    /// MySQL's 0900 collations do not pad, and implement an earlier version of the same algorithm.
    static func withMariaDBCollations(_ sql: String) -> String {
        sql.replacing("utf8mb4_0900_bin", with: "utf8mb4_nopad_bin").replacing(
            /utf8mb4_(?:[a-z]+_){0,2}0900_(a[is]_c[is])(?:_ks)?/
        ) {
            "utf8mb4_uca1400_nopad_\($0.1)"
        }
    }

    /// The connection's session is changed, so it must serve no other purpose.
    func create(on target: BlockingConnection) throws(OperationFailure) {
        guard kind != .database else {
            try target.run("DROP DATABASE IF EXISTS \(quotedName)")
            return try target.run(bytes: sql.bytes)
        }
        let defaults = [
            "sql_mode": "NO_ENGINE_SUBSTITUTION", "time_zone": "+00:00", "collation_connection": "utf8mb4_general_ci",
        ]
        let assignments = defaults.merging(session) { $1 }.map { "\($0)=\(Quoting.stringLiteral($1))" }
        try target.run("USE \(Quoting.identifier(database))", "SET SESSION " + assignments.joined(separator: ", "))
        try target.run(bytes: sql.bytes)
    }
}
