import BinlogFormat
import Digests
package import SchemaCatalog
import StatementGate

/// An event of the log with a statement that may be DDL.
package struct StatementEvent {
    /// Nil if the event is incomplete or cannot be read.
    private let statement: (sql: [UInt8], database: String, mode: LexicalMode, isUTF8: Bool)?

    /// Returns nil for any other event.
    package init?(_ event: UnsafeRawBufferPointer) {
        guard let header = EventHeader(event), header.type == .query || header.type == .queryCompressed else {
            return nil
        }
        guard let query = QueryEvent(event),
            let sql = header.type == .query ? query.sql : Compression.inflatedEventPart(query.sql)
        else {
            statement = nil
            return
        }
        guard !["COMMIT", "SAVEPOINT ", "ROLLBACK", "XA "].contains(where: { sql.starts(with: $0.utf8) }) else {
            return nil
        }
        let mode: LexicalMode = LexicalMode(sqlModeBits: query.sqlMode, clientCollationID: query.clientCollationID)
        // These are the binary, general and Unicode collations of utf8mb3 and utf8mb4.
        let isUTF8: Bool =
            query.clientCollationID.map {
                [33, 45, 46, 83].contains($0) || (192...247).contains($0) || (2048..<2560).contains($0)
            } == true
        statement = (sql, query.database, mode, isUTF8)
    }

    /// The parts of the schema's index that the statement may have changed.
    package var schemaScopes: [SchemaScope] {
        statement.map {
            SchemaScope.changed(by: LoggedStatement($0.sql, database: $0.database, mode: $0.mode), isUTF8: $0.isUTF8)
        }
            ?? SchemaScope.everything
    }

    package var definitionScopes: [DefinitionScope] {
        statement.map { DefinitionScope.changed(by: $0.sql, database: $0.database, mode: $0.mode, isUTF8: $0.isUTF8) }
            ?? DefinitionScope.everything
    }
}
