import ArgumentParser
import ClusterConfig
import ClusterModel
import LocalDatabase
import NodeConfig
import Provisioning

/// `ddbnode check-config [FILE]`: validates a configuration file and prints the effective settings.
struct CheckConfig: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check-config",
        abstract: "Validate a configuration file and print the effective settings.",
        discussion: """
            Does not start a server, but uses the installed mariadbd to parse database.options. Prints all errors to \
            standard error and exits with code 2 if there are any. Flags apply as they do when starting a node: to \
            check a file that has no role as a slave's, add --role slave --master host:port.
            """
    )

    @Argument(
        help: ArgumentHelp(
            "The file to check (default: that of DDBNODE_CONFIG, else that of this machine's node or gateway).",
            valueName: "file"
        )
    )
    var path: String?

    @OptionGroup var node: NodeFlags

    /// Adds the cluster's values, if the node's data directory has them and this user may read it.
    private static func withClusterValues(_ own: NodeSettings, _ source: SettingsSource) -> NodeSettings {
        guard let directory = own.dataDirectory, let stored = try? ConfigurationFile(in: directory).read(),
            !stored.values.isEmpty,
            let resolved = try? SettingsResolver(source, directory: directory).resolve(
                stored,
                node: nil,
                check: { _ in nil }
            )
        else { return own }
        for (key, reason) in resolved.refusals.sorted(by: <) {
            printError("warning: the node would ignore the cluster's \(key): \(reason)")
        }
        return resolved.settings
    }

    func run() throws {
        let file: String = configPath(path) ?? SystemService.localConfigPath
        let source: SettingsSource = SettingsSource(file: file, flags: node.flags, environment: .current)
        let settings: NodeSettings = Self.withClusterValues(try loadSettings(source).settings, source)
        guard settings.database.unsupportedOptionWarnings.isEmpty else {
            for problem in settings.database.unsupportedOptionWarnings { printError("\(file): \(problem)") }
            throw ExitStatus.usageError
        }
        switch settings.role == .gateway || settings.database.options.isEmpty
            ? nil : DatabaseOptionCheck(settings.database)
        {
        case .accepted, nil: break
        case .unchecked(let reason): printError("warning: database.options were not checked: \(reason)")
        case .rejected(let errors):
            for error in errors {
                printError(
                    """
                    \(file): database.options: \(error); `mariadbd --verbose --help` lists the options and their values
                    """
                )
            }
            throw ExitStatus.usageError
        }
        for warning in settings.warnings { printError("warning: \(warning)") }
        print("\(file): ok\n\n\(settings.summary)")
    }
}
