import AdminClient
import ArgumentParser
import ClusterModel
import Maintenance
import Telemetry

/// The arguments of the subcommands that change the cluster.
struct OperationOptions: ParsableArguments {
    @Argument(
        help: ArgumentHelp(
            """
            The node to connect to, as host:port or a data directory (default: this machine's node), then the ID of \
            the node to act on.
            """,
            valueName: "node"
        )
    )
    var nodes: [String] = []

    @Flag(name: [.short, .long], help: "Don't ask for confirmation.") var yes: Bool = false
    @Flag(help: "Show the plan, and change nothing.") var dryRun: Bool = false
    @Option(
        help: ArgumentHelp("Give up if a step makes no progress for this long (default: 5m).", valueName: "duration"),
        transform: parseSeconds
    )
    var timeout: Int?
    @OptionGroup var cluster: ClusterOptions

    private var endpoint: String? { nodes.first.flatMap { $0.contains(":") || $0.contains("/") ? $0 : nil } }
    /// The last word of `ddbnode vote`.
    var switchWord: String? { nodes.count > 1 ? nodes.last.flatMap { ["on", "off"].contains($0) ? $0 : nil } : nil }
    /// An ID, or a member's address or host name.
    var target: String? { nodes.dropFirst(endpoint == nil ? 0 : 1).first }

    func validate() throws {
        guard nodes.count - (switchWord == nil ? 0 : 1) <= (endpoint == nil ? 1 : 2) else {
            throw ValidationError("Give one node to connect to, and at most one to act on.")
        }
        do { _ = try endpoint.map(parseEndpoint) } catch { throw ValidationError("<node> \(error)") }
    }

    /// - Parameter request: receives the ID of the named node, and that of the node that the command is connected to.
    func run(
        target named: String? = nil,
        takesSwitch: Bool = false,
        cutsWork: Bool = false,
        _ request: (_ target: Int?, _ connected: Int) -> OperationPlan.Request
    ) throws {
        if let switchWord, !takesSwitch { throw ValidationError("Unexpected argument '\(switchWord)'") }
        try cluster.run(at: try endpoint.map(parseEndpoint)) { client, terminal in
            var runner = OperationRunner(client, terminal, timeoutSeconds: timeout ?? 300)
            runner.cutsWork = cutsWork
            try runner.run(isConfirmed: yes, isDryRun: dryRun) { (overview) throws(CommandFailure) in
                guard let name = named ?? target else { return request(nil, overview.reportedBy) }
                let matches: [Int] = Int(name).map { [$0] } ?? overview.memberIDs(named: name)
                guard let id = matches.first, matches.count == 1 else {
                    let subject: String = matches.isEmpty ? "no node has the address" : "several nodes are on the host"
                    throw CommandFailure("\(subject) \(name); ddbnode status lists the nodes and their IDs")
                }
                return request(id, overview.reportedBy)
            }
            return 0
        }
    }
}

struct SwitchoverCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "switchover",
        abstract: "Make another node the master, without losing a write.",
        usage: "ddbnode switchover [<node>] [--to <id> | --site <name>] [<options>]",
        discussion: "With --site, the preferred site follows, and a site without a voter gets the votes first."
    )

    @Option(help: ArgumentHelp("The new master's ID or host name (default: the most advanced slave).", valueName: "id"))
    var to: String?
    @Option(help: ArgumentHelp("Move the master to this site.", valueName: "name")) var site: String?
    @Flag(help: "Don't wait for running events and dumps, which the switchover then cuts.") var force: Bool = false
    @OptionGroup var operation: OperationOptions

    func validate() throws {
        if [to, site, operation.target].count(where: { $0 != nil }) > 1 {
            throw ValidationError("Name the new master only once.")
        }
    }
    func run() throws {
        try operation.run(target: to, cutsWork: force) { target, _ in
            site.map { .switchoverToSite($0) } ?? .switchover(to: target)
        }
    }
}

struct PromoteCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "promote",
        abstract: "Make a node the master after the master has failed.",
        usage: "ddbnode promote [<node>] [<id>] [<options>]",
        discussion:
            """
            Without an ID, the command promotes the node that it connects to. It refuses if acknowledged writes could \
            be lost.
            """
    )

    @Flag(help: "Promote the node even if acknowledged writes may be lost.") var force: Bool = false
    @Flag(help: "With --force: declare the unreachable nodes lost, so that they give way whenever they return.")
    var siteLost: Bool = false
    @OptionGroup var operation: OperationOptions

    func validate() throws { if siteLost, !force { throw ValidationError("--site-lost goes with --force.") } }

    func run() throws { try operation.run { .promote($0 ?? $1, force: force, isSiteLost: siteLost) } }
}

struct VoteCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "vote",
        abstract: "Give a slave a vote, or take it away.",
        usage: "ddbnode vote [<node>] <id> on|off [<options>]",
        discussion: "Commits never wait for a slave without a vote, and it is never elected."
    )

    @OptionGroup var operation: OperationOptions

    func validate() throws {
        if operation.target == nil || operation.switchWord == nil {
            throw ValidationError("Give a node's ID, and on or off.")
        }
    }

    func run() throws { try operation.run(takesSwitch: true) { .setVote($0 ?? $1, operation.switchWord == "on") } }
}

struct PauseCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "pause",
        abstract: "Pause automatic failover on all nodes.",
        usage: "ddbnode pause [<node>] [<options>]"
    )

    @OptionGroup var operation: OperationOptions

    func validate() throws {
        if operation.target != nil { throw ValidationError("A pause applies to all nodes, so it takes no ID.") }
    }
    func run() throws { try operation.run { _, _ in .pause } }
}

struct ResumeCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "resume",
        abstract: "Resume automatic failover on all nodes.",
        usage: "ddbnode resume [<node>] [<options>]"
    )

    @OptionGroup var operation: OperationOptions

    func validate() throws {
        if operation.target != nil { throw ValidationError("A pause applies to all nodes, so it takes no ID.") }
    }
    func run() throws { try operation.run { _, _ in .resume } }
}

struct AcknowledgeCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "acknowledge",
        abstract: "Clear the report that acknowledged writes were cut off.",
        usage: "ddbnode acknowledge [<node>] [<options>]",
        discussion:
            """
            The cluster is not healthy until an operator has run this. Recover what you need from the cut-off \
            directories first.
            """
    )

    @OptionGroup var operation: OperationOptions

    func validate() throws {
        if operation.target != nil { throw ValidationError("The command applies to all nodes, so it takes no ID.") }
    }
    func run() throws { try operation.run { _, _ in .acknowledge } }
}

struct RemoveCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "remove",
        abstract: "Remove a node from the cluster permanently.",
        usage: "ddbnode remove [<node>] <id> [<options>]",
        discussion:
            """
            The node may be down. If it is the master, the command switches over first. The node's files stay on its \
            machine.
            """
    )

    @OptionGroup var operation: OperationOptions

    func validate() throws {
        if operation.target == nil {
            throw ValidationError("Give the ID of the node to remove; ddbnode status lists them.")
        }
    }
    func run() throws { try operation.run { .remove($0 ?? $1) } }
}

struct RebuildCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "rebuild",
        abstract: "Replace a slave's database with a snapshot of another node.",
        usage: "ddbnode rebuild [<node>] [<id>] [<options>]",
        discussion:
            """
            Without an ID, the command rebuilds the node that it connects to. Interrupting the command does not stop \
            the rebuild.
            """
    )

    @OptionGroup var operation: OperationOptions

    func run() throws { try operation.run { .rebuild($0 ?? $1) } }
}

struct RestartCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "restart",
        abstract: "Restart one node, or all nodes in turn.",
        usage: "ddbnode restart [<node>] [<id> | --rolling] [<options>]",
        discussion: """
            A node restarts with the binary and configuration that are installed on its machine. A master switches \
            over first. Without an ID, the command restarts the node that it connects to.
            """
    )

    @Flag(help: "Restart every node, one at a time, and the master last.") var rolling: Bool = false
    @OptionGroup var operation: OperationOptions

    func validate() throws {
        if rolling, operation.target != nil {
            throw ValidationError("--rolling restarts all nodes, so it takes no ID.")
        }
    }
    func run() throws { try operation.run { rolling ? .rollingRestart : .restart($0 ?? $1) } }
}
