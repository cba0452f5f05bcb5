import AdminClient
import ArgumentParser
import ClusterModel
import Console
import EventLoop
import Glibc
import NodeConfig
import NodeLogging
import NodeRuntime
import Provisioning
import SystemIO

/// `ddbnode --role …`: runs a node.
struct DDBNode: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ddbnode",
        abstract: "Turn stock MariaDB servers into one replicated database.",
        usage: """
            ddbnode <subcommand> [<options>]
            ddbnode --config <file> [<options>]
            ddbnode --role master [<options>]
            ddbnode --role slave --master <host:port> [<options>]
            ddbnode --role witness --master <host:port> [<options>]
            ddbnode --role gateway --master <host:port> [--mysql-listen <host:port>]
            """,
        discussion: """
            EXAMPLES:
              ddbnode demo                                  try three nodes on this machine
              ddbnode init --listen db1:7001                create a production cluster
              ddbnode status                                show the cluster's health
              ddbnode --role master                         start a master on port 7001
              ddbnode --role slave --master 127.0.0.1:7001  add a slave on a free port
              ddbnode --role witness --master 127.0.0.1:7001  add a third voter
              ddbnode --config /etc/ddbnode/node.json       read settings from a file
              ddbnode console -e 'SHOW DATABASES'           query the node on port 7001
              ddbnode verify 127.0.0.1:7001                 compare the data of all nodes

            CONFIGURATION:
              Flags override the environment, which overrides the file, which overrides
              the cluster's values (ddbnode config). A file is read
              only if --config or DDBNODE_CONFIG names one. Every key has a variable,
              such as DDBNODE_MYSQL_MASTER_LISTEN for mysql.masterListen.
              Docs/Configuration.md lists every key; see node.json.example for an example.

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
              A subcommand also exits with 3 if it cannot reach the cluster. The help of
              status, doctor and verify explains their codes.
            """,
        version: "ddbnode \(DDBVersion.text) (\(buildCommit))",
        groupedSubcommands: [
            CommandGroup(
                name: "Setup",
                subcommands: [
                    DemoCommand.self, InitCommand.self, JoinCommand.self, TokenCommand.self, GatewayCommand.self,
                    AlarmsCommand.self,
                    CheckConfig.self,
                ]
            ),
            CommandGroup(
                name: "Backup",
                subcommands: [BackupCommand.self, RestoreCommand.self, RestoreTableCommand.self, LogCommand.self]
            ),
            CommandGroup(name: "Migration", subcommands: [ImportCommand.self, AdoptCommand.self, ExportCommand.self]),
            CommandGroup(
                name: "Inspection",
                subcommands: [
                    StatusCommand.self, TopCommand.self, DoctorCommand.self, HistoryCommand.self, SettingsCommand.self,
                    VerifyCommand.self, ConsoleCommand.self,
                ]
            ),
            CommandGroup(
                name: "Maintenance",
                subcommands: [
                    ConfigCommand.self, RotateCommand.self, SwitchoverCommand.self, VoteCommand.self,
                    RestartCommand.self, UpgradeCommand.self, RebuildCommand.self,
                    RemoveCommand.self, PauseCommand.self, ResumeCommand.self,
                    AcknowledgeCommand.self,
                    PromoteCommand.self,
                ]
            ),
        ]
    )

    @OptionGroup var node: NodeFlags

    @Option(help: ArgumentHelp("Read the settings from this file.", valueName: "file"))
    var config: String?

    @Flag(help: "Don't open a console, even on a terminal.")
    var noConsole = false

    func run() throws {
        ServiceNotifier.claimSocket()
        let environment = EnvironmentVariables.current
        var source: SettingsSource = SettingsSource(
            file: configPath(config),
            flags: node.flags,
            environment: environment
        )
        var own: LoadedSettings = try loadSettings(source)
        let (plan, firstStart): (StartPlan, FirstStart?)
        do throws(CommandFailure) {
            plan = try StartPlan(own.settings)
            own.settings = plan.applied(to: own.settings)
            firstStart = try FirstStart(own.settings, environment)
        } catch {
            printError("ddbnode: \(error.message)")
            throw ExitStatus.subcommandExit(error.code.rawValue)
        }
        source.complete = plan.applied
        let runFirstStart: (@Sendable () -> String?)? = firstStart.map { work in { @Sendable in work.run() } }
        let wantsConsole = !noConsole && isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1
        if wantsConsole { LogWriter.standardError.shareTerminal { PromptLine.shared.printAbovePrompt($0) } }
        let interrupted: @Sendable () -> Bool = { PromptLine.shared.handleInterrupt() }
        runNode(own, source: source, firstStart: runFirstStart, interrupted: interrupted) { place in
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

func configPath(_ flag: String?) -> String? {
    flag ?? ProcessEnvironment.all["DDBNODE_CONFIG"].flatMap { $0.isEmpty ? nil : $0 }
}

/// Loads the settings. If they are invalid, prints all errors to standard error and throws.
func loadSettings(_ source: SettingsSource) throws(ExitStatus) -> LoadedSettings {
    switch source.load() {
    case .success(let settings):
        return settings
    case .failure(let problems):
        printError(problems.description)
        throw .usageError
    }
}
