package import BackupRepository
package import BlockingClient
import CSystem
package import ClusterModel
import Digests
import Glibc
import MariaDBServer
import SystemIO

/// A base backup that has been unpacked and rolled forward in a working directory, with a server on it. The directory
/// is deleted with it.
package final class RestoredDatabase {
    package let plan: RestorePlan
    package private(set) var position: Position
    /// The time of the last transaction, or of the base backup.
    package private(set) var time: Moment
    private let work: String
    private let progress: (String) -> Void
    private var server: ReplayServer?

    private var datadir: String { work + "/mariadb" }

    /// - Parameters:
    ///   - work: an absolute path. The directory is replaced if it exists.
    ///   - program: the path of mariadbd, if one is configured.
    package init(_ plan: RestorePlan, work: String, program: String?, progress: @escaping (String) -> Void)
        throws(OperationFailure)
    {
        self.plan = plan
        self.work = work
        self.progress = progress
        position = plan.base.position
        time = plan.base.time
        try? FileTree.remove(work)
        do throws(SystemError) { try FileIO.createDirectories(datadir, mode: 0o700) } catch {
            throw OperationFailure("\(work) cannot be created: \(error)")
        }
        try requireFreeSpace(in: work, forBytes: plan.base.bytes)
        let programs: MariaDBPrograms = MariaDBPrograms(server: program)
        try unpack(programs)
        server = try ReplayServer(programs, datadir: datadir, work: work, options: plan.base.serverOptions)
        let replay = ArchiveReplay(try connect(), work: work, progress: progress)
        position = try replay.run(plan)
        time = replay.time ?? time
    }

    deinit {
        server = nil
        try? FileTree.remove(work)
    }

    func connect() throws(OperationFailure) -> BlockingConnection {
        guard let server else { throw OperationFailure("the scratch server has stopped") }
        return try server.connect()
    }

    private func unpack(_ programs: MariaDBPrograms) throws(OperationFailure) {
        let base: History.Base = plan.base
        let unpacker: BackupUnpacker = try Self.unpacking { () throws(MariaDBServerError) in
            try BackupUnpacker(into: datadir, programs, logPath: work + "/unpack.log")
        }
        let hash: StreamHash = StreamHash()
        let writes: Overlap = Overlap()
        // After an error, the last write must end before the unpacker does.
        defer { try? writes.wait() }
        for index in 0..<base.partCount {
            try requireFreeSpace(in: work)
            progress("unpacking part \(index + 1) of \(base.partCount)")
            let part: [UInt8] = try plan.history.readPart(index, of: base)
            part.withUnsafeBytes { hash.update($0) }
            try writes.start { () throws(OperationFailure) in
                _ = try Self.unpacking { () throws(MariaDBServerError) -> Bool in try unpacker.write(part) }
            }
        }
        try writes.wait()
        try Self.unpacking { () throws(MariaDBServerError) in try unpacker.finishStream() }
        guard Digests.hex(hash.digest()) == base.digest else {
            throw OperationFailure("the parts of the base backup \(base.name) have been altered")
        }
        progress("preparing the base backup")
        try Self.unpacking(advice: "; it needs the backup's MariaDB series") { () throws(MariaDBServerError) in
            try unpacker.prepare()
        }
        try Self.unpacking { () throws(MariaDBServerError) in try BackupUnpacker.removeSourceServerFiles(in: datadir) }
    }

    /// Runs a step of the unpacker, whose own message would speak of a snapshot.
    @discardableResult private static func unpacking<Value>(
        advice: String = "", _ step: () throws(MariaDBServerError) -> Value
    ) throws(OperationFailure) -> Value {
        do throws(MariaDBServerError) { return try step() } catch {
            guard case .snapshotFailed(let program, _, let lines) = error else {
                throw OperationFailure(error.description)
            }
            throw OperationFailure("\(program) failed\(advice): \(lines.suffix(4).joined(separator: " | "))")
        }
    }

    /// Restores the plan's history and checks its tables, and reads what only its earlier moments need. Returns the
    /// number of tables too.
    package static func drill(_ plan: RestorePlan, work: String, program: String?, progress: @escaping (String) -> Void)
        throws(OperationFailure) -> (
            RestoredDatabase, Int
        )
    {
        let restored = try RestoredDatabase(plan, work: work, program: program, progress: progress)
        let count = try restored.checkTables()
        let earlier = try plan.history.bases(strictly: true).filter { $0.name != plan.base.name }
        progress("reading the earlier backups")
        for base in earlier { for index in 0..<base.partCount { _ = try plan.history.readPart(index, of: base) } }
        if let oldest = earlier.first, oldest.position < plan.base.position {
            var reader = ArchiveReader(plan.history, after: oldest.position)
            _ = try reader.read {
                if case .begin(let gtid, _) = $0 { Position(gtid) <= plan.base.position } else { true }
            }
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
            guard
                let error = try connection.textRows("CHECK TABLE \(table.quotedName)").first(where: {
                    $0[2].lowercased() == "error"
                })
            else {
                continue
            }
            throw OperationFailure("the restored table \(table.quotedName) is damaged: \(error[3])")
        }
        return tables.count
    }

    /// Gives the data a new history, and moves it to where a node expects its database.
    package func install(inDataDirectory data: String) throws(OperationFailure) {
        let connection = try connect()
        try ArchiveIdentity(clusterID: plan.history.repository.clusterID, history: History.makeID()).store(
            on: connection)
        // A new master restores the status of the events that it has not changed itself.
        try connection.run("UPDATE mysql.event SET originator = 0, modified = modified", "SET GLOBAL gtid_slave_pos=''")
        try server?.stop()
        let descriptor = open(datadir, O_RDONLY | O_CLOEXEC)
        defer { close(descriptor) }
        guard ddb_sync_filesystem(descriptor) == 0, rename(datadir, data + "/mariadb") == 0, fsync(descriptor) == 0
        else {
            throw OperationFailure("\(SystemError("rename to \(data)/mariadb"))")
        }
    }
}
