import AdminAPI
import BlockingClient
import ClusterModel
import StatementGate

/// The objects that must be copied again. Until then, the cluster lacks these tables, and the follower skips their
/// changes.
final class StaleObjects {
    private let cluster: TargetCluster
    private let record: ImportRecord
    private(set) var tables: Set<QualifiedName>
    /// For each table of the last copy, the source's position after its rows were read. Earlier DDL may have made the
    /// copy read another table of that name.
    private var readPositions: [QualifiedName: SourcePosition] = [:]

    init(_ cluster: TargetCluster, _ record: ImportRecord) throws(OperationFailure) {
        self.cluster = cluster
        self.record = record
        tables = Set(record.rows(.staleTables).decode(QualifiedName.init(row:)))
        for fields in record.rows(.readPositions) {
            var row: RowReader = RowReader(fields)
            let table: QualifiedName = QualifiedName(row: &row)
            readPositions[table] = SourcePosition(row.text())
        }
        try drop(tables)
    }

    /// Whether a copy is due, which also renews the programs that differ.
    var needsCopy: Bool { !record[.needsCopy].isEmpty }

    func isAffected(by statement: ParsedStatement, at position: SourcePosition) -> Bool {
        let names: Set<String> = Set(tables.map { $0.table.lowercased() })
        // LIKE, REFERENCES and a default from a sequence name further tables.
        let precedesCopy: Bool = statement.tables.compactMap { readPositions[$0] }.contains { position < $0 }
        return statement.words.mentions(where: names.contains) || precedesCopy
    }

    /// Without tables, only the programs become stale.
    func add(_ names: [QualifiedName]) throws(OperationFailure) {
        let new: Set<QualifiedName> = try withChildren(Set(names)).subtracting(tables)
        try record.commit([.needsCopy: "true", .staleTables: Self.encode(tables.union(new))])
        tables.formUnion(new)
        try drop(new)
    }

    /// Records the end of a copy in one transaction with other changes.
    ///
    /// - Parameter spoiled: the tables that DDL has kept from being copied.
    func copyEnded(
        spoiled: Set<QualifiedName>,
        readPositions read: [QualifiedName: SourcePosition],
        with changes: [ImportRecord.Key: String]
    )
        throws(OperationFailure)
    {
        let remaining: Set<QualifiedName> = try withChildren(spoiled)
        let positions: [QualifiedName: SourcePosition] = readPositions.merging(read) { $1 }
        let own: [ImportRecord.Key: String] = [
            .needsCopy: remaining.isEmpty ? "" : "true", .staleTables: Self.encode(remaining),
            .readPositions: HexRows.encode(positions.map { [$0.database, $0.table, "\($1)"] }),
        ]
        try record.commit(own.merging(changes) { $1 })
        tables = remaining
        readPositions = positions
        try drop(remaining)
    }

    func followerReached(_ position: SourcePosition) throws(OperationFailure) {
        guard let last = readPositions.values.max(), position >= last else { return }
        try record.commit([.readPositions: ""])
        readPositions = [:]
    }

    private static func encode(_ names: Set<QualifiedName>) -> String {
        HexRows.encode(names.map { [$0.database, $0.table] })
    }

    /// A child's rows need their parents, and the binlog omits what a cascade does to them.
    func withChildren(_ names: Set<QualifiedName>) throws(OperationFailure) -> Set<QualifiedName> {
        guard !names.isEmpty else { return [] }
        let keys: [(parent: QualifiedName, child: QualifiedName)] = try record.connection.textRows(
            """
            SELECT UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME, CONSTRAINT_SCHEMA, TABLE_NAME FROM \
            information_schema.REFERENTIAL_CONSTRAINTS
            """
        ).decode { (parent: QualifiedName(row: &$0), child: QualifiedName(row: &$0)) }
        var all: Set<QualifiedName> = names
        while let key = keys.first(where: { all.contains($0.parent) && !all.contains($0.child) }) {
            all.insert(key.child)
        }
        return all
    }

    /// A stale child would block changes to its parent. A sequence stays, because other tables cannot open without it.
    private func drop(_ names: Set<QualifiedName>) throws(OperationFailure) {
        guard !names.isEmpty else { return }
        let target: BlockingConnection = try cluster.connect(.definitions)
        for table in try Definition.list(on: target) where table.kind == .table && names.contains(table.qualifiedName) {
            try target.run("DROP TABLE \(table.quotedName)")
        }
    }
}
