package import BackupRepository
package import BlockingClient
import ClusterModel
package import NodeConfig
import StatementGate
import SystemIO

extension ServerEnvironment {
    private static let zoneBytesMax: Int = 256 << 10
    /// These options place files outside the data directory, where a restore puts none.
    private static let pathOptions: [String] = [
        "innodb_data_home_dir", "innodb_log_group_home_dir", "innodb_undo_directory", "aria_log_dir_path", "log_tc",
        "log_ddl_recovery",
    ]

    /// The zone that a server gets from this process. It is read once, because a running server keeps its zone.
    package static let systemTimeZone: TimeZone = {
        let value: String = String((ProcessEnvironment.all["TZ"] ?? "/etc/localtime").trimmingPrefix(":"))
        let path: String =
            value.hasPrefix("/") ? value : (ProcessEnvironment.all["TZDIR"] ?? "/usr/share/zoneinfo") + "/" + value
        if let rules = try? FileIO.readAll(path, bytesMax: zoneBytesMax), rules.starts(with: "TZif".utf8) {
            return .rules(rules)
        }
        return .variable(value.isEmpty || value.hasPrefix("/") ? "UTC0" : value)
    }()

    /// Describes a node's own server.
    package init(of database: BlockingConnection, _ settings: NodeSettings) throws(OperationFailure) {
        self.init(options: Dictionary(settings.database.options.map { ($0.name, $0.value) }) { $1 })
        series = ServerSeries(version: database.version)
        timeZone = Self.systemTimeZone
        plugins = try database.pluginLibraries()
        globals = try database.replaySettings()
        clusterName = settings.cluster.name
        nodeSettings = settings.sharedSettingsJSON
    }

    /// The options for a server whose files are all in its data directory.
    package var relocatedOptions: [String: String] {
        var relocated: [String: String] = options.filter { name, _ in
            !Self.pathOptions.contains(String(name.trimmingPrefix("loose_")))
        }
        for (name, value) in relocated where name.hasSuffix("data_file_path") {
            relocated[name] = value.replacing(/[^;]*\//, with: "")
        }
        return relocated
    }
}

extension BlockingConnection {
    func pluginLibraries() throws(OperationFailure) -> [String] {
        Set(
            try textColumn(
                """
                SELECT PLUGIN_LIBRARY FROM information_schema.PLUGINS WHERE PLUGIN_LIBRARY IS NOT NULL AND \
                PLUGIN_STATUS = 'ACTIVE'
                """
            )
        )
        .sorted()
    }

    /// Returns the global variables in the order in which they apply.
    func storedSettings() throws(OperationFailure) -> [(name: String, value: String)] {
        try textRowsIfPresent("SELECT name, value FROM ddbnode.settings WHERE value IS NOT NULL ORDER BY sequence")
            .decode { (name: $0.text(), value: $0.text()) }
    }

    /// Returns the global variables that can change what a replayed statement does.
    func replaySettings() throws(OperationFailure) -> [String: String] {
        let relevant: [(name: String, value: String)] = try storedSettings().filter { name, _ in
            switch SessionVariables.effect(of: name) {
            case .affectsDDL, .recordedInBinlog: true
            case .harmless, .permissiveOnAppliers, .resetByNode, .nodeOwned: false
            case nil: SessionVariables.globalsAffectingDDL.contains(name)
            }
        }
        return Dictionary(relevant.map { ($0.name, $0.value) }) { $1 }
    }
}
