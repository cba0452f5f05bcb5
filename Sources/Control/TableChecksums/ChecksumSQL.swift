import ClusterModel

/// The statements that a node runs to checksum a table. Every node runs the same ones locally, so only a few bytes
/// cross the network.
package struct ChecksumSQL: Sendable {
    private let tableName: TableName
    private let schema: TableSchema
    private let withHistory: Bool

    /// - Parameter withHistory: whether the statements read all versions of a system-versioned table's rows, which the
    ///   key does not tell apart.
    package init(_ name: TableName, _ shape: TableSchema, withHistory: Bool = false) {
        self.tableName = name
        self.schema = shape
        self.withHistory = withHistory
    }

    /// The session settings that make every node format a value identically.
    package static let sessionSetupSQL = [
        "SET NAMES utf8mb4",
        """
        SET SESSION sql_mode='', time_zone='+00:00', tx_isolation='REPEATABLE-READ', lock_wait_timeout=5, \
        group_concat_max_len=1048576, max_statement_time=\(chunkTimeoutSeconds)
        """,
    ]

    /// A read holds a metadata lock, behind which a client's DDL statement would wait, so a scheduled verification
    /// allows it only this long.
    package static let backgroundSetupSQL: String = "SET SESSION max_statement_time=2, lock_wait_timeout=1"

    package static let chunkTimeoutSeconds = 60
    /// The timeout for reading a table without a key, which takes a single statement.
    package static let wholeTableTimeoutSeconds = 600

    /// Selects two fields: `COUNT(*)` and the checksum. Verification, import and `restore-table` all compare this
    /// result.
    package static func selectChecksum(of columns: [ColumnSchema], from source: String) -> String {
        "SELECT COUNT(*), SUM(CAST(CONV(LEFT(\(rowDigestSQL(columns)),16),16,10) AS UNSIGNED)) FROM \(source)"
    }

    /// Selects the same two fields for a range of keys.
    package func selectChecksum(_ range: KeyRange, isInBackground: Bool = false) -> String? {
        guard let condition = rangeCondition(range) else { return nil }
        let select: String = Self.selectChecksum(of: schema.columns, from: "\(tableWithIndexHint) WHERE \(condition)")
        return schema.keyColumns.isEmpty && !isInBackground
            ? "SET STATEMENT max_statement_time=\(Self.wholeTableTimeoutSeconds) FOR \(select)" : select
    }

    /// Selects the key of the given row (1-based) in the range. The result is empty if the range has fewer rows.
    package func selectBoundaryKey(_ range: KeyRange, row: Int) -> String? {
        guard let condition = rangeCondition(range), !schema.keyColumns.isEmpty else { return nil }
        return
            """
            SELECT \(keyExpressions) FROM \(tableWithIndexHint) WHERE \(condition) ORDER BY \(orderByColumns) LIMIT \
            \(row - 1),1
            """
    }

    /// Selects each row's key, one field per column, and its digest.
    package func selectRowDigests(_ range: KeyRange, rowsMax: Int) -> String? {
        guard let condition = rangeCondition(range), !schema.keyColumns.isEmpty else { return nil }
        return
            """
            SELECT \(keyExpressions), \(Self.rowDigestSQL(schema.columns)) FROM \(tableWithIndexHint) WHERE \
            \(condition) ORDER BY \(orderByColumns) LIMIT \(rowsMax)
            """
    }

    /// The FROM clause. It always has an index hint, so that the query fails if a view has replaced the table.
    /// Reading such a view would run its owner's functions with the node's privileges.
    private var tableWithIndexHint: String {
        let hint: String =
            schema.chunkIndexName.isEmpty
            ? "USE INDEX ()" : "FORCE INDEX (\(Quoting.identifier(schema.chunkIndexName)))"
        return "\(tableName.quotedForSQL) \(withHistory ? "FOR SYSTEM_TIME ALL " : "")\(hint)"
    }
    private var orderByColumns: String { schema.keyColumns.map { Quoting.identifier($0.name) }.joined(separator: ",") }
    private var keyExpressions: String { schema.keyColumns.map(\.keyExpression).joined(separator: ",") }
    private static func rowDigestSQL(_ columns: [ColumnSchema]) -> String {
        "MD5(CONCAT_WS('|',\(columns.map(\.checksumExpression).joined(separator: ","))))"
    }

    /// Returns the WHERE condition for the range, or nil if a bound is not a valid key of this table.
    private func rangeCondition(_ range: KeyRange) -> String? {
        var parts: [String] = []
        for (bound, isLower) in [(range.exclusiveStart, true), (range.inclusiveEnd, false)] {
            guard let bound else { continue }
            guard bound.columnValues.count == schema.keyColumns.count, let first = schema.keyColumns.first else {
                return nil
            }
            var literals: [String] = []
            for (column, part) in zip(schema.keyColumns, bound.columnValues) {
                guard let literal = column.sqlLiteral(part) else { return nil }
                literals.append(literal)
            }
            // A separate condition on the first column lets MariaDB use an index range scan.
            if schema.keyColumns.count > 1 {
                parts.append("\(Quoting.identifier(first.name))\(isLower ? ">=" : "<=")\(literals[0])")
            }
            parts.append(keyComparisonSQL(literals[...], schema.keyColumns[...], isLower))
        }
        return parts.isEmpty ? "1" : parts.joined(separator: " AND ")
    }

    /// Returns `(a > x OR (a = x AND b > y))` for a lower bound, or `(a < x OR (a = x AND b <= y))` for an upper bound.
    private func keyComparisonSQL(_ literals: ArraySlice<String>, _ columns: ArraySlice<ColumnSchema>, _ isLower: Bool)
        -> String
    {
        guard let literal = literals.first, let column = columns.first else { return "1" }
        let name = Quoting.identifier(column.name)
        if literals.count == 1 { return "\(name)\(isLower ? ">" : "<=")\(literal)" }
        let rest = keyComparisonSQL(literals.dropFirst(), columns.dropFirst(), isLower)
        return "(\(name)\(isLower ? ">" : "<")\(literal) OR (\(name)=\(literal) AND \(rest)))"
    }
}
