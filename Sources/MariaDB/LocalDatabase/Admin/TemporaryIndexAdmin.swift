package import BinlogFormat
import ClusterModel
package import EventLoop
package import MariaDBConnector
package import SchemaCatalog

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

    /// - Parameter table: with only the columns that an index can have.
    package init(_ table: TableDescription) {
        let indexes: [TableDescription.Index] = table.indexes.filter {
            $0.type == "BTREE" && $0.name.lowercased() != TemporaryIndex.name
        }
        rowCount = table.rowCount
        isInnoDB = table.engine == "InnoDB"
        hasUniqueKey = indexes.contains(where: \.identifiesRows)
        hasAnyIndex = !indexes.isEmpty
        // The server would drop the index of a foreign key in favor of a new one that begins with the same column.
        let leading: Set<String> = Set(indexes.compactMap(\.columns.first))
        let usable: [TableDescription.Column] = table.columns.filter { column in
            !Self.spatialTypes.contains { column.type.contains($0) }
        }
        let preferred: [TableDescription.Column] = usable.filter { !leading.contains($0.name) }
        guard ["InnoDB", "MyISAM", "Aria"].contains(table.engine), !preferred.isEmpty else {
            indexColumnsSQL = nil
            return
        }
        let ordered: [TableDescription.Column] = preferred + usable.filter { leading.contains($0.name) }
        let parts: [String] = Self.keyParts(Array(ordered.prefix(Self.keyPartsMax)))
        indexColumnsSQL = parts.isEmpty ? nil : parts.joined(separator: ", ")
    }

    /// The strings share the bytes that the other columns leave.
    private static func keyParts(_ columns: [TableDescription.Column]) -> [String] {
        func isPrefixable(_ column: TableDescription.Column) -> Bool {
            prefixableTypes.contains { column.type.hasSuffix($0) }
        }
        let stringCount: Int = columns.count(where: isPrefixable)
        let stringBytes: Int = keyBytesMax - (columns.count - stringCount) * scalarBytesMax
        let bytesEach: Int = min(columnBytesMax, stringBytes / max(1, stringCount) - 4)
        return columns.compactMap { column in
            let name: String = Quoting.identifier(column.name)
            guard isPrefixable(column) else { return name }
            guard column.characterCountMax != 0 else { return nil }
            // TEXT reports its length in bytes as its length in characters.
            let bytesPerCharacter: Int =
                column.type.hasSuffix("text") ? 4 : max(1, column.bytesMax / column.characterCountMax)
            let characterCount: Int = column.characterCountMax / (column.type == "tinytext" ? 4 : 1)
            return "\(name)(\(min(characterCount, bytesEach / bytesPerCharacter)))"
        }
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
        let query: TableQuery = TableQuery(
            ObjectName(database: name.database, name: name.table),
            [.sizes, .columns, .indexes, .indexTypes],
            columnCondition: "IS_GENERATED = 'NEVER' AND COLUMN_TYPE NOT LIKE '%COMPRESSED%'"
        )
        connection.readTables(query) { done((try? $0.get())?.first.map(TableKeys.init)) }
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
