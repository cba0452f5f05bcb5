import ClusterModel
import StatementGate

/// The global variables that clients have set for the whole cluster, and the SQL that stores them in `ddbnode.settings` and applies them.
///
/// The master creates the table through the binlog when it first needs it, so that a slave of an older release receives it too.
package struct StoredSettings: Equatable {
    package struct Setting: Equatable {
        package let name: String
        package let value: String?
        /// Settings are applied in the order in which they were made, because some variables change others.
        let sequence: UInt64
    }

    static let schedulerVariable: String = "event_scheduler"
    static let selectSQL: String = "SELECT name, value, sequence FROM ddbnode.settings ORDER BY sequence"
    package static let createTableSQL: String = """
        CREATE TABLE IF NOT EXISTS ddbnode.settings (name VARCHAR(64) CHARACTER SET ascii NOT NULL PRIMARY KEY, \
        value TEXT CHARACTER SET utf8mb4 NULL, sequence BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB
        """

    package private(set) var all: [Setting] = []

    init(rows: [[String?]] = []) {
        all = rows.compactMap { row in
            guard row.count == 3, let name = row[0], GlobalAssignment.isClusterWide(name), let sequence = row[2].flatMap({ UInt64($0) }) else {
                return nil
            }
            return Setting(name: name, value: row[1], sequence: sequence)
        }
    }

    subscript(name: String) -> Setting? { all.first { $0.name == name } }

    /// Returns the statements that store the assignments, with the values that the server has now.
    func storingSQL(_ assignments: [GlobalAssignment], current: GlobalVariables) -> [String] {
        var statements: [String] = []
        var sequence: UInt64 = all.last?.sequence ?? 0
        for assignment in assignments where GlobalAssignment.isClusterWide(assignment.name) {
            guard let variable = current[assignment.name] else { continue }
            sequence += 1
            let name = Quoting.stringLiteral(assignment.name)
            let value = variable.value.map { Quoting.stringLiteral($0) } ?? "NULL"
            statements.append(
                assignment.isDefault
                    ? "DELETE FROM ddbnode.settings WHERE name = \(name)" : "REPLACE INTO ddbnode.settings VALUES (\(name), \(value), \(sequence))")
        }
        guard !statements.isEmpty else { return [] }
        return (all.isEmpty ? [Self.createTableSQL] : []) + ["START TRANSACTION"] + statements + ["COMMIT"]
    }

    /// Returns the statements that store a value which no server has yet. Every node then applies it.
    package static func storingSQL(name: String, value: String) -> [String] { [createTableSQL, replacingSQL(name: name, value: value)] }

    package static func replacingSQL(name: String, value: String) -> String {
        "REPLACE INTO ddbnode.settings SELECT \(Quoting.stringLiteral(name)), \(Quoting.stringLiteral(value)), COALESCE(MAX(sequence), 0) + 1 FROM ddbnode.settings"
    }

    /// Returns the statements that take a server from `applied` to these settings. The event scheduler depends on the role, and is left out.
    ///
    /// - Parameter reset: further variables that return to their value at the server's start, unless they are set.
    func applyingSQL(after applied: StoredSettings, reset: [String], atStart: GlobalVariables) -> [(name: String, sql: String)] {
        let removed = (applied.all.map(\.name) + reset).filter { self[$0] == nil }
        let changed = removed.isEmpty ? all.filter { !applied.all.contains($0) } : all
        let values = removed.map { ($0, atStart[$0]?.value) } + changed.map { ($0.name, $0.value) }
        return values.compactMap { name, value in
            // Another version of MariaDB may lack the variable.
            guard name != Self.schedulerVariable, let variable = atStart[name] else { return nil }
            let literal = value.map { variable.isNumeric && Double($0) != nil ? $0 : Quoting.stringLiteral($0) } ?? "NULL"
            return (name, "SET GLOBAL \(Quoting.identifier(name))=\(literal)")
        }
    }
}

/// The values of a server's dynamic global variables, by lowercase name.
struct GlobalVariables {
    static let selectSQL: String = """
        SELECT LOWER(VARIABLE_NAME), GLOBAL_VALUE, VARIABLE_TYPE FROM information_schema.SYSTEM_VARIABLES \
        WHERE READ_ONLY = 'NO' AND VARIABLE_SCOPE <> 'SESSION ONLY'
        """

    private var variables: [String: (value: String?, isNumeric: Bool)] = [:]

    init(rows: [[String?]]) {
        for row in rows where row.count == 3 { variables[row[0] ?? ""] = (row[1], row[2]?.contains("INT") == true || row[2] == "DOUBLE") }
    }

    subscript(name: String) -> (value: String?, isNumeric: Bool)? { variables[name] }
}
