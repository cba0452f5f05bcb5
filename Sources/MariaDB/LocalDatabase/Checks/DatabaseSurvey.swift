package import ClusterModel
import Dispatch
import EventLoop
import MariaDBConnector
import SchemaCatalog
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

    private typealias Listing = (tables: [TableDescription], bytes: [ObjectName: Int])

    /// The results of `queries`.
    private struct ServerFacts {
        let variables: [NamedValue]
        let plugins: [(name: String, library: String)]
        let tablesWithUpdateTrigger: Set<ObjectName>

        init(_ results: [[[String?]]]) {
            var rest: ArraySlice<[[String?]]> = results[...]
            variables = (rest.popFirst() ?? []).namedValues
            plugins = (rest.popFirst() ?? []).decode { (name: $0.text(), library: $0.text()) }
            tablesWithUpdateTrigger = Set((rest.popFirst() ?? []).decode { ObjectName(&$0) })
        }
    }

    /// The variables that change the results of statements, and those that size the server.
    private static let variableNames: [String] = [
        "version", "sql_mode", "character_set_server", "collation_server", "time_zone", "system_time_zone",
        "lower_case_table_names", "max_allowed_packet", "tx_isolation", "default_storage_engine",
        "explicit_defaults_for_timestamp", "old_mode", "innodb_strict_mode", "innodb_ft_min_token_size",
        "group_concat_max_len", "event_scheduler", "innodb_buffer_pool_size", "innodb_log_file_size",
    ]
    private static let tableQuery: TableQuery = TableQuery(
        where: "TABLE_SCHEMA NOT IN \(SchemaScope.reservedDatabasesSQL)",
        [.columns, .indexes],
        columnCondition:
            """
            DATA_TYPE = 'timestamp' OR IS_GENERATED <> 'NEVER' OR EXTRA LIKE '%on update%' OR EXTRA LIKE \
            '%auto_increment%'
            """
    )
    private static let queries: [String] = [
        "SHOW GLOBAL VARIABLES WHERE Variable_name IN (\(variableNames.map { "'\($0)'" }.joined(separator: ",")))",
        """
        SELECT PLUGIN_NAME, PLUGIN_LIBRARY FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE' AND \
        PLUGIN_LIBRARY IS NOT NULL
        """,
        """
        SELECT EVENT_OBJECT_SCHEMA, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS WHERE \
        \(ServerSQL.triggerFires(on: "UPDATE"))
        """,
    ]
    /// The accounts of the users that have a local one with which a client can log in.
    private static let localUsersSQL: String = """
        SELECT User, Host FROM mysql.global_priv WHERE Host <> '' AND User IN (SELECT User FROM mysql.global_priv \
        WHERE (Host IN ('localhost', '::1') OR Host LIKE '127.%') AND User NOT IN ('', 'root', 'mysql') AND User NOT \
        LIKE 'ddbnode\\_%' AND User <> 'import_accounts' AND JSON_VALUE(Priv, '$.plugin') <> 'unix_socket' AND NOT \
        IFNULL(JSON_VALUE(Priv, '$.account_locked'), 0)) LIMIT 2000
        """
    /// The statistics count pages, so they give no size if a table has smaller ones.
    private static let statisticsSQL: String = """
        SELECT database_name, table_name, (clustered_index_size + sum_of_other_index_sizes) * @@innodb_page_size FROM \
        mysql.innodb_table_stats WHERE NOT EXISTS (SELECT 1 FROM information_schema.INNODB_SYS_TABLES WHERE \
        ZIP_PAGE_SIZE > 0)
        """
    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.survey")
    private static let timeoutMs: Int = 60_000

    package let variables: [(name: String, value: String)]
    /// The tables without a primary key or a unique key on `NOT NULL` columns, largest first, each with the steps that
    /// add one.
    package let keylessTables: [(table: Table, fix: String)]
    package let nonTransactionalTables: [Table]
    /// The tables that MariaDB replicates wrongly, each with the column that causes it and an explanation.
    package let divergingTables: [(name: String, problem: String)]
    package let innoDBBytes: Int
    /// The active plugins that were loaded from a library.
    package let plugins: [String]
    /// Whether the PAM plugin is the one that starts a setuid program for each login.
    package let usesPAMHelper: Bool

    private init(
        _ server: ServerFacts,
        _ listing: Listing,
        _ defaults: [SequenceRepair.UnloggedDefault],
        cascades: [(table: ObjectName, column: String)]
    ) {
        func table(_ table: TableDescription) -> Table { Table(name: table.name.quoted, engine: table.engine) }
        let tables: [TableDescription] = listing.tables.map { ($0, listing.bytes[$0.name] ?? 0) }.sorted { $0.1 > $1.1 }
            .map(\.0)
        variables = server.variables.map { ($0.name, $0.value ?? "") }
        plugins = server.plugins.map(\.name)
        usesPAMHelper = server.plugins.contains { $0.library == "auth_pam.so" }
        // InnoDB's statistics name a partition `table#P#partition`.
        let partitioned: Set<ObjectName> = Set(
            listing.bytes.keys.compactMap { name in
                name.name.firstRange(of: "#P#").map {
                    ObjectName(database: name.database, name: String(name.name[..<$0.lowerBound]))
                }
            }
        )
        keylessTables = tables.filter { !$0.indexes.contains(where: \.identifiesRows) }.map {
            (
                table($0),
                AddedKeyAdvice(
                    table: $0,
                    hasUpdateTrigger: server.tablesWithUpdateTrigger.contains($0.name),
                    isPartitioned: partitioned.contains($0.name)
                ).text
            )
        }
        nonTransactionalTables = tables.filter { !$0.isTransactional }.map(table)
        let unlogged: String =
            """
            the server may not log the sequence values that this default draws, so a new master may repeat them; call \
            NEXTVAL() in a BEFORE INSERT trigger instead
            """
        var problems: [(table: ObjectName, column: String, reason: String)] = cascades.map {
            ($0.table, $0.column, CascadeCheck.explanation)
        }
        problems += defaults.filter { $0.sequence == nil }.map { ($0.table, $0.column.name, unlogged) }
        problems += tables.compactMap { table in
            ColumnHazards(table.tableColumns).reasons.first.map { (table.name, $0.column, $0.reason.explanation) }
        }
        divergingTables = problems.map { ($0.table.quoted, "\(Quoting.identifier($0.column)): \($0.reason)") }.sorted {
            $0.name < $1.name
        }
        innoDBBytes = tables.filter { $0.engine == "InnoDB" }.reduce(0) { $0 + (listing.bytes[$1.name] ?? 0) }
    }

    @LoopActor private static func listTables(
        on connection: ControlConnection,
        _ loop: EventLoop,
        done: @escaping @LoopActor (Result<Listing, DatabaseError>) -> Void
    ) {
        connection.queryInOrder(tableQuery.statements) { result in
            loop.run(on: queue, { result.map(tableQuery.tables) }) { found in
                guard case .success(let all) = found else { return done(found.map { ($0, [:]) }) }
                let tables: [TableDescription] = all.filter {
                    $0.hasRows && !["", "SPIDER", "FEDERATED", "BLACKHOLE"].contains($0.engine)
                }
                readSizes(of: tables, on: connection) { done($0.map { (tables, $0) }) }
            }
        }
    }

    /// Opening a table is slow and evicts another from the server's cache, so InnoDB's stored statistics serve where
    /// they exist.
    @LoopActor private static func readSizes(
        of tables: [TableDescription],
        on connection: ControlConnection,
        done: @escaping (Result<[ObjectName: Int], DatabaseError>) -> Void
    ) {
        connection.query(statisticsSQL) { statistics in
            let rows: [[String?]] = (try? statistics.get().rows) ?? []
            let sizes: [(ObjectName, Int)] = rows.decode { row in
                let table: ObjectName = ObjectName(&row)
                let bytes: Int = row.number() ?? 0
                return (table, bytes)
            }
            let stored: [ObjectName: Int] = Dictionary(sizes) { $1 }
            let others: [ObjectName] = tables.filter { $0.engine != "InnoDB" || stored[$0.name] == nil }.map(\.name)
            guard !others.isEmpty else { return done(.success(stored)) }
            let list: (KeyPath<ObjectName, String>) -> String = { part in
                Set(others.map { "BINARY " + Quoting.stringLiteral($0[keyPath: part]) }).joined(separator: ", ")
            }
            connection.readTables(
                TableQuery(where: "TABLE_SCHEMA IN (\(list(\.database))) AND TABLE_NAME IN (\(list(\.name)))", [.sizes])
            ) {
                done($0.map { opened in stored.merging(opened.map { ($0.name, $0.bytes) }) { $1 } })
            }
        }
    }

    /// Uses a connection of its own, because listing many tables takes long.
    @LoopActor package static func run(
        _ database: LocalDatabase,
        done: @escaping @LoopActor (Result<DatabaseSurvey, Failure>) -> Void
    ) {
        guard var target = database.administratorTarget else {
            return done(.failure(Failure(reason: "the database is down")))
        }
        // The short timeout skips a table that another session has locked.
        target.setupStatements.append("SET SESSION lock_wait_timeout=1")
        let connection = ControlConnection(database.loop)
        connection.setTarget(target)
        let timer = database.loop.after(milliseconds: timeoutMs) { connection.setTarget(nil) }
        let schema: SharedSchema = database.schema.shared
        func finish(_ build: Result<@Sendable () -> DatabaseSurvey, DatabaseError>) {
            database.loop.cancel(timer)
            connection.setTarget(nil)
            do throws(DatabaseError) { database.loop.run(on: queue, try build.get()) { done(.success($0)) } } catch {
                done(.failure(Failure(reason: "its tables could not be listed: \(error)")))
            }
        }
        database.schema.afterReading {
            SequenceRepair.findUnloggedDefaults(schema, on: connection) { defaults in
                // An external database may hide InnoDB's dictionary from the node's account.
                CascadeCheck.find(below: schema.objects(with: .versioned).map(\.name), on: connection) { cascades in
                    listTables(on: connection, database.loop) { listed in
                        let listing: Listing
                        do throws(DatabaseError) { listing = try listed.get() } catch { return finish(.failure(error)) }
                        connection.queryInOrder(queries) { result in
                            finish(
                                result.map { rows in
                                    { @Sendable in
                                        DatabaseSurvey(
                                            ServerFacts(rows),
                                            listing,
                                            defaults,
                                            cascades: (try? cascades.get()) ?? []
                                        )
                                    }
                                }
                            )
                        }
                    }
                }
            }
        }
    }

    /// An external database may hide its accounts, and then the list is empty.
    @LoopActor package static func listLocalUsers(
        _ database: LocalDatabase,
        done: @escaping @LoopActor ([GatewayLogins.Account]) -> Void
    ) {
        database.control.query(localUsersSQL) { result in
            done(((try? result.get().rows) ?? []).decode { (user: $0.text(), host: $0.text()) })
        }
    }
}
