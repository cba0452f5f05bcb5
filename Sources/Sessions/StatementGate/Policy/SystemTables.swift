/// Finds DDL on the tables of the `mysql` database that hold accounts, privileges, routines and other server state.
///
/// A dump of that database drops and recreates each table in turn. Its first DROP is refused, so loading such a dump
/// changes nothing. Row changes stay allowed, and so does DDL on the time zone and log tables, which MariaDB's own
/// procedures need.
package enum SystemTables {
    package static let databaseName: [UInt8] = Array("mysql".utf8)

    private static let protectedTables: Set<String> = [
        "columns_priv", "db", "event", "func", "global_priv", "plugin", "proc", "procs_priv", "proxies_priv",
        "roles_mapping", "servers", "tables_priv", "transaction_registry", "user",
    ]
    /// Administrators may need to truncate the statistics tables, so only DROP is refused for them.
    private static let statisticsTables: Set<String> = [
        "column_stats", "index_stats", "table_stats", "innodb_index_stats", "innodb_table_stats",
    ]

    /// - Parameter current: the database that a USE in the text selected, or nil if the session's database still
    ///   applies.
    static func facts(of verb: Keyword, _ tokens: TokenBuffer, in current: [UInt8]?) -> SessionFacts {
        var facts: SessionFacts = []
        for index in changedTableIndices(of: verb, tokens) {
            guard let target = tokens.tableName(at: index) else { continue }
            let name = String(decoding: target.table.map(lowercased), as: UTF8.self)
            guard protectedTables.contains(name) || verb == .drop && statisticsTables.contains(name) else { continue }
            switch (target.database ?? current)?.map(lowercased) {
            case nil: facts.insert(.mayChangeSystemTable)
            case databaseName?: facts.insert(.changesSystemTable)
            default: continue
            }
        }
        return facts
    }

    /// The token indexes of the tables that the statement changes, as opposed to those that it reads.
    private static func changedTableIndices(of verb: Keyword, _ tokens: TokenBuffer) -> [Int] {
        let object = tokens.indices.first { objectTypeWords.contains(tokens.word($0)) } ?? 0
        let isTable = ["table", "tables", "view"].contains(tokens.word(object))
        guard verb == .truncate || isTable, tokens.word(object - 1) != "temporary" else { return [] }
        var first = isTable ? object + 1 : 1
        while ["if", "not", "exists"].contains(tokens.word(first)) { first += 1 }
        switch verb {
        case .truncate, .alter: return [first]
        case .create: return tokens.hasWords("or", "replace", at: 1) ? [first] : []
        case .drop, .rename:
            return [first]
                + tokens.indices.filter { tokens.isCharacter($0, ",") || tokens.word($0) == "to" }.map { $0 + 1 }
        default: return []
        }
    }

    private static let objectTypeWords: Set<String> = [
        "table", "tables", "view", "index", "event", "procedure", "function", "trigger", "database", "schema", "server",
        "package", "sequence",
    ]
}
