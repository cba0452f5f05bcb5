import AdminAPI
package import AdminClient
import BlockingClient
package import ClusterModel
import DataDirectory
import Digests
import Glibc
import JSONCoding
import LocalDatabase
import MariaDBServer
import NodeConfig
import Restore
import SeriesCheck
import SystemIO
import Telemetry

/// `ddbnode adopt`: moves a stopped server's data directory into a node's, and keeps what is needed to move it back in
/// `<data>/adopted`.
package struct Adoption {
    private static let crashAdvice: String =
        "the server has crashed; start it once with its own program and my.cnf, stop it, and adopt it again"

    private let data: String
    private let terminal: Terminal
    /// There is no configuration file yet, so only the environment can set `database.program`.
    private let serverProgram: String?
    /// Whether it is a success that the work is done already.
    package var acceptsNoChange: Bool = false
    /// Whether the files are upgraded although stored programs will fail.
    package var isForced: Bool = false

    private var database: String { data + "/mariadb" }
    private var saved: String { data + "/adopted" }

    package init(data: String, _ terminal: Terminal) {
        self.data = Installation.absolute(data)
        self.terminal = terminal
        let program: String? = (try? EnvironmentVariables.current.read("DDBNODE_DATABASE_PROGRAM"))?.value
        serverProgram = program.map { $0.contains("/") ? Installation.absolute($0) : $0 }
    }

    private var programs: MariaDBPrograms { MariaDBPrograms(server: serverProgram) }

    private func files(_ options: [String: String]) -> AdoptedFiles {
        AdoptedFiles(programs, datadir: database, options: options, savingIn: saved)
    }

    package func adopt(_ given: String, defaultsFile: String?, config: String?, listen: NodeAddress?)
        throws(CommandFailure)
    {
        let datadir =
            realpath(given, nil).map { path in (String(cString: path), free(path)).0 } ?? Installation.absolute(given)
        let configPath = config.map(Installation.absolute) ?? data + "/node.json"
        // The directory is gone after its adoption, so its links cannot be resolved.
        if let fields = try? origin(), FileIO.exists(fields[1]), fields[0] == datadir || !FileIO.exists(datadir) {
            return try terminal.reportNoChange(
                "\(fields[0]) has been adopted already, as the node in \(data)",
                isAccepted: acceptsNoChange,
                fields: [("config", .text(fields[1])), ("data", .text(data))]
            )
        }
        let (installed, written) = try check(datadir, configPath: configPath)
        let file = try defaultsFile.map { path throws(CommandFailure) in
            try OptionFile(path: path, series: "\(written ?? installed)")
        }
        if let line = file?.foreignDirectory(datadir: datadir) {
            throw CommandFailure(
                """
                \(line.place): \(line.option.name) keeps files outside the data directory; move them there, and remove \
                the line
                """
            )
        }
        let changes: SettingChanges = SettingChanges(
            program: serverProgram,
            optionFile: defaultsFile.map(Installation.absolute)
        )
        let oldValues: [String: String] = changes.oldValues()
        var (options, dropped) = (file ?? OptionFile()).translated(fullNames: Array(oldValues.keys)) { options in
            var settings = DatabaseSettings()
            settings.options = options
            settings.serverProgramPath = serverProgram
            return if case .rejected(let reasons) = DatabaseOptionCheck(settings) {
                reasons.joined(separator: "; ")
            } else { nil }
        }
        let chosen: [String: String] = options
        if file != nil { options = OptionFile.keepingCharacterSet(options, of: written ?? installed) }
        let upgrades: Bool = written != installed
        if upgrades {
            if let written { options = OptionFile.keepingBehavior(options, of: written) }
            try confirmUpgrade(of: datadir, from: written, to: installed, dropped: dropped)
        }
        try recoverIfCrashed(datadir, options, oldValues, isOtherSeries: upgrades && written != nil)
        let kept: Set<String> = upgrades ? Set(options.keys).subtracting(chosen.keys) : []
        let changed: [String] = changes.lines(from: oldValues, to: options, kept: kept, data: data)
        AppArmorProfile().allow(data, terminal)
        try move(datadir, options: options, config: configPath)
        let instructions: [String]
        do throws(CommandFailure) {
            instructions = try writeConfiguration(
                configPath,
                options,
                listen: listen,
                port: file?["port"].flatMap { UInt16($0) } ?? 3306
            )
            dropped += try prepare(options, upgradingTo: upgrades ? installed : nil)
            let owner = listen == nil ? nil : SystemService.owner
            try? FileTree.changeOwner(of: data, user: owner?.user ?? geteuid(), group: owner?.group)
        } catch {
            try moveBack()
            throw CommandFailure("\(error.message)\nThe data directory is back at \(datadir).")
        }
        let fields: [(String, JSON)] = [
            ("config", .text(configPath)), ("data", .text(data)), ("upgraded", .boolean(upgrades)),
            ("dropped", .list(dropped.map { .text($0) })), ("settings", .list(changed.map { .text($0) })),
            ("changed", .boolean(true)),
        ]
        terminal.result(
            changed + dropped + [
                "The files of \(datadir) are now in \(database), and the configuration is in \(configPath).", "",
            ] + instructions + [
                "", "Until a client writes, this gives them back: ddbnode adopt --undo --data \(data)",
            ],
            json: .object(fields)
        )
    }

    /// Asks the installed server first, because no older one can use the files afterwards.
    private func confirmUpgrade(
        of datadir: String,
        from written: ServerSeries?,
        to installed: ServerSeries,
        dropped: [String]
    )
        throws(CommandFailure)
    {
        terminal.progress("checking the stored programs")
        var findings: [ImportFinding] = []
        do throws(OperationFailure) {
            findings = try EmptyServer.run(programs, in: nil, copyingProgramsOf: datadir) {
                server throws(OperationFailure) in
                try SeriesCheck(from: written ?? installed, to: installed, on: server).findings(
                    of: StoredProgram.all(in: datadir, tablesIn: EmptyServer.copiesDatabase, on: server)
                )
            }
        } catch {
            let problem: String = "the stored programs cannot be checked: \(error)"
            guard isForced else { throw CommandFailure("\(problem); nothing was changed, and --force goes on") }
            terminal.warn(problem)
        }
        for finding in findings { terminal.warn("\(finding.message) \(finding.fix)") }
        guard isForced || !findings.contains(where: { $0.severity == .obstacle }) else {
            throw CommandFailure(
                "nothing was changed, because these programs would fail; correct them on the old server, or add --force"
            )
        }
        let origin: String = written.map { "MariaDB \($0)" } ?? "an unknown version"
        terminal.warn("the files of \(origin) are upgraded to \(installed), which --undo does not reverse")
        guard isatty(STDIN_FILENO) == 1 else { return }
        terminal.say(dropped)
        try terminal.confirm()
    }

    /// Changes nothing. Returns the installed server's series, and that of the files if it is known.
    private func check(_ datadir: String, configPath: String) throws(CommandFailure) -> (ServerSeries, ServerSeries?) {
        guard !FileIO.exists(datadir + "/mysql.ibd") else {
            throw CommandFailure("\(datadir) belongs to MySQL 8; start it, and use ddbnode import")
        }
        guard FileIO.exists(datadir + "/mysql"), FileIO.exists(datadir + "/aria_log_control") else {
            throw CommandFailure(
                "\(datadir) is not a MariaDB data directory, or is not readable; SELECT @@datadir shows the path",
                .usage
            )
        }
        guard !Self.isLocked(datadir + "/aria_log_control") else {
            throw CommandFailure("a server is running on \(datadir); stop it first")
        }
        if let link = Self.linkToOutsideTable(in: datadir) {
            throw CommandFailure(
                """
                \(link) points to a table outside the data directory; create that table again without DATA DIRECTORY, \
                or use ddbnode import
                """
            )
        }
        if let link = Self.relativeLink(in: datadir) {
            throw CommandFailure(
                """
                \(link) is a relative link, which the move would break; replace it with its target, or make it absolute
                """
            )
        }
        guard !(data + "/").hasPrefix(datadir + "/") else {
            throw CommandFailure("--data must be outside --datadir", .usage)
        }
        guard ((try? FileIO.entryNames(in: data)) ?? []).allSatisfy({ $0 == "lost+found" }) else {
            throw CommandFailure("\(data) is not empty, and nothing was changed; give another directory with --data")
        }
        guard !FileIO.exists(configPath) else {
            throw CommandFailure("\(configPath) exists already; give another with --config")
        }
        guard let installed = programs.series() else {
            throw CommandFailure(
                "mariadbd is missing; install it: apt-get install mariadb-server-core mariadb-client mariadb-backup"
            )
        }
        let written: ServerSeries? = try? SeriesRecord.series(of: datadir)
        if let written, installed < written {
            throw CommandFailure(
                "the files are of MariaDB \(written), and \(installed) is installed; install the newer one"
            )
        }
        return (installed, written)
    }

    private static func linkToOutsideTable(in datadir: String) -> String? {
        func paths(in directory: String) -> [String] {
            ((try? FileIO.entryNames(in: directory)) ?? []).map { directory + "/" + $0 }
        }
        return paths(in: datadir).lazy.filter { !FileTree.isSymbolicLink($0) }.flatMap(paths).first {
            $0.hasSuffix(".isl") || FileTree.isSymbolicLink($0)
        }
    }

    private static func relativeLink(in datadir: String) -> String? {
        ((try? FileIO.entryNames(in: datadir)) ?? []).map { datadir + "/" + $0 }.first { path in
            var start: [CChar] = [0]
            return readlink(path, &start, 1) == 1 && start[0] != 0x2F
                && realpath(path, nil).map { target in
                    defer { free(target) }
                    return !String(cString: target).hasPrefix(datadir + "/")
                } == true
        }
    }

    private static func isLocked(_ path: String) -> Bool {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        defer { close(descriptor) }
        return descriptor >= 0 && lockf(descriptor, F_TEST, 0) != 0
    }

    /// This must precede the move, because the binlog's index can have absolute paths.
    private func recoverIfCrashed(
        _ datadir: String,
        _ options: [String: String],
        _ old: [String: String],
        isOtherSeries: Bool
    ) throws(CommandFailure) {
        let configured: [String] = [old["log_bin_index"], old["log_bin"].map { $0 + ".index" }].compactMap(\.self)
        let indexes: [String] =
            (configured + ((try? FileIO.entryNames(in: datadir)) ?? []).filter { $0.hasSuffix(".index") }).map {
                $0.hasPrefix("/") ? $0 : "\(datadir)/\($0)"
            }
        let inPlace: AdoptedFiles = AdoptedFiles(programs, datadir: datadir, options: options, savingIn: "/tmp")
        guard let (index, base) = inPlace.unclosedBinlog(among: indexes) else { return }
        guard !isOtherSeries else { throw CommandFailure(Self.crashAdvice) }
        terminal.progress("recovering from the server's crash")
        var status = stat()
        stat(datadir, &status)
        defer {
            // The server has created files as this user.
            let directory: String = base.hasPrefix("/") ? TextFile.parentDirectory(of: base) : datadir
            let binlogs: [String] = ((try? FileIO.entryNames(in: directory)) ?? []).map { "\(directory)/\($0)" }.filter
            { $0.hasPrefix(base + ".") }
            for path in [datadir, index] + binlogs {
                try? FileTree.changeOwner(of: path, user: status.st_uid, group: status.st_gid)
            }
        }
        do throws(OperationFailure) { try inPlace.recover(index: index, base: base) } catch {
            throw CommandFailure("\(Self.crashAdvice). The recovery here has failed: \(error)")
        }
    }

    /// The old server's binlogs and replication state would mislead the node.
    private static func isReplicationFile(_ name: String, among names: [String]) -> Bool {
        guard let log = name.wholeMatch(of: /(.+)\.(\d{6,}(\.idx)?|index|state)/) else {
            return name.contains(/^(.*master.*|.*relay-log.*)\.info$|^(grastate|gvwstate)\.dat$|^galera\.cache$/)
        }
        return names.contains(log.1 + ".index")
    }

    private func move(_ datadir: String, options: [String: String], config: String) throws(CommandFailure) {
        var status = stat()
        stat(datadir, &status)
        do throws(SystemError) {
            try FileIO.createDirectories(saved + "/files", mode: 0o700)
            let origin = [datadir, config, "\(status.st_uid):\(status.st_gid)"] + options.map { "\($0)=\($1)" }
            try TextFile.replace(saved + "/origin", with: origin.joined(separator: "\0"))
            guard rename(datadir, database) == 0 else { throw SystemError("rename \(datadir)") }
        } catch {
            try? FileTree.remove(saved)
            let advice = [
                EXDEV: "choose --data on the same file system",
                EBUSY: "move its files into a subdirectory, and adopt that",
            ][error.code]
            throw CommandFailure("\(error); nothing was changed; \(advice ?? "run the command as root")")
        }
        let names = (try? FileIO.entryNames(in: database)) ?? []
        for name in names where Self.isReplicationFile(name, among: names) {
            rename("\(database)/\(name)", "\(saved)/files/\(name)")
        }
    }

    /// Returns a message for each login and object that will stop working.
    private func prepare(_ options: [String: String], upgradingTo series: ServerSeries?) throws(CommandFailure)
        -> [String]
    {
        terminal.progress(series != nil ? "running mariadb-upgrade" : "checking the files")
        let found: AdoptedFiles.Findings
        do throws(OperationFailure) {
            if let series { try files(options).upgrade(to: series) }
            found = try files(options).prepareForNode()
        } catch {
            // The server's own advice would decide the last transactions without their binlog.
            throw CommandFailure(
                error.description.contains("tc-heuristic-recover") ? Self.crashAdvice : error.description
            )
        }
        return LocalLogins.warnings(for: found.accounts).map { "\($0.message) \($0.fix)" }
            + found.rootLogins.map {
                """
                The password of \($0) stops working, because the node reserves that account. Give applications that \
                use it an account of their own.
                """
            }
            + found.orphans.map {
                "The \($0), an account that the node drops. Create it again with DEFINER=root@localhost."
            }
    }

    /// Returns the instructions for starting the node.
    private func writeConfiguration(_ path: String, _ options: [String: String], listen: NodeAddress?, port: UInt16)
        throws(CommandFailure)
        -> [String]
    {
        var text = ConfigurationText()
        if let serverProgram { text.set("database.program", serverProgram) }
        guard let listen else {
            for (key, value) in [("role", "master"), ("data", data), ("authentication", "accounts")] {
                text.set(key, value)
            }
            text.set(ConfigurationText.asDefault("database.options"), object: options)
            do throws(SystemError) { try TextFile.replace(path, with: text.text) } catch {
                throw CommandFailure("\(path) can't be written: \(error)")
            }
            return ["Start the node with:", "", "  ddbnode --config \(path)"]
        }
        var installation = Installation(.node, address: listen, configPath: path, dataPath: data)
        try installation.checkNeighbor()
        if installation.neighbor == nil {
            installation.mysqlMasterListen = NodeAddress(host: installation.bindHost, port: port).description
        }
        installation.startsService = false
        text = installation.configuration(text, cluster: "ddb")
        text.set("authentication", "accounts")
        text.set(ConfigurationText.asDefault("database.options"), object: options)
        guard let secret = try? Digests.randomHex(32) else {
            throw CommandFailure("the system's random source is not readable")
        }
        try installation.write(text, secret: Array(secret.utf8)) {
            try TextFile.replace(data + "/" + StartFiles.firstStart, with: "")
        }
        return installation.summary.dropFirst() + [""] + installation.startInstructions + [
            "", "Then ddbnode token create \(data) prints the command with which other machines join.",
        ]
    }

    // MARK: Undoing

    private func origin() throws(CommandFailure) -> [String] {
        guard let fields = (try? TextFile.read(saved + "/origin"))?.split(separator: "\0").map(String.init),
            fields.count >= 3
        else {
            throw CommandFailure("\(data) was not created by ddbnode adopt", .usage)
        }
        return fields
    }

    package func undo() throws(CommandFailure) {
        if acceptsNoChange, (try? origin()) == nil, !FileIO.exists(database) {
            return try terminal.reportNoChange("\(data) has no adopted files", isAccepted: true)
        }
        let fields = try origin()
        guard !Self.isLocked(database + "/aria_log_control") else {
            throw CommandFailure("the node is running; stop all nodes first")
        }
        guard ((try? FileIO.entryNames(in: fields[0])) ?? []).isEmpty else {
            throw CommandFailure("\(fields[0]) is in use again; move it away first")
        }
        let names = (try? FileIO.entryNames(in: database)) ?? []
        let binlogs = names.filter { $0.contains(/^binlog\.\d{6,10}$/) }.sorted()
        if let reason = evidenceOfWrites(binlogs) {
            throw CommandFailure(
                "the adoption can no longer be undone, because \(reason); use mariadb-dump to take the data out"
            )
        }
        let options = Dictionary(
            fields.dropFirst(3).compactMap { $0.wholeMatch(of: /(?s)(.+?)=(.*)/) }.map { (String($0.1), String($0.2)) }
        ) { $1 }
        do throws(OperationFailure) { try files(options).restoreSavedTables() } catch {
            throw CommandFailure(error.description)
        }
        for name in names where Self.isReplicationFile(name, among: names) || name.hasPrefix("ddbnode.") {
            FileIO.removeIfPresent("\(database)/\(name)")
        }
        try moveBack()
        terminal.result(
            ["The data directory is back at \(fields[0]). \(data) is no longer needed."],
            json: .object([("datadir", .text(fields[0])), ("changed", .boolean(true))])
        )
    }

    private func evidenceOfWrites(_ binlogs: [String]) -> String? {
        guard ((try? FileIO.entryNames(in: data + "/journal")) ?? []).isEmpty else {
            return "this node has been a slave"
        }
        guard let first = binlogs.first else { return nil }
        guard files([:]).beginsWithoutHistory(first) else { return "the node has purged its first binlog" }
        guard let count = files([:]).clientTransactionCount(in: binlogs) else { return "its binlog cannot be read" }
        return count == 0 ? nil : "clients have committed \(count) transaction\(count == 1 ? "" : "s")"
    }

    private func moveBack() throws(CommandFailure) {
        let fields = try origin()
        SeriesRecord.remove(in: database)
        guard rename(database, fields[0]) == 0 else {
            throw CommandFailure("\(SystemError("rename \(database) to \(fields[0])")); run this as root")
        }
        for name in (try? FileIO.entryNames(in: saved + "/files")) ?? [] {
            rename("\(saved)/files/\(name)", "\(fields[0])/\(name)")
        }
        let owner: [UInt32] = fields[2].split(separator: ":").compactMap { UInt32($0) }
        if owner.count == 2 { try? FileTree.changeOwner(of: fields[0], user: owner[0], group: owner[1]) }
        // Without these files, a node that is started by mistake bootstraps nothing.
        for path in [fields[1], data + "/" + StartFiles.firstStart] { FileIO.removeIfPresent(path) }
        try? FileTree.remove(saved)
    }
}
