import AdminAPI
import BlockingClient
import ClusterModel
import NodeConfig
import SystemIO

/// Lists everything that would hinder an import, each with its fix. It changes nothing.
struct SourceCheck {
    typealias Severity = ImportFinding.Severity

    /// These variables become cluster settings if the source's values differ.
    static let copiedVariables: [String] = [
        "sql_mode", "time_zone", "character_set_server", "collation_server", "tx_isolation", "lc_time_names",
        "group_concat_max_len",
        "explicit_defaults_for_timestamp", "innodb_lock_wait_timeout", "lock_wait_timeout", "max_statement_time",
        "max_sp_recursion_depth",
        "max_heap_table_size", "tmp_table_size", "sort_buffer_size", "join_buffer_size", "long_query_time",
        "wait_timeout", "interactive_timeout",
    ]
    /// These variables affect applications too, but only a node's configuration can set them.
    private static let configuredVariables: [String] = [
        "div_precision_increment", "default_week_format", "innodb_default_row_format", "innodb_ft_min_token_size",
        "innodb_page_size",
        "innodb_strict_mode", "innodb_autoinc_lock_mode", "auto_increment_increment", "autocommit", "init_connect",
        "completion_type",
    ]
    private static let listedMax: Int = 50

    private(set) var findings: [ImportFinding] = []

    private let source: BlockingConnection
    private let target: BlockingConnection
    private let variables: [String: String]
    private let targetVariables: [String: String]

    var hasObstacle: Bool { findings.contains { $0.severity == .obstacle } }

    init(_ server: ImportSource, _ cluster: TargetCluster) throws(OperationFailure) {
        source = try server.connect()
        target = try cluster.connect(nil)
        variables = try source.variables()
        targetVariables = try target.variables()
        let mayRead = try checkPrivileges()
        checkVersion()
        if source.isMariaDB { try checkBinlog() }
        try checkTables(cluster)
        if mayRead { try checkAccounts() }
        try checkDefiners()
        try checkSettings()
        try checkTarget()
    }

    private mutating func add(_ severity: Severity, _ check: String, _ message: String, _ fix: String) {
        let earlier = findings.count { $0.check == check }
        if earlier < Self.listedMax {
            findings.append(ImportFinding(severity, check: check, message: message, fix: fix))
        }
        if earlier == Self.listedMax {
            findings.append(
                ImportFinding(
                    severity, check: check, message: "More findings are of the same kind.",
                    fix: "Fix these, and check again."))
        }
    }

    /// Returns whether the account may read everything.
    private mutating func checkPrivileges() throws(OperationFailure) -> Bool {
        let lists = try source.textColumn("SHOW GRANTS").compactMap {
            $0.prefixMatch(of: /GRANT ([A-Z_, ]+) ON \*\.\* TO/)?.1
        }
        let held = Set(lists.flatMap { $0.split(separator: ",") }.map { String($0.drop { $0 == " " }) })
        let current = try source.textValue("SELECT CURRENT_USER()")
        let at = current.lastIndex(of: "@") ?? current.endIndex
        let account =
            Quoting.identifier(String(current[..<at])) + "@" + Quoting.identifier(String(current[at...].dropFirst()))
        let needs: [(Severity, String, [String])] = [
            (.obstacle, "the copy", ["SELECT", "SHOW VIEW", "TRIGGER", "EVENT", "LOCK TABLES"]),
            (.obstacle, "following", source.isMariaDB ? ["REPLICATION SLAVE", "BINLOG MONITOR"] : []),
            (.warning, "the cutover", source.isMariaDB ? ["SUPER", "READ_ONLY ADMIN", "PROCESS"] : ["SUPER"]),
            (.warning, "the events after a revert", source.isMariaDB ? ["UPDATE", "SET USER"] : []),
            (
                .warning, "cutover --reverse",
                source.isMariaDB ? ["RELOAD", "REPLICATION SLAVE ADMIN", "SLAVE MONITOR", "BINLOG ADMIN"] : []
            ),
        ]
        for (severity, purpose, names) in needs where !held.contains("ALL PRIVILEGES") {
            let missing = names.filter { !held.contains($0) }.joined(separator: ", ")
            guard !missing.isEmpty else { continue }
            add(
                severity, "privileges", "The account lacks privileges for \(purpose): \(missing).",
                "GRANT \(missing) ON *.* TO \(account);")
        }
        return !held.isDisjoint(with: ["ALL PRIVILEGES", "SELECT"])
    }

    private mutating func checkVersion() {
        if !source.isEncrypted {
            add(
                .warning, "tls", "The source offers no TLS, so its data travels unencrypted.",
                "Set ssl_cert and ssl_key on it.")
        }
        if source.versionNumber < (source.isMariaDB ? 100_500 : 80_000) {
            add(
                .obstacle, "version", "The source's version \(source.version) is too old.",
                "Upgrade it to MariaDB 10.11, or load a dump.")
        } else if !source.isMariaDB {
            add(
                .warning, "version",
                "The source is MySQL \(source.version), which is copied but not followed. JSON columns become MariaDB's JSON type.",
                "Stop the writers before ddbnode import start. The cutover fails if the data has changed.")
        } else if source.versionNumber / 100 > target.versionNumber / 100 {
            add(
                .warning, "version",
                "The source (\(source.version)) is newer than the cluster (\(target.version)), which may refuse its DDL.",
                "Install the source's MariaDB series on the nodes.")
        }
        if variables["wsrep_on"] == "ON" {
            add(
                .warning, "galera", "The cutover makes only this Galera node read-only.",
                "Direct all writers to this node before the cutover.")
        }
    }

    private mutating func checkBinlog() throws(OperationFailure) {
        if variables["log_bin"] != "ON" {
            add(.obstacle, "binlog", "The source writes no binlog.", "Add log_bin to its my.cnf, and restart it.")
        }
        let required = [
            "binlog_format": "ROW", "binlog_row_image": "FULL", "log_bin_compress": "OFF",
            "binlog_alter_two_phase": "OFF",
        ]
        for (name, wanted) in required.sorted(by: <) where variables[name] ?? wanted != wanted {
            add(
                .obstacle, name, "The source's \(name) is \(variables[name] ?? "").",
                "SET GLOBAL \(name) = '\(wanted)'; add it to my.cnf too, and make the applications reconnect.")
        }
        let isReplica = ((try? source.rows("SHOW ALL SLAVES STATUS")) ?? []).isEmpty == false
        if isReplica {
            add(
                .warning, "replica", "The source is a replica, so the cutover cannot stop its writes.",
                "Import from its primary, or stop that server's writers and this one's replication before the cutover.")
        }
        if isReplica || variables["wsrep_on"] == "ON", variables["log_slave_updates"] != "ON" {
            add(
                .obstacle, "log_slave_updates", "The source does not log other servers' writes.",
                "Add log_slave_updates to its my.cnf, and restart it.")
        }
        if let row = try? source.textRows("SHOW MASTER STATUS").first, row.dropFirst(2).contains(where: { !$0.isEmpty })
        {
            add(
                .obstacle, "binlog-filter", "The source filters its binlog.",
                "Remove binlog_do_db and binlog_ignore_db from its my.cnf, and restart it.")
        }
        if let seconds = variables["binlog_expire_logs_seconds"].flatMap({ Int($0) }), (1..<86_400).contains(seconds) {
            add(
                .warning, "binlog-retention",
                "The source deletes binlog files after \(seconds) s, which may be before the copy ends.",
                "SET GLOBAL binlog_expire_logs_seconds = 259200;")
        }
        if variables["sync_binlog"] != "1" {
            add(
                .warning, "sync_binlog", "After a power failure of the source, the import would have to start again.",
                "SET GLOBAL sync_binlog = 1;")
        }
        if try !source.rows("XA RECOVER").isEmpty {
            add(
                .obstacle, "xa", "The source has prepared XA transactions, which cannot be followed.",
                "Stop the applications that use XA.")
        }
    }

    private mutating func checkTables(_ cluster: TargetCluster) throws(OperationFailure) {
        let tables = try Table.all(on: source)
        let lockedMiB = tables.filter { !$0.isTransactional }.reduce(0) { $0 + $1.bytes } >> 20 + 1
        let zone = variables[variables["time_zone"] == "SYSTEM" ? "system_time_zone" : "time_zone"]
        for table in tables {
            let name = table.quotedName
            let toInnoDB = "ALTER TABLE \(table.quotedName) ENGINE=InnoDB;"
            if Definition.convertedEngines.contains(table.engine) {
                let wait =
                    "Writes to it wait while \(lockedMiB) MiB of such tables are read, at the start and at the cutover."
                add(.warning, "engine", "The table \(name) uses \(table.engine), and becomes InnoDB. \(wait)", toInnoDB)
                try checkConversion(table)
            } else if !table.isTransactional {
                add(
                    .obstacle, "unsupported-engine",
                    "The table \(name) uses the engine \(table.engine), which cannot be imported.", toInnoDB)
            }
            if !table.hasKey {
                add(
                    .warning, "table-without-key",
                    "The table \(name) has no primary key, so each changed row costs a scan.",
                    "ALTER TABLE \(name) ADD ddb_row_id BIGINT UNSIGNED INVISIBLE AUTO_INCREMENT PRIMARY KEY;")
            }
            for column in table.zonedColumns where !["UTC", "+00:00"].contains(zone) {
                add(
                    .warning, "generated-column",
                    "The column \(name).\(Quoting.identifier(column.name)) is computed again in UTC. If a value changes, the cutover fails.",
                    "Make it an ordinary column that triggers fill.")
            }
            if table.period.first?.type == "bigint" {
                add(
                    .obstacle, "versioning", "The table \(name) is versioned by transaction IDs.",
                    "ALTER TABLE \(name) DROP SYSTEM VERSIONING;")
            }
        }
        let collations = try source.textColumn(
            "SELECT DISTINCT COLLATION_NAME FROM information_schema.COLUMNS WHERE COLLATION_NAME IS NOT NULL AND \(Table.isImported("TABLE_SCHEMA"))"
        )
        for collation in collations {
            let mapped = source.isMariaDB ? collation : Definition.withMariaDBCollations(collation)
            let fix =
                "Convert those tables with ALTER TABLE … CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_520_ci."
            if (try? target.run("SET collation_database = \(Quoting.stringLiteral(mapped))")) == nil {
                add(.obstacle, "collation", "The cluster's MariaDB lacks the collation \(collation).", fix)
            } else if mapped != collation {
                add(
                    .warning, "collation", "The collation \(collation) becomes \(mapped), which can sort differently.",
                    "Test the application's queries.")
            }
        }
        let suspects = try source.textColumn(
            """
            SELECT CONCAT_WS('.', TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME) FROM information_schema.COLUMNS WHERE CHARACTER_SET_NAME = 'utf8mb4' \
            AND CONCAT_WS('', COLUMN_TYPE, COLUMN_DEFAULT) LIKE '%?%' AND \(Table.isImported("TABLE_SCHEMA"))
            """)
        for name in suspects {
            add(
                .warning, "definition",
                "The definition of \(name) has a ?, which the server also prints for characters such as emoji.",
                "If it stands for one, make the column a VARCHAR without that default.")
        }
        // The master holds the tables and their binlog, and a slave the tables and its journal.
        let neededMiB = tables.reduce(0) { $0 + $1.bytes } >> 19
        if let freeMiB = FileTree.freeBytes(in: cluster.settings.dataDirectory).map({ $0 >> 20 }), freeMiB < neededMiB {
            add(
                .obstacle, "disk-space",
                "The import needs about \(neededMiB) MiB on each node, and the master has \(freeMiB) MiB.",
                "Enlarge the disks.")
        }
    }

    /// Lets the cluster's InnoDB judge the definition. A temporary table cannot have partitions or full-text indexes,
    /// so those stay unchecked.
    private mutating func checkConversion(_ table: Table) throws(OperationFailure) {
        let sql = Definition.withInnoDB(try source.textRows("SHOW CREATE TABLE \(table.quotedName)").first?.last ?? "")
        guard let body = sql.firstRange(of: " (\n") else { return }
        do throws(OperationFailure) {
            let create =
                "SET STATEMENT innodb_strict_mode=1 FOR CREATE TEMPORARY TABLE mysql.ddbnode_check"
                + sql[body.lowerBound...]
            try target.run(create, "DROP TEMPORARY TABLE mysql.ddbnode_check")
        } catch {
            let problems: [UInt32: (Severity, String, String)] = [
                1075: (
                    .obstacle, "has no index that begins with its AUTO_INCREMENT column",
                    "Add one. New values are then unique in the table."
                ),
                1071: (.obstacle, "has a key that is too long", "Shorten the key."),
                1118: (
                    .warning, "can have rows that are too long", "Change some of its CHAR or VARCHAR columns to TEXT."
                ),
            ]
            guard let (severity, problem, fix) = problems[error.number] else { return }
            add(severity, "conversion", "The table \(table.quotedName) \(problem), which InnoDB refuses.", fix)
        }
    }

    private mutating func checkAccounts() throws(OperationFailure) {
        let accounts = try Account.list(on: source).filter { !$0.isReserved && !$0.isRole }
        guard source.isMariaDB else {
            for account in accounts where account.plugin != "mysql_native_password" {
                add(
                    .warning, "password",
                    "The password of \(account.quotedName) cannot move (\(account.plugin)), so the account will be locked.",
                    "After the cutover: ALTER USER \(account.quotedName) IDENTIFIED BY '…' ACCOUNT UNLOCK;")
            }
            return
        }
        let sql =
            "SELECT PLUGIN_NAME, PLUGIN_LIBRARY FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_LIBRARY IS NOT NULL"
        let present = try target.textDictionary(sql)
        for (plugin, library) in try source.textDictionary(sql).sorted(by: <)
        where present[plugin] == nil && !library.hasPrefix("provider_") {
            add(
                accounts.contains { $0.plugin == plugin } ? .obstacle : .warning, "plugin",
                "The source has the plugin \(plugin), and the cluster has not.",
                "Add \"plugin_load_add\": \"\(library)\" to database.options on all nodes, then run ddbnode restart --rolling."
            )
        }
        let connected = try source.textColumn(
            """
            SELECT DISTINCT p.USER FROM information_schema.PROCESSLIST p JOIN information_schema.USER_PRIVILEGES g \
            ON LEFT(g.GRANTEE, CHAR_LENGTH(p.USER) + 3) = CONCAT('''', p.USER, '''@') \
            WHERE g.PRIVILEGE_TYPE = 'READ_ONLY ADMIN' AND p.USER <> SUBSTRING_INDEX(USER(), '@', 1)
            """)
        for user in connected {
            add(
                .warning, "privileged-writer",
                "The user \(user) is connected, and can write while the source is read-only.",
                "Stop that client before the cutover, or revoke READ_ONLY ADMIN from it and make it reconnect.")
        }
    }

    /// An object whose definer is left out is imported without an error, and fails only when it is used.
    private mutating func checkDefiners() throws(OperationFailure) {
        func name(_ account: Account) -> String { account.user + "@" + account.host }
        let reserved = ((try? Account.list(on: source)) ?? []).filter(\.isReserved)
        let missing = Set(reserved.map(name)).subtracting(try Account.list(on: target).map(name))
        let queries = [
            ("trigger", "TRIGGER_SCHEMA", "TRIGGER_NAME", "TRIGGERS", "TRUE"),
            ("event", "EVENT_SCHEMA", "EVENT_NAME", "EVENTS", "TRUE"),
            ("routine", "ROUTINE_SCHEMA", "ROUTINE_NAME", "ROUTINES", "SECURITY_TYPE = 'DEFINER'"),
            ("view", "TABLE_SCHEMA", "TABLE_NAME", "VIEWS", "SECURITY_TYPE = 'DEFINER'"),
        ]
        for (kind, database, object, view, condition) in queries {
            let sql =
                "SELECT \(database), \(object), DEFINER FROM information_schema.\(view) WHERE \(Table.isImported(database)) AND \(condition)"
            for row in try source.textRows(sql) where missing.contains(row[2]) {
                add(
                    .obstacle, "definer",
                    "The \(kind) \(Quoting.identifier(row[0])).\(Quoting.identifier(row[1])) runs as \(row[2]), an account that is not imported.",
                    "Create it again with DEFINER=root@localhost, or with an account of the application.")
            }
        }
    }

    /// Returns the other defaults of sessions that the source's operator has set, and that a node accepts as options.
    private func changedSessionDefaults() throws(OperationFailure) -> [String] {
        let covered = Self.copiedVariables + Self.configuredVariables + ["max_allowed_packet", "transaction_isolation"]
        return try source.textColumn(
            """
            SELECT LOWER(VARIABLE_NAME) FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_SCOPE = 'SESSION' \
            AND GLOBAL_VALUE_ORIGIN IN ('SQL', 'CONFIG', 'COMMAND-LINE') AND COMMAND_LINE_ARGUMENT IS NOT NULL ORDER BY 1
            """
        ).filter { !covered.contains($0) && targetVariables[$0] != nil && refusal(of: $0) == nil }
    }

    private func refusal(of name: String) -> String? {
        OptionRules.refusal(of: DatabaseOption(name: name, value: variables[name] ?? ""))?.advice
    }

    private mutating func checkSettings() throws(OperationFailure) {
        func option(_ name: String) -> String {
            "Set \"\(name)\": \"\(variables[name] ?? "")\" in database.options on all nodes"
        }
        func difference(_ name: String) -> String {
            let values = [variables[name] ?? "", targetVariables[name] ?? ""].map { $0.isEmpty ? "empty" : $0 }
            return "The source's \(name) is \(values[0]), and the cluster's is \(values[1])."
        }
        if variables["lower_case_table_names"] != targetVariables["lower_case_table_names"] {
            add(
                .obstacle, "setting", difference("lower_case_table_names"),
                option("lower_case_table_names") + " of a new cluster.")
        }
        let isLarger =
            Int(variables["max_allowed_packet"] ?? "") ?? 0 > Int(targetVariables["max_allowed_packet"] ?? "") ?? 0
        let compared =
            source.isMariaDB
            ? Self.configuredVariables + (try changedSessionDefaults()) : ["autocommit", "init_connect"]
        for name in compared.filter({ variables[$0] != targetVariables[$0] }) + (isLarger ? ["max_allowed_packet"] : [])
        {
            add(
                .warning, "setting", difference(name),
                refusal(of: name).map { "A node refuses that option, because \($0)." } ?? option(name) + ".")
        }
        if variables["time_zone"] == "SYSTEM", variables["system_time_zone"] != targetVariables["system_time_zone"] {
            add(.warning, "setting", difference("system_time_zone"), "Give the nodes' machines the source's time zone.")
        }
    }

    private mutating func checkTarget() throws(OperationFailure) {
        let databases = Set(try Definition.list(on: target).filter { $0.kind != .database }.map(\.database))
        for database in databases.sorted().map(Quoting.identifier) {
            add(
                .obstacle, "target-not-empty", "The cluster is not empty: it has the database \(database).",
                "Use a new cluster, or DROP DATABASE \(database);")
        }
        if targetVariables["event_scheduler"] == "ON" {
            add(
                .obstacle, "event_scheduler", "The cluster would run the imported events too early.",
                "On the cluster: SET GLOBAL event_scheduler = OFF;")
        }
    }
}
