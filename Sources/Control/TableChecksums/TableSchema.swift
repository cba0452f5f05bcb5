/// A table's schema on one node, and the metadata needed to compare its rows.
package struct TableSchema: Hashable, Codable, Sendable {
    package enum Kind: String, Codable, Sendable {
        case database = "DATABASE"
        case table = "BASE TABLE"
        case versioned = "SYSTEM VERSIONED"
        case view = "VIEW"
        case sequence = "SEQUENCE"
    }

    package let kind: Kind
    /// The output of `SHOW CREATE`, without the AUTO_INCREMENT counter.
    package let createStatement: String
    /// The storage engine. Empty for an object that has none, such as a view.
    package let engine: String
    /// Whether the engine supports consistent snapshots.
    package let isTransactional: Bool
    package let columns: [ColumnSchema]
    /// The unique index by which the table is split into chunks. Empty if none is suitable.
    package let chunkIndexName: String
    /// The columns of the index `chunkIndexName`.
    package let keyColumns: [ColumnSchema]

    package init(
        kind: Kind,
        definition: String,
        engine: String = "",
        isTransactional: Bool = false,
        columns: [ColumnSchema] = [],
        index: String = "",
        key: [ColumnSchema] = []
    ) {
        self.kind = kind
        self.createStatement = definition
        self.engine = engine
        self.isTransactional = isTransactional
        self.columns = columns
        self.chunkIndexName = index
        self.keyColumns = key
    }

    /// Returns the schema with another text of its definition, and with its columns changed.
    package func replacing(definition: String? = nil, columns change: (ColumnSchema) -> ColumnSchema = \.self)
        -> TableSchema
    {
        TableSchema(
            kind: kind,
            definition: definition ?? createStatement,
            engine: engine,
            isTransactional: isTransactional,
            columns: columns.map(change),
            index: chunkIndexName,
            key: keyColumns.map(change)
        )
    }

    /// The same schema with only the first column of its key, which leaves out the end of a period.
    package var keyedByFirstColumn: TableSchema {
        TableSchema(
            kind: kind,
            definition: createStatement,
            engine: engine,
            isTransactional: isTransactional,
            columns: columns,
            index: chunkIndexName,
            key: Array(keyColumns.prefix(1))
        )
    }

    /// The parts of an object that are compared.
    package enum ComparisonMode: Equatable, Sendable {
        case definitionOnly
        /// Rows are compared in chunks if the table has a key, and otherwise in a single statement.
        case rows(isKeyed: Bool)
        /// Rows cannot be compared, for the given reason.
        case skipped(String)
    }

    package var comparisonMode: ComparisonMode {
        switch kind {
        case .database, .view: .definitionOnly
        case .sequence: .skipped("a sequence's values have no snapshot; its definition is the same")
        case .table, .versioned:
            isTransactional
                ? .rows(isKeyed: !keyColumns.isEmpty)
                : .skipped("\(engine) has no transactions, so no snapshot of its rows; its definition is the same")
        }
    }

    /// Describes how another node's schema differs from this one, which is the master's.
    package func describeDifference(_ other: TableSchema) -> String {
        if kind != other.kind {
            return "it is a \(other.kind.rawValue.lowercased()) here, a \(kind.rawValue.lowercased()) on the master"
        }
        for (own, their) in zip(columns, other.columns) where own != their {
            return "column \(Self.nameAndType(their)) here, \(Self.nameAndType(own)) on the master"
        }
        if columns.count != other.columns.count {
            let (more, place) = columns.count > other.columns.count ? (columns, "missing") : (other.columns, "extra")
            return "column \(Self.nameAndType(more[min(columns.count, other.columns.count)])) is \(place) here"
        }
        let lines = createStatement.split(separator: "\n", omittingEmptySubsequences: false)
        let others = other.createStatement.split(separator: "\n", omittingEmptySubsequences: false)
        let at = zip(lines, others).first { $0 != $1 }
        let (own, their) =
            at ?? (
                lines.dropFirst(others.count).first ?? "nothing more",
                others.dropFirst(lines.count).first ?? "nothing more"
            )
        return "its definition differs: \(Self.shortenedLine(their)) here, \(Self.shortenedLine(own)) on the master"
    }

    private static func nameAndType(_ column: ColumnSchema) -> String { "\(column.name) \(column.type)" }

    private static func shortenedLine(_ line: Substring) -> String { String(line.drop { $0 == " " }.prefix(120)) }
}
