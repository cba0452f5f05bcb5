package import StatementGate

/// A part of a database's definitions that nodes compare as a whole.
package struct DefinitionScope: Hashable, Codable, Sendable {
    package enum Kind: String, Codable, Sendable {
        case databases
        /// Views and sequences count as tables.
        case tables
        /// The scope's name is that of the triggers' table.
        case triggers
        case routines, events
        /// Users, roles and their grants. The scope has no database and no name.
        case accounts
        /// The rows of a table on which each node has run DDL, in any case or only if the table is system-versioned.
        case rows, versionedRows
    }

    package static let accounts: DefinitionScope = DefinitionScope(.accounts)
    package static let everything: [DefinitionScope] = [accounts] + contents(of: nil)

    package let kind: Kind
    /// Nil stands for all.
    package let database: String?
    package let name: String?

    package init(_ kind: Kind, database: String? = nil, name: String? = nil) {
        self.kind = kind
        self.database = database
        self.name = database == nil ? nil : name
    }

    package static func contents(of database: String?) -> [DefinitionScope] {
        [.databases, .routines, .events, .tables, .triggers].map { DefinitionScope($0, database: database) }
    }

    package var isOfRows: Bool { kind == .rows || kind == .versionedRows }

    /// The one table that the scope names, if it does.
    package var table: ObjectName? {
        guard kind == .tables, let database, let name else { return nil }
        return ObjectName(database: database, name: name)
    }

    package func overlaps(_ other: DefinitionScope) -> Bool {
        let mayBeInSameDatabase: Bool = database == nil || other.database == nil || database == other.database
        // The names of routines and events ignore case, and so may those of tables.
        let mayHaveSameName: Bool = name == nil || other.name == nil || name?.lowercased() == other.name?.lowercased()
        return kind == other.kind && mayBeInSameDatabase && mayHaveSameName
    }

    /// Returns the parts that a statement of the process list may be changing. Its session's mode of quoting is not
    /// known, so each is tried.
    package static func changed(byRunning sql: String, database: String) -> [DefinitionScope] {
        ["", "ANSI_QUOTES", "NO_BACKSLASH_ESCAPES"].flatMap {
            changed(by: Array(sql.utf8), database: database, mode: LexicalMode(sqlMode: $0), isUTF8: true)
        }
    }

    /// Returns the parts that the statement may have changed, whether or not it has succeeded.
    ///
    /// - Parameter isUTF8: whether the statement's text is. Otherwise only ASCII names are known.
    package static func changed(by sql: [UInt8], database: String, mode: LexicalMode, isUTF8: Bool) -> [DefinitionScope]
    {
        named(by: sql, database: database, mode: mode, isUTF8: isUTF8).filter {
            mayExist($0.database) && mayExist($0.name)
        }
    }

    /// A statement that fails may have a name that the server cannot store.
    private static func mayExist(_ name: String?) -> Bool {
        name.map { $0.unicodeScalars.count <= 64 && $0.unicodeScalars.allSatisfy { $0.value <= 0xFFFF } } ?? true
    }

    private static func named(by sql: [UInt8], database: String, mode: LexicalMode, isUTF8: Bool) -> [DefinitionScope] {
        let statement: LoggedStatement = LoggedStatement(sql, database: database, mode: mode)
        guard statement.kind == .definition else { return statement.kind == .accounts ? [accounts] : [] }
        let known: (String?) -> String? = { isUTF8 || $0?.utf8.allSatisfy { $0 < 0x80 } == true ? $0 : nil }
        func scopes(_ kinds: [Kind], _ objects: [LoggedStatement.Object]) -> [DefinitionScope] {
            guard !objects.isEmpty else { return kinds.map { DefinitionScope($0) } }
            return objects.flatMap { object in
                kinds.map { DefinitionScope($0, database: known(object.database), name: known(object.table)) }
            }
        }
        if let event = statement.eventNames { return scopes([.events], event) }
        guard let (type, objects) = statement.definedObjects else {
            // CREATE DATABASE and ALTER DATABASE change no object in it, and the second may omit its name.
            return statement.objects.contains { $0.table == nil } ? [DefinitionScope(.databases)] : []
        }
        switch type {
        case .database:
            return objects.isEmpty ? contents(of: nil) : objects.flatMap { contents(of: known($0.database)) }
        case .routine: return scopes([.routines], objects)
        case .trigger:
            return scopes([.triggers], objects.map { LoggedStatement.Object(database: $0.database, table: nil) })
        case .table:
            let rows: [Kind] =
                switch TableDDL(sql, database: database, mode: mode)?.outcome {
                case .unknown?: [.rows]
                case .sameUnlessVersioned?: [.versionedRows]
                case .sameOnEveryNode?, nil: []
                }
            // A new table has no triggers.
            let isNewTable: Bool = statement.effect.verbs == ["create"] && !statement.objects.isEmpty
            return scopes(isNewTable ? [.tables] : [.tables, .triggers] + rows, objects)
        }
    }
}
