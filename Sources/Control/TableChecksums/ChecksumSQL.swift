import ClusterModel

/// The statements that a node runs to checksum a table. Every node runs the same ones locally, so only a few bytes cross the network.
package struct ChecksumSQL: Sendable {
    private let name: TableName
    private let shape: TableSchema

    package init(_ name: TableName, _ shape: TableSchema) {
        self.name = name
        self.shape = shape
    }

    /// The session settings that make every node format a value identically.
    package static let setup = [
        "SET NAMES utf8mb4",
        """
        SET SESSION sql_mode='', time_zone='+00:00', tx_isolation='REPEATABLE-READ', lock_wait_timeout=5, group_concat_max_len=1048576, \
        max_statement_time=\(statementSeconds)
        """,
    ]

    package static let statementSeconds = 60
    /// The timeout for reading a table without a key, which takes a single statement.
    package static let wholeTableSeconds = 600

    /// Selects two fields: `COUNT(*)` and the checksum.
    package func sum(_ range: KeyRange) -> String? {
        guard let condition = condition(range) else { return nil }
        let select = "SELECT COUNT(*), SUM(CAST(CONV(LEFT(\(digest),16),16,10) AS UNSIGNED)) FROM \(source) WHERE \(condition)"
        return shape.key.isEmpty ? "SET STATEMENT max_statement_time=\(Self.wholeTableSeconds) FOR \(select)" : select
    }

    /// Selects the key of the given row (1-based) in the range. The result is empty if the range has fewer rows.
    package func cut(_ range: KeyRange, row: Int) -> String? {
        guard let condition = condition(range), !shape.key.isEmpty else { return nil }
        return "SELECT \(keyExpressions) FROM \(source) WHERE \(condition) ORDER BY \(order) LIMIT \(row - 1),1"
    }

    /// Selects each row's key, one field per column, and its digest.
    package func list(_ range: KeyRange, rowsMax: Int) -> String? {
        guard let condition = condition(range), !shape.key.isEmpty else { return nil }
        return "SELECT \(keyExpressions), \(digest) FROM \(source) WHERE \(condition) ORDER BY \(order) LIMIT \(rowsMax)"
    }

    /// The FROM clause. It always has an index hint, so that the query fails if a view has replaced the table.
    /// Reading such a view would run its owner's functions with the node's privileges.
    private var source: String { name.sql + (shape.index.isEmpty ? " USE INDEX ()" : " FORCE INDEX (\(Quoting.name(shape.index)))") }
    private var order: String { shape.key.map { Quoting.name($0.name) }.joined(separator: ",") }
    private var keyExpressions: String { shape.key.map(\.keyExpression).joined(separator: ",") }
    private var digest: String { "MD5(CONCAT_WS('|',\(shape.columns.map(\.checksumPart).joined(separator: ","))))" }

    /// Returns the WHERE condition for the range, or nil if a bound is not a valid key of this table.
    private func condition(_ range: KeyRange) -> String? {
        var parts: [String] = []
        for (bound, isLower) in [(range.after, true), (range.through, false)] {
            guard let bound else { continue }
            guard bound.parts.count == shape.key.count, let first = shape.key.first else { return nil }
            var literals: [String] = []
            for (column, part) in zip(shape.key, bound.parts) {
                guard let literal = column.literal(part) else { return nil }
                literals.append(literal)
            }
            // A separate condition on the first column lets MariaDB use an index range scan.
            if shape.key.count > 1 { parts.append("\(Quoting.name(first.name))\(isLower ? ">=" : "<=")\(literals[0])") }
            parts.append(comparison(literals[...], shape.key[...], isLower))
        }
        return parts.isEmpty ? "1" : parts.joined(separator: " AND ")
    }

    /// Returns `(a > x OR (a = x AND b > y))` for a lower bound, or `(a < x OR (a = x AND b <= y))` for an upper bound.
    private func comparison(_ literals: ArraySlice<String>, _ columns: ArraySlice<ColumnSchema>, _ isLower: Bool) -> String {
        guard let literal = literals.first, let column = columns.first else { return "1" }
        let name = Quoting.name(column.name)
        if literals.count == 1 { return "\(name)\(isLower ? ">" : "<=")\(literal)" }
        let rest = comparison(literals.dropFirst(), columns.dropFirst(), isLower)
        return "(\(name)\(isLower ? ">" : "<")\(literal) OR (\(name)=\(literal) AND \(rest)))"
    }
}
