package import BinlogFormat
import ClusterModel
package import EventLoop
package import MariaDBConnector

/// The facts about a table that determine how fast a replica finds its rows.
package struct TableKeys: Equatable, Sendable {
    private static let keyPartsMax: Int = 16
    /// MyISAM's limit for a whole key.
    private static let keyBytesMax: Int = 1000
    /// The limit for one column in InnoDB's older row formats.
    private static let columnBytesMax: Int = 764
    /// No value of a type without a length is larger.
    private static let scalarBytesMax: Int = 32
    private static let prefixableTypes: [String] = ["char", "binary", "text", "blob"]
    private static let spatialTypes: [String] = ["geometry", "point", "linestring", "polygon", "vector"]

    package let rowCount: Int
    package let isInnoDB: Bool
    package let hasUniqueKey: Bool
    package let hasAnyIndex: Bool
    /// The columns of an index that tells the rows apart, as SQL. Nil if the table cannot have one.
    package let indexColumnsSQL: String?

    /// - Parameters:
    ///   - table: the engine and the number of rows.
    ///   - columns: for each stored column its name, its type, and its length in characters and in bytes.
    ///   - indexes: for each B-tree index its first column, and whether it is unique and NOT NULL.
    package init(table: [String?], columns: [[String?]], indexes: [[String?]]) {
        rowCount = table[1].flatMap { Int($0) } ?? 0
        isInnoDB = table[0] == "InnoDB"
        hasUniqueKey = indexes.contains { $0[1] == "1" }
        hasAnyIndex = !indexes.isEmpty
        // The server would drop the index of a foreign key in favor of a new one that begins with the same column.
        let leading = Set(indexes.map { $0[0] })
        let usable = columns.filter { column in !Self.spatialTypes.contains { column[1]?.contains($0) == true } }
        let chosen = (usable.filter { !leading.contains($0[0]) } + usable.filter { leading.contains($0[0]) }).prefix(
            Self.keyPartsMax
        )
        guard ["InnoDB", "MyISAM", "Aria"].contains(table[0]), let first = chosen.first, !leading.contains(first[0])
        else {
            indexColumnsSQL = nil
            return
        }
        func isPrefixable(_ column: [String?]) -> Bool {
            Self.prefixableTypes.contains { column[1]?.hasSuffix($0) == true }
        }
        let stringCount = chosen.count(where: isPrefixable)
        let bytesEach = min(
            Self.columnBytesMax,
            (Self.keyBytesMax - (chosen.count - stringCount) * Self.scalarBytesMax) / max(1, stringCount) - 4
        )
        let parts = chosen.compactMap { column -> String? in
            let name = Quoting.identifier(column[0] ?? "")
            let characters = Int(column[2] ?? "") ?? 0
            let bytes = Int(column[3] ?? "") ?? 0
            guard isPrefixable(column) else { return name }
            // TEXT reports its length in bytes as its length in characters.
            let bytesPerCharacter = column[1]?.hasSuffix("text") == true ? 4 : max(1, bytes / max(1, characters))
            return characters == 0
                ? nil : "\(name)(\(min(characters / (column[1] == "tinytext" ? 4 : 1), bytesEach / bytesPerCharacter)))"
        }
        indexColumnsSQL = parts.isEmpty ? nil : parts.joined(separator: ", ")
    }
}

/// Creates and drops the index with which a slave applies a bulk change of a table without a key. None of it is written
/// to the binlog.
@LoopActor package struct TemporaryIndexAdmin {
    package typealias Completion = @LoopActor (Result<Void, DatabaseError>) -> Void

    /// A drop that waits this long for its lock is one for which `BlockingReaderAdmin` may end readers.
    package nonisolated static let urgentWaitSeconds: Int = 86_400

    let connection: ControlConnection

    /// Calls `done` with nil if the table cannot be examined.
    package func readKeys(of name: TableMap.Name, done: @escaping @LoopActor (TableKeys?) -> Void) {
        let condition =
            """
            TABLE_SCHEMA = \(Quoting.stringLiteral(name.database)) AND TABLE_NAME = \
            \(Quoting.stringLiteral(name.table))
            """
        let indexes = """
            SELECT MAX(IF(SEQ_IN_INDEX = 1, COLUMN_NAME, NULL)), MAX(NON_UNIQUE = 1 OR NULLABLE = 'YES') = 0 FROM \
            information_schema.STATISTICS WHERE \(condition) AND INDEX_TYPE = 'BTREE' AND INDEX_NAME <> \
            '\(TemporaryIndex.name)' GROUP BY INDEX_NAME
            """
        let columns = """
            SELECT COLUMN_NAME, DATA_TYPE, CHARACTER_MAXIMUM_LENGTH, CHARACTER_OCTET_LENGTH FROM \
            information_schema.COLUMNS WHERE \(condition) AND IS_GENERATED = 'NEVER' AND COLUMN_TYPE NOT LIKE \
            '%COMPRESSED%' ORDER BY ORDINAL_POSITION
            """
        func read(_ sql: String, _ next: @escaping @LoopActor ([[String?]]) -> Void) {
            connection.query(sql) { if case .success(let found) = $0 { next(found.rows) } else { done(nil) } }
        }
        read("SELECT ENGINE, TABLE_ROWS FROM information_schema.TABLES WHERE \(condition)") { tables in
            guard let table = tables.first else { return done(nil) }
            read(indexes) { indexes in read(columns) { done(TableKeys(table: table, columns: $0, indexes: indexes)) } }
        }
    }

    /// Fails if a reader or a prepared XA transaction holds the table for a second.
    package func create(on name: TableMap.Name, _ keys: TableKeys, done: @escaping Completion) {
        // The optimizer does not use an IGNORED index, so no query plan and no row order changes. The applier does use
        // it.
        let change =
            "ADD INDEX IF NOT EXISTS \(TemporaryIndex.name) (\(keys.indexColumnsSQL ?? "")) IGNORED"
            + (keys.isInnoDB ? ", ALGORITHM=NOCOPY" : "")
        connection.runInOrder(["\(Self.alter(name, waitSeconds: 1)) \(change)"], done: done)
    }

    package func drop(on name: TableMap.Name, waitSeconds: Int, done: @escaping Completion) {
        connection.query("\(Self.alter(name, waitSeconds: waitSeconds)) DROP INDEX IF EXISTS \(TemporaryIndex.name)") {
            result in
            if case .failure(let error) = result, !error.isMissingTable { return done(.failure(error)) }
            done(.success(()))
        }
    }

    private static func alter(_ name: TableMap.Name, waitSeconds: Int) -> String {
        """
        SET STATEMENT sql_log_bin=0, innodb_strict_mode=0, system_versioning_alter_history=KEEP, \
        lock_wait_timeout=\(waitSeconds), innodb_lock_wait_timeout=\(min(waitSeconds, 1)) FOR ALTER TABLE \
        \(Quoting.identifier(name.database)).\(Quoting.identifier(name.table))
        """
    }
}
