import ArgumentParser
import ClusterModel
import Console
import NodeConfig

/// `ddbnode console [host:port]`: runs SQL on a node, interactively or from a script.
struct ConsoleCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "console",
        abstract: "Run SQL statements on a node.",
        discussion: """
            Without -e, statements are read from the terminal, or from standard input if it is a pipe or a file. \
            With -e, a pipe or a file, execution stops at the first error unless --force is given. \
            Exits with code 1 if a statement failed or the node is unreachable.
            """
    )

    @Argument(
        help: ArgumentHelp(
            """
            The node's address or data directory (default: this machine's node, else 127.0.0.1:7001). A directory \
            needs no login for the node's user or root.
            """,
            valueName: "host:port or directory"
        ),
        transform: parseEndpoint
    )
    var place: NodeEndpoint?

    @Option(
        name: .customShort("e"),
        parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Run this SQL and exit. Can be repeated.", valueName: "sql")
    )
    var statements: [String] = []

    @Option(
        help: ArgumentHelp(
            "table, tsv, json or vertical (default: table on a terminal, else tsv).",
            valueName: "format"
        ),
        transform: readFormat
    )
    var format: OutputFormat?

    @Option(help: ArgumentHelp("The default database.", valueName: "name"))
    var database: String?

    @Flag(help: "Continue after a failed statement. The exit code is still 1.")
    var force = false

    @Flag(help: "Connect to the master, whichever node is given. Use this to load dumps, which a slave rejects.")
    var onMaster = false

    @Option(help: "The MariaDB account to log in as, if the node requires authentication.")
    var user: String?

    @Option(
        help: ArgumentHelp(
            "A file that contains the account's password. It must be accessible only to its owner.",
            valueName: "file"
        )
    )
    var passwordFile: String?

    @OptionGroup var encryption: TLSOptions

    func validate() throws {
        if passwordFile != nil, user == nil { throw ValidationError("--password-file requires --user.") }
    }

    func run() throws {
        let tls: ConsoleTLS? = try encryption.makeConsoleTLS()
        // Credentials are for the node's port. The data directory would make their user an operator.
        let fallback: NodeEndpoint =
            user == nil && tls == nil ? ClusterOptions.accessibleLocalNode : ClusterOptions.defaultNode
        var options = ConsoleOptions(place: place ?? fallback)
        options.statements = statements
        options.format = format
        options.database = database
        options.continuesAfterError = force
        options.connectsToMaster = onMaster
        options.user = user
        options.password = try passwordFile.map(readPassword)
        options.tls = tls
        throw ExitStatus.subcommandExit(runConsole(options))
    }
}

func parseEndpoint(_ text: String) throws -> NodeEndpoint {
    guard let place = NodeEndpoint(text) else {
        throw ValidationError(
            "must be host:port or the path of the node's data directory (containing a slash), is \"\(text)\"."
        )
    }
    return place
}

private func readFormat(_ text: String) throws -> OutputFormat {
    guard let format = OutputFormat(rawValue: text) else {
        throw ValidationError("must be table, tsv, json or vertical, is \"\(text)\".")
    }
    return format
}

func readPassword(from path: String) throws -> String {
    do throws(SecretFile.Refusal) {
        let secret = try SecretFile.read(path)
        guard let password = String(validating: secret.bytes, as: UTF8.self) else {
            throw SecretFile.Refusal(description: "\(path) is not UTF-8")
        }
        return password
    } catch {
        printError("--password-file: \(error)")
        throw ExitStatus.usageError
    }
}
