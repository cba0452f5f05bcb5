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

    private static let schedulerValues: [String: String] = [
        "on": "ON", "'on'": "ON", "1": "ON", "off": "OFF", "'off'": "OFF", "0": "OFF",
    ]

    /// The lowercase name.
    package let name: String
    package let isDefault: Bool
    /// The value to store, or nil for the one that the server has. The node switches the event scheduler itself, and
    /// may do so between a client's statement and the reading of its value.
    package let knownValue: String?

    /// - Parameter literal: the lowercase value, if the statement certainly assigns it.
    init(name: String, isDefault: Bool, literal: String? = nil) {
        self.name = name
        self.isDefault = isDefault
        knownValue = name == "event_scheduler" ? literal.flatMap { Self.schedulerValues[$0] } : nil
    }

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
