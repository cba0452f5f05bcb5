import BlockingClient
import Digests
import Glibc
import MariaDBServer
import StatementGate
import SystemIO

/// A scratch server on the files of a base backup, set up to replay the archive.
struct ReplayServer {
    private static let user: String = "ddbnode_admin"

    private let server: ScratchServer
    private let password: String

    /// - Parameters:
    ///   - work: a private directory for the relay log and other temporary files.
    ///   - options: the arguments that the base backup records, each as `--name=value`.
    init(_ programs: MariaDBPrograms, datadir: String, work: String, options: [String]) throws(OperationFailure) {
        password = "DDb-0_" + (try OperationFailure.catching { try Digests.randomHex(16) })
        let account: String = """
            SET SESSION sql_mode='', autocommit=1;
            CREATE OR REPLACE USER \(Self.user)@localhost IDENTIFIED BY '\(password)' PASSWORD EXPIRE NEVER;
            GRANT ALL ON *.* TO \(Self.user)@localhost;

            """
        let own: [String] = [
            "--tmpdir=\(work)", "--init-file=\(work)/account.sql", "--relay-log=\(work)/relay",
            "--server-id=\(UInt32.max)", "--init-slave=\(SessionVariables.applierSetupSQL)",
            "--slave-parallel-threads=0",
            "--max-allowed-packet=1G", "--innodb-buffer-pool-size=256M", "--innodb-log-file-size=256M",
            "--innodb-flush-log-at-trx-commit=0", "--log-bin-trust-function-creators",
            "--innodb-buffer-pool-load-at-startup=0",
            // The options of the backup can name files of a server that is running.
            "--innodb-data-home-dir=\(datadir)", "--innodb-log-group-home-dir=\(datadir)",
            "--innodb-undo-directory=\(datadir)", "--aria-log-dir-path=\(datadir)",
            "--innodb-temp-data-file-path=ibtmp1:12M:autoextend", "--log-tc=\(work)/tc.log",
            "--log-ddl-recovery=\(work)/ddl_recovery.log", "--general-log=0", "--slow-query-log=0",
            "--loose-server-audit-logging=0",
        ]
        do {
            try FileIO.write(Array(account.utf8), toFile: work + "/account.sql")
            server = try ScratchServer(programs, datadir: datadir, settings: options.map(Self.setting), options: own)
        } catch {
            throw OperationFailure("MariaDB does not start on the restored files: \(error)")
        }
    }

    private static func setting(_ option: String) -> ServerSetting {
        let parts: [Substring] = option.dropFirst(2).split(
            separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        var setting: ServerSetting = ServerSetting(name: String(parts[0]), value: String(parts.last ?? ""))
        if setting.name.hasSuffix("innodb_data_file_path") { setting.value.replace(/[^;]*\//, with: "") }
        return setting
    }

    func connect() throws(OperationFailure) -> BlockingConnection {
        try .forLoading(socket: server.socket, name: "the scratch server", user: Self.user, password: password)
    }

    /// Shuts the server down cleanly, which makes its files durable.
    func stop() throws(OperationFailure) { try OperationFailure.catching(server.stop) }
}

/// A restore can share its disk with a live database, so it stops while a reserve is left.
func requireFreeSpace(in directory: String, forBytes bytes: Int = 0) throws(OperationFailure) {
    var disk: statvfs = statvfs()
    guard statvfs(directory, &disk) == 0 else { return }
    let neededMiB: Int = bytes >> 20 + 1024
    let freeMiB: Int = Int(clamping: disk.f_bavail * disk.f_frsize) >> 20
    guard freeMiB < neededMiB else { return }
    throw OperationFailure(
        "the restore needs \(neededMiB) MiB of free space in \(directory), whose disk has \(freeMiB) MiB")
}
