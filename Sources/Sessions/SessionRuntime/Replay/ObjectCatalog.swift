import MariaDBConnector
import StatementGate

/// Asks the database which objects lead to a hazard. It serves the questions that the server cannot answer for a single statement, because
/// that statement has not run here yet.
final class ObjectCatalog {
    enum Hazard: Hashable {
        /// A rollback does not undo a write to such a table.
        case nonTransactionalTable
        /// A function may write although a query calls it.
        case storedFunction
        /// A definition reads `LASTVAL()`.
        case sequenceValue
        /// A routine leaves a temporary table, a lock, a prepared statement or a transaction's characteristics.
        case connectionState
        /// A routine reads this count of its caller. Triggers and views are left out, because ordinary writes wait for this list.
        case callersCount(EarlierCounts)
    }

    private typealias Rows = [[String?]]

    static let lifetimeOnSlaveMs: Int = 10_000
    private static let systemDatabases: String = "('mysql', 'information_schema', 'performance_schema', 'sys')"

    /// `body_utf8` lacks the escapes of its strings. `body` has the client's character set, and any byte is valid in latin1.
    private static let routinesSQL: String = "SELECT name, CONVERT(body USING latin1), sql_mode FROM mysql.proc WHERE db <> 'sys'"

    private let connection: ControlConnection
    private var cached: [Hazard: (generation: Int, names: ObjectNames)] = [:]
    private var waiters: [Hazard: [Int: [(ObjectNames?) -> Void]]] = [:]

    init(_ connection: ControlConnection) { self.connection = connection }

    /// Calls `done` with the names, or with nil if they cannot be read.
    ///
    /// - Parameter generation: a number that changes whenever the schema may have changed.
    func names(reaching hazard: Hazard, generation: Int, done: @escaping (ObjectNames?) -> Void) {
        if let known = cached[hazard], known.generation == generation { return done(known.names) }
        waiters[hazard, default: [:]][generation, default: []].append(done)
        guard waiters[hazard]?[generation]?.count == 1 else { return }
        load(hazard) { [self] names in
            cached[hazard] = names.map { (generation, $0) }
            for waiter in waiters[hazard]?.removeValue(forKey: generation) ?? [] { waiter(names) }
        }
    }

    /// Most servers have no object of the hazard's kind, and their definitions are then not read.
    private func load(_ hazard: Hazard, _ done: @escaping (ObjectNames?) -> Void) {
        read(Self.objectsSQL(hazard)) { [self] objects in
            if case .callersCount(let count) = hazard, let objects { return loadCallers(of: objects, reading: count, done) }
            guard let objects, !objects.isEmpty else { return done(objects.map { _ in ObjectNames([]) }) }
            read(Self.definitionsSQL(hazard)) { rows in
                guard let rows else { return done(nil) }
                let sources = Self.pattern(hazard) == nil ? objects : rows.filter { $0[2] == "1" }
                done(ObjectNames(sources.map { $0[0] ?? "" }, definitions: rows.map { ($0[0] ?? "", $0[1] ?? "") }))
            }
        }
    }

    /// A routine passes its caller's count on only to those that it calls before it has replaced that count.
    private func loadCallers(of candidates: Rows, reading count: EarlierCounts, _ done: @escaping (ObjectNames?) -> Void) {
        let opening: ([String?]) -> ProgramOpening? = {
            ProgramOpening(Array(($0[1] ?? "").utf8), for: count, mode: LexicalMode(sqlMode: $0[2] ?? ""))
        }
        let readers: [String] = candidates.filter { opening($0)?.readsCount ?? true }.map { $0[0] ?? "" }
        guard !readers.isEmpty else { return done(ObjectNames([])) }
        read(Self.routinesSQL) { rows in
            let definitions: [(String, String)]? = rows?.map { ($0[0] ?? "", opening($0)?.calledNames.joined(separator: " ") ?? $0[1] ?? "") }
            done(definitions.map { ObjectNames(readers, definitions: $0) })
        }
    }

    private func read(_ sql: String, _ done: @escaping (Rows?) -> Void) {
        connection.query("SET STATEMENT max_statement_time=2, sql_select_limit=DEFAULT FOR " + sql) { done((try? $0.get())?.rows) }
    }

    /// Returns a query for the hazardous objects, or for the objects without which no definition can match the hazard's pattern.
    private static func objectsSQL(_ hazard: Hazard) -> String {
        switch hazard {
        case .nonTransactionalTable:
            """
            SELECT t.TABLE_NAME FROM information_schema.TABLES t JOIN information_schema.ENGINES e ON e.ENGINE = t.ENGINE \
            WHERE e.TRANSACTIONS <> 'YES' AND t.TABLE_SCHEMA NOT IN \(systemDatabases)
            """
        case .storedFunction: "SELECT name FROM mysql.proc WHERE db <> 'sys' AND type <> 'PROCEDURE'"
        case .sequenceValue:
            "SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_TYPE = 'SEQUENCE' AND TABLE_SCHEMA NOT IN \(systemDatabases) LIMIT 1"
        case .connectionState: "SELECT 1"
        case .callersCount(let count):
            routinesSQL + " AND CONVERT(body USING latin1) REGEXP "
                + (count == .foundRows ? "'found_rows'" : count == .rowCount ? "'row_?count'" : "'diagnostics|warning|error(s|_count)'")
        }
    }

    /// Returns a regular expression for the definitions that are hazardous in themselves.
    private static func pattern(_ hazard: Hazard) -> String? {
        switch hazard {
        case .nonTransactionalTable, .storedFunction, .callersCount: nil
        case .sequenceValue: "(?<![[:alpha:]_$])(lastval|currval|previous[[:space:]]+value)(?![[:alnum:]_$])"
        case .connectionState: "temporary|get_lock|prepare|execute|transaction[[:space:]]+(isolation|read)|set[[:space:]]+role"
        }
    }

    private static func definitionsSQL(_ hazard: Hazard) -> String {
        var sources: [(name: String, body: String, rest: String)] = [
            ("name", "body_utf8", "mysql.proc WHERE definer <> 'mariadb.sys@localhost' AND db <> 'sys'"),
            ("EVENT_OBJECT_TABLE", "ACTION_STATEMENT", "information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA NOT IN \(systemDatabases)"),
            ("TABLE_NAME", "VIEW_DEFINITION", "information_schema.VIEWS WHERE TABLE_SCHEMA NOT IN \(systemDatabases)"),
        ]
        if hazard == .sequenceValue {
            let columns = "information_schema.COLUMNS WHERE TABLE_SCHEMA NOT IN \(systemDatabases) AND COLUMN_DEFAULT LIKE '%lastval(%'"
            sources.append(("TABLE_NAME", "COLUMN_DEFAULT", columns))
        }
        let text: (String) -> String = { "CONVERT(\($0) USING utf8mb4) COLLATE utf8mb4_general_ci" }
        let selects = sources.map { name, body, rest in
            "SELECT \(text(name)), \(text(body)), \(pattern(hazard).map { "\(text(body)) REGEXP '\($0)'" } ?? "0") FROM \(rest)"
        }
        return selects.joined(separator: " UNION ALL ")
    }
}
