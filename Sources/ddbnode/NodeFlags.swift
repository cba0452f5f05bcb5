import ArgumentParser
import NodeConfig

/// The flags that override settings. They are parsed later, so that their errors are reported together with the
/// configuration file's.
struct NodeFlags: ParsableArguments {
    @Option(
        help:
            """
            master (accepts writes), slave (replicates from the master), witness (votes but stores no data) or gateway \
            (forwards only).
            """
    )
    var role: String?

    @Option(help: ArgumentHelp("The master's address (for a slave, witness or gateway).", valueName: "host:port"))
    var master: String?

    @Option(
        help: ArgumentHelp("The address for clients and other nodes (default: 127.0.0.1:7001).", valueName: "host:port")
    )
    var listen: String?

    @Option(
        help: ArgumentHelp(
            """
            The address for drivers and the mariadb client, or off (default: 127.0.0.1, the node's port + 100; on a \
            gateway, 3306).
            """,
            valueName: "host:port"
        )
    )
    var mysqlListen: String?

    @Option(
        help: ArgumentHelp(
            "An address for drivers whose sessions always run on the master (default: off).",
            valueName: "host:port"
        )
    )
    var mysqlMasterListen: String?

    @Option(
        help: ArgumentHelp(
            """
            The HTTP address for probes, metrics and the dashboard, or off (default: 127.0.0.1, the node's port + 200).
            """,
            valueName: "host:port"
        )
    )
    var httpListen: String?

    @Option(help: ArgumentHelp("The node's data directory.", valueName: "dir"))
    var data: String?

    @Option(help: ArgumentHelp("The node's ID in the cluster, 1 to 254.", valueName: "n"))
    var id: String?

    @Option(help: ArgumentHelp("The node's site, such as a data center.", valueName: "name"))
    var site: String?

    @Flag(help: "Be a slave that never votes, and that commits never wait for.")
    var noVote: Bool = false

    @Option(
        help: ArgumentHelp(
            "trace, debug, info, notice, warning, error or critical (default: notice).",
            valueName: "level"
        )
    )
    var logLevel: String?

    @Option(help: ArgumentHelp("text or json (default: text).", valueName: "format"))
    var logFormat: String?

    var flags: CommandLineFlags {
        var flags = CommandLineFlags()
        flags.role = role
        flags.masterAddress = master
        flags.listenAddress = listen
        flags.mysqlListenAddress = mysqlListen
        flags.mysqlMasterListenAddress = mysqlMasterListen
        flags.httpListenAddress = httpListen
        flags.dataDirectory = data
        flags.nodeID = id
        flags.site = site
        flags.votes = noVote ? "false" : nil
        flags.logLevel = logLevel
        flags.logFormat = logFormat
        return flags
    }
}
