import AdminAPI
import AdminClient
import ArgumentParser
import BackupRepository
import BlockingClient
import ClusterModel
import Glibc
import NodeConfig
import Provisioning
import Restore
import SystemIO
import Telemetry

/// The options that name a repository. They default to this machine's node's settings.
struct RepositoryOptions: ParsableArguments {
    @Option(help: ArgumentHelp("A directory, or s3://bucket/prefix (default: that of this machine's node).", valueName: "location"))
    var repository: String?

    @Option(help: ArgumentHelp("The file with the repository's key.", valueName: "file")) var keyFile: String?
    @Option(help: ArgumentHelp("An S3-compatible store (default: AWS_ENDPOINT_URL, else Amazon S3).", valueName: "url")) var endpoint: String?
    @OptionGroup var output: OutputOptions

    /// The settings of this machine's node, if it has one.
    var node: NodeSettings? {
        try? NodeSettings.load(file: configPath(nil) ?? "/etc/ddbnode/node.json", flags: CommandLineFlags(), environment: .current).get()
    }

    var serverProgram: String? { node?.database.serverProgramPath }

    func run(_ body: (Repository, Terminal) throws -> Void) throws {
        var settings = node?.backup ?? BackupSettings()
        // The node's key and credentials belong to its own repository.
        if let repository, repository.split(separator: "/") != settings.repository?.split(separator: "/") { settings = BackupSettings() }
        settings.repository = repository ?? settings.repository
        settings.keyFile = keyFile ?? settings.keyFile
        settings.endpoint = endpoint ?? settings.endpoint
        guard settings.repository != nil else { throw ValidationError("Name the repository with --repository.") }
        try output.run { terminal in
            do { try body(try Repository(settings), terminal) } catch let failure as OperationFailure { throw CommandFailure(failure.description) }
            return 0
        }
    }
}

/// The options that choose a moment.
struct TargetOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Include this second, such as 2026-01-31T12:00:00Z. Without a zone, it is this machine's.", valueName: "time"))
    var to: String?

    @Option(help: ArgumentHelp("Stop after this transaction.", valueName: "gtid")) var toGtid: String?
    @Option(help: ArgumentHelp("Stop before this transaction.", valueName: "gtid")) var beforeGtid: String?
    @Option(help: ArgumentHelp("The history to use, if several have the moment. ddbnode backup list shows them.", valueName: "id")) var history:
        String?

    func validate() throws {
        guard [to, toGtid, beforeGtid].compactMap(\.self).count <= 1 else {
            throw ValidationError("Give only one of --to, --to-gtid and --before-gtid.")
        }
        _ = try to.map(parseMoment)
        if let text = toGtid ?? beforeGtid, GTID(text) == nil { throw ValidationError("A GTID has the form 0-1-42, is \"\(text)\".") }
    }

    /// States how a time was understood.
    func target(_ terminal: Terminal) -> RestoreTarget {
        guard let to, let moment = Moment(to) else {
            return toGtid.flatMap { GTID($0) }.map { .through($0) } ?? beforeGtid.flatMap { GTID($0) }.map { .before($0) } ?? .latest
        }
        if !to.contains(/(Z|UTC|:\d\d(\.\d+)?\s?[+-][\d:]+)$/) {
            terminal.say("The time has no zone, so this machine's is assumed: it is \(moment.text).")
        }
        return .time(moment)
    }
}

private func parseMoment(_ text: String) throws -> Moment {
    guard let moment = Moment(text) else {
        throw ValidationError("A time has the form 2026-01-31T12:00:00Z or \"2026-01-31 13:00+01:00\", is \"\(text)\".")
    }
    return moment
}

private func parseTableName(_ text: String) throws -> QualifiedName {
    guard let match = text.wholeMatch(of: /(`(?:[^`]|``)+`|[^.`]+)\.(`(?:[^`]|``)+`|[^.`]+)/) else {
        throw ValidationError("A table has the form database.table, with backquotes around a name that has a dot, is \"\(text)\".")
    }
    let names: [String] = [match.1, match.2].map { $0.first == "`" ? String($0.dropFirst().dropLast()).replacing("``", with: "`") : String($0) }
    return QualifiedName(database: names[0], table: names[1])
}

private func absolutePath(ofDirectory path: String) throws(CommandFailure) -> String {
    do throws(SystemError) { try FileIO.createDirectories(path, mode: 0o700) } catch { throw CommandFailure("\(path) cannot be created: \(error)") }
    let resolved = realpath(path, nil)
    defer { free(resolved) }
    return resolved.map { String(cString: $0) } ?? path
}

extension RestoredDatabase {
    fileprivate var fields: [(String, JSONValueTree)] {
        [("history", .text(plan.history.id)), ("base", .text(plan.base.name)), ("position", .text("\(position)")), ("time", .text(time.text))]
    }
}

struct BackupCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "backup", abstract: "Create, list and verify backups.", subcommands: [Create.self, List.self, Verify.self, RemoveScratch.self])

    struct Create: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(abstract: "Take a base backup now, from a slave if there is one.")
        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            try cluster.run(at: node) { client, terminal in
                try BackupClient(client, terminal).create()
                return 0
            }
        }
    }

    struct List: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(abstract: "Show the base backups, and which moments can be restored.")
        @OptionGroup var repository: RepositoryOptions

        func run() throws {
            try repository.run { repository, terminal in
                let all = try repository.histories().map(Self.describe)
                terminal.result(
                    all.isEmpty ? ["The repository is empty."] : all.flatMap(\.lines), json: .object([("histories", .list(all.map(\.json)))]))
            }
        }

        private static func describe(_ history: History) throws -> (lines: [String], json: JSONValueTree) {
            let bases = try history.bases()
            let drill = history.lastDrill()
            let last = bases.last.map { max($0.time, history.endTime).text }
            let window = bases.first.map { "restores \($0.time.text) (\($0.position)) to \(last ?? "") (\(history.end))" } ?? "has no base backup yet"
            let lines = bases.map {
                "  base backup of \($0.time.text) at \($0.position): \($0.bytes >> 20) MiB, stored in \($0.storedBytes >> 20 + 1) MiB"
            }
            let objects: [JSONValueTree] = bases.map {
                .object([
                    ("time", .text($0.time.text)), ("position", .text("\($0.position)")), ("bytes", .number($0.bytes)),
                    ("stored_bytes", .number($0.storedBytes)),
                ])
            }
            return (
                ["History \(history.id) \(window). " + (drill.map { "Its last drill was at \($0.text)." } ?? "No drill has run.")] + lines,
                .object([
                    ("id", .text(history.id)), ("first_restorable", .text(bases.first?.time.text)), ("last_restorable", .text(last)),
                    ("last_position", .text("\(history.end)")), ("last_drill", .text(drill?.text)), ("bases", .list(objects)),
                ])
            )
        }
    }

    struct Verify: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Restore into a scratch server, replay the archive, and check every table.",
            discussion: "It also reads the older base backups and transactions of the history, so that no damaged object goes unnoticed.")
        @OptionGroup var repository: RepositoryOptions
        @Option(help: ArgumentHelp("The history to verify (default: the latest).", valueName: "id")) var history: String?
        @Option(help: ArgumentHelp("A directory with room for the data (default: TMPDIR, else /var/tmp).", valueName: "dir")) var scratch: String?

        func run() throws {
            try repository.run { repository, terminal in
                let parent = try absolutePath(ofDirectory: scratch ?? ProcessEnvironment.all["TMPDIR"] ?? "/var/tmp")
                let plan = try RestorePlan(repository, target: .latest, history: history)
                let work = "\(parent)/ddbnode-verify-\(History.makeID())"
                RemoveScratch.arrange(for: work)
                let (restored, count) = try RestoredDatabase.drill(
                    plan, work: work, program: self.repository.serverProgram, progress: terminal.progress)
                terminal.result(
                    ["History \(plan.history.id) was restored to \(restored.position) (\(restored.time.text)), and its \(count) tables are sound."],
                    json: .object(restored.fields + [("tables", .number(count))]))
            }
        }
    }

    /// The second process of `verify`, which deletes its directory even if a signal ends it.
    struct RemoveScratch: ParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "Delete a drill's directory when standard input ends.", shouldDisplay: false)
        @Argument var directory: String

        static func arrange(for directory: String) {
            guard let pipe = try? PipeEnd.makePipe(bytes: 4096) else { return }
            try? ChildProcess.startDetached(.thisProgram(["backup", "remove-scratch", "--", directory]), input: pipe.reading.descriptor)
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
        commandName: "restore", abstract: "Create the data directory of a new cluster's first node from a repository.",
        discussion: "Without a moment, it restores the latest one. After a failure, the directory is empty.")

    @OptionGroup var repository: RepositoryOptions
    @Option(help: ArgumentHelp("The new data directory, which must be empty.", valueName: "dir")) var data: String
    @OptionGroup var moment: TargetOptions

    func run() throws {
        try repository.run { repository, terminal in
            let plan = try RestorePlan(repository, target: moment.target(terminal), history: moment.history)
            let data = try absolutePath(ofDirectory: data)
            guard ((try? FileIO.entryNames(in: data)) ?? []).allSatisfy(["lost+found", "restoring"].contains) else {
                throw CommandFailure("\(data) is not empty, and nothing was changed; give another directory with --data")
            }
            let restored = try RestoredDatabase(plan, work: data + "/restoring", program: self.repository.serverProgram, progress: terminal.progress)
            try restored.install(inDataDirectory: data)
            if let owner = SystemService.owner { try? FileTree.changeOwner(of: data, user: owner.user, group: owner.group) }
            let options =
                plan.base.serverOptions.isEmpty ? [] : ["The cluster had these database.options: \(plan.base.serverOptions.joined(separator: " "))"]
            terminal.result(
                ["History \(plan.history.id) was restored to \(restored.position) (\(restored.time.text))."] + options
                    + ["Start it as the master of a new cluster, and let empty nodes join it:", "", "  ddbnode --role master --data \(data)"],
                json: .object(restored.fields + [("data", .text(data))]))
        }
    }
}

struct RestoreTableCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "restore-table", abstract: "Bring back a table's earlier rows under a new name, while the cluster serves.",
        usage: "ddbnode restore-table [<node>] <database>.<table> --to <time> | --to-gtid <gtid> | --before-gtid <gtid> [<options>]",
        discussion: "The master restores the backup into a scratch server in its data directory, and needs room for it. Nothing is overwritten.")

    @Argument(help: ArgumentHelp("The node to connect to (default: this machine's), then the table.", valueName: "node")) var words: [String]
    @Option(name: .customLong("as"), help: ArgumentHelp("The new table (default: the name with _restored).", valueName: "database.table"))
    var newName: String?
    @OptionGroup var moment: TargetOptions
    @OptionGroup var cluster: ClusterOptions

    func validate() throws {
        guard (1...2).contains(words.count) else { throw ValidationError("Give one table.") }
        guard moment.to ?? moment.toGtid ?? moment.beforeGtid != nil else { throw ValidationError("Give --to, --to-gtid or --before-gtid.") }
    }

    func run() throws {
        let table = try parseTableName(words.last ?? "")
        let name = try newName.map(parseTableName) ?? QualifiedName(database: table.database, table: table.table + "_restored")
        try cluster.run(at: try words.dropLast().first.map(parseEndpoint)) { client, terminal in
            try BackupClient(client, terminal).restore(
                TableRestoreRequest(table: table, copy: name, target: moment.target(terminal), history: moment.history))
            return 0
        }
    }
}

struct LogCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "log", abstract: "Search the archived transactions.", subcommands: [Search.self])

    struct Search: ParsableCommand {
        private static let kinds: [String] = [
            "insert", "update", "delete", "ddl", "create", "alter", "drop", "truncate", "rename", "grant", "revoke",
        ]

        static let configuration: CommandConfiguration = CommandConfiguration(
            abstract: "List changes with their time, GTID, table, kind and number of rows.",
            discussion: "Rows that a foreign key's cascade has changed are not logged, so look for the change of the parent table.")

        @Argument(help: ClusterOptions.nodeHelp, transform: parseEndpoint) var node: NodeEndpoint?
        @Option(help: ArgumentHelp("Show only this table.", valueName: "database.table")) var table: String?
        @Option(help: ArgumentHelp("Begin at this time, or this long ago, such as 90m (default: 24h).", valueName: "time")) var since: String?
        @Option(help: "Show only this kind: insert, update, delete, ddl, or a DDL verb such as drop or truncate.") var kind: String?
        @Option(help: ArgumentHelp("Show at most this many of the latest changes.", valueName: "n")) var limit: UInt16 = 100
        @OptionGroup var cluster: ClusterOptions

        func run() throws {
            guard Self.kinds.contains(kind?.lowercased() ?? "ddl") else {
                throw ValidationError("--kind must be one of \(Self.kinds.joined(separator: ", ")).")
            }
            let start = try since.map {
                try BackupSettings.milliseconds(in: $0).map { Moment(seconds: Moment.now.seconds - $0 / 1000) } ?? parseMoment($0)
            }
            let query: LogQuery = LogQuery(
                table: try table.map(parseTableName)?.description, kind: kind?.lowercased(), since: start, limit: Int(limit))
            try cluster.run(at: node) { client, terminal in
                try BackupClient(client, terminal).search(query)
                return 0
            }
        }
    }
}
