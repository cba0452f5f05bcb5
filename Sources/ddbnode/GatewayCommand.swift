import AdminClient
import ArgumentParser
import ClusterModel
import JSONCoding
import JoinTokens
import Provisioning
import Telemetry

struct GatewayCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "gateway", abstract: "Fetch and revoke the keys of gateways.",
        discussion: "ddbnode join --gateway sets up a gateway, and ddbnode status lists those that run.", subcommands: [Key.self, Revoke.self])

    struct Key: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Exchange a token for a key, and print it for a container's secret.")

        @Argument(help: "A token of ddbnode token create --gateway, or - to read it from standard input.") var token: String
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
            abstract: "Revoke a key, or all keys of a token, and end their sessions.", usage: "ddbnode gateway revoke [<node>] <id> [<options>]")

        @Argument(help: ArgumentHelp("The node to connect to (default: this machine's), then the ID of a key or of a token.", valueName: "node"))
        var words: [String]
        @Flag(help: "Revoke the ID although no running gateway and no listed token has it.") var force: Bool = false
        @OptionGroup var cluster: ClusterOptions

        func validate() throws {
            guard (1...2).contains(words.count), let id = words.last, JoinToken.gatewayKeyIDLengths.contains(id.count), id.allSatisfy(\.isHexDigit)
            else {
                throw ValidationError("Give the ID of one key, as in ddbnode status, or of one token, as in ddbnode token list.")
            }
        }

        func run() throws {
            try cluster.run(at: try words.dropLast().first.map(parseEndpoint)) { client, terminal in
                try TokenClient(client, terminal).revokeGatewayKey(id: words.last?.lowercased() ?? "", acceptsUnknownID: force)
                return 0
            }
        }
    }
}
