import SystemIO

/// A mariadbd that runs briefly on some files, without network, binlog, replication or events.
///
/// It is killed when this object is released or its thread ends.
package final class ScratchServer {
    private static let startSilenceMs: UInt64 = 1_800_000
    private static let stopTimeoutMs: UInt64 = 3_600_000

    /// A private directory for the socket. It is in `/tmp`, because a socket's path must be short.
    private let directory: String
    private let process: ServerProcess

    package var socket: String { directory + "/socket" }

    /// Blocks until the server accepts connections.
    ///
    /// - Parameters:
    ///   - settings: the options with which the files were written.
    ///   - options: further arguments, which override the settings.
    package init(
        _ programs: MariaDBPrograms, datadir: String, settings: [ServerSetting], options: [String]
    ) throws(MariaDBServerError) {
        let directory: String = try System.attempt("create a directory in", "/tmp") { () throws(SystemError) in
            try FileTree.createTemporary(prefix: "ddbnode-scratch", in: "/tmp")
        }
        let isolation: [String] = [
            "--datadir=\(datadir)", "--socket=\(directory)/socket", "--pid-file=\(directory)/pid", "--skip-networking",
            "--skip-log-bin", "--skip-slave-start", "--event-scheduler=OFF", "--loose-feedback=OFF",
        ]
        do throws(MariaDBServerError) {
            let arguments: [String] = ServerSetting.arguments(for: settings) + isolation + options
            process = try ServerProcess(programs, arguments, in: ".", log: try ServerLog(path: directory + "/log"))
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
