package import ClusterModel

/// A node's response to a `VerifyRequest`, as rows of fields.
package struct VerifyReply: Hashable, Sendable {
    package let rows: [[String?]]

    package init(rows: [[String?]]) { self.rows = rows }

    package static let empty = VerifyReply(rows: [])

    private var firstRow: [String?] { rows.first ?? [] }
    private func firstRowField(_ index: Int) -> String? { index < firstRow.count ? firstRow[index] : nil }

    // MARK: Accessors by request

    /// In a reply to `pauseApplying`, the last sequence number that the slave may apply. In a reply to `snapshot`, the snapshot's GTID.
    package var firstField: String? { firstRowField(0) }

    /// In a reply to `listNodes`, each node's ID and address.
    package var nodes: [(id: NodeID, address: String)] {
        rows.compactMap { row in
            guard row.count == 2, let id = row[0].flatMap({ NodeID($0) }), let address = row[1] else { return nil }
            return (id, address)
        }
    }

    package var tableNames: [TableName] {
        rows.compactMap { row in row.count == 2 ? row[0].map { TableName(database: $0, table: row[1]) } : nil }
    }

    /// In a reply to `findBoundary`, the key of the requested row, or nil if the range has fewer rows.
    package var boundaryKey: Key? {
        let parts = firstRow.compactMap { $0 }
        return parts.isEmpty || parts.count != firstRow.count ? nil : Key(parts)
    }

    package var checksum: RangeChecksum? {
        guard let rows = firstRowField(0).flatMap({ Int($0) }) else { return nil }
        return RangeChecksum(rows: rows, sum: firstRowField(1) ?? "0")
    }

    package var rowDigests: [RowDigest] {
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
        let head = [
            shape.kind.rawValue, shape.engine, shape.isTransactional ? "1" : "0", shape.chunkIndexName, shape.createStatement, String(sequence),
        ]
        rows =
            [head]
            + [("c", shape.columns), ("k", shape.keyColumns)].flatMap { mark, columns in
                columns.map { [mark, $0.name, $0.type, $0.characterSet, $0.collation] }
            }
    }

    /// In a reply to `readSchema`, the table's schema, or nil if the table does not exist.
    package var schema: TableSchema? {
        guard let kind = firstRowField(0).flatMap(TableSchema.Kind.init(rawValue:)), firstRow.count == 6 else { return nil }
        func columns(_ mark: String) -> [ColumnSchema] {
            rows.dropFirst().compactMap { row in
                guard row.count == 5, row[0] == mark, let name = row[1], let type = row[2] else { return nil }
                return ColumnSchema(name: name, type: type, characterSet: row[3], collation: row[4])
            }
        }
        return TableSchema(
            kind: kind, definition: firstRowField(4) ?? "", engine: firstRowField(1) ?? "", isTransactional: firstRowField(2) == "1",
            columns: columns("c"),
            index: firstRowField(3) ?? "", key: columns("k"))
    }

    /// The sequence number of the last transaction that the node had applied when it reported the schema.
    package var appliedSequence: UInt64 { firstRowField(5).flatMap { UInt64($0) } ?? 0 }
}
