import AdminClient
import ArgumentParser
import ClusterModel
import NodeLogging

struct StatusCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "status",
        abstract: "Show the cluster's health and every node's state.",
        discussion: """
            On a gateway's machine, the command shows that gateway's state.

            EXIT CODES:
              0  healthy
              1  degraded: writes work, but a node has a problem or none may fail
              2  invalid command line or login
              3  writes are unavailable, or the node cannot be reached
            """
    )

    @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
    @OptionGroup var cluster: ClusterOptions

    func run() throws { try cluster.run(at: node) { try ClusterReports($0, $1).status() } }
}

struct SettingsCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "settings",
        abstract: "List the global variables that are set for the whole cluster.",
        discussion: "The statement SET GLOBAL adds or changes a setting on all nodes, and the value DEFAULT removes it."
    )

    @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
    @OptionGroup var cluster: ClusterOptions

    func run() throws {
        try cluster.run(at: node) { client, terminal in
            try ClusterReports(client, terminal).settings()
            return 0
        }
    }
}

struct HistoryCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "history",
        abstract: "List the recent events of all nodes, oldest first."
    )

    @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
    @Option(help: ArgumentHelp("Show at most this many of the latest events.", valueName: "n")) var limit: UInt16 = 50
    @OptionGroup var cluster: ClusterOptions

    func run() throws {
        try cluster.run(at: node) { client, terminal in
            try ClusterReports(client, terminal).history(limit: Int(limit))
            return 0
        }
    }
}

struct TopCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "top",
        abstract: "Show what runs and waits now, or where the time of a period went.",
        discussion: """
            Without --since, the command shows each running statement, what it waits for, and who blocks it. On a \
            terminal it repeats that until you press Ctrl-C. With --since, it shows the most expensive statements of \
            that period, with the causes of their time and their plans. The history covers seven days.
            """
    )

    @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
    @Option(
        help: ArgumentHelp("Begin at this time, or this long ago, such as 2h.", valueName: "time"),
        transform: parseMomentOrAge
    ) var since: Moment?
    @Option(
        help: ArgumentHelp("End at this time, or this long ago (default: now).", valueName: "time"),
        transform: parseMomentOrAge
    ) var until: Moment?
    @OptionGroup var cluster: ClusterOptions

    func run() throws {
        guard until == nil || since != nil else { throw ValidationError("--until needs --since.") }
        let end: Moment = until ?? Moment(seconds: Moment.now.seconds + 1)
        guard since.map({ $0 < end }) != false else {
            throw ValidationError("--since must be before --until, and in the past.")
        }
        try cluster.run(at: node) { client, terminal in
            if let since {
                try TopClient(client, terminal).showPeriod(since: since, until: end)
            } else {
                try TopClient(client, terminal).showPresent(at: node)
            }
            return 0
        }
    }
}

struct DoctorCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Report conditions that will cause trouble later, each with its fix.",
        discussion: """
            The command checks tables, settings, versions, memory, disks, clocks and certificates on every node. It \
            changes nothing. It exits with code 0 if it finds no problem, and with 1 if it finds one.
            """
    )

    @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
    @Flag(help: "Also write a support bundle, which has no secrets and no rows.") var report: Bool = false
    @Option(
        name: [.customShort("o"), .customLong("output")],
        help: ArgumentHelp("Write the bundle to this file.", valueName: "file")
    )
    var reportPath: String?
    @OptionGroup var cluster: ClusterOptions

    func run() throws {
        try cluster.run(at: node) {
            try Doctor($0, $1).run(reportPath: reportPath ?? (report ? Doctor.defaultReportPath : nil))
        }
    }
}
