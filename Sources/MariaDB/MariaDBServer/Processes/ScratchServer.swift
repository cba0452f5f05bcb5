import SystemIO

/// A mariadbd that runs briefly on some files, without network, binlog, replication or events.
///
/// It is killed when this object is released or its thread ends.
package final class ScratchServer {
    private static let startSilenceMs: UInt64 = 1_800_000
    private static let stopTimeoutMs: UInt64 = 3_600_000
    /// The length that the private directory and the socket's name add to a path.
    private static let socketSuffixBytes: Int = 40

    /// Private directories. A server that starts deletes all temporary tables in its `tmpdir`, also those of other
    /// servers.
    private let directory: String, socketDirectory: String
    private let process: ServerProcess
    private let programs: MariaDBPrograms
    private let datadir: String

    package var socket: String { socketDirectory + "/socket" }
    package var logPath: String { directory + "/log" }

    /// Blocks until the server accepts connections.
    ///
    /// - Parameters:
    ///   - work: a directory for temporary files. The socket is in `/tmp` if that path is too long for one.
    ///   - settings: the options with which the files were written.
    ///   - options: further arguments, which override the settings.
    ///   - variables: changes to the environment.
    package init(
        _ programs: MariaDBPrograms,
        datadir: String,
        work: String,
        settings: [ServerSetting],
        options: [String],
        variables: [String: String?] = [:]
    ) throws(MariaDBServerError) {
        let settings: [ServerSetting] = (try SeriesRecord.read(in: datadir)?.keptDefaults ?? []) + settings
        self.programs = programs
        self.datadir = datadir
        let directory: String = try Self.createDirectory(in: work)
        let hasRoomForSocket: Bool = work.utf8.count + Self.socketSuffixBytes <= ServerPaths.socketPathBytesMax
        let socketDirectory: String = hasRoomForSocket ? directory : try Self.createDirectory(in: "/tmp")
        let isolation: [String] = [
            "--datadir=\(datadir)", "--tmpdir=\(directory)", "--socket=\(socketDirectory)/socket",
            "--pid-file=\(directory)/pid", "--skip-networking", "--skip-log-bin", "--skip-slave-start",
            "--event-scheduler=OFF", "--loose-feedback=OFF", Arguments.ignoreOwnershipError,
        ]
        do throws(MariaDBServerError) {
            process = try ServerProcess(
                programs,
                ServerSetting.arguments(for: settings) + isolation + options,
                secretsOf: settings,
                secretsFile: directory + "/secrets.cnf",
                variables: variables,
                in: ".",
                log: try ServerLog(path: directory + "/log")
            )
        } catch {
            for path in [directory, socketDirectory] { try? FileTree.remove(path) }
            throw error
        }
        self.directory = directory
        self.socketDirectory = socketDirectory
        switch process.waitUntilReady(socket: socket, stop: StopRequest(), silenceMs: Self.startSilenceMs) {
        case .ready: break
        case .exit: throw .startFailed(how: "\(process.child.reap())", lastLogLines: process.log.lastLines())
        case .stop, .timeout:
            throw .startFailed(how: "did not accept connections in time", lastLogLines: process.log.lastLines())
        }
    }

    deinit {
        process.child.terminate(graceMs: 0)
        for path in [directory, socketDirectory] { try? FileTree.remove(path) }
    }

    private static func createDirectory(in parent: String) throws(MariaDBServerError) -> String {
        try System.attempt("create a directory in", parent) { () throws(SystemError) in
            try FileTree.createTemporary(prefix: "ddbnode-scratch", in: parent)
        }
    }

    /// Does the work that the files' `SeriesRecord` has pending, or at least that of mariadb-upgrade if `isForced`.
    package func upgradeFiles(user: String, password: String, logPath: String, isForced: Bool = false)
        throws(MariaDBServerError)
    {
        guard let record = try SeriesRecord.read(in: datadir), record.pendingUpgrade != nil || isForced else { return }
        try SeriesUpgrade(
            programs: programs,
            login: ServerLogin(.socket(socket), user: user, password: password),
            datadir: datadir,
            work: directory,
            logPath: logPath
        )
        .run(record, serverLog: process.log)
    }

    /// Shuts the server down cleanly, which makes its files durable.
    package func stop() throws(MariaDBServerError) {
        let exit: ProcessExit = process.child.terminate(graceMs: Self.stopTimeoutMs)
        guard exit.isSuccess else { throw .stopFailed(how: "\(exit)", lastLogLines: process.log.lastLines()) }
    }
}
