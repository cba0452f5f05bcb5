import ArgumentParser
import ClusterModel
import Console

/// `ddbnode verify host:port [database[.table]]`: checks that all nodes have the same data.
struct VerifyCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "verify",
        abstract: "Compare every node's tables with the master's, row by row, while the cluster stays online.",
        discussion: """
            Any node can coordinate the check. Results go to standard output, one line per table and node. The summary \
            goes to standard error, as does progress on a terminal. Interrupting this command cancels the verification.

            EXIT CODES:
              0  no differences (non-transactional tables and sequences are skipped)
              1  differences found
              2  invalid command line
              3  no differences found, but a node or table could not be compared
            """
    )

    @Argument(
        help: ArgumentHelp(
            "The node's address, or its data directory, which needs no login (default: this machine's node).",
            valueName: "host:port or directory"
        ),
        transform: parseEndpoint
    )
    var place: NodeEndpoint?

    @Argument(
        help: ArgumentHelp("The database or table to compare (default: everything).", valueName: "database[.table]"),
        transform: readScope
    )
    var scope: VerifyScope?

    @Option(
        help: ArgumentHelp("table, tsv or vertical (default: table on a terminal, else tsv).", valueName: "format"),
        transform: readTextFormat
    )
    var format: OutputFormat?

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
        if (passwordFile == nil) != (user == nil) {
            throw ValidationError("--user and --password-file must be given together.")
        }
    }

    func run() throws {
        var options = VerifyOptions(
            place: place ?? ClusterOptions.accessibleLocalNode,
            scope: scope ?? .all,
            format: format,
            user: user
        )
        if let passwordFile { options.password = try readPassword(from: passwordFile) }
        options.tls = try encryption.makeConsoleTLS()
        throw ExitStatus.subcommandExit(runVerify(options))
    }
}

private func readScope(_ text: String) throws -> VerifyScope {
    guard let scope = VerifyScope(text) else {
        throw ValidationError("must be database or database.table, is \"\(text)\".")
    }
    return scope
}

private func readTextFormat(_ text: String) throws -> OutputFormat {
    guard let format = OutputFormat(rawValue: text), format != .json else {
        throw ValidationError("must be table, tsv or vertical, is \"\(text)\".")
    }
    return format
}
