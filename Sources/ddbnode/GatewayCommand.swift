import AdminClient
import ArgumentParser
import ClusterModel
import JSONCoding
import JoinTokens
import Provisioning
import Telemetry

struct GatewayCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "gateway",
        abstract: "Manage the keys and the accounts of gateways, and let one replace a server.",
        discussion: "ddbnode join --gateway sets up a gateway, and ddbnode status lists those that run.",
        subcommands: [Key.self, Revoke.self, Allow.self, TakeOver.self, Dismiss.self]
    )

    struct Allow: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Let local accounts, such as app@localhost, log in through the gateways.",
            usage: "ddbnode gateway allow [<node>] <account> ... [<options>]",
            discussion: """
                The master takes a gateway's address for that of its client. The command copies each account to those \
                addresses, with its password and its privileges. It also works during an import. The exit code is 1 if \
                a copy lacks a privilege.
                """
        )

        @Argument(
            help: ArgumentHelp(
                "The node to connect to (default: this machine's), then the accounts.",
                valueName: "node"
            )
        ) var words: [String]
        @Option(
            help: ArgumentHelp(
                """
                A gateway's address as the master sees it. It can be repeated (default: those of the running gateways).
                """,
                valueName: "ip"
            )
        )
        var address: [String] = []
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            let node: String? = words.first.flatMap {
                !$0.contains("@") && ($0.contains(":") || $0.contains("/")) ? $0 : nil
            }
            let accounts: [String] = words.dropFirst(node == nil ? 0 : 1).map { word in
                word.wholeMatch(of: /(['`])(.*)\1@(['`]?)([^@'`]*)\3/).map { "\($0.2)@\($0.4)" } ?? word
            }
            guard !accounts.isEmpty else { throw ValidationError("Give at least one account.") }
            try cluster.run(at: try node.map(parseEndpoint)) {
                try ImportClient($0, $1).allow(accounts, addresses: address)
            }
        }
    }

    struct TakeOver: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "take-over",
            abstract: "At an import's cutover, take the port and the socket of this machine's MariaDB server.",
            discussion: """
                Run the command as root on the old server's machine, where a gateway runs on another port. It waits \
                for ddbnode import cutover. It then restarts the server on its network address, where that goes on \
                following the cluster, and moves the gateway to 127.0.0.1 and the socket.
                """
        )

        @Option(help: ArgumentHelp("The server's socket (default: that of the mariadb client).", valueName: "path"))
        var socket: String?
        @Option(
            help: ArgumentHelp(
                """
                The address at which the nodes reach the server (default: the one from which this machine reaches the \
                master).
                """,
                valueName: "ip"
            )
        )
        var serverAddress: String?
        @Flag(help: "After ddbnode import revert: give the port and the socket back to the server.") var undo: Bool =
            false
        @Flag(help: "With --undo: do so although the server may lack the cluster's writes.") var force: Bool = false
        @OptionGroup var repetition: RepetitionOption
        @OptionGroup var output: OutputOptions

        func validate() throws { if force, !undo { throw ValidationError("--force goes with --undo.") } }

        func run() throws {
            try output.run { terminal in
                var takeover: ServerTakeover = ServerTakeover(
                    socket: socket ?? GatewayJoiner.defaultSocketPath,
                    terminal
                )
                takeover.serverAddress = serverAddress
                takeover.acceptsNoChange = repetition.ifNeeded
                if undo { try takeover.undo(isForced: force) } else { try takeover.run() }
                return 0
            }
        }
    }

    struct Dismiss: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Stop reporting a gateway that you have retired.",
            usage: "ddbnode gateway dismiss [<node>] (<name> | --all) [<options>]"
        )

        @Argument(
            help: ArgumentHelp(
                "The node to connect to (default: this machine's), then the gateway's name, address or key.",
                valueName: "node"
            )
        )
        var words: [String] = []
        @Flag(help: "Dismiss every missing gateway.") var all: Bool = false
        @OptionGroup var cluster: ClusterOptions

        func validate() throws {
            guard (all ? 0...1 : 1...2).contains(words.count) else {
                throw ValidationError("Give one gateway, as ddbnode status names it, or --all.")
            }
        }

        func run() throws {
            try cluster.run(at: try words.dropLast(all ? 0 : 1).first.map(parseEndpoint)) { client, terminal in
                try AlarmClient(client, terminal).dismissGateways(all ? nil : words.last)
                return 0
            }
        }
    }

    struct Key: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Exchange a token for a key, and print it for a container's secret."
        )

        @Argument(help: "A token of ddbnode token create --gateway, or - to read it from standard input.") var token:
            String
        @OptionGroup var output: OutputOptions

        func run() throws {
            try output.run { terminal in
                let key: String = try GatewayJoiner.fetchKey(JoinCommand.parse(token), terminal).key
                terminal.result([key], json: .object([("key", .text(key))]))
                return 0
            }
        }
    }

    struct Revoke: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Revoke a key, or all keys of a token, and end their sessions.",
            usage: "ddbnode gateway revoke [<node>] <id> [<options>]"
        )

        @Argument(
            help: ArgumentHelp(
                "The node to connect to (default: this machine's), then the ID of a key or of a token.",
                valueName: "node"
            )
        )
        var words: [String]
        @Flag(help: "Revoke the ID although no running gateway and no listed token has it.") var force: Bool = false
        @OptionGroup var cluster: ClusterOptions

        func validate() throws {
            guard (1...2).contains(words.count), let id = words.last, JoinToken.gatewayKeyIDLengths.contains(id.count),
                id.allSatisfy(\.isHexDigit)
            else {
                throw ValidationError(
                    "Give the ID of one key, as in ddbnode status, or of one token, as in ddbnode token list."
                )
            }
        }

        func run() throws {
            try cluster.run(at: try words.dropLast().first.map(parseEndpoint)) { client, terminal in
                try TokenClient(client, terminal).revokeGatewayKey(
                    id: words.last?.lowercased() ?? "",
                    acceptsUnknownID: force
                )
                return 0
            }
        }
    }
}
