import AdminClient
import ArgumentParser
import ClusterModel
import JSONCoding
import NodeConfig

/// Separates the optional node from the words that follow it. No key has a colon or a slash.
private func splitNode(_ words: [String], count: ClosedRange<Int>, usage: String) throws -> (
    node: NodeEndpoint?, words: [String]
) {
    let hasNode: Bool = words.first.map { $0.contains(":") || $0.contains("/") } ?? false
    let rest: [String] = Array(words.dropFirst(hasNode ? 1 : 0))
    guard count.contains(rest.count) else { throw ValidationError(usage) }
    return (hasNode ? try parseEndpoint(words[0]) : nil, rest)
}

struct ConfigCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "config",
        abstract: "Show and change the configuration of all nodes.",
        discussion: """
            A key is one of node.json, such as limits.statementMs, or database.options.<name> for an option of \
            mariadbd. A node's own file, environment and flags override the cluster's value. Identity, addresses, \
            paths and programs are never set this way.
            """,
        subcommands: [Get.self, SetValue.self, Unset.self, Diff.self, History.self]
    )

    private static func wordsHelp(_ rest: String) -> ArgumentHelp {
        ArgumentHelp(
            "Any node's host:port or data directory (default: this machine's node), then \(rest).",
            valueName: "node"
        )
    }

    private static func change(
        _ given: [String: String?],
        at node: NodeEndpoint?,
        _ cluster: ClusterOptions,
        isForced: Bool = false
    ) throws {
        let changes: [String: String?] = ClusterKeys.normalized(given)
        let refusal: String? = changes.sorted { $0.key < $1.key }.lazy.compactMap { key, value in
            key == ClusterKeys.repository && value == nil ? nil : ClusterKeys.refusal(of: key, value: value)
        }.first
        try cluster.run(at: node) { client, terminal in
            if let refusal { throw CommandFailure(refusal, .usage) }
            try ConfigClient(client, terminal).change(changes, isForced: isForced)
            return 0
        }
    }

    struct Get: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "List the cluster's values, or show the value of one key and where it comes from.",
            usage: "ddbnode config get [<node>] [<key>] [<options>]"
        )

        @Argument(help: wordsHelp("the key")) var words: [String] = []
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            let (node, rest) = try splitNode(words, count: 0...1, usage: "Give at most one key.")
            try cluster.run(at: node) { client, terminal in
                guard let key = rest.first.map(ClusterKeys.normalized), key != SettingKey.optionsPath else {
                    try ConfigClient(client, terminal).list(onlyOptions: !rest.isEmpty)
                    return 0
                }
                if let message = ClusterKeys.unknownKeyMessage(key) { throw CommandFailure(message, .usage) }
                try ConfigClient(client, terminal).show(key)
                return 0
            }
        }
    }

    struct SetValue: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "set",
            abstract: "Validate a value on every node, store it in the cluster, and apply it.",
            usage: "ddbnode config set [<node>] <key> <value> [<options>]",
            discussion: """
                A server option takes effect at once if MariaDB allows that, and replaces any earlier SET GLOBAL. The \
                command says if a restart is needed, which ddbnode restart --rolling completes. The key \
                database.options takes a JSON object with several options, and keeps the others. Write -- before a \
                value that begins with a dash.
                """
        )

        @Argument(help: wordsHelp("the key and its value")) var words: [String]
        @Flag(
            help: "Accept a value that mariadbd adjusts or warns about, or that does not fit a node's memory or disk."
        ) var force: Bool = false
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            let (node, rest) = try splitNode(words, count: 2...2, usage: "Give one key and one value.")
            guard rest[0] == SettingKey.optionsPath else {
                return try change([rest[0]: rest[1]], at: node, cluster, isForced: force)
            }
            guard let options = JSON.members(of: Array(rest[1].utf8)), !options.isEmpty else {
                throw ValidationError(#"database.options takes an object such as '{"innodb_buffer_pool_size": "2G"}'."#)
            }
            try change(
                Dictionary(uniqueKeysWithValues: options.map { (ClusterKeys.optionPrefix + $0, $1) }),
                at: node,
                cluster,
                isForced: force
            )
        }
    }

    struct Unset: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Remove the cluster's value, so that each node returns to its own.",
            usage: "ddbnode config unset [<node>] <key> [<options>]"
        )

        @Argument(help: wordsHelp("the key")) var words: [String]
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            let (node, rest) = try splitNode(words, count: 1...1, usage: "Give one key.")
            try change([rest[0]: nil], at: node, cluster)
        }
    }

    struct History: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Show who has changed which key, with its former value.",
            usage: "ddbnode config history [<node>] [<key>] [<options>]"
        )

        @Argument(help: wordsHelp("the key")) var words: [String] = []
        @Option(help: ArgumentHelp("The number of changes to show.", valueName: "count")) var limit: Int = 50
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            let (node, rest) = try splitNode(words, count: 0...1, usage: "Give at most one key.")
            guard limit > 0 else { throw ValidationError("--limit must be at least 1.") }
            try cluster.run(at: node) { client, terminal in
                try ConfigClient(client, terminal).history(of: rest.first.map(ClusterKeys.normalized), limit: limit)
                return 0
            }
        }
    }

    struct Diff: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Show where nodes differ, override the cluster or wait for a restart.",
            discussion:
                """
                The command exits with 0 if all nodes run with the same configuration, and with 1 if it shows anything.
                """
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in try ConfigClient(client, terminal).diff() }
        }
    }
}
