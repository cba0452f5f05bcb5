import ArgumentParser
import ClusterModel
import Console
import Glibc
import NodeConfig
import NodeLogging
import NodeRuntime
import SystemIO

/// `ddbnode --role …`: runs a node.
struct DDBNode: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ddbnode",
        abstract: "Turn stock MariaDB servers into one replicated database.",
        usage: """
            ddbnode --role master [<options>]
            ddbnode --role slave --master <host:port> [<options>]
            ddbnode --role witness --master <host:port> [<options>]
            ddbnode check-config <file>
            ddbnode console [<host:port> | <data directory>] [-e <sql>] ...
            ddbnode verify <host:port> [<database>[.<table>]]
            """,
        discussion: """
            EXAMPLES:
              ddbnode --role master                         start a master on port 7001
              ddbnode --role slave --master 127.0.0.1:7001  add a slave on a free port
              ddbnode --role witness --master 127.0.0.1:7001  add a third voter
              ddbnode --config /etc/ddbnode/node.json       read settings from a file
              ddbnode console -e 'SHOW DATABASES'           query the node on port 7001
              ddbnode verify 127.0.0.1:7001                 compare the data of all nodes

            CONFIGURATION:
              Flags override the file, and the file overrides the defaults. A file is
              read only if --config is given. Docs/Configuration.md lists every key;
              see node.json.example for an example.

            DATA:
              A node stores its private MariaDB database, its journal and its state in
              its data directory. The default is ./ddbnode-data/node-<port>; change it
              with --data or with "data" in the file.

            SIGNALS:
              TERM, INT  wait up to shutdown.drainMs for running statements to finish,
                         then stop
              HUP        reload the file and apply the settings that need no restart

            EXIT CODES:
              0  clean shutdown
              1  runtime failure
              2  invalid command line or configuration; nothing was started
              For the exit codes of verify, see ddbnode verify --help.
            """,
        version: "ddbnode \(DDBVersion.text) (\(buildCommit))",
        subcommands: [CheckConfig.self, ConsoleCommand.self, VerifyCommand.self])

    @OptionGroup var node: NodeFlags

    @Option(help: ArgumentHelp("Read the settings from this file.", valueName: "file"))
    var config: String?

    @Flag(help: "Don't open a console, even on a terminal.")
    var noConsole = false

    func run() throws {
        let (file, flags) = (config, node.flags)
        let settings = try loadSettings(file: file, flags: flags)
        let again: @Sendable () -> Result<NodeSettings, ConfigProblems> = { NodeSettings.load(file: file, flags: flags) }
        let wantsConsole = !noConsole && isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1
        if wantsConsole { LogWriter.standardError.shareTerminal { PromptLine.shared.printAbovePrompt($0) } }
        runNode(settings, reload: file == nil ? nil : again, interrupted: { PromptLine.shared.handleInterrupt() }) { place in
            if wantsConsole { openConsole(place) }
        }
    }
}

/// Starts the console of a node that runs in a terminal. It needs its own thread, because it blocks on input.
private func openConsole(_ place: NodeEndpoint) {
    let options = ConsoleOptions(place: place, insideNode: true)
    guard let error = SystemThread.spawn({ _ = runConsole(options) }) else { return }
    LogWriter.standardError.write("ddbnode: cannot start the console: \(String(cString: strerror(error)))\n")
}

/// Loads the settings. If they are invalid, prints all errors to standard error and throws.
func loadSettings(file: String?, flags: CommandLineFlags) throws(ExitStatus) -> NodeSettings {
    switch NodeSettings.load(file: file, flags: flags) {
    case .success(let settings):
        return settings
    case .failure(let problems):
        printError(problems.description)
        throw .usageError
    }
}
