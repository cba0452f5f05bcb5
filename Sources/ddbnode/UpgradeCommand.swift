import AdminClient
import ArgumentParser
import ClusterModel
import Maintenance

struct UpgradeCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "upgrade",
        abstract: "Lead through an upgrade to a newer series of MariaDB.",
        usage: "ddbnode upgrade [finish | revert] [<node>] [<options>]",
        discussion: """
            Run the command before the upgrade, and after each node. It says where the cluster stands, and names your \
            next step. It names the programs and settings that the newer series refuses, takes a backup, verifies the \
            nodes and, once only the master is left, asks whether to switch over. \
            The former master then keeps following, until you run one of these:

              finish  gives up the way back, so that you can upgrade the last node
              revert  verifies the older node, and makes it master again

            The exit code is 1 if a check has failed, or if a node must be repaired first.
            """
    )

    @Argument(
        help: ArgumentHelp(
            "finish or revert, then any node's host:port or data directory (default: this machine's node).",
            valueName: "node"
        )
    )
    var words: [String] = []
    @Flag(name: [.short, .long], help: "Don't ask for confirmation.") var yes: Bool = false
    @Flag(help: "Show where the cluster stands and the plan, and change nothing.") var dryRun: Bool = false
    @Flag(help: "Go on without a base backup and a drill.") var noBackup: Bool = false
    @Option(
        help: ArgumentHelp("The series to prepare for (default: the latest tested one).", valueName: "series"),
        transform: parseSeries
    )
    var to: ServerSeries?
    @Flag(help: "Go on although the newer series refuses some programs or options.") var force: Bool = false
    @Option(
        help: ArgumentHelp("Give up if a step makes no progress for this long (default: 5m).", valueName: "duration"),
        transform: parseSeconds
    )
    var timeout: Int?
    @OptionGroup var cluster: ClusterOptions

    func run() throws {
        let requests: [String: UpgradePlan.Request] = ["finish": .finish, "revert": .revert]
        let actions: [UpgradePlan.Request] = words.compactMap { requests[$0] }
        let nodes: [String] = words.filter { requests[$0] == nil }
        guard actions.count <= 1, nodes.count <= 1, nodes.allSatisfy({ $0.contains(":") || $0.contains("/") }) else {
            throw ValidationError("Give at most one of finish and revert, and one node as host:port or data directory.")
        }
        try cluster.run(at: try nodes.first.map(parseEndpoint)) { client, terminal in
            var upgrade: UpgradeClient = UpgradeClient(client, terminal, timeoutSeconds: timeout ?? 300)
            upgrade.skipsBackup = noBackup
            upgrade.wantedSeries = to
            upgrade.isForced = force
            return try upgrade.run(actions.first ?? .advance, isConfirmed: yes, isDryRun: dryRun)
        }
    }
}

private func parseSeries(_ text: String) throws -> ServerSeries {
    guard let series = ServerSeries(version: text) else { throw ValidationError("must be a series such as 11.8.") }
    return series
}
