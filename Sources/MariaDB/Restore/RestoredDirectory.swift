import AdminAPI
package import BackupRepository
package import BlockingClient
import CSystem
package import ClusterModel
import Glibc
import JSONCoding
import LocalDatabase
import MariaDBServer
package import NodeConfig
import SystemIO

/// A data directory that a restore has made, and on which no node has run. Its file `restored` has what `ddbnode init`
/// needs to configure the node.
package struct RestoredDirectory {
    private static let recordBytesMax: Int = 4 << 20

    package let path: String
    private var fields: [String: String]

    package var history: String { fields["history"] ?? "" }
    package var base: String { fields["base"] ?? "" }
    package var position: String { fields["position"] ?? "" }
    package var time: String { fields["time"] ?? "" }
    package var isClone: Bool { fields["clone"] != nil }
    /// Messages for the operator about the restore's changes and limits.
    package var notes: [String] { Fields.group("note.", in: fields).sorted(by: <).map(\.value) }
    /// Whether an account can create others.
    package var hasAdministrator: Bool { fields["administrator"] != nil }
    package var environment: ServerEnvironment { ServerEnvironment(fields: Fields.group("environment.", in: fields)) }
    /// The configuration keys with which the restore has reached the repository.
    package var repositoryKeys: [String: String] { Fields.group("key.", in: fields) }

    /// The cluster's values at the restored moment. See `RecordedConfiguration`.
    package var configuration: ClusterConfiguration {
        JSON.decode((fields["configuration"] ?? "").utf8) ?? ClusterConfiguration()
    }

    package func hasAccount(_ user: String) -> Bool {
        HexRows.decode(fields["users"] ?? "")?.first?.contains(user) == true
    }

    /// Whether a restore by this plan would give the same data.
    package func isResult(of plan: RestorePlan) -> Bool { fields["plan"] == Self.summary(plan) }

    private static func summary(_ plan: RestorePlan) -> String {
        let target: String =
            switch plan.target {
            case .latest: "through \(plan.history.end)"
            case .through(let gtid): "through \(gtid)"
            case .before(let gtid): "before \(gtid)"
            case .time(let moment): moment.text
            }
        let skipped: [String] = plan.skipped.map(\.description) + plan.skippedTables.map(\.quoted).sorted()
        return "\(plan.history.id) \(target)" + skipped.map { " without \($0)" }.joined()
    }

    /// Returns nil unless the directory is as a restore has left it.
    ///
    /// - Parameter others: the names of further files that it may have.
    package init?(at path: String, allowing others: [String]) {
        let names: Set<String> = Set((try? FileIO.entryNames(in: path)) ?? []).subtracting(
            others + ["lost+found", StartFiles.restoring]
        )
        guard names == ["mariadb", StartFiles.restored],
            let bytes = try? FileIO.readAll(path + "/" + StartFiles.restored, bytesMax: Self.recordBytesMax)
        else { return nil }
        self.path = path
        fields = Fields.decode(bytes)
    }

    /// Restores into an empty directory. If the repository is in a bucket, a failure leaves what has been downloaded,
    /// and the next attempt uses that.
    ///
    /// - Parameter repositoryKeys: they are only recorded.
    package init(
        restoring plan: RestorePlan,
        into path: String,
        repositoryKeys: [String: String],
        machine: DatabaseSettings,
        progress: @escaping (String) -> Void
    ) throws(OperationFailure) {
        let lock: Int32 = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { close(lock) }
        guard flock(lock, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK else {
            throw OperationFailure("another restore is running in \(path)")
        }
        guard
            ((try? FileIO.entryNames(in: path)) ?? []).allSatisfy(
                ["lost+found", StartFiles.restoring, StartFiles.restored].contains
            )
        else {
            throw OperationFailure("\(path) is not empty, and nothing was changed; give another directory with --data")
        }
        let work: String = path + "/" + StartFiles.restoring
        let downloads: String = work + "/downloads"
        var plan: RestorePlan = plan
        if plan.history.repository.location.hasPrefix("s3://") {
            try OperationFailure.catching { () throws(SystemError) in
                try FileIO.createDirectories(downloads, mode: 0o700)
            }
            // The database comes first, and it can grow while it is replayed.
            plan.history.keepDownloads(
                in: DownloadCache(directory: downloads, reserveBytes: plan.base.bytes + (3 << 30))
            )
        }
        self.path = path
        fields = Fields.prefixed("key.", repositoryKeys)
        do throws(OperationFailure) {
            let restored: RestoredDatabase = try RestoredDatabase(
                plan,
                work: work + "/replay",
                machine: machine,
                progress: progress
            )
            // The final sync would write them to the disk.
            try? FileTree.remove(downloads)
            try install(restored)
        } catch {
            guard ((try? FileIO.entryNames(in: downloads)) ?? []).isEmpty else {
                throw OperationFailure("\(error)\nThe same command continues with the downloads in \(work).")
            }
            if !FileIO.exists(work + "/replay.log") { try? FileTree.remove(work) }
            throw error
        }
        try? FileTree.remove(work)
    }

    /// Gives the data a new history, and moves it to where a node expects its database.
    private mutating func install(_ restored: RestoredDatabase) throws(OperationFailure) {
        let start: NewHistory = try NewHistory(restored)
        fields["plan"] = Self.summary(restored.plan)
        fields["history"] = restored.plan.history.id
        fields["base"] = restored.plan.base.name
        fields["position"] = "\(restored.position)"
        fields["time"] = restored.time.text
        fields["administrator"] = start.hasAdministrator ? "yes" : nil
        fields["configuration"] = JSON.line(start.configuration)
        fields["users"] = HexRows.encode([start.users])
        for (index, note) in start.notes.enumerated() { fields["note.\(index)"] = note }
        fields.merge(Fields.prefixed("environment.", restored.environment.fields)) { $1 }
        try writeRecord()
        let descriptor: Int32 = open(path, O_RDONLY | O_CLOEXEC)
        defer { close(descriptor) }
        guard ddb_sync_filesystem(descriptor) == 0, rename(restored.datadir, path + "/mariadb") == 0,
            fsync(descriptor) == 0
        else {
            throw OperationFailure("\(SystemError("rename to \(path)/mariadb"))")
        }
    }

    private func writeRecord() throws(OperationFailure) {
        let draft: String = "\(path)/\(StartFiles.restoring)/record"
        try OperationFailure.catching { () throws(SystemError) in
            try FileIO.write(Fields.encode(fields), toFile: draft)
            guard chmod(draft, 0o600) == 0, rename(draft, path + "/" + StartFiles.restored) == 0 else {
                throw SystemError("rename \(draft)")
            }
        }
    }

    /// Makes the data a stranger to its repository, so that no configuration lets it write there, and stops its events.
    package mutating func makeClone(machine: DatabaseSettings) throws(OperationFailure) {
        fields["clone"] = "yes"
        try withServer(machine) { connection throws(OperationFailure) in
            try writeRecord()
            try ArchiveIdentity.forget(on: connection)
            for sql in StoredGlobals.storingSQL(name: "event_scheduler", value: "OFF") { try connection.run(sql) }
        }
    }

    /// Creates an account from a password's hash, which the restored cluster's password validation may not allow later.
    package func addAccount(_ user: String, by statements: [String], machine: DatabaseSettings) throws(OperationFailure)
    {
        try withServer(machine) { connection throws(OperationFailure) in
            // An interrupted command may have created it with another password.
            try connection.run(
                "SET GLOBAL strict_password_validation = 0",
                "DROP USER IF EXISTS \(Quoting.identifier(user))@'%'"
            )
            for sql in statements { try connection.run(sql) }
        }
    }

    private func withServer(_ machine: DatabaseSettings, _ body: (BlockingConnection) throws(OperationFailure) -> Void)
        throws(OperationFailure)
    {
        let work: String = path + "/" + StartFiles.restoring
        try? FileTree.remove(work)
        try OperationFailure.catching { () throws(SystemError) in try FileIO.createDirectories(work, mode: 0o700) }
        defer { try? FileTree.remove(work) }
        let server: ReplayServer = try ReplayServer(
            MariaDBPrograms(server: machine.serverProgramPath),
            datadir: path + "/mariadb",
            work: work,
            environment
        )
        try body(try server.connect())
        try server.stop()
    }
}
