package import BackupRepository
package import BlockingClient
package import ClusterModel
import MariaDBServer
package import NodeConfig
import SystemIO

/// A base backup that has been unpacked and rolled forward in a working directory, with a server on it. The directory
/// is deleted with it.
package final class RestoredDatabase {
    package let plan: RestorePlan
    package private(set) var position: Position
    /// The time of the last transaction, or of the base backup.
    package private(set) var time: Moment
    /// The master's environment at `position`, with the secret options that this machine or the backup supplies.
    package private(set) var environment: ServerEnvironment
    /// The tables that have left the MEMORY engine, and so lack rows that no backup has.
    private(set) var incompleteTables: [String] = []
    private(set) var skippedTables: SkippedTables = SkippedTables()
    private let work: String
    private let progress: (String) -> Void
    private var server: ReplayServer?

    var datadir: String { work + "/mariadb" }

    /// - Parameters:
    ///   - work: an absolute path. The directory is replaced if it exists. A replay that stops leaves the server's
    ///     log at this path with the suffix `.log`.
    ///   - machine: this machine's settings, which name the server's program and can supply secret options.
    package init(_ plan: RestorePlan, work: String, machine: DatabaseSettings, progress: @escaping (String) -> Void)
        throws(OperationFailure)
    {
        self.plan = plan
        self.work = work
        self.progress = progress
        position = plan.base.position
        time = plan.base.time
        environment = plan.base.environment
        let programs: MariaDBPrograms = MariaDBPrograms(server: machine.serverProgramPath)
        try Self.requireSeries(of: plan.base, programs)
        for path in [work, work + ".log"] { try? FileTree.remove(path) }
        do throws(SystemError) { try FileIO.createDirectories(datadir, mode: 0o700) } catch {
            throw OperationFailure("\(work) cannot be created: \(error)")
        }
        try requireFreeSpace(in: work, forBytes: plan.base.bytes)
        var reader: ArchiveReader = ArchiveReader(plan.history, after: plan.base.position)
        if !plan.isComplete(at: position) { reader.prefetch() }
        let secrets: [String: String] = try unpack(programs).merging(machine.options.map { ($0.name, $0.value) }) { $1 }
        func revealed(_ environment: ServerEnvironment) -> ServerEnvironment {
            var complete: ServerEnvironment = environment
            for name in environment.secretOptionNames {
                if let value = secrets[name] ?? secrets[String(name.trimmingPrefix("loose_"))] {
                    complete.reveal(name, value: value)
                }
            }
            return complete
        }
        let replay: ArchiveReplay = try ArchiveReplay(plan, work: work, progress: progress) {
            [datadir] environment throws(OperationFailure) in
            try ReplayServer(programs, datadir: datadir, work: work, revealed(environment))
        }
        try replay.run(&reader)
        server = replay.server
        position = replay.reached
        skippedTables = replay.skippedTables
        if !replay.memoryTables.isEmpty {
            incompleteTables = replay.memoryTables.converted(among: try Table.all(on: replay.server.connect()))
        }
        time = replay.time ?? time
        environment = revealed(replay.environment)
    }

    deinit {
        server = nil
        try? FileTree.remove(work)
    }

    func connect() throws(OperationFailure) -> BlockingConnection {
        guard let server else { throw OperationFailure("the scratch server has stopped") }
        return try server.connect()
    }

    /// Shuts the server down cleanly, which makes its files durable.
    func stop() throws(OperationFailure) { try server.take()?.stop() }

    /// A newer server upgrades the files, and replays the log as an upgraded slave does.
    private static func requireSeries(of base: History.Base, _ programs: MariaDBPrograms) throws(OperationFailure) {
        guard let needed = base.filesSeries.flatMap({ ServerSeries(version: $0) }), let installed = programs.series(),
            needed > installed
        else {
            return
        }
        throw OperationFailure(
            """
            the backup needs MariaDB \(needed) or later, and this machine has \(installed); install that series, or \
            name its mariadbd in DDBNODE_DATABASE_PROGRAM
            """
        )
    }

    /// Returns the options of the encryption plugin, which mariadb-backup stores with the files.
    private func unpack(_ programs: MariaDBPrograms) throws(OperationFailure) -> [String: String] {
        let unpacker: BackupUnpacker = try Self.unpacking { () throws(MariaDBServerError) in
            try BackupUnpacker(into: datadir, programs, logPath: work + "/unpack.log")
        }
        let meter: RestoreProgress = RestoreProgress("unpacking the base backup of \(plan.base.bytes >> 20) MiB")
        var bytes: Int = 0
        do throws(OperationFailure) {
            try plan.history.read(plan.base) { part throws(OperationFailure) in
                try requireFreeSpace(in: work)
                try Self.unpacking { () throws(MariaDBServerError) in try unpacker.write(part) }
                bytes += part.count
                progress(meter.text(done: bytes, of: plan.base.bytes))
            }
        } catch {
            guard error.isLostObject, let other = plan.alternative else { throw error }
            throw error.adding("a restore with --base \(other.name) uses the previous base backup")
        }
        try Self.unpacking { () throws(MariaDBServerError) in try unpacker.finishStream() }
        progress("preparing the base backup")
        try Self.unpacking(advice: "; it needs the backup's MariaDB series") { () throws(MariaDBServerError) in
            try unpacker.prepare()
        }
        try Self.unpacking { () throws(MariaDBServerError) in try BackupUnpacker.removeSourceServerFiles(in: datadir) }
        return unpacker.storedOptions
    }

    /// Runs a step of the unpacker, whose own message would speak of a snapshot.
    @discardableResult private static func unpacking<Value>(
        advice: String = "",
        _ step: () throws(MariaDBServerError) -> Value
    )
        throws(OperationFailure) -> Value
    {
        do throws(MariaDBServerError) { return try step() } catch {
            guard case .snapshotFailed(let program, _, let lines) = error else {
                throw OperationFailure(error.description)
            }
            throw OperationFailure("\(program) failed\(advice): \(lines.suffix(4).joined(separator: " | "))")
        }
    }

    /// Checks the tables, runs the last steps of a restore, reads what only the history's earlier moments need, and
    /// records the drill. Returns the number of tables.
    package func completeDrill() throws(OperationFailure) -> Int {
        if let table = incompleteTables.first { throw OperationFailure(EmptiedTables.explanation(table)) }
        let count: Int = try checkTables()
        _ = try NewHistory(self)
        let earlier: [History.Base] = try plan.history.bases(strictly: true).filter { $0.name != plan.base.name }
        progress("reading the earlier backups")
        for base in earlier { try plan.history.read(base) }
        if let oldest = earlier.first, oldest.position < plan.base.position {
            var reader: ArchiveReader = ArchiveReader(plan.history, after: oldest.position)
            var environments: Set<String> = []
            _ = try reader.read { item throws(OperationFailure) in
                if case .environment(let id) = item, environments.insert(id).inserted {
                    _ = try plan.history.environment(id)
                }
                return if case .begin(let gtid, _) = item { Position(gtid) <= plan.base.position } else { true }
            }
        }
        // An operator's credentials may only allow reading.
        try? plan.history.recordDrill()
        return count
    }

    /// Runs CHECK TABLE on every table, and returns their number.
    private func checkTables() throws(OperationFailure) -> Int {
        let connection: BlockingConnection = try connect()
        let tables: [Table] = try Table.all(on: connection)
        for (index, table) in tables.enumerated() {
            progress("checking table \(index + 1) of \(tables.count)")
            let errors: [String] = try connection.textRows("CHECK TABLE \(table.quotedName)").decode { row in
                // These are the table and the operation.
                row.skip(2)
                let level: String = row.text()
                return level.lowercased() == "error" ? row.text() : nil
            }
            if let error = errors.first {
                throw OperationFailure("the restored table \(table.quotedName) is damaged: \(error)")
            }
        }
        return tables.count
    }
}
