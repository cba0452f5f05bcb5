import BlockingClient
import ClusterModel
import Digests
import Glibc
import MariaDBServer
import StatementGate
import SystemIO

/// A MariaDB server without network or binlog, on restored files. It is killed when this object is released or its thread ends.
final class ScratchServer {
    private static let user: String = "ddbnode_admin"
    private static let startSecondsMax: Int = 1800

    private let process: Subprocess
    private let password: String
    /// A socket's path must be short, so it has a directory of its own.
    private let socketDirectory: String
    private let logPath: String
    private var hasEnded: Bool = false

    /// - Parameter work: a private directory for the log and the relay log.
    init(program: String?, datadir: String, work: String, options: [String]) throws(OperationFailure) {
        var template = Array("/tmp/ddbnode-restore-\(String(repeating: "X", count: 6))".utf8CString)
        guard let directory = mkdtemp(&template).map({ String(cString: $0) }), let random = try? Digests.randomHex(16) else {
            throw OperationFailure("\(SystemError("mkdtemp in /tmp"))")
        }
        (socketDirectory, password, logPath) = (directory, "DDb-0_" + random, work + "/server.log")
        let account = """
            SET SESSION sql_mode='', autocommit=1;
            CREATE OR REPLACE USER \(Self.user)@localhost IDENTIFIED BY '\(password)' PASSWORD EXPIRE NEVER;
            GRANT ALL ON *.* TO \(Self.user)@localhost;

            """
        let own = [
            "--datadir=\(datadir)", "--tmpdir=\(work)", "--socket=\(directory)/socket", "--pid-file=\(directory)/pid",
            "--init-file=\(work)/account.sql",
            "--skip-networking", "--skip-log-bin", "--skip-slave-start", "--event-scheduler=OFF", "--relay-log=\(work)/relay",
            "--server-id=\(UInt32.max)", "--init-slave=\(SessionVariables.applierSetupSQL)", "--slave-parallel-threads=0", "--max-allowed-packet=1G",
            "--innodb-buffer-pool-size=256M", "--innodb-log-file-size=256M", "--innodb-flush-log-at-trx-commit=0",
            "--log-bin-trust-function-creators",
            "--innodb-buffer-pool-load-at-startup=0", "--loose-feedback=OFF",
            // The options of the backup can name files of a server that is running.
            "--innodb-data-home-dir=\(datadir)", "--innodb-log-group-home-dir=\(datadir)", "--innodb-undo-directory=\(datadir)",
            "--aria-log-dir-path=\(datadir)", "--innodb-temp-data-file-path=ibtmp1:12M:autoextend", "--log-tc=\(work)/tc.log",
            "--log-ddl-recovery=\(work)/ddl_recovery.log", "--general-log=0", "--slow-query-log=0", "--loose-server-audit-logging=0",
        ]
        let log = open(logPath, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        defer { close(log) }
        do throws(SystemError) {
            try writeFile(work + "/account.sql", Array(account.utf8))
            let settings = options.map { $0.dropFirst(2).split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false) }.map {
                let (name, value) = (String($0[0]), String($0.last ?? ""))
                return ServerSetting(name: name, value: name.hasSuffix("innodb_data_file_path") ? value.replacing(/[^;]*\//, with: "") : value)
            }
            let words = [program ?? "mariadbd", "--no-defaults"] + ServerSetting.arguments(for: settings) + own
            process = try Subprocess(words + (geteuid() == 0 ? ["--user=root"] : []), output: log)
        } catch {
            rmdir(directory)
            throw OperationFailure("the scratch server cannot be started: \(error)")
        }
    }

    deinit {
        if !hasEnded {
            kill(process.pid, SIGKILL)
            process.wait()
        }
        Subprocess.run(["rm", "-rf", "--", socketDirectory])
    }

    /// Waits for the server's start.
    func connect() throws(OperationFailure) -> BlockingConnection {
        let deadline = ContinuousClock.now + .seconds(Self.startSecondsMax)
        while true {
            do throws(OperationFailure) {
                return try .forLoading(socket: socketDirectory + "/socket", name: "the scratch server", user: Self.user, password: password)
            } catch {
                guard error.isTransient, !process.hasEnded, ContinuousClock.now < deadline else {
                    throw OperationFailure("MariaDB does not start on the restored files (\(error)): \(lastLines(of: logPath))")
                }
                poll(nil, 0, 50)
            }
        }
    }

    /// Shuts the server down cleanly, which makes its files durable.
    func stop() throws(OperationFailure) {
        kill(process.pid, SIGTERM)
        hasEnded = true
        guard process.wait() == 0 else { throw OperationFailure("the scratch server did not stop cleanly: \(lastLines(of: logPath))") }
    }
}

/// A restore can share its disk with a live database, so it stops while a reserve is left.
func requireFreeSpace(in directory: String, forBytes bytes: Int = 0) throws(OperationFailure) {
    var disk = statvfs()
    let neededMiB = bytes >> 20 + 1024
    guard statvfs(directory, &disk) == 0, case let freeMiB = Int(clamping: disk.f_bavail * disk.f_frsize) >> 20, freeMiB < neededMiB else { return }
    throw OperationFailure("the restore needs \(neededMiB) MiB of free space in \(directory), whose disk has \(freeMiB) MiB")
}

func lastLines(of path: String) -> String { Subprocess.run(["tail", "-n", "4", "--", path]).output.replacing("\n", with: " | ") }

func writeFile(_ path: String, _ bytes: [UInt8], appending: Bool = false) throws(SystemError) {
    let descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | (appending ? O_APPEND : O_TRUNC), 0o600)
    guard descriptor >= 0 else { throw SystemError("open \(path)") }
    defer { close(descriptor) }
    try FileIO.write(bytes, to: descriptor)
}
