import BlockingClient
import StatementGate

/// Follows the MEMORY tables that a start of the replay's server has emptied. Their rows matter only once ALTER TABLE
/// gives them a durable engine.
///
/// A name is `database.table` in lower case, because the server may ignore case.
struct EmptiedTables {
    private var emptied: Set<String> = []

    var isEmpty: Bool { emptied.isEmpty }

    static func name(_ database: String, _ table: String) -> String { "\(database).\(table)".lowercased() }

    static func explanation(_ name: String) -> String {
        "\(name) was a MEMORY table before its engine was changed, and the backup lacks its rows of that time"
    }

    mutating func serverStarted(with tables: [Table]) {
        emptied.formUnion(tables.filter { $0.engine == "MEMORY" }.map { Self.name($0.database, $0.name) })
    }

    /// Returns the tables that have got another engine while they lacked rows.
    func converted(among tables: [Table]) -> [String] {
        tables.filter { $0.engine != "MEMORY" }.map { Self.name($0.database, $0.name) }.filter(emptied.contains)
    }

    mutating func replayed(_ statement: LoggedStatement) {
        let effect: LoggedStatement.Effect = statement.effect
        let names: [String] = effect.objects.map { Self.name($0.database, $0.table ?? "") }
        if statement.verb == "truncate" || effect.verbs == ["drop"] && !statement.objects.isEmpty
            || effect.verbs == ["create", "drop"]
        {
            let databases: [String] = effect.objects.filter { $0.table == nil }.map { Self.name($0.database, "") }
            func stays(_ name: String) -> Bool { !names.contains(name) && !databases.contains(where: name.hasPrefix) }
            emptied = emptied.filter(stays)
            return
        }
        guard effect.verbs.contains("rename") else { return }
        for index in stride(from: 1, to: names.count, by: 2) {
            if emptied.remove(names[index - 1]) != nil { emptied.insert(names[index]) }
        }
    }
}
