import AdminClient
import ArgumentParser
import ClusterModel
import NodeConfig

extension AlarmReceiver.Format: ExpressibleByArgument {}

struct AlarmsCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "alarms",
        abstract: "Send the cluster's problems to a chat or a phone.",
        subcommands: [Status.self, Enable.self, Test.self, Disable.self],
        defaultSubcommand: Status.self
    )

    struct Status: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Show the hosts that get the alarms and the heartbeat."
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in
                try AlarmClient(client, terminal).show()
                return 0
            }
        }
    }

    struct Enable: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Test a webhook from every node and gateway, and give it to the cluster.",
            discussion: """
                An address is a URL, or the path of a file that contains one. A file keeps it out of the process list \
                and the shell's history. The command replaces both addresses.
                """
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @Option(help: ArgumentHelp("The address that gets each alarm as a POST request.", valueName: "address"))
        var webhook: String
        @Option(help: "The form of an alarm. Mattermost and Discord accept slack too.")
        var format: AlarmReceiver.Format = .json
        @Option(help: ArgumentHelp("The address that the master requests every minute.", valueName: "address"))
        var heartbeat: String?
        @Flag(help: "Store the addresses although a test fails.") var force: Bool = false
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            let receiver: AlarmReceiver = AlarmReceiver(
                webhook: try url(webhook, of: "--webhook"),
                format: format,
                heartbeat: try heartbeat.map { try url($0, of: "--heartbeat") }
            )
            try cluster.run(at: node) { client, terminal in
                try AlarmClient(client, terminal).enable(receiver, isForced: force)
                return 0
            }
        }

        private func url(_ address: String, of option: String) throws -> String {
            var text: String = address
            if !address.contains("://") {
                do throws(SecretFile.Refusal) {
                    let contents: String = String(
                        decoding: try SecretFile.read(address, readers: .anyone).bytes,
                        as: UTF8.self
                    )
                    text = contents.split(whereSeparator: \.isWhitespace).joined(separator: " ")
                } catch {
                    throw ValidationError("\(option) is no URL, and \(error)")
                }
            }
            guard AlarmReceiver.host(of: text) != nil else {
                throw ValidationError("\(option) must be one http:// or https:// URL of up to 1,500 ASCII characters.")
            }
            return text
        }
    }

    struct Test: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Send a test alarm from every node and gateway.",
            discussion: "The test goes to the webhook and to events.command. The exit code is 1 if one fails."
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @OptionGroup var cluster: ClusterOptions

        func run() throws { try cluster.run(at: node) { try AlarmClient($0, $1).test() } }
    }

    struct Disable: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Remove the webhook and the heartbeat."
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in
                try AlarmClient(client, terminal).disable()
                return 0
            }
        }
    }
}
