import AdminAPI
import BlockingClient
import ClusterModel
import LocalDatabase
import NodeConfig
import SystemIO

/// The source's settings that affect applications, beside those that a new session gets on the cluster.
struct SourceSettings {
    /// The cluster stores these variables if the source's values differ.
    static let copiedVariables: [String] = [
        "sql_mode", "time_zone", "character_set_server", "collation_server", "tx_isolation", "lc_time_names",
        "group_concat_max_len", "explicit_defaults_for_timestamp", "innodb_lock_wait_timeout", "lock_wait_timeout",
        "max_sp_recursion_depth", "max_heap_table_size", "tmp_table_size", "sort_buffer_size", "join_buffer_size",
        "long_query_time", "innodb_snapshot_isolation", "character_set_collations", "histogram_type",
        "max_recursive_iterations", "optimizer_switch",
    ]
    /// A node has its own limits in place of these variables.
    static let nodeLimits: [String: String] = [
        "max_statement_time": "limits.statementMs", "wait_timeout": "limits.idleMs",
        "interactive_timeout": "limits.idleMs",
    ]
    /// These variables are compared even if nobody has set them, because servers have different defaults.
    private static let comparedVariables: [String] = [
        "lower_case_table_names", "max_statement_time", "div_precision_increment", "default_week_format",
        "innodb_default_row_format", "innodb_ft_min_token_size", "innodb_ft_max_token_size",
        "innodb_ft_enable_stopword", "innodb_ft_server_stopword_table", "innodb_page_size", "innodb_strict_mode",
        "auto_increment_increment", "auto_increment_offset", "autocommit", "init_connect", "innodb_rollback_on_timeout",
        "default_password_lifetime", "local_infile", "secure_timestamp", "skip_show_database",
    ]
    /// The variables that an operator has set, apart from paths.
    private static let chosenVariablesSQL: String = """
        SELECT LOWER(VARIABLE_NAME) FROM information_schema.SYSTEM_VARIABLES \
        WHERE GLOBAL_VALUE_ORIGIN IN ('SQL', 'CONFIG', 'COMMAND-LINE') AND GLOBAL_VALUE NOT LIKE '%/%'
        """
    /// Global variables with these beginnings concern the machine, its files or its logs.
    private static let machinePrefixes: [String] = [
        "innodb_", "aria_", "myisam_", "key_", "table_", "thread_pool_", "thread_cache_", "open_files", "host_cache",
        "back_log", "query_cache_", "log_", "general_log", "slow_query", "binlog_", "max_binlog", "expire_logs",
        "sync_", "relay_", "slave_", "replicate_", "rpl_", "gtid_", "wsrep_", "ssl_", "tls_", "performance_schema",
        "event_scheduler", "ft_", "read_only", "feedback",
    ]
    /// The server has no variable for this option, so a new session shows it.
    static let handshakeOption: String = "character_set_client_handshake"
    private static let effectTimeoutMs: UInt64 = 5000

    private(set) var values: [String: String]
    private let cluster: TargetCluster
    private let target: BlockingConnection
    private var names: Set<String> = Set(copiedVariables + comparedVariables + ["max_allowed_packet", handshakeOption])

    /// - Parameter source: a connection to `server`.
    init(_ server: ImportSource, _ source: BlockingConnection, _ cluster: TargetCluster) throws(OperationFailure) {
        self.cluster = cluster
        target = try cluster.connect(nil)
        values = try source.variables()
        values["tx_isolation"] = values["tx_isolation"] ?? values["transaction_isolation"]
        for name in values.keys where name.hasPrefix("character_set_") || name.hasPrefix("collation_") {
            values[name] = values[name].map(CollationNames.present)
        }
        values[Self.handshakeOption] = try server.takesClientsCharacterSet() ? "ON" : "OFF"
        if values["time_zone"] == "SYSTEM" { names.insert("system_time_zone") }
        // A source without these variables behaves as their former values say.
        let origin: ServerSeries? = source.isMariaDB ? ServerSeries(version: source.version) : ServerSeries.tested.first
        let own: ServerSeries? = ServerSeries(version: target.version)
        let keptDefaults: [ServerSeries.ChangedDefault] = origin.flatMap { own?.changedDefaults(since: $0) } ?? []
        for kept in keptDefaults where values[kept.variable] == nil {
            if source.isMariaDB || kept.variable == "innodb_snapshot_isolation" {
                values[kept.variable] = kept.formerValue
            }
        }
        // MySQL's flags have other meanings.
        guard source.isMariaDB else { values["optimizer_switch"] = nil; return }
        let printed: [String: String] = try target.variables()
        for name in FlagSet.variableNames {
            let kept: String = keptDefaults.first { $0.variable == name }?.formerValue ?? ""
            values[name] = values[name].map { FlagSet(kept + "," + $0).limited(toFlagsOf: printed[name] ?? "").text }
        }
        names.formUnion(["innodb_autoinc_lock_mode", "completion_type"])
        let ofSessions: String = Self.chosenVariablesSQL + " AND VARIABLE_SCOPE = 'SESSION'"
        let globals: [String] = try source.textColumn(Self.chosenVariablesSQL).filter {
            !Self.machinePrefixes.contains(where: $0.hasPrefix)
        }
        let chosen: [String] = try globals + source.textColumn(ofSessions) + target.textColumn(ofSessions)
        names.formUnion(chosen.filter { $0 != "transaction_isolation" && refusal(of: $0) == nil })
    }

    /// The reason why a node does not accept the source's value as an option.
    func refusal(of name: String) -> String? {
        OptionRules.refusal(of: DatabaseOption(name: name, value: values[name] ?? ""))?.advice
    }

    /// Returns the cluster's value of each variable that differs.
    func differing() throws(OperationFailure) -> [String: String] {
        var ours: [String: String] = try cluster.sessionVariables()
        let globals: [String: String] = try target.variables()
        // A driver's session gets the global values of these, and an operator's session does not.
        for name in names
        where name == "autocommit" || name.hasPrefix("character_set_") || name.hasPrefix("collation_")
            || name.hasPrefix("session_track_")
        {
            ours[name] = globals[name]
        }
        for name in ["wait_timeout", "interactive_timeout"] { ours[name] = "28800" }
        ours[Self.handshakeOption] = "ON"
        return ours.filter { name, value in
            guard names.contains(name), let wanted = values[name] else { return false }
            if name == "max_allowed_packet" {
                let wantedBytes: Int = Int(wanted) ?? 0
                let ownBytes: Int = Int(value) ?? 0
                return wantedBytes > ownBytes
            }
            if FlagSet.variableNames.contains(name) {
                return !Set(wanted.split(separator: ",")).isSubset(of: value.split(separator: ","))
            }
            return Set(wanted.split(separator: ",")) != Set(value.split(separator: ","))
        }
    }

    /// Whether the source's value of this setting overrides the character set that a client has chosen.
    func forcesCharacterSet(_ name: String) -> Bool {
        name == Self.handshakeOption
            || name == "init_connect"
                && values[name]?.lowercased().contains(/names|char(acter)?[ _]?set|collat/) == true
    }

    /// The name includes the source's value, so that the check's warning about one value does not cover another.
    func difference(_ name: String, _ ours: String) -> ImportDifference {
        let value: String = values[name] ?? ""
        return ImportDifference(
            "\(name):setting:\(value)",
            source: value.isEmpty ? "empty" : value,
            cluster: ours.isEmpty ? "empty" : ours
        )
    }

    /// Returns the reason why a variable that can be copied is not.
    ///
    /// - Parameter existing: the keys of `ImportedObjects` for what the cluster had before.
    func obstacle(toCopying name: String, existing: [String]) throws(OperationFailure) -> String? {
        guard !existing.contains(ImportedObjects.key(ofSetting: name)) else { return "the cluster has its own setting" }
        let value: String = values[name] ?? ""
        let literal: String = Double(value) != nil && name != "time_zone" ? value : Quoting.stringLiteral(value)
        do throws(OperationFailure) { try cluster.connect(nil).run("SET SESSION \(name)=\(literal)") } catch {
            if error.isTransient { throw error }
            return error.description
        }
        return nil
    }

    /// Stores the values that differ for the cluster, and waits until new sessions get them. Returns notes.
    func copy(_ record: ImportRecord) throws(OperationFailure) -> [String] {
        let ours: [String: String] = try differing()
        var copied: [String] = []
        // A character set resets the collation.
        for name in Self.copiedVariables
        where ours[name] != nil || name == "collation_server" && copied.contains("character_set_server") {
            guard try obstacle(toCopying: name, existing: record.list(.existing)) == nil else { continue }
            for sql in StoredGlobals.storingSQL(name: name, value: values[name] ?? "") {
                try record.connection.run(sql)
            }
            copied.append(name)
        }
        let deadlineMs: UInt64 = MonotonicClock.nowMs() + Self.effectTimeoutMs
        while !copied.isEmpty, MonotonicClock.nowMs() < deadlineMs,
            try differing().keys.contains(where: copied.contains)
        {
            SystemThread.pause(milliseconds: 50)
        }
        return copied.map { "The source's \($0) (\(values[$0] ?? "")) was set for the cluster." }
    }
}

extension BlockingConnection {
    /// Gives this session of the cluster the source's defaults that change the result of DDL, and that a binlog may
    /// omit.
    func adoptDDLDefaults(from source: [String: String]) throws(OperationFailure) {
        let modes: String =
            source["old_mode"]?.contains("UTF8_IS_UTF8MB3") == false && source["character_set_system"] != "utf8"
            ? "" : "UTF8_IS_UTF8MB3"
        try run("SET SESSION system_versioning_alter_history=KEEP, old_mode='\(modes)'")
        // Before MariaDB 11.2, a character set always had its built-in default collation.
        guard versionNumber >= 110_200 else { return }
        try run(
            "SET SESSION character_set_collations=\(Quoting.stringLiteral(source["character_set_collations"] ?? ""))"
        )
    }
}
