import EventLoop
import MariaDBConnector

/// Finds the stored routines that may leave state without the server reporting it, such as a user variable, a lock or a new definition.
final class StatefulRoutines {
    /// The state of interest, as a regular expression for a routine's body.
    enum State: String {
        case any = "@|get_lock|temporary|prepare|execute|transaction[[:space:]]+(isolation|read)|nextval|next[[:space:]]+value|sys`?[.]"
        /// DDL or an account statement, or dynamic SQL that may be one. `PASSWORD` and `DEFAULT ROLE` may follow a comma or a comment.
        case definitions = """
            (?<![[:alnum:]_$])((create|drop)(?![[:space:]]+temporary[[:space:]])|alter|truncate(?![[:space:]]*[(])|rename|grant|revoke\
            |analyze|repair|optimize|execute|execute_prepared_stmt|create_synonym_db)(?![[:alnum:]_$])\
            |(set|,|[*]/|[#-].*)[[:space:]]*(password[[:space:]]*(=|:=|for|[/#-])|default[[:space:]]*(role|[/#-]))
            """
        /// An assignment by `SET`, `:=`, `INTO` or an output parameter.
        case userVariable = """
            (?<!@)@[^@=;]{1,66}:=|(set|diagnostics|condition[[:space:]]+[^[:space:]]+|,)[[:space:]]*@[[:alnum:]_$.`]+[[:space:]]*=\
            |into[[:space:]]*([[:alnum:]_$`]+[[:space:]]*,[[:space:]]*)*@\
            |call[[:space:]][^;]*[(,][[:space:]]*@[^@]
            """
    }

    /// A routine that root creates on the database's socket is noticed after this time.
    private static let cacheMs = 10_000
    private static let body = "CONVERT(p.body_utf8 USING utf8mb4) COLLATE utf8mb4_general_ci"

    private let connection: ControlConnection
    /// Lists the routines that mention the state, and then those that mention a listed routine.
    private let query: String
    private var cached: (generation: Int, atMs: Int, names: Set<String>?)?
    /// The callers that wait for a running query, by its generation.
    private var waiters: [Int: [(Set<String>?) -> Void]] = [:]

    init(_ connection: ControlConnection, leaving state: State) {
        self.connection = connection
        // The procedures of `sys` use user variables. Only a function can be called from a query.
        let rest =
            switch state {
            case .any: "UNION SELECT name FROM mysql.proc WHERE db = 'sys' AND type = 'PROCEDURE'"
            case .definitions: "UNION VALUES ('execute_prepared_stmt'), ('create_synonym_db')"
            case .userVariable:
                "WHERE name NOT REGEXP '[^ -~]' AND name IN (SELECT name FROM mysql.proc WHERE type <> 'PROCEDURE')"
            }
        query = """
            SET STATEMENT max_statement_time=2 FOR WITH RECURSIVE stateful(name) AS (\
            SELECT CONVERT(p.name USING utf8mb4) COLLATE utf8mb4_general_ci FROM mysql.proc p WHERE p.db <> 'sys' AND \(Self.body) REGEXP \
            '\(state.rawValue)' \
            UNION SELECT CONVERT(p.name USING utf8mb4) COLLATE utf8mb4_general_ci FROM mysql.proc p JOIN stateful s \
            ON p.db <> 'sys' AND \(Self.body) REGEXP CONCAT('(?<![a-z0-9_$])\\\\Q', s.name, '\\\\E(?![a-z0-9_$])')) \
            SELECT LOWER(name) FROM stateful \(rest)
            """
    }

    /// Calls `done` with the lowercase names, or with nil if they cannot be read.
    ///
    /// - Parameter generation: a number that changes whenever a routine may have changed.
    func names(generation: Int, done: @escaping (Set<String>?) -> Void) {
        let nowMs = EventLoop.nowMs()
        if let cached, cached.generation == generation, nowMs - cached.atMs < Self.cacheMs { return done(cached.names) }
        waiters[generation, default: []].append(done)
        guard waiters[generation]?.count == 1 else { return }
        connection.query(query) { [self] result in
            let names = (try? result.get()).map { Set($0.rows.compactMap { $0.first ?? nil }) }
            // The text of a statement is lowercased in ASCII only, so it could not be matched with another name.
            let usable = names?.allSatisfy { $0.allSatisfy(\.isASCII) } == true ? names : nil
            cached = (generation, nowMs, usable)
            for waiter in waiters.removeValue(forKey: generation) ?? [] { waiter(usable) }
        }
    }
}
