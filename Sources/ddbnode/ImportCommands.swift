import AdminAPI
import AdminClient
import ArgumentParser
import ClusterConfig
import ClusterModel
import Import
import NodeConfig
import Provisioning
import SystemIO

/// The arguments of every `import` subcommand.
struct ImportOptions: ParsableArguments {
    @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
    @OptionGroup var cluster: ClusterOptions
    @Flag(name: [.short, .long], help: "Don't ask for confirmation.") var yes: Bool = false

    func run(_ body: (ImportClient) throws -> Int32) throws {
        try cluster.run(at: node) { try body(ImportClient($0, $1)) }
    }
}

/// The arguments of the subcommands that name a source. `--password-file` is the source's here, so the node's login has
/// another flag.
struct SourceOptions: ParsableArguments {
    private static let trustedCAsBytesMax: Int = 400 << 10

    @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
    @Option(help: ArgumentHelp("The source, as every node reaches it.", valueName: "mysql://user@host:port")) var from:
        String

    @Option(
        help: ArgumentHelp(
            "A file with the source's password. Without it, the command asks on a terminal.",
            valueName: "file"
        )
    )
    var passwordFile: String?

    @Option(
        help: ArgumentHelp(
            "A PEM file with the CAs that must have signed the source's certificate for its host name.",
            valueName: "file"
        )
    )
    var sourceCa: String?

    @Option(help: "The account on the cluster, if the node requires authentication.") var user: String?
    @Option(help: ArgumentHelp("A file with the password of --user.", valueName: "file")) var userPasswordFile: String?
    @OptionGroup var output: OutputOptions
    @OptionGroup var encryption: TLSOptions

    func run(_ body: (ImportClient, ImportSource) throws -> Int32) throws {
        guard var source = ImportSource(url: from) else {
            throw ValidationError(
                "--from must be mysql://user@host:port, without a password; give that with --password-file."
            )
        }
        source.password = try password(from: passwordFile, for: "\(source.user) on the source")
        if let sourceCa {
            let bytes: [UInt8]? = try? FileIO.readAll(sourceCa, bytesMax: Self.trustedCAsBytesMax)
            let certificates = String(decoding: bytes ?? [], as: UTF8.self).matches(
                of: /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/
            )
            source.trustedCAs = certificates.map { $0.0 + "\n" }.joined()
            guard !certificates.isEmpty else {
                throw ValidationError(
                    """
                    --source-ca must be a readable PEM file of at most \(Self.trustedCAsBytesMax >> 10) KiB with \
                    certificates.
                    """
                )
            }
        }
        let login = try user.map { ($0, try password(from: userPasswordFile, for: $0)) }
        let client = ClusterOptions.client(at: node, login: login, tls: try encryption.makeConsoleTLS())
        try output.run { try body(ImportClient(client, $0), source) }
    }
}

struct ImportCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "import",
        abstract: "Move a running MariaDB server into an empty cluster, and back.",
        discussion:
            "Run check, start, verify and cutover in this order, and finish when the old server is no longer needed.",
        subcommands: [
            Check.self, Start.self, Status.self, Verify.self, Recopy.self, CutOver.self, Abort.self, Revert.self,
            Finish.self, Worker.self,
        ]
    )

    struct Check: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "List every obstacle with its fix, and change nothing.",
            discussion: "The exit code is 1 if there is an obstacle."
        )
        @OptionGroup var options: SourceOptions
        func run() throws { try options.run { try $0.check($1) } }
    }

    struct Start: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Copy the source while it serves, and follow its binlog.",
            discussion:
                """
                The command returns when the cluster follows. Repeating it renews the stored password, and waits again.
                """
        )
        @OptionGroup var options: SourceOptions
        func run() throws { try options.run { try $0.start($1) } }
    }

    struct Status: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Show the phase, the lag, and what was left out.",
            discussion: "The exit code is 1 if the import has an error."
        )
        @OptionGroup var options: ImportOptions
        func run() throws { try options.run { try $0.status() } }
    }

    private static let acceptHelp: ArgumentHelp = ArgumentHelp(
        "Allow the difference with this name, or all differences of the object with this name. It can be repeated.",
        valueName: "name"
    )

    struct Verify: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Compare both sides as the cutover does, while the source serves.",
            discussion: "The exit code is 1 if they differ."
        )
        @Option(help: acceptHelp) var accept: [String] = []
        @OptionGroup var options: ImportOptions
        func run() throws { try options.run { try $0.verify(accepting: accept) } }
    }

    struct Recopy: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Copy one table again, with the tables whose foreign keys refer to it.",
            discussion: "It also renews every view, routine, trigger, event and account that differs."
        )
        @Option(
            help: ArgumentHelp("The table, or any other object of a database.", valueName: "database.table"),
            transform: parseTableName
        )
        var table: QualifiedName
        @OptionGroup var options: ImportOptions
        func run() throws { try options.run { try $0.recopy(table) } }
    }

    struct CutOver: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "cutover",
            abstract: "Compare both sides, make the source read-only, and open the cluster for writes.",
            discussion: "If a step fails, the source is writable again, and the cluster continues to follow it."
        )
        @Flag(help: "Make the old server follow the cluster, so that ddbnode import revert can go back to it.")
        var reverse: Bool = false
        @Flag(
            help:
                """
                After the comparison, wait up to 15 minutes for you to make the source read-only, as in a managed \
                service's console.
                """
        )
        var waitForReadOnly: Bool = false
        @Option(help: acceptHelp) var accept: [String] = []
        @OptionGroup var options: ImportOptions
        func run() throws {
            let chosen: CutoverOptions = CutoverOptions(
                reverse: reverse,
                accepted: accept,
                waitsForReadOnly: waitForReadOnly
            )
            try options.run { try $0.cutOver(chosen, isConfirmed: options.yes) }
        }
    }

    struct Abort: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Stop before the cutover, and drop what was imported."
        )
        @OptionGroup var options: ImportOptions
        func run() throws { try options.run { try $0.abort(isConfirmed: options.yes) } }
    }

    struct Revert: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Go back to the old server after cutover --reverse."
        )
        @OptionGroup var options: ImportOptions
        func run() throws { try options.run { try $0.revert(isConfirmed: options.yes) } }
    }

    struct Finish: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Disconnect the old server after the cutover."
        )
        @OptionGroup var options: ImportOptions
        @Flag(help: "Open the cluster without a cutover, because the source is lost. Its last writes may be missing.")
        var force: Bool = false
        func run() throws { try options.run { try $0.finish(force: force, isConfirmed: options.yes) } }
    }

    struct Worker: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Run an import for a master.",
            shouldDisplay: false
        )
        func run() { ImportWorker.run() }
    }
}

struct AdoptCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "adopt",
        abstract: "Turn a stopped server's data directory into a cluster's first node, without copying it.",
        usage: "ddbnode adopt --datadir <dir> --data <dir> [<options>]\nddbnode adopt --undo --data <dir>",
        discussion:
            """
            The command moves the directory, translates the server's options, and runs mariadb-upgrade if needed. It \
            starts no node.
            """
    )

    @Option(help: ArgumentHelp("The server's data directory.", valueName: "dir")) var datadir: String?
    @Option(help: ArgumentHelp("The node's new data directory, on the same file system.", valueName: "dir")) var data:
        String
    @Option(help: ArgumentHelp("The server's my.cnf.", valueName: "file")) var defaultsFile: String?
    @Option(help: ArgumentHelp("The configuration file to write (default: node.json in --data).", valueName: "file"))
    var config: String?

    @Option(
        help: ArgumentHelp(
            "The address at which other machines reach this node (default: loopback only).",
            valueName: "host:port"
        )
    )
    var listen: String?

    @Flag(help: "Give the directory back. This works until a client has written to the cluster.") var undo: Bool = false
    @Flag(help: "Upgrade older files although the installed server cannot parse some of their programs.")
    var force: Bool = false
    @OptionGroup var repetition: RepetitionOption
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard undo == (datadir == nil) else { throw ValidationError("Give either --datadir or --undo.") }
        if let listen, NodeAddress(listen)?.isWildcard != false {
            throw ValidationError("--listen must be a host:port that other machines can reach.")
        }
    }

    func run() throws {
        try output.run { terminal in
            var adoption: Adoption = Adoption(data: data, terminal)
            adoption.isForced = force
            adoption.acceptsNoChange = repetition.ifNeeded
            guard let datadir else {
                try adoption.undo()
                return 0
            }
            try adoption.adopt(
                datadir,
                defaultsFile: defaultsFile,
                config: config,
                listen: listen.flatMap { NodeAddress($0) }
            )
            return 0
        }
    }
}

struct ExportCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "export",
        abstract: "Leave ddbnode: turn a stopped node's database into that of a stock server.",
        discussion: """
            Stop the applications, then the slaves, and then the master, and run the command on the master's machine. \
            It writes an option file with the cluster's options and global variables, and removes the node's own \
            accounts and tables. The node can never start again.
            """
    )

    @Option(
        help: ArgumentHelp(
            "The node's configuration file (default: that of this machine's service, if it exists).",
            valueName: "file"
        )
    )
    var config: String?
    @Option(help: ArgumentHelp("The node's data directory (default: that of its configuration).", valueName: "dir"))
    var data: String?
    @Option(
        help: ArgumentHelp(
            "Move the database to this empty directory on the same file system, such as /var/lib/mysql.",
            valueName: "dir"
        )
    )
    var datadir: String?
    @Option(
        help: ArgumentHelp(
            "The option file to write (default: my.cnf in the node's data directory).",
            valueName: "file"
        )
    ) var defaultsFile: String?
    @Flag(help: "Export a node that may lack the cluster's last writes.") var force: Bool = false
    @Flag(name: [.short, .long], help: "Don't ask for confirmation.") var yes: Bool = false
    @OptionGroup var output: OutputOptions

    func run() throws {
        try output.run { terminal in
            let candidates: [String] = [data.map { $0 + "/node.json" }, SystemService.localConfigPath].compactMap(
                \.self
            )
            let file: String? = configPath(config) ?? candidates.first(where: FileIO.exists)
            let source: SettingsSource = SettingsSource(file: file, environment: .current)
            guard let directory = data ?? source.loadValidParts().dataDirectory else {
                throw CommandFailure("name the node with --config or --data", .usage)
            }
            if file == nil { terminal.warn("without --config, the options in the node's own file are left out") }
            var export: Export = Export(
                try source.loadForExport(directory: directory, hasFile: file != nil),
                data: directory,
                terminal
            )
            export.isForced = force
            export.isConfirmed = yes
            try export.run(datadir: datadir, optionFile: defaultsFile)
            return 0
        }
    }
}

extension SettingsSource {
    /// A value that cannot be read must not be left out silently.
    fileprivate func loadForExport(directory: String, hasFile: Bool) throws(CommandFailure) -> NodeSettings {
        if hasFile, case .failure(let problems) = load() {
            throw CommandFailure("the node's configuration has an error:\n\(problems)", .usage)
        }
        let stored: ConfigurationFile = ConfigurationFile(in: directory)
        do throws(ConfigurationFailure) {
            return loadValidParts(cluster: stored.values(of: try stored.read(), node: nil))
        } catch {
            throw CommandFailure(error.description)
        }
    }
}
