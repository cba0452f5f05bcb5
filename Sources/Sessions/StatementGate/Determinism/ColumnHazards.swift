/// Finds the columns that MariaDB itself replicates wrongly.
///
/// A slave computes stored and indexed columns again in its own time zone, and a row event does not say which one the
/// client had. The server refuses the functions that depend on the session, but not the conversion of a TIMESTAMP.
package struct ColumnHazards {
    /// The reason for each such column, by its lowercase name.
    package private(set) var reasons: [(column: String, reason: NondeterminismReason)] = []

    package init(_ columns: [TableColumn]) {
        let timestamps = Set(columns.filter(\.isTimestamp).map(\.name))
        var dependent = Set<String>()
        // A virtual column passes its dependence on to the columns that use it.
        while let next = columns.first(where: {
            !dependent.contains($0.name) && Self.dependsOnTimeZone($0, timestamps, dependent)
        }) {
            dependent.insert(next.name)
        }
        for column in columns {
            if column.generation == .rowStart, !column.isTimestamp {
                reasons.append((column.name, .transactionVersioning))
            }
            if column.isStoredExpression || column.isIndexed, dependent.contains(column.name) {
                reasons.append((column.name, .timeZoneInStoredColumn))
            }
        }
    }

    /// Returns the reason why the changes would give the table a hazard that it does not have yet.
    package static func added(by changes: [ColumnChange], to existing: [TableColumn]) -> NondeterminismReason? {
        var columns = existing
        var known = Set(ColumnHazards(existing).reasons.map(\.column))
        for change in changes {
            switch change {
            case .define(var column, let replaced):
                if existing.contains(where: { $0.name == replaced && $0.isIndexed }) { column.isIndexed = true }
                if let replaced, known.contains(replaced) { known.insert(column.name) }
                // An expression that uses the old name follows the column, so that name gets the new type.
                if let replaced, replaced != column.name, column.isTimestamp {
                    columns.append(TableColumn(timestampNamed: replaced))
                }
                if replaced == column.name { columns.removeAll { $0.name == replaced } }
                columns.append(column)
            case .rename(let old, let new):
                guard var column = existing.first(where: { $0.name == old }) else { continue }
                column.name = new
                columns.append(column)
                if known.contains(old) { known.insert(new) }
            case .index: continue
            }
        }
        for index in columns.indices where changes.contains(.index(columns[index].name)) {
            columns[index].isIndexed = true
        }
        return ColumnHazards(columns).reasons.first { !known.contains($0.column) }?.reason
    }

    private static func dependsOnTimeZone(_ column: TableColumn, _ timestamps: Set<String>, _ dependent: Set<String>)
        -> Bool
    {
        guard case .expression(let pieces, _) = column.generation else { return false }
        let at: (Int) -> String = { pieces.indices.contains($0) ? pieces[$0] : "" }
        let names = pieces.indices.filter {
            at($0 + 1) != "(" && at($0 - 1) != "as" && !(at($0 - 2) == "interval" && at($0 - 1) == "'")
        }
        if names.contains(where: { dependent.contains(pieces[$0]) }) { return true }
        // Any value but another TIMESTAMP is converted to become one.
        if column.isTimestamp {
            return !pieces.allSatisfy {
                timestamps.contains($0) || ["(", ")", ",", "coalesce", "ifnull", "null"].contains($0)
            }
        }
        let isSeconds: (Int) -> Bool = {
            at($0 - 2) == "unix_timestamp" && at($0 - 1) == "(" && at($0 + 1) == ")" && timestamps.contains(at($0))
        }
        if pieces.indices.contains(where: { pieces[$0] == "unix_timestamp" && at($0 + 1) == "(" && !isSeconds($0 + 2) })
        {
            return true
        }
        // These uses of a TIMESTAMP do not convert it: its seconds, a test for NULL, and a comparison with another.
        let opensOperand: (Int) -> Bool = {
            ["", "(", ",", "when", "and", "or", "not"].contains(at($0 - 1)) && !pieces.contains("between")
        }
        var compared = Set<Int>()
        for left in names where timestamps.contains(pieces[left]) && opensOperand(left) {
            let right = left + 1 + pieces[(left + 1)...].prefix { ["<", ">", "=", "!"].contains($0) }.count
            let isComparison = right > left + 1 && !["<<", ">>"].contains(pieces[(left + 1)..<right].joined())
            if isComparison, timestamps.contains(at(right)),
                ["", ")", ",", "then", "and", "or"].contains(at(right + 1))
            {
                compared.formUnion([left, right])
            }
        }
        return names.contains { index in
            guard timestamps.contains(pieces[index]), !isSeconds(index), !compared.contains(index) else { return false }
            let isNullTest =
                at(index + 1) == "is" && (at(index + 2) == "null" || at(index + 2) == "not" && at(index + 3) == "null")
                && opensOperand(index)
            return !isNullTest && !(at(index - 2) == "isnull" && at(index + 1) == ")")
        }
    }
}
