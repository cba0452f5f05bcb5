import AdminClient
import ArgumentParser
import ClusterModel
import Console
import Glibc
import NodeConfig
import Provisioning
import SystemIO

/// The options of every subcommand that prints a result.
struct OutputOptions: ParsableArguments {
    @Flag(help: "Print the result as one JSON object.")
    var json: Bool = false

    /// Runs a subcommand, and exits with the code that it returns or with that of its failure.
    func run(_ body: (Terminal) throws -> Int32) throws -> Never {
        try runReporting(to: Terminal(printsJSON: json), body)
    }
}

/// The flag of the subcommands that set something up once.
struct RepetitionOption: ParsableArguments {
    @Flag(help: "Exit with 0 if this work is done already. With --json, the field changed says whether it was not.")
    var ifNeeded: Bool = false
}

func runReporting(to terminal: Terminal, _ body: (Terminal) throws -> Int32) throws -> Never {
    do {
        throw ExitStatus.subcommandExit(try body(terminal))
    } catch let failure as CommandFailure {
        terminal.report(failure)
        throw ExitStatus.subcommandExit(failure.code.rawValue)
    }
}

/// The options with which a subcommand logs in to a running cluster.
struct ClusterOptions: ParsableArguments {
    static var nodeHelp: ArgumentHelp {
        ArgumentHelp(
            "Any node's host:port, or its data directory (default: this machine's node, else 127.0.0.1:7001).",
            valueName: "node"
        )
    }

    @OptionGroup var output: OutputOptions

    @Option(help: "The MariaDB account to log in as, if the node requires authentication.")
    var user: String?

    @Option(
        help: ArgumentHelp(
            "A file that contains the account's password. Without it, the command asks for the password.",
            valueName: "file"
        )
    )
    var passwordFile: String?

    @OptionGroup var encryption: TLSOptions

    func validate() throws {
        if passwordFile != nil, user == nil { throw ValidationError("--password-file requires --user.") }
        if user != nil, passwordFile == nil, isatty(STDIN_FILENO) != 1 {
            throw ValidationError("--user requires --password-file without a terminal.")
        }
    }

    func run(at endpoint: NodeEndpoint?, _ body: (ClusterClient, Terminal) throws -> Int32) throws -> Never {
        let login = try user.map { ($0, try password(from: passwordFile, for: $0)) }
        let client = Self.client(at: endpoint, login: login, tls: try encryption.makeConsoleTLS())
        try output.run { try body(client, $0) }
    }

    static func client(at endpoint: NodeEndpoint?, login: (String, String)?, tls: ConsoleTLS?) -> ClusterClient {
        var access = NodeAccess(endpoint ?? localNode, tls: tls)
        access.login = login
        return ClusterClient(access)
    }

    static let defaultNode: NodeEndpoint = .address(NodeAddress(host: "127.0.0.1", port: 7001))

    /// The default of `ddbnode console`, which a user without access to the data directory reaches by its port.
    static var accessibleLocalNode: NodeEndpoint {
        guard case .dataDirectory(let path) = localNode, access(path + "/" + NodeEndpoint.socketName, W_OK) == 0 else {
            return defaultNode
        }
        return .dataDirectory(path)
    }

    /// The node that the environment or the installed configuration describes.
    private static var localNode: NodeEndpoint {
        let environment = EnvironmentVariables.current
        if let data = try? environment.read("DDBNODE_DATA") { return .dataDirectory(data.value) }
        let file = configPath(nil) ?? SystemService.localConfigPath
        guard FileIO.exists(file) else { return defaultNode }
        let configured: String? = SettingsSource(file: file).loadValidParts().dataDirectory
        return .dataDirectory(configured ?? SystemService.serving(.node).defaultDataPath)
    }
}

/// Reads a password from a file, or else asks for it on a terminal. Without either, it is empty.
func password(from file: String?, for account: String) throws -> String {
    if let file { return try readPassword(from: file) }
    return isatty(STDIN_FILENO) == 1 ? getpass("Password for \(account): ").map { String(cString: $0) } ?? "" : ""
}

/// Parses a duration such as `90s`, `30m`, `24h` or `7d` into seconds.
func parseSeconds(_ text: String) throws -> Int {
    let unit = text.last.flatMap { ["s": 1, "m": 60, "h": 3600, "d": 86_400][$0] }
    guard let number = Int(unit == nil ? text : String(text.dropLast())),
        (1...30 * 86_400 / (unit ?? 1)).contains(number)
    else {
        throw ValidationError("must be a duration from 1s to 30d, such as 90s, 30m or 24h, is \"\(text)\".")
    }
    return number * (unit ?? 1)
}
