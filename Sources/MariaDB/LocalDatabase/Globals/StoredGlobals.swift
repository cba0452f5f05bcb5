import ClusterModel
import NodeConfig
import StatementGate

/// The global variables that clients have set for the whole cluster, and the SQL that stores them in `ddbnode.settings`
/// and applies them.
///
/// The master creates the table through the binlog when it first needs it, so that a slave of an older release receives
/// it too.
package struct StoredGlobals: Equatable {
    package struct Setting: Equatable, Sendable {
        package let name: String
        package let value: String?
        /// Settings are applied in the order in which they were made, because some variables change others.
        let sequence: UInt64
    }

    package static let schedulerVariable: String = "event_scheduler"
    static let selectSQL: String = "SELECT name, value, sequence FROM ddbnode.settings ORDER BY sequence"
    package static let createTableSQL: String = """
        CREATE TABLE IF NOT EXISTS ddbnode.settings (name VARCHAR(64) CHARACTER SET ascii NOT NULL PRIMARY KEY, \
        value TEXT CHARACTER SET utf8mb4 NULL, sequence BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB
        """

    package private(set) var all: [Setting] = [] { didSet { index() } }
    /// The settings by the one name of their option.
    private var byOption: [String: [Setting]] = [:]

    init(rows: [[String?]] = []) {
        all = rows.decode { row in
            let name: String? = row.optionalText()
            let value: String? = row.optionalText()
            let sequence: UInt64? = row.number()
            guard let name, let sequence, GlobalAssignment.isClusterWide(name) else { return nil }
            return Setting(name: name, value: value, sequence: sequence)
        }
        index()
    }

    private mutating func index() { byOption = Dictionary(grouping: all) { DatabaseOption.plainName(of: $0.name) } }

    package subscript(name: String) -> Setting? {
        byOption[DatabaseOption.plainName(of: name)]?.first { $0.name == name }
    }

    /// Returns these settings after those of the server's options, which they override.
    func following(_ options: [Setting]) -> StoredGlobals {
        var combined: StoredGlobals = self
        combined.all = options.filter { names(ofOption: DatabaseOption.plainName(of: $0.name)).isEmpty } + all
        return combined
    }

    /// Returns the stored names under which a client has set the option, or one that the server derives from it.
    func names(ofOption option: String) -> [String] {
        let affected: [String] = option == "query_cache_size" ? [option] : DatabaseOption.names(affectedBy: option)
        return affected.flatMap { byOption[$0] ?? [] }.map(\.name)
    }

    /// Returns the statements that store the assignments, with the values that the server has now.
    ///
    /// - Parameter refused: the stored variables whose values this server does not have.
    func storingSQL(_ assignments: [GlobalAssignment], current: GlobalVariables, refused: Set<String> = []) -> [String]
    {
        let shared: [GlobalAssignment] = assignments.filter {
            GlobalAssignment.isClusterWide($0.name) && current[$0.name] != nil
                && ($0.isDefault || !current.unassignable.contains($0.name))
        }
        guard !shared.isEmpty else { return [] }
        var sequence: UInt64 = all.last?.sequence ?? 0
        func replacingSQL(_ name: String) -> String {
            sequence += 1
            let value: String = current[name]?.value.map { Quoting.stringLiteral($0) } ?? "NULL"
            return "REPLACE INTO ddbnode.settings VALUES (\(Quoting.stringLiteral(name)), \(value), \(sequence))"
        }
        // The row of another spelling would come back if this one were removed.
        let replaced: [[String]] = shared.map { assignment in
            let option: String = DatabaseOption.plainName(of: assignment.name)
            return assignment.isDefault ? names(ofOption: option) : byOption[option]?.map(\.name) ?? []
        }
        // An assignment can change other variables, whose former values a restarted node would otherwise get back.
        let excluded: Set<String> = refused.union(replaced.joined()).union(
            current.unassignable + [Self.schedulerVariable]
        )
        var statements: [String] = all.filter { setting in
            !excluded.contains(setting.name) && current[setting.name].map { $0.value != setting.value } == true
        }.map { replacingSQL($0.name) }
        for (assignment, names) in zip(shared, replaced) {
            statements += names.filter { $0 != assignment.name }.map(Self.deletingSQL)
            statements.append(
                assignment.isDefault ? Self.deletingSQL(name: assignment.name) : replacingSQL(assignment.name)
            )
        }
        return (all.isEmpty ? [Self.createTableSQL] : []) + ["START TRANSACTION"] + statements + ["COMMIT"]
    }

    static func deletingSQL(name: String) -> String {
        "DELETE FROM ddbnode.settings WHERE name = \(Quoting.stringLiteral(name))"
    }

    /// Returns the statements that store a value which no server has yet. Every node then applies it.
    package static func storingSQL(name: String, value: String) -> [String] {
        [createTableSQL, replacingSQL(name: name, value: value)]
    }

    package static func replacingSQL(name: String, value: String) -> String {
        """
        REPLACE INTO ddbnode.settings SELECT \(Quoting.stringLiteral(name)), \(Quoting.stringLiteral(value)), \
        COALESCE(MAX(sequence), 0) + 1 FROM ddbnode.settings
        """
    }

    /// Returns the statements that take a server from `applied` to these settings. The event scheduler depends on the
    /// role, and is left out.
    ///
    /// - Parameters:
    ///   - reset: further variables that return to their option's value, unless they are set.
    ///   - again: the variables to set even if their values have not changed.
    func applyingSQL(after applied: StoredGlobals, reset: [String], again: [String] = [], atStart: GlobalVariables)
        -> [(name: String, sql: String)]
    {
        let removed = (applied.all.map(\.name) + reset).filter { self[$0] == nil }.flatMap(
            DatabaseOption.names(affectedBy:)
        )
        // Restoring one variable can change others, such as a character set's collation.
        let changed =
            removed.isEmpty && reset.isEmpty ? all.filter { applied[$0.name] != $0 || again.contains($0.name) } : all
        let values = removed.map { ($0, atStart[$0]?.value) } + changed.map { ($0.name, $0.value) }
        return values.compactMap { name, stored in
            // Another version of MariaDB may lack the variable, or some of its flags.
            guard name != Self.schedulerVariable, let variable = atStart[name] else { return nil }
            let value: String? =
                FlagSet.variableNames.contains(name)
                ? stored.map { FlagSet($0).limited(toFlagsOf: variable.value ?? "").text } : stored
            // The server lists NULL as an empty text.
            let literal =
                value.flatMap { name == "character_set_results" && $0.isEmpty ? nil : $0 }.map {
                    variable.isNumeric && Double($0) != nil ? $0 : Quoting.stringLiteral($0)
                } ?? "NULL"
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
        for fields in rows {
            var row: RowReader = RowReader(fields)
            let name: String = row.text()
            let value: String? = row.optionalText()
            let type: String = row.text()
            variables[name] = (value, isNumeric: type.contains("INT") || type == "DOUBLE")
        }
    }

    /// The variables whose current values no server accepts. Without a thread pool, the server cuts any size that it is
    /// given down to 0.
    var unassignable: [String] { self["thread_pool_size"]?.value == "0" ? ["thread_pool_size"] : [] }

    subscript(name: String) -> (value: String?, isNumeric: Bool)? { variables[name] }
}
