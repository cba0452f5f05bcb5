import AdminClient
import ArgumentParser
import ClusterModel

struct RotateCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "rotate",
        abstract: "Replace the cluster's secret or the nodes' certificates, without a restart.",
        subcommands: [ClusterSecret.self, Certificates.self]
    )

    struct ClusterSecret: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "secret",
            abstract: "Give all nodes a new secret, and all connected gateways new keys.",
            discussion:
                """
                Every node must answer. If the command is interrupted, the cluster keeps working, and you can run it \
                again.
                """
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @Option(
            help: ArgumentHelp("A file with the new secret. It is created if it does not exist.", valueName: "file")
        ) var newSecretFile: String?
        @Flag(name: [.short, .long], help: "Don't ask for confirmation on a terminal.") var yes: Bool = false
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in
                try Rotation(client, terminal, isConfirmed: yes).rotateSecret(file: newSecretFile)
                return 0
            }
        }
    }

    struct Certificates: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Give each node a new self-signed certificate, or make it read yours again."
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @Flag(name: [.short, .long], help: "Don't ask for confirmation on a terminal.") var yes: Bool = false
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in
                try Rotation(client, terminal, isConfirmed: yes).rotateCertificates()
                return 0
            }
        }
    }
}
