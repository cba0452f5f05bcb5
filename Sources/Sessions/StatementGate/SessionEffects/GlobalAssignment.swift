/// One `name = value` of a SET GLOBAL. The cluster stores it unless the variable belongs to one node.
package struct GlobalAssignment: Sendable, Equatable {
    /// These variables depend on the machine, or trigger an action instead of holding a setting.
    package static let perNodeNames: [String] = [
        "general_log", "innodb_buffer_pool_size", "innodb_log_file_size", "key_buffer_size", "max_connections",
        "extra_max_connections", "innodb_ft_aux_table", "innodb_max_purge_lag_wait",
        "innodb_truncate_temporary_tablespace_now",
    ]
    package static let perNodePrefixes: [String] = [
        "innodb_buffer_pool_dump_now", "innodb_buffer_pool_load_", "innodb_monitor_", "debug",
    ]

    /// The lowercase name.
    package let name: String
    package let isDefault: Bool

    /// The message for the client, if any of the assignments stays on one node.
    package static func scopeNote(of assignments: [GlobalAssignment]) -> String? {
        let names: [String] = assignments.map(\.name).filter { !isClusterWide($0) }
        guard !names.isEmpty else { return nil }
        let advice: String =
            names.contains("max_connections")
            ? " Clients are limited by limits.connectionsMax and pool.connectionsMax." : ""
        return
            """
            The change of \(names.joined(separator: ", ")) affects only the master's own database, until it \
            restarts.\(advice)
            """
    }

    package static func isClusterWide(_ name: String) -> Bool {
        !perNodeNames.contains(name) && !perNodePrefixes.contains(where: name.hasPrefix)
            && !SystemVariable.isNodeOwned(name)
    }
}
