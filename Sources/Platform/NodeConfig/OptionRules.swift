/// The mariadbd options that are refused in `database.options`, with advice for each. `scripts/test/options.sh` tests
/// the allowed ones on a cluster.
package enum OptionRules {
    private struct Rule: Sendable {
        /// Option names. A name that ends in `*` stands for all options that begin with it.
        let optionPatterns: [Substring]
        /// Whether the option may have the given value. The value is passed in upper case.
        let allowsValue: @Sendable (String) -> Bool
        let advice: String

        init(_ names: String, allows: @escaping @Sendable (String) -> Bool = { _ in false }, _ advice: String) {
            self.optionPatterns = names.split(whereSeparator: \.isWhitespace)
            self.allowsValue = allows
            self.advice = advice
        }

        /// mariadbd accepts any unambiguous prefix of an option's name, so a prefix matches too.
        func matches(_ name: String) -> Bool {
            optionPatterns.contains { $0.hasPrefix(name) || $0.last == "*" && name.hasPrefix($0.dropLast()) }
        }
    }

    package struct Refusal: Equatable, Sendable {
        /// The reason for the refusal, and the alternative.
        package let advice: String
        /// False for `warningOnlyOptions`: `check-config` refuses them, but a node starts with a warning.
        package let preventsStart: Bool
    }

    /// Returns nil if the option is allowed.
    package static func refusal(of option: DatabaseOption) -> Refusal? {
        let name = option.name
        let value = option.value.uppercased()
        for prefix in ["loose_", "skip_", "disable_", "enable_", "maximum_", "autoset_"] where name.hasPrefix(prefix) {
            let isNegation = prefix == "skip_" || prefix == "disable_"
            let meant = isNegation ? (isOff(value) ? "ON" : "OFF") : value
            return refusal(of: DatabaseOption(name: String(name.dropFirst(prefix.count)), value: meant))
        }
        guard !allowedTuningOptions.contains(name), let rule = rules.first(where: { $0.matches(name) }),
            !rule.allowsValue(value)
        else { return nil }
        return Refusal(advice: rule.advice, preventsStart: !warningOnlyOptions.contains(name))
    }

    /// Version 0.1.0 accepts these options, so for compatibility they cause a warning at startup instead of an error.
    private static let warningOnlyOptions: Set<String> = [
        "extra_max_connections", "innodb_data_home_dir", "innodb_log_group_home_dir", "innodb_undo_directory",
        "aria_log_dir_path", "log_ddl_recovery", "log_tc", "innodb_data_file_path", "aria_block_size", "init_slave",
        "secure_timestamp", "completion_type", "init_connect", "character_set_client_handshake",
    ]

    private static func isOff(_ value: String) -> Bool { ["OFF", "FALSE", "0"].contains(value) }

    /// These options are allowed although a rule matches their names.
    private static let allowedTuningOptions: Set<String> = [
        "binlog_annotate_row_events", "binlog_cache_size", "binlog_commit_wait_count", "binlog_commit_wait_usec",
        "binlog_file_cache_size", "binlog_row_metadata", "binlog_stmt_cache_size", "slave_parallel_max_queued",
        "slave_parallel_threads", "slave_parallel_workers", "slave_transaction_retries",
        "slave_transaction_retry_interval", "innodb_encryption_threads", "innodb_encryption_rotate_key_age",
        "innodb_encryption_rotation_iops",
    ]

    /// The first rule that matches an option's name applies.
    private static let rules: [Rule] = [
        Rule("innodb", allows: { !isOff($0) }, "the node needs InnoDB: remove this option"),
        Rule(
            "max_connections extra_max_connections",
            """
            the node sizes this itself: set limits.connectionsMax for clients, and pool.connectionsMax for connections \
            to the database
            """
        ),
        Rule(
            "expire_logs_days binlog_expire_logs_seconds max_binlog_total_size binlog_space_limit",
            """
            the node purges the binlog itself, when no other node needs it: set replication.binlogKeepMs and \
            replication.binlogBytesMax
            """
        ),
        Rule(
            "port extra_port socket bind_address networking",
            "clients connect to the node, not to its database: set mysql.listen or mysql.socket"
        ),
        Rule("datadir", "the database is in the node's data directory: set data"),
        Rule("basedir", "the node finds MariaDB by its programs: set database.program and database.installProgram"),
        Rule(
            """
            innodb_data_home_dir innodb_log_group_home_dir innodb_undo_directory aria_log_dir_path log_ddl_recovery \
            log_tc
            """,
            """
            snapshots need all database files in one directory: set data to the volume you want, and move existing \
            files to <data>/mariadb
            """
        ),
        Rule(
            "innodb_data_file_path",
            allows: { !$0.contains("/") && !$0.contains("RAW") },
            """
            snapshots need all database files in one directory: give file names without a path, and set data to the \
            volume you want
            """
        ),
        Rule(
            "aria_block_size",
            allows: { ["8192", "8K"].contains($0) },
            """
            mariadb-backup, which takes the snapshots, reads only the default block size: remove this option, and move \
            existing Aria tables by a dump
            """
        ),
        Rule(
            "tmpdir",
            """
            temporary files are in <data>/mariadb.tmp: set data to a volume with enough space, or innodb_tmpdir for \
            ALTER TABLE
            """
        ),
        Rule("log_error log_basename pid_file", "the node manages these files: the error log is <data>/mariadb.log"),
        Rule("user chroot", "the database runs as the node's user: set User= in the systemd unit"),
        Rule("server_id", "the node derives this from its number: set id"),
        Rule("secure_file_priv local_infile", "the node decides which statements may use files: set session.files"),
        Rule(
            "ssl_* tls_* require_secure_transport",
            "the node terminates TLS: set tls.certificate, tls.key and tls.clients"
        ),
        Rule("rpl_*", "the node decides when a commit is acknowledged: set replication.acks"),
        Rule(
            "sync_binlog innodb_flush_log_at_trx_commit sync_relay_log",
            "the node sets this by role, so that acknowledged writes are durable: remove it, and see replication.acks"
        ),
        Rule(
            "read_only super_read_only transaction_read_only innodb_read_only",
            "the node sets this by role: remove it, and grant only SELECT to accounts that must not write"
        ),
        Rule(
            "slave_parallel_mode",
            allows: { ["CONSERVATIVE", "MINIMAL", "NONE"].contains($0) },
            "optimistic parallel replication can deadlock on sequences: use \"conservative\""
        ),
        Rule(
            "binlog_storage_engine binlog_directory innodb_log_archive",
            "the node needs the classic binlog files and a circular redo log: remove this option"
        ),
        Rule(
            "binlog_do_db binlog_ignore_db replicate_*",
            "every node holds all data: remove this option, and filter on a stock replica that connects to mysql.listen"
        ),
        Rule("wsrep_*", "the node replicates without Galera: remove this option, and set master on the slaves"),
        Rule(
            """
            log_bin* binlog_* gtid_* relay_log* slave_* replica_* master_* report_* log_slave_updates \
            log_replica_updates init_rpl_role init_slave tc_heuristic_recover
            """,
            """
            the node configures replication itself (row format, GTIDs, a binlog on every node): remove this option, \
            and see replication.*
            """
        ),
        Rule(
            "secure_timestamp",
            allows: { $0 != "YES" },
            "slaves must take the master's timestamps to store the same values: use \"REPLICATION\""
        ),
        Rule("sysdate_is_now", "the node treats SYSDATE() as nondeterministic: remove this option, and write NOW()"),
        Rule(
            "completion_type",
            allows: { ["NO_CHAIN", "0"].contains($0) },
            """
            the node routes a session by the statements it sends: remove this option, and write COMMIT AND CHAIN or \
            COMMIT RELEASE
            """
        ),
        Rule(
            "init_connect",
            allows: \.isEmpty,
            """
            a node reuses its database connections: set the variables as options (character_set_server, sql_mode, …) \
            or in the client
            """
        ),
        Rule("init_file", "the node uses the init file for its accounts: run the statements with `ddbnode console`"),
        Rule(
            "character_set_client_handshake",
            allows: { !isOff($0) },
            """
            the node must know each client's character set: set character_set_server, which clients are offered at \
            login
            """
        ),
        Rule(
            "name_resolve proxy_protocol_networks max_connect_errors",
            """
            the node passes each client's address to the database and limits failed logins itself: remove this option, \
            and see authentication
            """
        ),
        Rule(
            "grant_tables",
            "the node needs its accounts: remove this option; `ddbnode console <data>` needs no password"
        ),
        Rule(
            "thread_handling",
            allows: { $0 != "NO-THREADS" },
            "the node needs several connections: use \"one-thread-per-connection\""
        ),
        Rule(
            "encrypt_binlog",
            allows: isOff,
            "the node reads the binlog, so it cannot be encrypted: put data on an encrypted volume"
        ),
        Rule(
            "defaults_* print_defaults help version verbose bootstrap",
            """
            this option keeps mariadbd from running as the node's server: remove it, and put the settings in \
            database.options
            """
        ),
    ]
}

extension DatabaseSettings {
    /// One message for each option that `check-config` refuses although a node starts with it.
    package var unsupportedOptionWarnings: [String] {
        options.compactMap { option in
            OptionRules.refusal(of: option).map { "database.options.\(option.name): \($0.advice)" }
        }
    }

    /// Whether the options switch the event scheduler on. The node starts it itself, and only while it is master.
    package var runsEvents: Bool { ["ON", "1", "TRUE"].contains(options["event_scheduler"]?.uppercased()) }

    package var appliesInParallel: Bool { ![nil, "0"].contains(options["slave_parallel_threads"]) }

    /// `max_allowed_packet` in bytes, if it is given.
    var maxAllowedPacketBytes: Int? {
        options["max_allowed_packet"].flatMap { DatabaseOption(name: "", value: $0).number }.flatMap {
            $0 >= 0 ? Int(min($0, Double(1 << 30))) : nil
        }
    }
}
