import AdminAPI
import AdminClient
import ArgumentParser
import BackupRepository
import BlockingClient
import ClusterConfig
import ClusterModel
import Glibc
import JSONCoding
import NodeConfig
import NodeLogging
import Provisioning
import Restore
import SystemIO
import Telemetry

/// The options that say how to reach an object store.
struct StoreOptions: ParsableArguments {
    @Option(help: ArgumentHelp("An S3-compatible store (default: AWS_ENDPOINT_URL, else Amazon S3).", valueName: "url"))
    var endpoint: String?
    @Option(
        help: ArgumentHelp(
            "The store's region (default: AWS_REGION, else that of AWS_PROFILE, else us-east-1).",
            valueName: "name"
        )
    ) var region: String?
    @Option(help: ArgumentHelp("A PEM file with the store's private CA (default: AWS_CA_BUNDLE).", valueName: "file"))
    var caFile: String?

    @Option(
        help: ArgumentHelp("auto, path or virtual-host: where a request names the bucket.", valueName: "style"),
        transform: parseAddressing
    )
    var addressing: BackupSettings.Addressing?

    var isGiven: Bool { endpoint != nil || region != nil || caFile != nil || addressing != nil }

    func apply(to settings: inout BackupSettings) {
        settings.endpoint = endpoint ?? settings.endpoint
        settings.region = region ?? settings.region
        settings.caFile = caFile ?? settings.caFile
        settings.addressing = addressing ?? settings.addressing
    }
}

/// The options that name a repository. They default to this machine's node's settings.
struct RepositoryOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "A directory, or s3://bucket/prefix (default: that of this machine's node).",
            valueName: "location"
        )
    )
    var repository: String?

    @Option(help: ArgumentHelp("The file with the repository's key.", valueName: "file")) var keyFile: String?
    @OptionGroup var store: StoreOptions

    var isGiven: Bool { repository != nil || keyFile != nil || store.isGiven }

    /// The settings of this machine's node, as far as it has any.
    var node: NodeSettings {
        SettingsSource(file: configPath(nil) ?? SystemService.localConfigPath, environment: .current)
            .loadValidPartsOfNode()
    }

    func restoration(needsRepository: Bool = true) throws -> Restoration {
        var settings: BackupSettings = node.backup
        // The node's key and credentials belong to its own repository.
        if let repository, let own = settings.repository, repository.split(separator: "/") != own.split(separator: "/")
        {
            settings = BackupSettings()
        }
        settings.repository = repository ?? settings.repository
        settings.keyFile = keyFile ?? settings.keyFile
        store.apply(to: &settings)
        guard settings.repository?.isEmpty == false || !needsRepository else {
            throw ValidationError("Name the repository with --repository.")
        }
        return Restoration(settings, machine: node.database)
    }

    func run(_ output: OutputOptions, _ body: (Repository, Terminal) throws -> Void) throws {
        let restoration: Restoration = try restoration()
        try output.run { terminal in
            do { try body(try restoration.openRepository(), terminal) } catch let failure as OperationFailure {
                throw CommandFailure(failure.description)
            }
            return 0
        }
    }
}

private func parseAddressing(_ text: String) throws -> BackupSettings.Addressing {
    guard let addressing = BackupSettings.Addressing(rawValue: text) else {
        throw ValidationError("must be auto, path or virtual-host, is \"\(text)\".")
    }
    return addressing
}

/// The options that choose a moment.
struct TargetOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Include this second, such as 2026-01-31T12:00:00Z or \"10m ago\". Without a zone, it is this machine's.",
            valueName: "time"
        )
    )
    var to: String?

    @Option(help: ArgumentHelp("Stop after this transaction.", valueName: "gtid")) var toGtid: String?
    @Option(help: ArgumentHelp("Stop before this transaction.", valueName: "gtid")) var beforeGtid: String?
    @Option(
        help: ArgumentHelp(
            "The history to use, if several have the moment. ddbnode backup list shows them.",
            valueName: "id"
        )
    ) var history: String?

    @Option(
        help: ArgumentHelp(
            "Leave out this transaction, if it cannot be replayed. The option may be repeated.",
            valueName: "gtid"
        )
    )
    var skipGtid: [String] = []

    @Option(
        help: ArgumentHelp(
            "Leave out this table's rows once they do not fit its columns. The option may be repeated.",
            valueName: "database.table"
        )
    )
    var skipTable: [String] = []

    func validate() throws {
        guard [to, toGtid, beforeGtid].compactMap(\.self).count <= 1 else {
            throw ValidationError("Give only one of --to, --to-gtid and --before-gtid.")
        }
        _ = try to.map(parseMoment)
        _ = try skipTable.map(parseTableName)
        if let text = ([toGtid, beforeGtid].compactMap(\.self) + skipGtid).first(where: { GTID($0) == nil }) {
            throw ValidationError("\"\(text)\" is not a GTID, which has the form 0-1-42.")
        }
    }

    var hasEnd: Bool { to != nil || toGtid != nil || beforeGtid != nil }
    var isGiven: Bool { hasEnd || history != nil || !skipGtid.isEmpty || !skipTable.isEmpty }
    var skipped: [GTID] { skipGtid.compactMap { GTID($0) } }
    var skippedTables: [QualifiedName] { skipTable.compactMap { try? parseTableName($0) } }

    func request(base: String?, _ terminal: Terminal) -> RestorePlan.Request {
        var request: RestorePlan.Request = RestorePlan.Request(
            target(terminal),
            history: history,
            base: base,
            skipped: skipped
        )
        request.skippedTables = Set(skippedTables)
        return request
    }

    /// States how a time was understood.
    func target(_ terminal: Terminal) -> RestoreTarget {
        if let to, let moment = Moment(ago: to) {
            terminal.say("The time is \(moment.text).")
            return .time(moment)
        }
        guard let to, let moment = Moment(to) else {
            return toGtid.flatMap { GTID($0) }.map { .through($0) } ?? beforeGtid.flatMap { GTID($0) }.map {
                .before($0)
            } ?? .latest
        }
        if !to.contains(/(Z|UTC|:\d\d(\.\d+)?\s?[+-][\d:]+)$/) {
            terminal.say("The time has no zone, so this machine's is assumed: it is \(moment.text).")
        }
        return .time(moment)
    }
}

struct BaseOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The base backup to begin with (default: the newest that precedes the moment).",
            valueName: "id"
        )
    ) var base: String?
}

private func parseMoment(_ text: String) throws -> Moment {
    guard let moment = Moment(text) ?? Moment(ago: text) else {
        throw ValidationError(
            "A time has the form 2026-01-31T12:00:00Z, \"2026-01-31 13:00+01:00\" or \"10m ago\", not \"\(text)\"."
        )
    }
    return moment
}

func parseTableName(_ text: String) throws -> QualifiedName {
    guard let match = text.wholeMatch(of: /(`(?:[^`]|``)+`|[^.`]+)\.(`(?:[^`]|``)+`|[^.`]+)/) else {
        throw ValidationError(
            "A table has the form database.table, with backquotes around a name that has a dot, not \"\(text)\"."
        )
    }
    let names: [String] = [match.1, match.2].map {
        $0.first == "`" ? String($0.dropFirst().dropLast()).replacing("``", with: "`") : String($0)
    }
    return QualifiedName(database: names[0], table: names[1])
}

private func absolutePath(ofDirectory path: String) throws(CommandFailure) -> String {
    do throws(SystemError) { try FileIO.createDirectories(path, mode: 0o700) } catch {
        throw CommandFailure("\(path) cannot be created: \(error)")
    }
    let resolved = realpath(path, nil)
    defer { free(resolved) }
    return resolved.map { String(cString: $0) } ?? path
}

extension RestoredDatabase {
    fileprivate var fields: [(String, JSON)] {
        [
            ("history", .text(plan.history.id)), ("base", .text(plan.base.name)), ("position", .text("\(position)")),
            ("time", .text(time.text)),
        ]
    }
}

struct BackupCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "backup",
        abstract: "Turn on, create, list and verify backups.",
        subcommands: [
            EnableBackupCommand.self, AllowBackupCommand.self, Create.self, List.self, Verify.self, RemoveScratch.self,
        ]
    )

    struct Create: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Take a base backup now, from a slave if there is one."
        )
        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @Flag(help: "Begin an empty repository in a location that has lost the cluster's.") var newRepository: Bool =
            false
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in
                try BackupClient(client, terminal).create(isNewRepository: newRepository)
                return 0
            }
        }
    }

    struct List: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Show the base backups, and which moments can be restored."
        )
        @OptionGroup var repository: RepositoryOptions
        @OptionGroup var output: OutputOptions

        func run() throws {
            try repository.run(output) { repository, terminal in
                let all = try History.all(in: repository).map(Self.describe)
                terminal.result(
                    all.isEmpty ? ["The repository is empty."] : all.flatMap(\.lines),
                    json: .object([("histories", .list(all.map(\.json)))])
                )
            }
        }

        private static func describe(_ history: History) throws -> (lines: [String], json: JSON) {
            let bases = try history.bases()
            let drill = history.lastDrill()
            let last = bases.first.map { max($0.time, history.endTime).text }
            let window =
                bases.first.map { "restores \($0.time.text) (\($0.position)) to \(last ?? "") (\(history.end))" }
                ?? "has no base backup yet"
            let lines = bases.map {
                """
                  base backup of \($0.time.text) at \($0.position): \($0.bytes >> 20) MiB, stored in \
                \($0.storedBytes >> 20 + 1) MiB
                """
            }
            let objects: [JSON] = bases.map {
                .object([
                    ("time", .text($0.time.text)), ("position", .text("\($0.position)")), ("bytes", .number($0.bytes)),
                    ("stored_bytes", .number($0.storedBytes)), ("id", .text($0.name)),
                    ("series", .text($0.filesSeries)),
                ])
            }
            return (
                [
                    "History \(history.id) \(window). "
                        + (drill.map { "Its last drill was at \($0.text)." } ?? "No drill has run.")
                ] + lines,
                .object([
                    ("id", .text(history.id)), ("first_restorable", .text(bases.first?.time.text)),
                    ("last_restorable", .text(last)), ("last_position", .text("\(history.end)")),
                    ("last_drill", .text(drill?.text)), ("bases", .list(objects)),
                ])
            )
        }
    }

    struct Verify: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Restore into a scratch server, replay the archive, and check every table.",
            discussion:
                """
                It also reads the older base backups and transactions of the history, so that no damaged object goes \
                unnoticed.
                """
        )
        @OptionGroup var repository: RepositoryOptions
        @Option(help: ArgumentHelp("The history to verify (default: the latest).", valueName: "id")) var history:
            String?
        @Option(
            help: ArgumentHelp("A directory with room for the data (default: TMPDIR, else /var/tmp).", valueName: "dir")
        ) var scratch: String?
        @OptionGroup var output: OutputOptions

        func run() throws {
            try repository.run(output) { repository, terminal in
                let parent = try absolutePath(ofDirectory: scratch ?? ProcessEnvironment.all["TMPDIR"] ?? "/var/tmp")
                let plan = try RestorePlan(
                    repository,
                    RestorePlan.Request(.latest, history: history),
                    waiting: terminal.progress
                )
                let work = "\(parent)/ddbnode-verify-\(History.makeID())"
                RemoveScratch.arrange(for: work)
                let restored = try RestoredDatabase(
                    plan,
                    work: work,
                    machine: self.repository.node.database,
                    progress: terminal.progress
                )
                let count: Int = try restored.completeDrill()
                terminal.result(
                    [
                        """
                        History \(plan.history.id) was restored to \(restored.position) (\(restored.time.text)), and \
                        its \(count) tables are sound.
                        """
                    ],
                    json: .object(restored.fields + [("tables", .number(count))])
                )
            }
        }
    }

    /// The second process of `verify`, which deletes its directory even if a signal ends it.
    struct RemoveScratch: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Delete a drill's directory when standard input ends.",
            shouldDisplay: false
        )
        @Argument var directory: String

        static func arrange(for directory: String) {
            guard let pipe = try? PipeEnd.makePipe(bytes: 4096) else { return }
            try? ChildProcess.startDetached(
                .thisProgram(["backup", "remove-scratch", "--", directory]),
                input: pipe.reading.descriptor
            )
            pipe.reading.close()
            // Only the end of this process closes the pipe.
            _ = Unmanaged.passRetained(pipe.writing)
        }

        func validate() throws {
            guard directory.split(separator: "/").last?.hasPrefix("ddbnode-verify-") == true else {
                throw ValidationError("This is not the directory of a drill.")
            }
        }

        func run() throws {
            while readLine() != nil {}
            guard (try? FileTree.remove(directory)) == nil else { return }
            // The scratch server was still creating files.
            SystemThread.pause(milliseconds: 1000)
            try FileTree.remove(directory)
        }
    }
}

struct RestoreCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "restore",
        abstract: "Create the data directory of a new cluster's first node from a repository.",
        discussion: """
            Without a moment, it restores the latest one. After a failure, the same command continues with what it has \
            downloaded. ddbnode init --restore also configures and starts the node.
            """
    )

    @OptionGroup var repository: RepositoryOptions
    @Option(help: ArgumentHelp("The new data directory, which must be empty.", valueName: "dir")) var data: String
    @OptionGroup var moment: TargetOptions
    @OptionGroup var start: BaseOption
    @OptionGroup var output: OutputOptions

    func run() throws {
        let restoration: Restoration = try repository.restoration()
        try output.run { terminal in
            let path: String = Installation.absolute(data)
            let restored: RestoredDirectory = try restoration.restore(
                moment.request(base: start.base, terminal),
                into: path,
                terminal
            )
            let options: [String] = restored.environment.options.sorted(by: <).map {
                "--\($0)=\(isSecretOption($0, value: $1) ? "(hidden)" : $1)"
            }
            let lines: [String] =
                restored.report
                + (options.isEmpty ? [] : ["The cluster had these database.options: \(options.joined(separator: " "))"])
                + [
                    "This command makes it a cluster with the former accounts and settings, which archives again:", "",
                    "  ddbnode init --listen <this machine>:7001 --data \(shellWord(path))", "",
                    "This one starts it without any of the former configuration:", "",
                    "  ddbnode --role master --data \(shellWord(path))",
                ]
            terminal.result(lines, json: .object(restored.json + [("data", .text(path))]))
            return 0
        }
    }
}

struct RestoreTableCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "restore-table",
        abstract: "Bring back an earlier table or database under a new name, while the cluster serves.",
        usage:
            """
            ddbnode restore-table [<node>] <database>[.<table>] --to <time> | --to-gtid <gtid> | --before-gtid <gtid> \
            [<options>]
            """,
        discussion: """
            The master restores the backup into a scratch server in its data directory, and needs room for it. Nothing \
            is overwritten. A database comes back with its keys, triggers, views, routines, sequences and disabled \
            events. The command prints what it leaves out.
            """
    )

    @Argument(
        help: ArgumentHelp(
            "The node to connect to (default: this machine's), then the table or the database.",
            valueName: "node"
        )
    ) var words: [String]
    @Option(
        name: .customLong("as"),
        help: ArgumentHelp("The new table or database (default: the name with _restored).", valueName: "name")
    )
    var newName: String?
    @Flag(help: "Give the table its foreign keys, if their parents still have the rows.") var foreignKeys: Bool = false
    @Flag(help: "Give the table its triggers.") var triggers: Bool = false
    @OptionGroup var moment: TargetOptions
    @OptionGroup var cluster: ClusterOptions

    /// A database has an empty name of a table.
    private static func parse(_ text: String) throws -> QualifiedName {
        guard let database = text.wholeMatch(of: /(`(?:[^`]|``)+`|[^.`]+)(?:\.\*)?/)?.1 else {
            return try parseTableName(text)
        }
        return QualifiedName(database: try parseTableName(database + ".t").database, table: "")
    }

    func validate() throws {
        guard (1...2).contains(words.count) else { throw ValidationError("Give one table or database.") }
        guard moment.hasEnd else {
            throw ValidationError("Give --to, --to-gtid or --before-gtid.")
        }
    }

    func run() throws {
        let table: QualifiedName = try Self.parse(words.last ?? "")
        let renamed: QualifiedName =
            table.table.isEmpty
            ? QualifiedName(database: table.database + "_restored", table: "")
            : QualifiedName(database: table.database, table: table.table + "_restored")
        let name: QualifiedName = try newName.map(Self.parse) ?? renamed
        guard name.table.isEmpty == table.table.isEmpty else {
            throw ValidationError("--as must name \(table.table.isEmpty ? "a database" : "a table as database.table").")
        }
        try cluster.run(at: try words.dropLast().first.map(parseEndpoint)) { client, terminal in
            var request: TableRestoreRequest = TableRestoreRequest(
                table: table,
                copy: name,
                target: moment.target(terminal),
                history: moment.history,
                skipped: moment.skipped
            )
            request.keepsForeignKeys = foreignKeys
            request.keepsTriggers = triggers
            request.skippedTables = moment.skippedTables.isEmpty ? nil : moment.skippedTables
            try BackupClient(client, terminal).restore(request)
            return 0
        }
    }
}

struct LogCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "log",
        abstract: "Search the archived transactions.",
        subcommands: [Search.self]
    )

    struct Search: ParsableCommand {
        private static let kinds: [String] = [
            "insert", "update", "delete", "ddl", "create", "alter", "drop", "truncate", "rename", "exchange", "grant",
            "revoke",
        ]

        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "List changes with their time, GTID, table, kind and number of rows.",
            discussion:
                """
                Rows that a foreign key's cascade has changed are not logged, so look for the change of the parent \
                table.
                """
        )

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @Option(help: ArgumentHelp("Show only this table.", valueName: "database.table")) var table: String?
        @Option(
            help: ArgumentHelp("Begin at this time, or this long ago, such as 90m (default: 24h).", valueName: "time")
        ) var since: String?
        @Option(help: "Show only this kind: insert, update, delete, ddl, or a DDL verb such as drop or truncate.")
        var kind: String?
        @Option(help: ArgumentHelp("Show at most this many of the latest changes.", valueName: "n")) var limit: UInt16 =
            100
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            guard Self.kinds.contains(kind?.lowercased() ?? "ddl") else {
                throw ValidationError("--kind must be one of \(Self.kinds.joined(separator: ", ")).")
            }
            guard limit > 0 else { throw ValidationError("--limit must be at least 1.") }
            let start = try since.map(parseMomentOrAge)
            let query: LogQuery = LogQuery(
                table: try table.map(parseTableName)?.description,
                kind: kind?.lowercased(),
                since: start,
                limit: Int(limit)
            )
            try cluster.run(at: node) { client, terminal in
                try BackupClient(client, terminal).search(query)
                return 0
            }
        }
    }
}

/// It also reads a duration alone, such as `90m`, as that long ago.
func parseMomentOrAge(_ text: String) throws -> Moment {
    try BackupSettings.milliseconds(in: text).map { Moment(seconds: Moment.now.seconds - $0 / 1000) }
        ?? parseMoment(text)
}
