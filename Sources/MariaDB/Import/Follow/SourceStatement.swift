import AdminAPI
import BinlogFormat
import BlockingClient
import ClusterModel
import StatementGate

/// A statement in the source's binlog, and what the import does with it.
struct SourceStatement: Equatable {
    enum Treatment: Equatable {
        case commit, rollback, savepoint
        /// The statement changes a schema, and runs outside any transaction.
        case definition
        /// The statement may have changed accounts, which are then copied again.
        case account
        /// The statement changes no data.
        case ignored
        /// The statement concerns one of the source's system tables.
        case leftOut
        /// The statement changes rows, or belongs to an XA transaction.
        case write
    }

    let event: [UInt8]
    let query: QueryEvent
    /// Whether its text does not tell its outcome. The server prints the definition of a CREATE TABLE … SELECT with
    /// losses, and `binlog_alter_two_phase` logs an ALTER TABLE before it has succeeded.
    var isIncomplete: Bool = false
    private let mode: LexicalMode
    private let statement: LoggedStatement

    /// Returns nil if the event is malformed.
    init?(event: [UInt8], hasChecksum: Bool) {
        guard let query = event.withUnsafeBytes({ QueryEvent($0, hasChecksum: hasChecksum) }) else { return nil }
        self.event = event
        self.query = query
        mode = LexicalMode(sqlModeBits: query.sqlMode, clientCollationID: query.clientCollationID)
        statement = LoggedStatement(query.sql, database: query.database, mode: mode)
    }

    static func == (left: SourceStatement, right: SourceStatement) -> Bool { left.event == right.event }

    var text: String { String(decoding: query.sql, as: UTF8.self) }
    var summary: String { statement.summary }

    /// Whether the gate finds nothing in it that two servers could evaluate differently, such as a default of UUID().
    var isDeterministic: Bool {
        guard
            let found = try? query.sql.withUnsafeBytes({ classify($0, mode: mode, prepared: PreparedStatements()) })
                .get().determinism
        else {
            return false
        }
        return found.nondeterminismReasons.isEmpty
            && !found.tablePreconditions.contains { [.isEmpty, .hasStableRowOrder].contains($0.requirement) }
    }

    var treatment: Treatment {
        switch statement.kind {
        case .commit: .commit
        case .rollback: .rollback
        case .savepoint: .savepoint
        case .maintenance where statement.verb == "flush" && statement.mentions { $0 == "privileges" }: .account
        case .begin, .maintenance, .temporaryTable: .ignored
        case .accounts: .account
        case .definition: Self.areLeftOut(statement.effect.objects) ? .leftOut : .definition
        // Amazon RDS writes its heartbeat as a statement, whatever the binlog's format is.
        case .other: Self.areLeftOut(statement.writtenTable.map { [$0] } ?? []) ? .leftOut : .write
        }
    }

    static func isImported(database: String, table: String) -> Bool {
        !Table.systemDatabases.contains(database) || database == "mysql" && table.hasPrefix("time_zone")
    }

    private static func areLeftOut(_ objects: [LoggedStatement.Object]) -> Bool {
        !objects.isEmpty && !objects.contains { isImported(database: $0.database, table: $0.table ?? "") }
    }
}

/// A source's statement with its names in UTF-8, and in the case in which the server stores them.
struct ParsedStatement {
    let words: LoggedStatement
    /// The tables, sequences or renamed views that it changes.
    let tables: [QualifiedName]

    /// - Parameter server: either side, because both have the same `lower_case_table_names`.
    init(_ statement: SourceStatement, on server: BlockingConnection) throws(OperationFailure) {
        words = try LoggedStatement(statement.query) { sql, collation throws(OperationFailure) in
            try server.transcoded(sql, collationID: collation)
        }
        let keepsCase: Bool = try server.textValue("SELECT @@lower_case_table_names") == "0"
        tables = (words.writtenTable.map { [$0] } ?? words.effect.objects).compactMap { object in
            object.table.map {
                QualifiedName(
                    database: keepsCase ? object.database : object.database.lowercased(),
                    table: keepsCase ? $0 : $0.lowercased()
                )
            }
        }
    }
}
