import ClusterModel
import LocalDatabase
import MariaDBServer

/// Compares the settings that mariadbd derives from an old option file with those that it gets on a node.
struct SettingChanges {
    /// A node keeps these files in its own data directory.
    private static let pathOptions: Set<String> = [
        "datadir", "tmpdir", "slave_load_tmpdir", "pid_file", "general_log_file",
    ]

    let program: String?
    /// Nil stands for the files that the server reads by default.
    let optionFile: String?

    /// Returns the old server's values. They are empty if it refuses its option file.
    func oldValues() -> [String: String] {
        (try? OptionCheck.effectiveValues(underOptionFile: optionFile, program: program)) ?? [:]
    }

    /// Returns a line for each setting that differs.
    func lines(from old: [String: String], to options: [String: String], data: String) -> [String] {
        var node: PrivateServerOptions = PrivateServerOptions(directory: data, serverID: 1, role: .master)
        node.program = program
        node.operatorSettings = options.map(ServerSetting.init)
        let new: [String: String] = (try? OptionCheck.effectiveValues(ofNode: node)) ?? [:]
        let origin: String = optionFile ?? "this machine's default option files"
        guard !old.isEmpty, !new.isEmpty else {
            return [
                "The settings were not compared, because mariadbd --help --verbose fails with \(old.isEmpty ? origin : "the node's options")."
            ]
        }
        let differing: [String] = old.keys.filter { old[$0] != new[$0] && !Self.pathOptions.contains($0) }.sorted()
        func shown(_ value: String?, of name: String) -> String {
            guard let value else { return "unknown" }
            return value.isEmpty ? "empty" : isSecretOption(name, value: value) ? "a secret" : value
        }
        return ["These settings differ from those of \(origin):"]
            + differing.map { "  \($0) was \(shown(old[$0], of: $0)), and is \(shown(new[$0], of: $0))" }
    }
}
