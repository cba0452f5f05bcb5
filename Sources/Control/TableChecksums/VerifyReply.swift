package import ClusterModel

/// A node's response to a `VerifyRequest`.
package struct VerifyReply: Hashable, Codable, Sendable {
    /// The result of the request's query.
    package let rows: [[String?]]
    /// In a reply to `readSchema`: the schema, if the table exists, and the sequence number of the last transaction
    /// that the node had applied.
    package private(set) var schema: TableSchema?, appliedSequence: UInt64 = 0

    private var definitions: DefinitionReply?

    package init(_ definitions: DefinitionReply) {
        rows = []
        self.definitions = definitions
    }

    package init(rows: [[String?]]) { self.rows = rows }

    package init(_ schema: TableSchema?, sequence: UInt64) {
        rows = []
        self.schema = schema
        appliedSequence = sequence
    }

    package static let empty = VerifyReply(rows: [])

    private var firstRow: [String?] { rows.first ?? [] }

    // MARK: Accessors by request

    package func definitionReply() throws(VerifyError) -> DefinitionReply {
        guard let definitions else { throw .unknownRequest }
        return definitions
    }

    /// In a reply to `pauseApplying`, the last sequence number that the slave may apply. In a reply to `snapshot`, the
    /// snapshot's GTID.
    package var firstField: String? { firstRow.first.flatMap(\.self) }

    /// In a reply to `listNodes`, each node's ID and address.
    package var nodes: [(id: NodeID, address: String)] {
        rows.decode { row in
            guard row.fieldCount == 2, let id = NodeID(row.text()), let address = row.optionalText() else { return nil }
            return (id, address)
        }
    }

    package var tableNames: [TableName] {
        rows.decode { row in
            guard row.fieldCount == 2, let database = row.optionalText() else { return nil }
            return TableName(database: database, table: row.optionalText())
        }
    }

    /// In a reply to `findBoundary`, the key of the requested row, or nil if the range has fewer rows.
    package var boundaryKey: Key? {
        let parts = firstRow.compactMap { $0 }
        return parts.isEmpty || parts.count != firstRow.count ? nil : Key(parts)
    }

    package var checksum: RangeChecksum? {
        var row: RowReader = RowReader(firstRow)
        guard let rowCount: Int = row.number() else { return nil }
        return RangeChecksum(rows: rowCount, sum: row.optionalText() ?? "0")
    }

    package var rowDigests: [RowDigest] {
        rows.compactMap { row in
            let fields = row.compactMap { $0 }
            guard fields.count == row.count, let digest = fields.last else { return nil }
            return RowDigest(key: Key(fields.dropLast()), digest: digest)
        }
    }

}
