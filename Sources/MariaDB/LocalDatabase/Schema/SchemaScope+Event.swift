import BinlogFormat
import Digests
package import SchemaCatalog
import StatementGate

extension SchemaScope {
    /// Returns the parts of the schema that an event of the log may have changed. The event may be incomplete.
    package static func changed(by event: UnsafeRawBufferPointer) -> [SchemaScope] {
        guard let header = EventHeader(event), header.type == .query || header.type == .queryCompressed else { return [] }
        guard let query = QueryEvent(event), let sql = header.type == .query ? query.sql : Compression.inflatedEventPart(query.sql) else {
            return everything
        }
        guard !["COMMIT", "SAVEPOINT ", "ROLLBACK", "XA "].contains(where: { sql.starts(with: $0.utf8) }) else { return [] }
        let mode: LexicalMode = LexicalMode(sqlModeBits: query.sqlMode, clientCollationID: query.clientCollationID)
        // These are the binary, general and Unicode collations of utf8mb3 and utf8mb4.
        let isUTF8: Bool =
            query.clientCollationID.map { [33, 45, 46, 83].contains($0) || (192...247).contains($0) || (2048..<2560).contains($0) } == true
        return changed(by: LoggedStatement(sql, database: query.database, mode: mode), isUTF8: isUTF8)
    }
}
