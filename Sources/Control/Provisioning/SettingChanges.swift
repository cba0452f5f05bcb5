import ClusterModel
import LocalDatabase
import MariaDBServer
import NodeConfig

/// Compares the settings that mariadbd derives from an old option file with those that it gets on a node.
struct SettingChanges {
    /// The server derives these from options that are listed.
    private static let derivedOptions: Set<String> = [
        "slave_load_tmpdir", "back_log", "host_cache_size", "thread_cache_size", "max_relay_log_size", "server_uid",
        "version",
    ]

    let program: String?
    /// Nil stands for the files that the server reads by default.
    let optionFile: String?

    /// Returns the old server's values. They are empty if it refuses its option file.
    func oldValues() -> [String: String] {
        (try? OptionCheck.effectiveValues(underOptionFile: optionFile, program: program)) ?? [:]
    }

    /// Returns a line for each setting that differs.
    ///
    /// - Parameter kept: the options that keep an older server's defaults, for which `old` has the newer ones.
    func lines(from old: [String: String], to options: [String: String], kept: Set<String>, data: String) -> [String] {
        var node: PrivateServerOptions = PrivateServerOptions(directory: data, serverID: 1, role: .master)
        node.program = program
        node.operatorSettings = options.sorted(by: <).map(ServerSetting.init)
        var new: [String: String] = (try? OptionCheck.effectiveValues(ofNode: node)) ?? [:]
        let origin: String = optionFile ?? "this machine's default option files"
        guard !old.isEmpty, !new.isEmpty else {
            return [
                """
                The settings were not compared, because mariadbd --help --verbose fails with \
                \(old.isEmpty ? origin : "the node's options").
                """
            ]
        }
        new["max_connections"] = "sized by the node"
        // The node starts the scheduler itself.
        if options["event_scheduler"] != nil { new["event_scheduler"] = old["event_scheduler"] }
        let unlisted: Set<String> = Self.derivedOptions.union(kept.flatMap(DatabaseOption.names(affectedBy:)))
        let differing: [String] = old.keys.filter { old[$0] != new[$0] && !unlisted.contains($0) }.sorted()
        func shown(_ value: String?, of name: String) -> String {
            guard let value else { return "unknown" }
            return value.isEmpty ? "empty" : isSecretOption(name, value: value) ? "a secret" : value
        }
        return ["These settings of the node's private database differ from those of \(origin):"]
            + differing.map { "  \($0) was \(shown(old[$0], of: $0)), and is \(shown(new[$0], of: $0))" }
    }
}
