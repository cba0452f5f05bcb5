package import AdminClient
import BlockingClient
import ClusterModel
import Consensus
import Console
import DataDirectory
import Glibc
import JSONCoding
import MariaDBServer
package import NodeConfig
import Restore
import SystemIO

/// `ddbnode export`: turns a stopped node's database into the data directory of a stock server, and writes its option
/// file.
package struct Export {
    private let settings: NodeSettings
    private let data: String
    private let terminal: Terminal
    /// Whether a node is exported that may lack the cluster's last writes.
    package var isForced: Bool = false
    package var isConfirmed: Bool = false

    /// - Parameter settings: the node's own, combined with the cluster's.
    package init(_ settings: NodeSettings, data: String, _ terminal: Terminal) {
        self.settings = settings
        self.data = Installation.absolute(data)
        self.terminal = terminal
    }

    private var database: String { data + "/mariadb" }
    /// It has the option file, so that an interrupted export can go on without the node's tables.
    private var marker: String { data + "/" + NodeDirectory.exportMarker }
    private var programs: MariaDBPrograms { MariaDBPrograms(server: settings.database.serverProgramPath) }

    /// - Parameters:
    ///   - datadir: nil leaves the files where they are.
    ///   - optionFile: nil stands for `my.cnf` in the node's data directory.
    package func run(datadir: String?, optionFile: String?) throws(CommandFailure) {
        let target: String = datadir.map(Installation.absolute) ?? database
        let file: String = optionFile.map(Installation.absolute) ?? data + "/my.cnf"
        let lock: Int32 = try check(target: target, file: file)
        defer { close(lock) }
        let takeover: TakeoverFiles = TakeoverFiles()
        // The files of a take-over would make the new server read-only, and keep it from its addresses.
        let endsTakeover: Bool = takeover.serverSocket.map(TextFile.parentDirectory) == target
        if endsTakeover, takeover.gateway.isRunning {
            throw CommandFailure(
                """
                nothing was changed, because the gateway has the server's port and socket; run systemctl disable --now \
                \(takeover.gateway.name)
                """
            )
        }
        if !isConfirmed {
            terminal.say(
                "This removes the node's accounts and tables from \(database). The node can never start again."
            )
            try terminal.confirm()
        }
        var owner: stat = stat()
        stat(database, &owner)
        // The scratch server creates files as this user.
        defer {
            if FileIO.exists(database) {
                try? FileTree.changeOwner(of: database, user: owner.st_uid, group: owner.st_gid)
            }
        }
        var notes: [String] = []
        do {
            let options: [ServerSetting] = settings.database.options.map {
                ServerSetting(name: $0.name, value: $0.value)
            }
            let hasCrashed: Bool = FileIO.exists(database + "/mariadb.pid")
            let files: ExportedFiles = try ExportedFiles(programs, datadir: database, work: data, settings: options)
            defer { try? files.stop() }
            if !FileIO.exists(marker) {
                try requireLastWrites(files, hasCrashed: hasCrashed)
                try TextFile.replace(marker, with: try optionLines(options, files).map { $0 + "\n" }.joined())
            }
            let text: String = try TextFile.read(marker) ?? ""
            notes += text.split(separator: "\n").filter { $0.hasPrefix("# Note: ") }.map { String($0.dropFirst(2)) }
            try TextFile.replace(
                file,
                with: text + ServerSetting(name: "datadir", value: target).optionFileLines.map { $0 + "\n" }.joined()
            )
            notes += try files.removeNode().map {
                "Note: The account \($0) stays, locked, because it is the definer of views or programs."
            }
        } catch let failure as CommandFailure {
            throw failure
        } catch { throw CommandFailure("the export has failed: \(error); remove the cause, and run it again") }
        try release(to: target, optionFile: file)
        if endsTakeover {
            takeover.remove(datadir: target)
            notes.append("Note: The files of ddbnode gateway take-over are removed.")
        }
        let start: String =
            """
            Start a stock server with that file. Debian's service reads it in /etc/mysql/mariadb.conf.d, under a name \
            such as 90-export.cnf.
            """
        terminal.result(
            notes + ["The database is in \(target), and its options are in \(file).", start],
            json: .object([
                ("datadir", .text(target)), ("defaults_file", .text(file)), ("notes", .list(notes.map { .text($0) })),
            ])
        )
    }

    /// Changes nothing. Returns the lock of the data directory.
    private func check(target: String, file: String) throws(CommandFailure) -> Int32 {
        guard (try? NodeDirectory.readStoredState(in: data)) != nil, FileIO.exists(database + "/mysql") else {
            throw CommandFailure(
                FileIO.exists(marker)
                    ? "\(data) has been exported already"
                    : "\(data) is not the data directory of a node with its own database, or is not readable",
                .usage
            )
        }
        guard let lock = try? NodeDirectory.acquireLock(data) else {
            throw CommandFailure("the node is running; stop the applications, then the slaves, and then the master")
        }
        let lastRun: ServerSeries? = try? SeriesRecord.series(of: database)
        guard let installed = programs.series(), lastRun == nil || lastRun == installed else {
            let needed: String = lastRun?.description ?? "as it has last run"
            throw CommandFailure(
                """
                nothing was changed, because the node needs MariaDB \(needed); install it, or name its mariadbd in \
                DDBNODE_DATABASE_PROGRAM
                """
            )
        }
        guard !FileIO.exists(file) || FileIO.exists(marker) else {
            throw CommandFailure("\(file) exists already; give another with --defaults-file")
        }
        guard FileTree.isDirectory(TextFile.parentDirectory(of: file)) else {
            throw CommandFailure("the directory of \(file) does not exist", .usage)
        }
        var places: (stat, stat) = (stat(), stat())
        guard
            target == database
                || ((try? FileIO.entryNames(in: target)) ?? []).isEmpty && !target.hasPrefix(database + "/")
                    && stat(database, &places.0) == 0
                    && stat(FileIO.exists(target) ? target : TextFile.parentDirectory(of: target), &places.1) == 0
                    && places.0.st_dev == places.1.st_dev
        else {
            throw CommandFailure(
                """
                nothing was changed, because --datadir must be empty or missing, in a directory on the file system of \
                \(data); if a former server's files are there, stop that server, and rename the directory
                """
            )
        }
        return lock
    }

    private func requireLastWrites(_ files: ExportedFiles, hasCrashed: Bool) throws {
        guard !isForced, let state = try NodeDirectory.readStoredState(in: data)?.0 else { return }
        let advice: String = "stop the other nodes first, and export the one that was master last, or give --force"
        var members: [Member] = []
        if case .checked(let text)? = try TextFile.readChecksummed(data + "/members") {
            members = Membership.parse(text)?.memberSet.members ?? []
        }
        for member in members where member.uuid != state.uuid && member.kind != .witness {
            do throws(CommandConnection.Failure) {
                _ = try CommandConnection.open(NodeAccess(.address(member.address)))
            } catch {
                if case .unreachable = error { continue }
            }
            throw CommandFailure(
                "nothing was changed, because node \(member.id) still runs, and may have later writes; \(advice)"
            )
        }
        guard !hasCrashed || state.inDoubtWritesEnd != nil || members.count < 2 else {
            throw CommandFailure(
                """
                nothing was changed, because this node did not stop cleanly, so another may have taken over; start the \
                cluster, and stop it again, or give --force
                """
            )
        }
        // A master that has lost its majority has become a slave, whose last transaction is its own.
        let writer: WriterID? = try files.appliedPosition().gtid?.writer
        guard !state.wasMaster, state.inDoubtWritesEnd == nil,
            writer == nil || writer != state.id.flatMap({ WriterID(epoch: state.hardState.epoch, node: $0) })
        else { return }
        throw CommandFailure(
            "nothing was changed, because this node was a slave, and may lack the last writes; \(advice)"
        )
    }

    /// Later lines override earlier ones, as on the node.
    private func optionLines(_ options: [ServerSetting], _ files: ExportedFiles) throws -> [String] {
        let preparedMax: Int = PreparedStatementLimits.serverMax(connectionsMax: settings.pool.connectionsMax)
        let limits: [ServerSetting] = [
            ServerSetting(name: "max_prepared_stmt_count", value: "\(preparedMax)"),
            ServerSetting(name: "max_connections", value: "\(settings.limits.connectionsMax)"),
            ServerSetting(name: "bind_address", value: "127.0.0.1"),
        ]
        var kept: [ServerSetting] =
            (try SeriesRecord.read(in: database)?.keptDefaults ?? []) + ServerSetting.applicationDefaults + limits
            + options
        var notes: [String] = []
        let known: [String: String] = try OptionCheck.evaluate(kept, program: settings.database.serverProgramPath)
            .values
        for (name, value) in try files.globals() {
            let option: ServerSetting = ServerSetting(name: DatabaseOption.plainName(of: name), value: value)
            if known[option.name] != nil {
                kept.append(option)
            } else {
                notes.append(
                    """
                    MariaDB has no option for \(name), so run this after each start: SET GLOBAL \(name) = \
                    \(Double(value) == nil ? Quoting.stringLiteral(value) : value)
                    """
                )
            }
        }
        let makesOwnCertificate: Bool = programs.series().map { $0 >= ServerSeries(11, 4) } ?? false
        if try files.requiresTLS(), !makesOwnCertificate {
            notes.append("Some accounts require TLS, so add ssl_cert and ssl_key.")
        }
        if try !files.hasOwnAccounts() {
            notes.append("The database has no accounts of yours, so create those that the applications use.")
        }
        return ["# These are the options and the global variables of the cluster \(settings.cluster.name)."]
            + notes.map { "# Note: " + $0.replacing("\n", with: "\\n") } + ["[mysqld]"]
            + kept.flatMap(\.optionFileLines)
    }

    /// Removes the node's files, and gives the rest to the user of a stock server.
    private func release(to target: String, optionFile: String) throws(CommandFailure) {
        SeriesRecord.remove(in: database)
        FileIO.removeIfPresent(database + "/mariadb.pid")
        try? BackupUnpacker.removeSourceServerFiles(in: database)
        guard target == database || rename(database, target) == 0 else {
            throw CommandFailure("\(SystemError("rename \(database) to \(target)"))")
        }
        // The file is readable by all unless it has a secret.
        let user: passwd? = geteuid() == 0 && target != database ? getpwnam("mysql")?.pointee : nil
        if !settings.database.options.contains(where: { isSecretOption($0.name, value: $0.value) }) {
            chmod(optionFile, 0o644)
        } else if let user {
            chown(optionFile, user.pw_uid, user.pw_gid)
        }
        guard let user else { return }
        do throws(SystemError) { try FileTree.changeOwner(of: target, user: user.pw_uid, group: user.pw_gid) } catch {
            terminal.warn("\(error); run chown -R mysql: \(shellWord(target))")
        }
    }
}
