import ClusterModel

/// Decides from a server's version and read-only settings whether the node supports it.
package struct ServerSupport {
    /// These settings determine the format of the data files. A physical snapshot from a node with other values would
    /// not work.
    private static let fileLayoutVariables = ["innodb_page_size", "innodb_data_file_path"]
    private static let otherCheckedVariables = [
        "version", "lower_case_table_names", "sql_mode", "binlog_storage_engine", "innodb_log_archive",
    ]

    /// Returns rows of name and value. The server omits the variables that it does not have.
    package static let variablesQuery: String =
        """
        SHOW GLOBAL VARIABLES WHERE Variable_name IN \
        (\((fileLayoutVariables + otherCheckedVariables).map { "'\($0)'" }.joined(separator: ",")))
        """

    private let variables: [String: String]

    package init(rows: [[String?]]) {
        variables = rows.valuesByName
    }

    private var version: String { variables["version"] ?? "" }
    private var series: ServerSeries { ServerSeries(version: version) ?? ServerSeries(0, 0) }
    private var testedSeries: [String] { ServerSeries.tested.map(\.description) }

    /// From MariaDB 11.0 on, SUPER no longer includes the finer administration privileges.
    var superIncludesAdministration: Bool { series < ServerSeries(11, 0) }

    package var unsupportedReason: String? {
        let supported = "use MariaDB \(testedSeries.joined(separator: " or "))"
        guard version.contains("MariaDB") else {
            return "the database is not MariaDB (its version is \(version)); \(supported)"
        }
        if series < ServerSeries(10, 11) {
            return "MariaDB \(version) is too old: the node needs grants to PUBLIC; \(supported)"
        }
        if let engine = variables["binlog_storage_engine"], !engine.isEmpty {
            return
                """
                the database keeps its binlog in \(engine), and the node needs binlog files; remove \
                binlog_storage_engine from its options
                """
        }
        guard ["ON", "1"].contains(variables["innodb_log_archive"]) else { return nil }
        return
            """
            the database archives its redo log, and mariadb-backup cannot copy it for a snapshot; set \
            innodb_log_archive=OFF
            """
    }

    package var untestedVersionWarning: String? {
        guard !ServerSeries.tested.contains(series) else { return nil }
        return
            """
            ddbnode is not tested with MariaDB \(series); the tested series are \
            \(testedSeries.joined(separator: " and "))
            """
    }

    /// The settings that must be equal on all nodes. An external server receives only logical snapshots, so its file
    /// layout may differ.
    package func settingsThatMustMatch(isPrivate: Bool) -> [String: String] {
        var layout = variables.filter {
            $0.key == "lower_case_table_names" || isPrivate && Self.fileLayoutVariables.contains($0.key)
        }
        // The attributes after `autoextend` limit growth, and may differ.
        layout["innodb_data_file_path"] = layout["innodb_data_file_path"].map { path in
            path.firstRange(of: ":autoextend").map { String(path[..<$0.upperBound]) } ?? path
        }
        // A client's driver escapes strings according to the node that it is connected to, but the master runs the
        // writes, so both must agree.
        layout["NO_BACKSLASH_ESCAPES in sql_mode"] =
            variables["sql_mode"]?.contains("NO_BACKSLASH_ESCAPES") == true ? "on" : "off"
        return layout
    }
}
