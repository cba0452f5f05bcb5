import ClusterModel
import JSONCoding

/// The rules for which keys and values a cluster's configuration may give to its nodes.
///
/// The rules list what is allowed, so a new key stays local until it is added here. No allowed value names an identity,
/// an address, a file or a program. The repository of backups is the exception, and has a command and a privilege of
/// its own.
package enum ClusterKeys {
    /// The key of a server option is its name after this prefix.
    package static let optionPrefix: String = "database.options."
    package static let repository: String = "backup.repository"
    /// The limit on a file whose contents the cluster stores. A longer list of CAs is a system's, which every machine
    /// has.
    package static let fileBytesMax: Int = 64 << 10
    /// These options fit a server to its machine.
    package static let sizingOptions: [String] = ["innodb_buffer_pool_size", "innodb_log_file_size"]
    package static let votes: String = "failover.votes"
    package static let whenUnavailable: String = "failover.whenUnavailable"
    package static let preferredSite: String = "failover.preferredSite"
    /// The master keeps these records for its successor. Release 0.4.0 ignores unknown keys only under this prefix.
    package static let knownGateways: String = NodeEntry.prefix + "all.gateways"
    package static let raisedAlarms: String = NodeEntry.prefix + "all.alarms"

    /// The keys that say how to reach the repository. They apply together or not at all. For a file, the cluster stores
    /// the contents.
    package static let backupAccess: [String] =
        [
            repository, "backup.endpoint", "backup.region", "backup.accessKeyId", "backup.addressing",
            "backup.serverSideEncryption", "backup.kmsKeyId",
        ]
        + BackupSettings.fileKeys.map(\.key)

    private static let settable: Set<String> = words(
        """
        mysql.multiStatements http.plainProbes tls.nodes tls.clients tls.version tls.ciphers tls.groups loops \
        pool.connectionsMax pool.idleMs
        limits.connectionsMax limits.lineBytes limits.pipelinedRequests limits.idleMs limits.statementMs \
        limits.outputBufferBytes
        limits.allRequestBytes limits.allOutputBytes limits.diskFreeBytesMin session.readYourWritesMs \
        session.multiStatements session.directPath session.saveRoundTrips
        replication.acks replication.ackTimeoutMs replication.applyLagMs replication.readerGraceMs \
        replication.heartbeatMs
        replication.peerTimeoutMs replication.journalSegmentBytes replication.journalBytesMax \
        replication.sendBufferBytes
        replication.binlogBytesMax replication.binlogKeepMs replication.compression \
        replication.snapshotAfterTransactions failover.mode
        failover.electionTimeoutMs failover.clientWaitMs failover.replay failover.mayLoseWrites \
        failover.databaseTimeoutMs failover.preferredSite
        failover.preferredSiteWaitMs outcomes.keepMs verify.snapshotMs verify.schedule verify.loadPercent \
        shutdown.drainMs log.level
        session.ddlAttemptMs session.ddlGraceMs log.planMs
        log.auditBytesMax log.slowMs events.timeoutMs backup.schedule backup.keep backup.verifySchedule \
        failover.whenUnavailable events.alarmsOnly events.alarmDelayMs
        """
    )

    /// The server options that may have a text as their value. All others may have a number, a size, ON or OFF.
    private static let textOptions: Set<String> = words(
        """
        aria_group_commit aria_log_purge_type aria_recover_options aria_stats_method aria_sync_log_dir \
        binlog_row_metadata character_set_server
        collation_server concurrent_insert default_time_zone default_tmp_storage_engine delay_key_write \
        innodb_checksum_algorithm
        innodb_deadlock_report innodb_doublewrite innodb_flush_method innodb_monitor_disable innodb_monitor_enable \
        innodb_stats_method
        lc_messages lc_time_names log_disabled_statements log_output log_slow_disabled_statements log_slow_filter \
        log_slow_verbosity
        myisam_recover_options myisam_stats_method note_verbosity optimizer_switch optimizer_trace query_cache_type \
        secure_timestamp
        slave_parallel_mode sql_mode thread_handling thread_pool_priority transaction_isolation \
        column_compression_zlib_strategy
        innodb_change_buffering innodb_linux_aio optimizer_adjust_secondary_key_costs updatable_views_with_limit \
        use_stat_tables histogram_type character_set_collations
        """
    )

    /// An option whose name has one of these as its last word would take even a number as a path or an address.
    private static let locationWords: Set<String> = words(
        """
        file filename filekey dir directory path home socket host hostname address port url keytab library command cmd \
        program
        """
    )

    /// Slaves repeat DDL and copy files, so these options must not differ even during a rolling restart.
    private static let layoutOptions: Set<String> = words(
        """
        lower_case_table_names innodb_page_size innodb_data_file_path innodb_undo_tablespaces \
        innodb_default_row_format innodb_ft_min_token_size
        innodb_ft_max_token_size ft_min_word_len ft_max_word_len mysql56_temporal_format default_storage_engine old_mode
        """
    )

    private static func words(_ text: String) -> Set<String> {
        Set(text.split(whereSeparator: \.isWhitespace).map(String.init))
    }

    package static func option(in key: String) -> String? {
        key.hasPrefix(optionPrefix) ? String(key.dropFirst(optionPrefix.count)) : nil
    }

    /// Returns the key as the cluster stores it, which has one spelling for each server option.
    package static func normalized(_ key: String) -> String {
        option(in: key).map { optionPrefix + DatabaseOption.plainName(of: $0) } ?? key
    }

    /// Returns the changes under those keys. If two spellings name one option, the later key in alphabetical order
    /// wins.
    package static func normalized(_ changes: [String: String?]) -> [String: String?] {
        let pairs: [(String, String?)] = changes.sorted { $0.key < $1.key }.map { key, value in
            (
                normalized(key),
                value.map { value in
                    option(in: key).map { DatabaseOption(name: $0, value: value).canonical.value } ?? value
                }
            )
        }
        return Dictionary(pairs) { $1 }
    }

    package static func isSettable(_ key: String) -> Bool { settable.contains(key) || option(in: key) != nil }

    /// Whether the cluster stores the contents of a file for this key.
    package static func isFile(_ key: String) -> Bool { BackupSettings.fileKeys.contains { $0.key == key } }

    package static func needsRestart(_ key: String) -> Bool {
        option(in: key) != nil || settable.contains(key) && SettingKey.named(key)?.isReloadable == false
    }

    /// Whether a change of the key can alter the settings of a node.
    package static func affectsSettings(_ key: String, of node: String) -> Bool {
        let isRecord: Bool = [UpgradeRecord.key, AlarmReceiver.key].contains(key) || key.hasPrefix(NodeEntry.prefix)
        return !isRecord || key == NodeEntry.votes.key(of: node)
    }

    package static func unknownKeyMessage(_ key: String) -> String? {
        guard SettingKey.named(key) == nil, option(in: key) == nil else { return nil }
        let near: String? = suggestedKey(for: key, among: SettingKey.all.map(\.path))
        return "\(quoted(key)) is not a configuration key; "
            + (near.map { "did you mean \($0)?" }
                ?? "a server option is written \(optionPrefix)<name>, and the manual lists the other keys")
    }

    /// Returns the reason why `ddbnode config set` must not give the key this value, or nil if it may.
    ///
    /// - Parameter value: nil for a removal.
    package static func refusal(of key: String, value: String?) -> String? {
        if let unknown = unknownKeyMessage(key) { return unknown }
        if let problem = formProblem(of: key, value: value) { return problem }
        if let name = option(in: key) {
            let isName: Bool =
                (2...64).contains(name.utf8.count)
                && name.allSatisfy { $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "_") }
            guard isName, name.first?.isLetter == true else {
                return "\(quoted(name)) is not the name of a server option"
            }
            return value.flatMap { refusal(of: DatabaseOption(name: name, value: $0)) }.map { "\(key): \($0)" }
        }
        guard !settable.contains(key) else { return nil }
        if backupAccess.contains(key) {
            return "\(key) is set with ddbnode backup enable, which first tests it on every node"
        }
        if key == votes { return "\(key) differs between nodes; change it with ddbnode vote" }
        if key == "cluster.secret" { return "\(key) is changed with ddbnode rotate secret" }
        if key == SettingKey.optionsPath { return "name one option, such as \(optionPrefix)innodb_buffer_pool_size" }
        return "\(key) is never set remotely; set it in each node's own file or environment"
    }

    /// Returns the reason why the value does not fit on a line of the cluster's configuration.
    package static func formProblem(of key: String, value: String?) -> String? {
        guard let bytes = value?.utf8,
            bytes.count > (isFile(key) ? 2 * fileBytesMax : 4096) || bytes.contains(where: { $0 < 0x20 || $0 == 0x7F })
        else { return nil }
        return "\(key): a value has one line of up to 4096 bytes"
    }

    private static func refusal(of option: DatabaseOption) -> String? {
        if let refusal = OptionRules.refusal(of: option) { return refusal.advice }
        let name: String = option.plainName
        if layoutOptions.contains(name)
            || name == "sql_mode" && option.value.uppercased().contains("NO_BACKSLASH_ESCAPES")
        {
            return mustNeverDifferMessage
        }
        if name.hasPrefix("session_track_") {
            return "the node needs its own values; a client can set this variable for its session"
        }
        if name == "ignore_builtin_innodb" { return "the node needs InnoDB" }
        if name == "innodb_force_recovery" {
            return "it repairs one damaged database and makes it read-only; use ddbnode rebuild instead"
        }
        let isScalar: Bool = ["on", "off", "true", "false"].contains(option.value.lowercased()) || option.number != nil
        let isLocation: Bool =
            name.split(separator: "_").last.map { locationWords.contains(String($0)) } == true
            || name.hasPrefix("plugin_")
        let isAllowed: Bool = textOptions.contains(name) || isScalar && !isLocation
        guard !isAllowed else { return nil }
        return isLocation
            ? "paths, addresses and plugins are never set remotely; set it in each node's own database.options"
            : """
            the value must be a number, a size such as 2G, ON or OFF; set any other with SET GLOBAL, or in each node's \
            own database.options
            """
    }

    package static let mustNeverDifferMessage: String =
        """
        it must be equal on all nodes at every moment; set it in each node's own database.options, stop all nodes, and \
        start them
        """
}
