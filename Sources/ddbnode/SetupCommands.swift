import AdminClient
import ArgumentParser
import BackupRepository
import ClusterModel
import JoinTokens
import Maintenance
import NodeConfig
import Provisioning

/// The options that `init` and `join` share.
struct InstallationOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "This machine's address, at which the other nodes reach it. A gateway has none.",
            valueName: "host:port"
        ),
        transform: parseNodeAddress
    )
    var listen: NodeAddress?

    @Option(
        help: ArgumentHelp(
            "The configuration file to write (default: /etc/<service>/node.json).",
            discussion: "The service is ddbnode. A second role on the machine gets ddbnode-node or ddbnode-gateway.",
            valueName: "file"
        )
    )
    var config: String?
    @Option(
        help: ArgumentHelp(
            "The data directory, which must be empty or just restored (default: /var/lib/<service>).",
            valueName: "dir"
        )
    )
    var data: String?

    @Option(
        help: ArgumentHelp(
            "The address for applications, whose sessions run on the master, or off (default: port 3306, or off beside a gateway).",
            valueName: "host:port"
        )
    )
    var mysqlMasterListen: String?

    @Option(
        help: ArgumentHelp(
            "The address for applications that read on this node, or off (default: the node's port + 100).",
            valueName: "host:port"
        )
    )
    var mysqlListen: String?

    @Option(
        help: ArgumentHelp(
            "The address for probes, metrics and the dashboard, or off (default: the node's port + 200).",
            valueName: "host:port"
        )
    )
    var httpListen: String?

    @Option(
        help: ArgumentHelp(
            "Size the database for this much memory, such as 8G (default: the machine's).",
            valueName: "size"
        ),
        transform: parseSize
    )
    var memory: Int?

    @Option(help: ArgumentHelp("This machine's site, such as a data center (default: default).", valueName: "name"))
    var site: String?

    @Flag(help: "Write the files, but don't start the service.") var noStart: Bool = false
    @Flag(
        help:
            """
            Replace an existing configuration, which is kept with the suffix .old. Data is never replaced. join also \
            goes on if a node is unreachable.
            """
    ) var force: Bool = false
    @OptionGroup var repetition: RepetitionOption
    @OptionGroup var output: OutputOptions

    /// Returns nil if the command has work to do, or is to replace the configuration.
    func earlierSetup(at installation: Installation) -> EarlierSetup? {
        force && !repetition.ifNeeded ? nil : EarlierSetup(at: installation)
    }

    func installation(of role: SystemService.Role) -> Installation {
        var installation = Installation(
            role,
            address: listen ?? GatewaySettings.defaultAddress,
            configPath: config,
            dataPath: data
        )
        installation.mysqlListen = mysqlListen
        installation.mysqlMasterListen = mysqlMasterListen
        installation.httpListen = httpListen
        installation.memoryBytes = memory
        installation.site = site
        installation.startsService = !noStart
        installation.replacesFiles = force
        installation.serverProgram = (try? EnvironmentVariables.current.read("DDBNODE_DATABASE_PROGRAM")).map {
            $0.value.contains("/") ? Installation.absolute($0.value) : $0.value
        }
        return installation
    }
}

private func parseNodeAddress(_ text: String) throws -> NodeAddress {
    guard let address = NodeAddress(text) ?? NodeAddress(text + ":7001"), (1...65_335).contains(address.port),
        !address.isWildcard
    else {
        throw ValidationError("must be a host that other machines can reach, with a port up to 65335, is \"\(text)\".")
    }
    return address
}

private func parseSize(_ text: String) throws -> Int {
    guard let bytes = ByteSize.parse(text) else {
        throw ValidationError("must be a size such as 512M or 8G, is \"\(text)\".")
    }
    return bytes
}

struct InitCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "init",
        abstract: "Create a cluster with this machine as its first node.",
        discussion: """
            The command writes a configuration with accounts, TLS and a new secret, starts the service if systemd runs \
            here, and prints the command with which other machines join. The administrator's account is created at the \
            node's first start.

            With --restore, or in a data directory that ddbnode restore has made, the cluster has the data, accounts, \
            options and settings of a backup, and archives to the same repository again.
            """
    )

    @OptionGroup var options: InstallationOptions
    @Option(help: "The cluster's name (default: ddb, or that of a restored cluster).") var name: String?
    @Option(
        help: ArgumentHelp(
            "The administrator's account (default: admin, unless a restored cluster has one).",
            valueName: "user"
        )
    ) var adminUser: String?

    @Option(
        help: ArgumentHelp("A file with the administrator's password (default: one is generated).", valueName: "file")
    )
    var adminPasswordFile: String?

    @Option(
        help: ArgumentHelp(
            """
            require refuses clients without TLS, and prefer accepts them (default: require, or that of a restored \
            cluster).
            """,
            valueName: "policy"
        )
    )
    var tlsClients: String?

    @Option(
        help: ArgumentHelp("The lifetime of the join token (default: 24h).", valueName: "duration"),
        transform: parseSeconds
    ) var ttl: Int?
    @Flag(help: "Restore the cluster from a backup repository, to its latest moment unless another is given.")
    var restore: Bool = false
    @Flag(help: "Make the restored cluster a staging copy, which never writes to the repository and runs no events.")
    var clone: Bool = false
    @OptionGroup(title: "Restoring") var repository: RepositoryOptions
    @OptionGroup(title: "Restoring") var moment: TargetOptions
    @OptionGroup(title: "Restoring") var start: BaseOption

    func validate() throws {
        guard options.listen != nil else { throw ValidationError("Missing expected argument '--listen <host:port>'") }
        guard ["require", "prefer", nil].contains(tlsClients) else {
            throw ValidationError("--tls-clients must be require or prefer.")
        }
        guard restore || !repository.isGiven && !moment.isGiven && start.base == nil else {
            throw ValidationError("A repository and a moment go with --restore.")
        }
        guard let adminUser else { return }
        let isPlain =
            (1...64).contains(adminUser.count)
            && adminUser.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-.".contains($0)) }
        guard isPlain, !["root", "mysql", "PUBLIC"].contains(adminUser), !adminUser.hasPrefix("ddbnode") else {
            throw ValidationError(
                """
                --admin-user must consist of letters, digits, _, - or ., and must not be root, mysql or begin with \
                ddbnode.
                """
            )
        }
    }

    func run() throws {
        let password: String? = try adminPasswordFile.map(readPassword)
        var restoration: Restoration = try repository.restoration(needsRepository: restore)
        restoration.isClone = clone
        try options.output.run { terminal in
            let installation: Installation = options.installation(of: .node)
            if let earlier = options.earlierSetup(at: installation) {
                try earlier.report(cluster: name, isAccepted: options.repetition.ifNeeded, terminal)
                return 0
            }
            if restore { restoration.request = moment.request(base: start.base, terminal) }
            var founder = ClusterFounder(installation, restoration)
            founder.clusterName = name
            founder.administrator = adminUser
            founder.password = password
            founder.clientEncryption = tlsClients.flatMap(ClientEncryption.init)
            founder.tokenLifetimeSeconds = ttl ?? JoinToken.defaultLifetimeSeconds
            try founder.run(terminal)
            return 0
        }
    }
}

struct JoinCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "join",
        abstract: "Add this machine to a cluster.",
        discussion: """
            The command exchanges the token for the cluster's secret and settings, writes a configuration, and starts \
            the service if systemd runs here. It then waits until the node has all data and votes. ddbnode init and \
            ddbnode token create print a token.
            """
    )

    @Argument(help: "The join token, or - to read it from standard input.") var token: String
    @OptionGroup var options: InstallationOptions
    @Flag(help: "Join as a witness, which votes but stores no data.") var witness: Bool = false
    @Flag(help: "Join as a slave that never votes, and that commits never wait for.") var noVote: Bool = false
    @Flag(help: "Set up a gateway, which serves this machine's application on 127.0.0.1:3306 (--mysql-listen).")
    var gateway: Bool = false
    @Option(
        help: ArgumentHelp(
            "A gateway's Unix socket, or off (default for root: that of the mariadb client).",
            valueName: "path"
        )
    )
    var mysqlSocket: String?

    func validate() throws {
        if noVote, witness || gateway { throw ValidationError("--no-vote does not go with --witness or --gateway.") }
        guard gateway else {
            if mysqlSocket != nil { throw ValidationError("--mysql-socket goes with --gateway.") }
            if options.listen == nil {
                throw ValidationError("Missing expected argument '--listen <host:port>', or --gateway for a gateway")
            }
            return
        }
        guard !witness, options.listen == nil, options.mysqlMasterListen == nil, options.memory == nil,
            options.site == nil
        else {
            throw ValidationError(
                "--witness, --listen, --mysql-master-listen, --memory and --site do not go with --gateway."
            )
        }
    }

    func run() throws {
        try options.output.run { terminal in
            var installation: Installation = options.installation(of: gateway ? .gateway : .node)
            installation.isWitness = witness
            installation.votes = !noVote
            if let earlier = options.earlierSetup(at: installation) {
                // A script that repeats the command need not have a token any more.
                let cluster: String? = (try? Self.parse(token))?.clusterName
                try earlier.report(cluster: cluster, isAccepted: options.repetition.ifNeeded, terminal)
                return 0
            }
            let token: JoinToken = try Self.parse(token)
            if gateway {
                try GatewayJoiner(installation, token: token, socket: mysqlSocket).run(terminal)
            } else if token.isForGateways {
                throw CommandFailure("this token admits only gateways; give --gateway instead of --listen", .usage)
            } else {
                try ClusterJoiner(installation, token: token).run(terminal)
            }
            return 0
        }
    }

    static func parse(_ token: String) throws(CommandFailure) -> JoinToken {
        do throws(JoinToken.ParseError) {
            return try JoinToken((token == "-" ? readLine() ?? "" : token).filter { !$0.isWhitespace })
        } catch {
            switch error {
            case .notAToken:
                throw CommandFailure(
                    "that is not a join token; ddbnode token create prints one on a node of the cluster",
                    .usage
                )
            case .damaged: throw CommandFailure("the token is incomplete or mistyped; copy it again", .usage)
            case .laterFormat:
                throw CommandFailure(
                    "incompatible version: the token comes from a later release; install the cluster's release"
                )
            }
        }
    }
}

struct TokenCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "token",
        abstract: "Create, list and revoke join tokens.",
        subcommands: [Create.self, List.self, Revoke.self]
    )

    struct Create: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Create a token, and print the join command.",
            discussion:
                """
                Any number of machines can join with the token until it expires. They fetch the secret from the node \
                that issued it.
                """
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @Option(
            help: ArgumentHelp("The token's lifetime (default: 24h).", valueName: "duration"),
            transform: parseSeconds
        ) var ttl: Int?
        @Flag(help: "Create a token that admits only gateways, and does not yield the secret.") var gateway: Bool =
            false
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in
                try TokenClient(client, terminal).create(
                    lifetimeSeconds: ttl ?? JoinToken.defaultLifetimeSeconds,
                    isForGateways: gateway
                )
                return 0
            }
        }
    }

    struct List: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(abstract: "List the tokens of all nodes.")

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in
                try TokenClient(client, terminal).list()
                return 0
            }
        }
    }

    struct Revoke: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Revoke a token.",
            usage: "ddbnode token revoke [<node>] <token> [<options>]"
        )

        @Argument(
            help: ArgumentHelp(
                "The node to connect to (default: this machine's), then the token or its ID.",
                valueName: "node"
            )
        )
        var words: [String]
        @OptionGroup var cluster: ClusterOptions

        func validate() throws { if !(1...2).contains(words.count) { throw ValidationError("Give one token or ID.") } }

        func run() throws {
            let node = try words.dropLast().first.map(parseEndpoint)
            let token = words.last ?? ""
            try cluster.run(at: node) { client, terminal in
                try TokenClient(client, terminal).revoke(id: (try? JoinToken(token).id) ?? token)
                return 0
            }
        }
    }
}

struct DemoCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "demo",
        abstract: "Run three nodes and a gateway on this machine until Ctrl-C.",
        discussion:
            """
            The nodes listen on loopback and ask for no password. A node that you kill starts again after five seconds.
            """
    )

    @Option(
        help:
            """
            The first node's port. The others use the next two, SQL uses those + 100, HTTP those + 200, and the \
            gateway this + 99.
            """
    )
    var port: UInt16 = 7001
    @Option(
        help: ArgumentHelp(
            "Keep the data in this directory (default: a temporary one, which is deleted).",
            valueName: "dir"
        )
    ) var data: String?

    func validate() throws { if !(1...65_333).contains(port) { throw ValidationError("--port must be 1 to 65333.") } }

    func run() throws {
        try runReporting(to: Terminal(printsJSON: false)) { terminal in
            try DemoCluster(firstPort: port, directory: data, terminal).run()
            return 0
        }
    }
}
