import SystemIO

/// A mariadbd that runs briefly on some files, without network, binlog, replication or events.
///
/// It is killed when this object is released or its thread ends.
package final class ScratchServer {
    private static let startSilenceMs: UInt64 = 1_800_000
    private static let stopTimeoutMs: UInt64 = 3_600_000
    /// The length that the private directory and the socket's name add to a path.
    private static let socketSuffixBytes: Int = 40

    /// A private directory for the socket and the log.
    private let directory: String
    private let process: ServerProcess

    package var socket: String { directory + "/socket" }

    /// Blocks until the server accepts connections.
    ///
    /// - Parameters:
    ///   - work: a directory for temporary files. `/tmp` takes its place if its path is too long for a socket.
    ///   - settings: the options with which the files were written.
    ///   - options: further arguments, which override the settings.
    ///   - variables: changes to the environment.
    package init(
        _ programs: MariaDBPrograms, datadir: String, work: String, settings: [ServerSetting], options: [String], variables: [String: String?] = [:]
    ) throws(MariaDBServerError) {
        let parent: String = work.utf8.count + Self.socketSuffixBytes <= ServerPaths.socketPathBytesMax ? work : "/tmp"
        let directory: String = try System.attempt("create a directory in", parent) { () throws(SystemError) in
            try FileTree.createTemporary(prefix: "ddbnode-scratch", in: parent)
        }
        let isolation: [String] = [
            "--datadir=\(datadir)", "--socket=\(directory)/socket", "--pid-file=\(directory)/pid", "--skip-networking",
            "--skip-log-bin", "--skip-slave-start", "--event-scheduler=OFF", "--loose-feedback=OFF",
        ]
        do throws(MariaDBServerError) {
            process = try ServerProcess(
                programs, ServerSetting.arguments(for: settings) + isolation + options, secretsOf: settings, secretsFile: directory + "/secrets.cnf",
                variables: variables, in: ".", log: try ServerLog(path: directory + "/log"))
        } catch {
            try? FileTree.remove(directory)
            throw error
        }
        self.directory = directory
        switch process.waitUntilReady(socket: socket, stop: StopRequest(), silenceMs: Self.startSilenceMs) {
        case .ready: break
        case .exit: throw .startFailed(how: "\(process.child.reap())", lastLogLines: process.log.lastLines())
        case .stop, .timeout:
            throw .startFailed(how: "did not accept connections in time", lastLogLines: process.log.lastLines())
        }
    }

    deinit {
        process.child.terminate(graceMs: 0)
        try? FileTree.remove(directory)
    }

    /// Shuts the server down cleanly, which makes its files durable.
    package func stop() throws(MariaDBServerError) {
        let exit: ProcessExit = process.child.terminate(graceMs: Self.stopTimeoutMs)
        guard exit.isSuccess else { throw .stopFailed(how: "\(exit)", lastLogLines: process.log.lastLines()) }
    }
}
