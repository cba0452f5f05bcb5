import ClusterModel
import EventLoop
import MariaDBConnector
import StatementGate

/// The tables and global variables of a database that matter for replication. The survey reads no rows of any table.
package struct DatabaseSurvey: Sendable {
    package struct Table: Sendable {
        /// The quoted name, qualified with its database.
        package let name: String
        package let engine: String
    }

    package struct Failure: Error {
        package let reason: String
    }

    /// The variables that change the results of statements, and those that size the server.
    private static let variableNames: [String] = [
        "version", "sql_mode", "character_set_server", "collation_server", "time_zone", "system_time_zone", "lower_case_table_names",
        "max_allowed_packet", "tx_isolation", "default_storage_engine", "explicit_defaults_for_timestamp", "old_mode", "innodb_strict_mode",
        "innodb_ft_min_token_size", "group_concat_max_len", "event_scheduler", "innodb_buffer_pool_size", "innodb_log_file_size",
    ]
    private static let userSchemas: String = "TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'sys', 'mysql', 'ddbnode')"
    private static let queries: [String] = [
        "SHOW GLOBAL VARIABLES WHERE Variable_name IN (\(variableNames.map { "'\($0)'" }.joined(separator: ",")))",
        """
        SELECT TABLE_SCHEMA, TABLE_NAME, t.ENGINE, e.TRANSACTIONS, DATA_LENGTH + INDEX_LENGTH FROM information_schema.TABLES t \
        JOIN information_schema.ENGINES e USING (ENGINE) WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') AND \(userSchemas) \
        AND t.ENGINE NOT IN ('SPIDER', 'FEDERATED', 'BLACKHOLE') ORDER BY 5 DESC
        """,
        """
        SELECT TABLE_SCHEMA, TABLE_NAME FROM information_schema.STATISTICS WHERE NON_UNIQUE = 0 AND \(userSchemas) \
        GROUP BY BINARY TABLE_SCHEMA, BINARY TABLE_NAME, INDEX_NAME, TABLE_SCHEMA, TABLE_NAME HAVING MAX(NULLABLE) = ''
        """,
        """
        SET STATEMENT sql_mode='' FOR SELECT TABLE_SCHEMA, TABLE_NAME, \(TableColumn.catalogFields(where: userSchemas)) \
        FROM information_schema.COLUMNS WHERE \(userSchemas) AND (DATA_TYPE = 'timestamp' OR IS_GENERATED <> 'NEVER')
        """,
        """
        SET STATEMENT sql_mode='' FOR SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME FROM information_schema.COLUMNS c \
        WHERE NOT \(SequenceRepair.repairableCondition) AND \(SequenceRepair.columnCondition)
        """,
        // A slave prepares for the ON UPDATE rules only, because the deletion of a versioned row is logged as an update.
        """
        WITH RECURSIVE links AS (SELECT DISTINCT * FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE DELETE_RULE IN ('CASCADE', 'SET NULL')), \
        reached (db, name, differs) AS (SELECT TABLE_SCHEMA, TABLE_NAME, 0 FROM information_schema.TABLES WHERE TABLE_TYPE = 'SYSTEM VERSIONED' \
        UNION SELECT CONSTRAINT_SCHEMA, TABLE_NAME, differs OR UPDATE_RULE <> DELETE_RULE FROM reached \
        JOIN links ON (UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME) = (db, name)) \
        SELECT db, name, MIN(s.COLUMN_NAME) FROM reached JOIN information_schema.STATISTICS s ON (s.TABLE_SCHEMA, s.TABLE_NAME) = (db, name) \
        WHERE differs AND (INDEX_TYPE = 'HASH' OR (db, name, s.COLUMN_NAME) IN \
        (SELECT DISTINCT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME FROM information_schema.COLUMNS WHERE \(userSchemas) AND EXTRA LIKE 'VIRTUAL%')) \
        GROUP BY db, name
        """,
        "SELECT PLUGIN_NAME, PLUGIN_LIBRARY FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_LIBRARY IS NOT NULL",
    ]
    private static let timeoutMs: Int = 60_000

    package let variables: [(name: String, value: String)]
    /// The tables without a primary key or a unique key on `NOT NULL` columns, largest first.
    package let keylessTables: [Table]
    package let nonTransactionalTables: [Table]
    /// The tables that MariaDB replicates wrongly, each with the column that causes it and an explanation.
    package let divergingTables: [(name: String, problem: String)]
    package let innoDBBytes: Int
    /// The active plugins that were loaded from a library.
    package let plugins: [String]
    /// Whether the PAM plugin is the one that starts a setuid program for each login.
    package let usesPAMHelper: Bool

    private init(_ results: [[[String?]]]) {
        func name(_ row: [String?]) -> String { Quoting.identifier(row[0] ?? "") + "." + Quoting.identifier(row[1] ?? "") }
        func table(_ row: [String?]) -> Table { Table(name: name(row), engine: row[2] ?? "") }
        let tables = results[1]
        let keyed = Set(results[2].map(name))
        variables = results[0].map { ($0[0] ?? "", $0[1] ?? "") }
        plugins = results[6].compactMap { $0[0] }
        usesPAMHelper = results[6].contains { $0[1] == "auth_pam.so" }
        keylessTables = tables.filter { !keyed.contains(name($0)) }.map(table)
        nonTransactionalTables = tables.filter { $0[3] != "YES" }.map(table)
        let unlogged =
            "the server may not log the sequence values that this default draws, so a new master may repeat them; call NEXTVAL() in a "
            + "BEFORE INSERT trigger instead"
        let sequenceTables = results[4].map { (name($0), "\(Quoting.identifier($0[2] ?? "")): \(unlogged)") }
        let cascade =
            "a DELETE that cascades from a system-versioned table into its virtual or long unique index crashes every slave; give the "
            + "foreign keys in between the same rule ON UPDATE as ON DELETE"
        divergingTables =
            sequenceTables + results[5].map { (name($0), "\(Quoting.identifier($0[2] ?? "")): \(cascade)") }
            + Dictionary(grouping: results[3], by: name).sorted { $0.key < $1.key }.compactMap { table, rows in
                let hazard = ColumnHazards(rows.map { TableColumn(row: Array($0.dropFirst(2))) }).reasons.first
                return hazard.map { (table, "\(Quoting.identifier($0.column)): \($0.reason.explanation)") }
            }
        innoDBBytes = tables.filter { $0[2] == "InnoDB" }.compactMap { $0[4].flatMap { Int($0) } }.reduce(0, +)
    }

    /// Uses a connection of its own, because listing many tables takes long.
    @LoopActor package static func run(_ database: LocalDatabase, done: @escaping @LoopActor (Result<DatabaseSurvey, Failure>) -> Void) {
        guard var target = database.administratorTarget else { return done(.failure(Failure(reason: "the database is down"))) }
        // The short timeout skips a table that another session has locked.
        target.setupStatements.append("SET SESSION lock_wait_timeout=1")
        let connection = ControlConnection(database.loop)
        connection.setTarget(target)
        let timer = database.loop.after(milliseconds: timeoutMs) { connection.setTarget(nil) }
        func finish(_ result: Result<DatabaseSurvey, Failure>) {
            database.loop.cancel(timer)
            connection.setTarget(nil)
            done(result)
        }
        func query(after results: [[[String?]]]) {
            guard results.count < queries.count else { return finish(.success(DatabaseSurvey(results))) }
            connection.query(queries[results.count]) { result in
                switch result {
                case .success(let found): query(after: results + [found.rows])
                case .failure(let error): finish(.failure(Failure(reason: "its tables could not be listed: \(error)")))
                }
            }
        }
        query(after: [])
    }
}
