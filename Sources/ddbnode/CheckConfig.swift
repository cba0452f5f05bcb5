import ArgumentParser
import NodeConfig
import NodeRuntime

/// `ddbnode check-config FILE`: says what is wrong with a file, or what it comes to.
struct CheckConfig: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check-config",
        abstract: "Check a configuration file and show the settings it comes to.",
        discussion: """
            Starts no server; the installed mariadbd parses database.options. Problems go to standard error, all at once, with exit code 2. Flags count as they would for the node itself: \
            a file without a role is checked for a slave with --role slave --master host:port.
            """)

    @Argument(help: "The file to check.")
    var file: String

    @OptionGroup var node: NodeFlags

    func run() throws {
        let settings = try loadSettings(file: file, flags: node.flags)
        guard settings.database.unsupportedOptions.isEmpty else {
            for problem in settings.database.unsupportedOptions { printError("\(file): \(problem)") }
            throw ExitStatus.misuse
        }
        switch DatabaseOptionCheck(settings.database) {
        case .accepted: break
        case .unchecked(let reason): printError("warning: database.options were not checked: \(reason)")
        case .rejected(let errors):
            for error in errors { printError("\(file): database.options: \(error); `mariadbd --verbose --help` lists the options and their values") }
            throw ExitStatus.misuse
        }
        for warning in settings.warnings { printError("warning: \(warning)") }
        print("\(file): ok\n\n\(settings.summary)")
    }
}
