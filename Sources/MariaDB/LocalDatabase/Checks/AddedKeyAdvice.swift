import ClusterModel
import SchemaCatalog

/// The steps that give a table a primary key without changing its rows or their order.
///
/// Nodes store the rows of such a table in different orders, so an ALTER TABLE cannot number them. An UPDATE does,
/// because slaves receive its rows.
struct AddedKeyAdvice {
    private static let column: String = "ddb_row_id"
    private static let definition: String = "\(column) BIGINT UNSIGNED INVISIBLE"

    /// It must include its columns with `ON UPDATE` or `AUTO_INCREMENT`.
    let table: TableDescription
    let hasUpdateTrigger: Bool
    let isPartitioned: Bool

    var text: String {
        if isPartitioned { return "Add a primary key that includes the columns by which the table is partitioned." }
        if let numbered = table.columns.first(where: \.isAutoIncrement) {
            return "ALTER TABLE \(table.name.quoted) ADD PRIMARY KEY (\(Quoting.identifier(numbered.name)));"
        }
        if table.isVersioned { return "Create a table with a primary key, and copy the rows with INSERT … SELECT." }
        return hasUpdateTrigger
            ? "Drop its UPDATE triggers after the first of these steps, and create them again before the last: \(steps)"
            : steps
    }

    private var steps: String {
        let name: String = table.name.quoted
        // An assignment keeps such a column from getting the current time.
        let kept: [String] = table.columns.filter(\.isSetOnUpdate).map { Quoting.identifier($0.name) }.map {
            "\($0) = \($0)"
        }
        let assignments: String = (["\(Self.column) = ROWNUM()"] + kept).joined(separator: ", ")
        return """
            LOCK TABLES \(name) WRITE; ALTER TABLE \(name) ADD IF NOT EXISTS \(Self.definition); UPDATE \(name) SET \
            \(assignments); ALTER TABLE \(name) MODIFY \(Self.definition) AUTO_INCREMENT PRIMARY KEY; UNLOCK TABLES;
            """
    }
}
