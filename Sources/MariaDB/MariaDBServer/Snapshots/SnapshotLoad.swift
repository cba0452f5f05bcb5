import Glibc
import SystemIO

/// Loads a spooled logical snapshot into a server with the command-line client and binary logging disabled. Call
/// `start()` once. `cancel()`, or releasing the instance, kills the client. All work runs on a dedicated thread.
package final class SnapshotLoad: Sendable {
    private let dataDirectory: String
    private let programs: MariaDBPrograms
    private let login: ServerLogin
    private let onEnd: @Sendable (MariaDBServerError?) -> Void
    private let stopRequest = StopRequest()

    /// - Parameters:
    ///   - directory: the absolute path of the node's data directory.
    ///   - onEnd: called on the load's thread with the error, or nil on success. Not called after `cancel()`.
    package init(
        directory: String,
        programs: MariaDBPrograms,
        _ login: ServerLogin,
        onEnd: @escaping @Sendable (MariaDBServerError?) -> Void
    ) {
        self.dataDirectory = directory
        self.programs = programs
        self.login = login
        self.onEnd = onEnd
    }

    deinit { stopRequest.signal() }

    package func cancel() { stopRequest.signal() }

    package func start() {
        SystemThread.run(failed: onEnd) {
            [dataDirectory, programs, login, stopRequest, onEnd] () throws(MariaDBServerError) in
            if try Self.run(dataDirectory, programs, login, stopRequest) { onEnd(nil) }
        }
    }

    /// Returns false if a stop was requested.
    private static func run(_ directory: String, _ programs: MariaDBPrograms, _ login: ServerLogin, _ stop: StopRequest)
        throws(MariaDBServerError)
        -> Bool
    {
        let paths = try ServerPaths(directory: directory)
        let program = try programs.client()
        let lock = try SnapshotLock(paths)
        defer { withExtendedLifetime(lock) {} }
        try System.removeTree(paths.snapshotWorkDirectory)
        try System.makeDirectory(paths.snapshotWorkDirectory)
        defer { try? System.removeTree(paths.snapshotWorkDirectory) }
        let file = paths.snapshotWorkDirectory + "/login.cnf"
        try System.writeOwnerOnlyFile(file, try login.optionFileText())
        let log = try ServerLog(replacing: paths.snapshotLogFile)
        let input = PipeEnd(try System.call("open", paths.spoolFile) { open(paths.spoolFile, O_RDONLY | O_CLOEXEC) })
        let arguments: [String] = [
            "--defaults-file=\(file)", "--batch", "--binary-mode", "--skip-reconnect", "--max-allowed-packet=1G",
            "--default-character-set=utf8mb4", "--init-command=SET SESSION sql_log_bin=0, max_statement_time=0",
        ]
        let child = try System.start(
            ProcessCommand(program, arguments, in: paths.snapshotWorkDirectory),
            input: input.descriptor,
            log: log
        )
        input.close()
        guard let exit = child.finish(stop: stop) else { return false }
        guard exit.isSuccess else {
            throw .snapshotFailed(program: "mariadb", how: "\(exit)", lastLogLines: log.lastLines())
        }
        return true
    }
}
