import AdminClient
import ArgumentParser
import ClusterModel
import NodeConfig

/// Separates the optional node from the words that follow it. No key has a colon or a slash.
private func splitNode(_ words: [String], count: ClosedRange<Int>, usage: String) throws -> (node: NodeEndpoint?, words: [String]) {
    let hasNode: Bool = words.first.map { $0.contains(":") || $0.contains("/") } ?? false
    let rest: [String] = Array(words.dropFirst(hasNode ? 1 : 0))
    guard count.contains(rest.count) else { throw ValidationError(usage) }
    return (hasNode ? try parseEndpoint(words[0]) : nil, rest)
}

struct ConfigCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "config", abstract: "Show and change the configuration of all nodes.",
        discussion: """
            A key is one of node.json, such as limits.statementMs, or database.options.<name> for an option of mariadbd. A node's own file, \
            environment and flags override the cluster's value. Identity, addresses, paths and programs are never set this way.
            """, subcommands: [Get.self, SetValue.self, Unset.self, Diff.self])

    private static func wordsHelp(_ rest: String) -> ArgumentHelp {
        ArgumentHelp("Any node's host:port or data directory (default: this machine's node), then \(rest).", valueName: "node")
    }

    private static func change(_ changes: [String: String?], at node: NodeEndpoint?, _ cluster: ClusterOptions) throws {
        let refusal: String? = changes.sorted { $0.key < $1.key }.lazy.compactMap { key, value in
            key == ClusterKeys.repository && value == nil ? nil : ClusterKeys.refusal(of: key, value: value)
        }.first
        try cluster.run(at: node) { client, terminal in
            if let refusal { throw CommandFailure(refusal, .usage) }
            try ConfigClient(client, terminal).change(changes)
            return 0
        }
    }

    struct Get: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "List the cluster's values, or show the value of one key.", usage: "ddbnode config get [<node>] [<key>] [<options>]")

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
            commandName: "set", abstract: "Validate a value on every node, store it in the cluster, and apply it.",
            usage: "ddbnode config set [<node>] <key> <value> [<options>]",
            discussion: """
                The command says if a restart is needed, which ddbnode restart --rolling completes. The key database.options takes a JSON \
                object with several options, and keeps the others. Write -- before a value that begins with a dash.
                """)

        @Argument(help: wordsHelp("the key and its value")) var words: [String]
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            let (node, rest) = try splitNode(words, count: 2...2, usage: "Give one key and one value.")
            guard rest[0] == SettingKey.optionsPath else { return try change([ClusterKeys.normalized(rest[0]): rest[1]], at: node, cluster) }
            guard let options = FlatJSON.members(of: Array(rest[1].utf8)), !options.isEmpty else {
                throw ValidationError(#"database.options takes an object such as '{"innodb_buffer_pool_size": "2G"}'."#)
            }
            let changes: [(String, String?)] = options.map { (ClusterKeys.normalized(ClusterKeys.optionPrefix + $0), $1) }
            try change(Dictionary(changes) { first, _ in first }, at: node, cluster)
        }
    }

    struct Unset: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Remove the cluster's value, so that each node returns to its own.", usage: "ddbnode config unset [<node>] <key> [<options>]")

        @Argument(help: wordsHelp("the key")) var words: [String]
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            let (node, rest) = try splitNode(words, count: 1...1, usage: "Give one key.")
            try change([ClusterKeys.normalized(rest[0]): nil], at: node, cluster)
        }
    }

    struct Diff: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Show where nodes differ, override the cluster or wait for a restart.",
            discussion: "The command exits with 0 if all nodes run with the same configuration, and with 1 if it shows anything.")

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @OptionGroup var cluster: ClusterOptions

        func run() throws { try cluster.run(at: node) { client, terminal in try ConfigClient(client, terminal).diff() } }
    }
}
