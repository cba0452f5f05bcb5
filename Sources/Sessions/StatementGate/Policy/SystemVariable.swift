/// The rules for setting system variables. All names are lowercase.
package enum SystemVariable {
    static let scopePrefixes: Set<String> = ["global", "session", "local"]

    /// Whether only the node may set the variable. With these a client could hide writes from the binlog, mislabel
    /// them, make a slave writable, lose committed data, or make the server read and write files.
    static func isNodeOwned(_ name: String) -> Bool {
        nodeOwnedNames.contains(name) || nodeOwnedPrefixes.contains { name.hasPrefix($0) }
    }

    private static let nodeOwnedNames: Set<String> = [
        "datadir", "default_master_connection", "expire_logs_days", "general_log_file", "init_connect", "init_file",
        "init_slave", "innodb_buffer_pool_filename", "innodb_doublewrite", "innodb_flush_log_at_trx_commit",
        "innodb_tmpdir", "local_infile", "log_error", "log_output", "log_slave_updates", "log_slow_query_file",
        "master_verify_checksum", "max_binlog_size", "max_binlog_total_size", "plugin_dir", "read_only", "server_id",
        "server_uuid", "skip_parallel_replication", "skip_replication", "slow_query_log_file", "sql_log_bin",
        "sql_slave_skip_counter", "sync_binlog", "sync_master_info", "tmpdir", "transaction_read_only", "tx_read_only",
        // The database sees only the node's connections, so these two variables would not apply to clients. See
        // `tls.clients`.
        "proxy_protocol_networks", "require_secure_transport",
    ]

    private static let nodeOwnedPrefixes = [
        "binlog_", "gtid_", "log_bin", "pseudo_", "relay_log", "replicate_", "rpl_", "secure_", "server_audit_",
        "session_track_s", "slave_", "sync_relay_log", "wsrep_",
    ]

    /// The two names of the variable that makes transactions read-only. A client may set it for its session, as with
    /// `SET SESSION TRANSACTION`.
    static let accessModeNames: Set<String> = ["transaction_read_only", "tx_read_only"]

    /// Whether `SET @@name`, without a scope, applies to the next transaction only.
    static func isTransactionCharacteristic(_ name: String) -> Bool {
        [VariableAssignments.isolation, VariableAssignments.accessMode].contains(
            VariableAssignments.canonicalName(name)
        )
    }

    /// Whether the value enables a Boolean variable such as autocommit. A non-literal counts as off, which is the safe
    /// assumption.
    static func isOn(_ literal: String?) -> Bool {
        guard let literal else { return false }
        return ["1", "on", "true", "default"].contains(literal)
    }
}
