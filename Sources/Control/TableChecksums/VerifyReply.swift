package import ClusterModel

/// A node's response to a `VerifyRequest`, as rows of fields.
package struct VerifyReply: Hashable, Sendable {
    package let rows: [[String?]]

    package init(rows: [[String?]]) { self.rows = rows }

    package static let done = VerifyReply(rows: [])

    private var firstRow: [String?] { rows.first ?? [] }
    private func field(_ index: Int) -> String? { index < firstRow.count ? firstRow[index] : nil }

    // MARK: Accessors by request

    /// In a reply to `pauseApplying`, the last sequence number that the slave may apply. In a reply to `snapshot`, the snapshot's GTID.
    package var first: String? { field(0) }

    /// In a reply to `listNodes`, each node's ID and address.
    package var nodes: [(id: NodeID, address: String)] {
        rows.compactMap { row in
            guard row.count == 2, let id = row[0].flatMap({ NodeID($0) }), let address = row[1] else { return nil }
            return (id, address)
        }
    }

    package var names: [TableName] {
        rows.compactMap { row in row.count == 2 ? row[0].map { TableName(database: $0, table: row[1]) } : nil }
    }

    /// In a reply to `findBoundary`, the key of the requested row, or nil if the range has fewer rows.
    package var key: Key? {
        let parts = firstRow.compactMap { $0 }
        return parts.isEmpty || parts.count != firstRow.count ? nil : Key(parts)
    }

    package var sum: RangeChecksum? {
        guard let rows = field(0).flatMap({ Int($0) }) else { return nil }
        return RangeChecksum(rows: rows, sum: field(1) ?? "0")
    }

    package var digests: [RowDigest] {
        rows.compactMap { row in
            let fields = row.compactMap { $0 }
            guard fields.count == row.count, let digest = fields.last else { return nil }
            return RowDigest(key: Key(fields.dropLast()), digest: digest)
        }
    }

    // MARK: Table schemas

    /// Encodes a table's schema. The first row has the kind, engine, transaction support, index, CREATE statement and `sequence`.
    /// One row per column follows, marked `c`, and then one row per key column, marked `k`.
    package init(_ shape: TableSchema?, sequence: UInt64) {
        guard let shape else {
            rows = [[nil, nil, nil, nil, nil, String(sequence)]]
            return
        }
        let head = [shape.kind.rawValue, shape.engine, shape.isTransactional ? "1" : "0", shape.index, shape.definition, String(sequence)]
        rows =
            [head]
            + [("c", shape.columns), ("k", shape.key)].flatMap { mark, columns in
                columns.map { [mark, $0.name, $0.type, $0.characterSet, $0.collation] }
            }
    }

    /// In a reply to `readSchema`, the table's schema, or nil if the table does not exist.
    package var shape: TableSchema? {
        guard let kind = field(0).flatMap(TableSchema.Kind.init(rawValue:)), firstRow.count == 6 else { return nil }
        func columns(_ mark: String) -> [ColumnSchema] {
            rows.dropFirst().compactMap { row in
                guard row.count == 5, row[0] == mark, let name = row[1], let type = row[2] else { return nil }
                return ColumnSchema(name: name, type: type, characterSet: row[3], collation: row[4])
            }
        }
        return TableSchema(
            kind: kind, definition: field(4) ?? "", engine: field(1) ?? "", isTransactional: field(2) == "1", columns: columns("c"),
            index: field(3) ?? "", key: columns("k"))
    }

    /// The sequence number of the last transaction that the node had applied when it reported the schema.
    package var sequence: UInt64 { field(5).flatMap { UInt64($0) } ?? 0 }
}
