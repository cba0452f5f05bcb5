package import AdminAPI
import ClusterModel

/// The statement that creates one object, with the session that it needs.
package struct Definition: Sendable {
    /// The kinds are in the order in which they are created.
    package enum Kind: String, CaseIterable, Sendable {
        case database = "DATABASE", sequence = "SEQUENCE", table = "TABLE"
        case package = "PACKAGE", packageBody = "PACKAGE BODY", function = "FUNCTION", procedure = "PROCEDURE"
        case view = "VIEW", trigger = "TRIGGER", event = "EVENT"

        package var isProgram: Bool { ![.database, .sequence, .table].contains(self) }
        package var word: String { rawValue.lowercased().replacing(" ", with: "-") }
    }

    /// DDL has dropped or renamed an object since it was listed.
    package static let absenceErrors: Set<UInt32> = [1049, 1146, 1305, 1347, 1360, 1539, 4089]

    package let kind: Kind
    package var database: String
    package var name: String
    /// The table of a trigger.
    package var triggerTable: String?
    /// The statement omits these values: a trigger's rank, a database's collation, and that of a program's database at
    /// its creation.
    package var attributes: [String: String] = [:]
    /// Session variables and their values.
    package var session: [String: String] = [:]
    /// A program's text is in its `character_set_client`.
    package var sql: DDLText = DDLText([])
    /// Takes the place of `sql` for a table.
    package var table: TableDefinition?

    package var qualifiedName: QualifiedName { QualifiedName(database: database, table: name) }
    package var quotedName: String { kind == .database ? Quoting.identifier(database) : qualifiedName.quoted }
    package var label: String { "\(kind.rawValue.lowercased()) \(quotedName)" }
    /// The beginning of the names of its differences.
    package var plainName: String { kind == .database ? database : qualifiedName.description }

    /// The table, the sequence or the view whose renaming or removal takes this object along.
    package var owner: QualifiedName? {
        [.table, .sequence, .view].contains(kind)
            ? qualifiedName : triggerTable.map { QualifiedName(database: database, table: $0) }
    }

    // MARK: Reading

    /// Returns the objects without their statements.
    package static func list(on server: BlockingConnection, in only: String? = nil) throws(OperationFailure)
        -> [Definition]
    {
        let comment: String = server.isMariaDB ? "SCHEMA_COMMENT" : "''"
        let queries: [(fields: String, view: String, database: String, order: String)] = [
            ("'DATABASE', SCHEMA_NAME, '', DEFAULT_COLLATION_NAME, \(comment)", "SCHEMATA", "SCHEMA_NAME", "2"),
            (
                "IF(TABLE_TYPE IN ('VIEW', 'SEQUENCE'), TABLE_TYPE, 'TABLE'), TABLE_SCHEMA, TABLE_NAME", "TABLES",
                "TABLE_SCHEMA", "2, 3"
            ),
            ("ROUTINE_TYPE, ROUTINE_SCHEMA, ROUTINE_NAME", "ROUTINES", "ROUTINE_SCHEMA", "2, 3"),
            (
                "'TRIGGER', TRIGGER_SCHEMA, TRIGGER_NAME, ACTION_ORDER, EVENT_OBJECT_TABLE", "TRIGGERS",
                "TRIGGER_SCHEMA", "4, 2, 3"
            ),
            ("'EVENT', EVENT_SCHEMA, EVENT_NAME", "EVENTS", "EVENT_SCHEMA", "2, 3"),
        ]
        var listed: [Definition] = []
        for (fields, view, database, order) in queries {
            let condition: String =
                Table.isImported(database) + (only.map { " AND \(database) = \(Quoting.stringLiteral($0))" } ?? "")
            listed += try server.textRows(
                "SELECT \(fields) FROM information_schema.\(view) WHERE \(condition) ORDER BY \(order)"
            ).decode(Self.decodeListed)
        }
        // A file system's lost+found appears as a database.
        listed.removeAll { $0.database.hasPrefix("#mysql50#") }
        if let only { listed.removeAll { $0.database != only } }
        return Kind.allCases.flatMap { kind in listed.filter { $0.kind == kind } }
    }

    /// Reads a row of one of the queries in `list`.
    private static func decodeListed(_ row: inout RowReader) -> Definition? {
        guard let kind = Kind(rawValue: row.text()) else { return nil }
        var definition: Definition = Definition(kind: kind, database: row.text(), name: row.text())
        if kind == .database {
            definition.attributes = ["collation": row.text(), "comment": row.text()]
        } else if kind == .trigger {
            definition.attributes = ["order": row.text()]
            definition.triggerTable = row.text()
        }
        return definition
    }

    /// Makes a session print definitions without converting them.
    package static func prepare(_ server: BlockingConnection) throws(OperationFailure) {
        try server.run("SET SESSION character_set_results=binary, sql_mode='NO_DIR_IN_CREATE'")
    }

    package static func all(on server: BlockingConnection, where isWanted: (Definition) -> Bool = { _ in true })
        throws(OperationFailure)
        -> [Definition]
    {
        try prepare(server)
        var all: [Definition] = []
        for var definition in try list(on: server) where isWanted(definition) {
            do throws(OperationFailure) { try definition.read(from: server) } catch {
                if absenceErrors.contains(error.number) { continue }
                throw error.explaining("the \(definition.label) cannot be read")
            }
            all.append(definition)
        }
        return all
    }

    /// The connection must have been prepared.
    package mutating func read(from server: BlockingConnection) throws(OperationFailure) {
        let row: BlockingConnection.Row = try server.rows("SHOW CREATE \(kind.rawValue) \(quotedName)").first ?? []
        let charsets: [String] = ["character_set_client", "collation_connection"]
        let columns: [String] =
            switch kind {
            case .database, .sequence, .table: ["sql"]
            case .view: ["sql"] + charsets
            case .event: ["sql_mode", "time_zone", "sql"] + charsets + ["database_collation"]
            case .package, .packageBody, .function, .procedure, .trigger:
                ["sql_mode", "sql"] + charsets + ["database_collation"]
            }
        for (column, value) in zip(columns, row.dropFirst()) {
            switch column {
            case "sql": sql = DDLText(value ?? [])
            case "database_collation": attributes[column] = String(decoding: value ?? [], as: UTF8.self)
            default: session[column] = String(decoding: value ?? [], as: UTF8.self)
            }
        }
        guard !sql.bytes.isEmpty else {
            throw OperationFailure("the server hides its definition; grant the account SELECT ON *.*")
        }
        if kind == .table {
            var exact: TableDefinition = TableDefinition(sql)
            try exact.restoreExactValues(of: quotedName, on: server)
            table = exact
        } else if server.isMariaDB, kind.isProgram, kind != .view, kind != .trigger {
            try transcodeHead(on: server)
        }
    }

    /// The server prints the body of a routine or an event in the client's character set, but some names and strings
    /// before it in UTF-8.
    private mutating func transcodeHead(on server: BlockingConnection) throws(OperationFailure) {
        guard let charset = session["character_set_client"], !charset.hasPrefix("utf8"), charset != "binary",
            sql.bytes.contains(where: { $0 >= 0x80 })
        else { return }
        let stored: String = kind == .event ? "mysql.event WHERE" : "mysql.proc WHERE type = '\(kind.rawValue)' AND"
        let bodyBytes: String = try server.textValue(
            """
            SELECT LENGTH(body) FROM \(stored) db = \(Quoting.stringLiteral(database)) AND name = \
            \(Quoting.stringLiteral(name))
            """
        )
        let body: ArraySlice<UInt8> = sql.bytes.suffix(Int(bodyBytes) ?? .max)
        let headBytes: [UInt8] = Array(sql.bytes[..<body.startIndex])
        var head: [DDLToken] = DDLToken.split(headBytes)
        let blanks: ArraySlice<UInt8> = headBytes.dropFirst(head.bytes.count)
        for (index, token) in head.enumerated() where token.bytes.contains(where: { $0 >= 0x80 }) {
            guard let text = String(validating: token.bytes, as: UTF8.self) else { continue }
            let sql: String = "SELECT CONVERT(\(Quoting.stringLiteral(text)) USING \(Quoting.identifier(charset)))"
            head[index].bytes = try server.rows(sql).first?.first.flatMap(\.self) ?? token.bytes
        }
        sql = DDLText(head.bytes + blanks + body)
    }

    // MARK: Creating

    /// The connection's session is changed, so it must serve no other purpose.
    package func create(on target: BlockingConnection) throws(OperationFailure) {
        try target.run("SET NAMES utf8mb4")
        guard kind != .database else { return try target.run(bytes: sql.bytes) }
        try target.run("USE \(Quoting.identifier(database))")
        // A program keeps the collation that its database has at its creation.
        let current: String = try target.textValue("SELECT @@collation_database")
        guard let wanted = attributes["database_collation"], wanted != current else { return try run(on: target) }
        try target.run("ALTER DATABASE COLLATE \(Quoting.stringLiteral(wanted))")
        let result: Result<Void, OperationFailure> = Result { () throws(OperationFailure) in try run(on: target) }
        try target.run("ALTER DATABASE COLLATE \(Quoting.stringLiteral(current))")
        try result.get()
    }

    private func run(on target: BlockingConnection) throws(OperationFailure) {
        let defaults: [String: String] = ["sql_mode": "NO_ENGINE_SUBSTITUTION", "time_zone": "+00:00"]
        let assignments: [String] = defaults.merging(session) { $1 }.map { "\($0)=\(Quoting.stringLiteral($1))" }
        // The server would drop an event at once whose time has passed.
        try target.run(
            "SET SESSION timestamp=\(kind == .event ? "1" : "DEFAULT"), " + assignments.joined(separator: ", ")
        )
        defer { try? target.run("SET NAMES utf8mb4") }
        try target.run(bytes: table?.statement(named: quotedName) ?? sql.bytes)
    }
}
