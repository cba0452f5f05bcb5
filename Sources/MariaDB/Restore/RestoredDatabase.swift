package import BackupRepository
package import BlockingClient
import CSystem
package import ClusterModel
import Digests
import Glibc
import SystemIO

/// A base backup that has been unpacked and rolled forward in a working directory, with a server on it. The directory is deleted with it.
package final class RestoredDatabase {
    /// These files describe the server that the backup was taken of.
    private static let serverFilePrefixes: [String] = [
        "binlog.", "relay", "master", "multi-master", "xtrabackup_", "mariadb_backup_", "backup-my.cnf", "ddbnode.", "tc.log", "mariadb.pid",
    ]

    package let plan: RestorePlan
    package private(set) var position: Position
    /// The time of the last transaction, or of the base backup.
    package private(set) var time: Moment
    private let work: String
    private let progress: (String) -> Void
    private var server: ScratchServer?

    private var datadir: String { work + "/mariadb" }

    /// - Parameters:
    ///   - work: is replaced if it exists.
    ///   - program: the path of mariadbd, if one is configured.
    package init(_ plan: RestorePlan, work: String, program: String?, progress: @escaping (String) -> Void) throws(OperationFailure) {
        (self.plan, self.work, self.progress, position, time) = (plan, work, progress, plan.base.position, plan.base.time)
        Subprocess.run(["rm", "-rf", "--", work])
        do throws(SystemError) { try FileIO.createDirectories(datadir, mode: 0o700) } catch {
            throw OperationFailure("\(work) cannot be created: \(error)")
        }
        try requireFreeSpace(in: work, forBytes: plan.base.bytes)
        try unpack()
        try prepare()
        server = try ScratchServer(program: program, datadir: datadir, work: work, options: plan.base.serverOptions)
        let replay = ArchiveReplay(try connect(), work: work, progress: progress)
        position = try replay.run(plan)
        time = replay.time ?? time
    }

    deinit {
        server = nil
        Subprocess.run(["rm", "-rf", "--", work], seconds: 3600)
    }

    func connect() throws(OperationFailure) -> BlockingConnection {
        guard let server else { throw OperationFailure("the scratch server has stopped") }
        return try server.connect()
    }

    private func unpack() throws(OperationFailure) {
        let (base, hash, logPath) = (plan.base, StreamHash(), work + "/unpack.log")
        var ends: [Int32] = [-1, -1]
        let log = open(logPath, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        defer { close(log) }
        guard ddb_pipe(&ends, 1 << 20) == 0, let program = try? Subprocess(["mbstream", "-x", "-C", datadir], input: ends[0], output: log) else {
            throw OperationFailure("mbstream cannot be started")
        }
        close(ends[0])
        let pipe = Overlap()
        let sent = Result { () throws(OperationFailure) in
            for index in 0..<base.partCount where !program.hasEnded {
                try requireFreeSpace(in: work)
                progress("unpacking part \(index + 1) of \(base.partCount)")
                let part = try plan.history.readPart(index, of: base)
                part.withUnsafeBytes(hash.update)
                // A write fails only if mbstream has ended, whose own message is the better one.
                try pipe.start { [end = ends[1]] in try? FileIO.write(part, to: end) }
            }
        }
        try? pipe.wait()
        close(ends[1])
        let code = program.wait()
        try sent.get()
        guard code == 0 else { throw OperationFailure("mbstream, of the package mariadb-backup, failed: \(lastLines(of: logPath))") }
        guard Digests.hex(hash.digest()) == base.digest else { throw OperationFailure("the parts of the base backup \(base.name) have been altered") }
    }

    private func prepare() throws(OperationFailure) {
        progress("preparing the base backup")
        let words = ["mariadb-backup", "--defaults-file=\(datadir)/backup-my.cnf", "--prepare", "--target-dir=\(datadir)", "--tmpdir=\(work)"]
        let (code, output) = Subprocess.run(words, seconds: 86_400)
        guard code == 0 else {
            throw OperationFailure("mariadb-backup --prepare failed; it needs the backup's MariaDB series: \(output.suffix(400))")
        }
        // A user's database is a directory, which this does not remove.
        for name in (try? FileIO.entryNames(in: datadir)) ?? [] where Self.serverFilePrefixes.contains(where: name.hasPrefix) {
            FileIO.removeIfPresent("\(datadir)/\(name)")
        }
    }

    /// Restores the plan's history and checks its tables, and reads what only its earlier moments need. Returns the number of tables too.
    package static func drill(_ plan: RestorePlan, work: String, program: String?, progress: @escaping (String) -> Void) throws(OperationFailure) -> (
        RestoredDatabase, Int
    ) {
        let restored = try RestoredDatabase(plan, work: work, program: program, progress: progress)
        let (count, earlier) = (try restored.checkTables(), try plan.history.bases(strictly: true).filter { $0.name != plan.base.name })
        progress("reading the earlier backups")
        for base in earlier { for index in 0..<base.partCount { _ = try plan.history.readPart(index, of: base) } }
        if let oldest = earlier.first, oldest.position < plan.base.position {
            var reader = ArchiveReader(plan.history, after: oldest.position)
            _ = try reader.read { if case .begin(let gtid, _) = $0 { Position(gtid) <= plan.base.position } else { true } }
        }
        // An operator's credentials may only allow reading.
        try? plan.history.recordDrill()
        return (restored, count)
    }

    /// Runs CHECK TABLE on every table, and returns their number.
    private func checkTables() throws(OperationFailure) -> Int {
        let connection = try connect()
        let tables = try Table.all(on: connection)
        for (index, table) in tables.enumerated() {
            progress("checking table \(index + 1) of \(tables.count)")
            guard let error = try connection.rows("CHECK TABLE \(table.quotedName)").first(where: { $0[2].lowercased() == "error" }) else { continue }
            throw OperationFailure("the restored table \(table.quotedName) is damaged: \(error[3])")
        }
        return tables.count
    }

    /// Gives the data a new history, and moves it to where a node expects its database.
    package func install(inDataDirectory data: String) throws(OperationFailure) {
        let connection = try connect()
        try ArchiveIdentity(clusterID: plan.history.repository.clusterID, history: History.makeID()).store(on: connection)
        // A new master restores the status of the events that it has not changed itself.
        try connection.run("UPDATE mysql.event SET originator = 0, modified = modified", "SET GLOBAL gtid_slave_pos=''")
        try server?.stop()
        let descriptor = open(datadir, O_RDONLY | O_CLOEXEC)
        defer { close(descriptor) }
        guard ddb_sync_filesystem(descriptor) == 0, rename(datadir, data + "/mariadb") == 0, fsync(descriptor) == 0 else {
            throw OperationFailure("\(SystemError("rename to \(data)/mariadb"))")
        }
    }
}
