package import ClusterModel
import Glibc
import Synchronization
import SystemIO

/// Restores a physical snapshot stream into a directory alongside the current database: unpacks it, verifies it, runs
/// `mariadb-backup --prepare` and leaves it ready for `SnapshotFiles.installIncoming()`.
///
/// An instance is single-use: call `start()`, `receive()` for each piece, then `finish()`, or `cancel()` at any time. Pieces are buffered in
/// memory until `consumedBytes` reports them, so the caller must apply backpressure. All work runs on a dedicated thread.
package final class SnapshotRestore: Sendable {
    package enum Event: Sendable, Equatable {
        /// The total so far, counted from the start of the stream.
        case consumedBytes(UInt64)
        /// The stream is unpacked and verified, and `mariadb-backup --prepare` is running.
        case preparing
        /// The snapshot is complete and durable.
        case ready(Position)
        /// The restore failed and its files were removed.
        case failed(MariaDBServerError)
    }

    private enum Command: Sendable {
        case piece([UInt8])
        case finish(SnapshotSummary)
    }

    private static let pipeCapacityBytes: Int32 = 1 << 20
    /// The number of bytes after which writeback is started. Otherwise the kernel would start much later, and the final sync would wait for all
    /// the data. The interval grows with the number of files, because each round visits all of them.
    private static let writebackIntervalBytes: UInt64 = 64 << 20
    private static let writebackBytesPerFile: UInt64 = 64 << 10

    private let dataDirectory: String
    private let digest: any StreamDigest
    private let onEvent: @Sendable (Event) -> Void
    private let stopRequest = StopRequest()
    private let inbox = Inbox()

    private final class Inbox: Sendable {
        let commands = Mutex<[Command]>([])
        let commandAvailable = CancellableSemaphore()
    }

    /// - Parameters:
    ///   - directory: the absolute path of the node's data directory.
    ///   - onEvent: called on the restore's thread. It must not block.
    package init(directory: String, digest: any StreamDigest, onEvent: @escaping @Sendable (Event) -> Void) {
        self.dataDirectory = directory
        self.digest = digest
        self.onEvent = onEvent
    }

    deinit { stopRequest.signal() }

    package func start() {
        let (directory, digest, stop, inbox, onEvent) = (dataDirectory, digest, stopRequest, inbox, onEvent)
        SystemThread.run(failed: { onEvent(.failed($0)) }) { () throws(MariaDBServerError) in
            try RestoreTask(files: try SnapshotFiles(directory: directory), digest: digest, stopRequest: stop, inbox: inbox, report: onEvent).run()
        }
    }

    package func receive(_ piece: [UInt8]) { send(.piece(piece)) }

    package func finish(_ summary: SnapshotSummary) { send(.finish(summary)) }

    package func cancel() { stopRequest.signal() }

    private func send(_ command: Command) {
        inbox.commands.withLock { $0.append(command) }
        inbox.commandAvailable.signal()
    }

    /// The steps of one restore, which run on its thread.
    private struct RestoreTask {
        let files: SnapshotFiles
        let digest: any StreamDigest
        let stopRequest: StopRequest
        let inbox: Inbox
        let report: (Event) -> Void

        func run() throws(MariaDBServerError) {
            let lock = try SnapshotLock(paths)
            defer { withExtendedLifetime(lock) {} }
            do throws(MariaDBServerError) {
                try files.createIncomingDirectory()
                guard let summary = try unpack(), try prepareBackup(summary) else { return try files.discardIncoming() }
                report(.ready(summary.position))
            } catch {
                try? files.discardIncoming()
                throw error
            }
        }

        private var paths: ServerPaths { files.paths }

        /// Returns nil if a stop was requested.
        private func unpack() throws(MariaDBServerError) -> SnapshotSummary? {
            let program = try ProgramSearch.findMbstream()
            // Fail before the transfer if mariadb-backup is missing.
            _ = try ProgramSearch.findMariaDBBackup()
            let log = try openFreshLog()
            let pipe = try PipeEnd.makePipe(bytes: SnapshotRestore.pipeCapacityBytes)
            let child = try ChildProcess(
                program, ["-x", "-C", paths.incomingSnapshotDirectory], in: paths.incomingSnapshotDirectory, input: pipe.reading.descriptor, log: log)
            pipe.reading.close()
            pipe.writing.makeNonBlocking()
            guard let (claimed, found) = try feedStream(pipe.writing, child, log) else {
                child.terminate(graceMs: 0)
                return nil
            }
            pipe.writing.close()
            guard child.wait(stop: stopRequest, untilMs: .max) == .exit else {
                child.terminate(graceMs: 0)
                return nil
            }
            let how = child.reap()
            guard how == ChildProcess.successDescription else { throw .snapshotFailed(program: "mbstream", how: how, lastLogLines: log.lastLines()) }
            try claimed.verifyReceived(bytes: found, digest)
            return claimed
        }

        private func openFreshLog() throws(MariaDBServerError) -> ServerLog {
            try System.removeTree(paths.snapshotLogFile)
            return try ServerLog(path: paths.snapshotLogFile)
        }

        /// Writes the pieces to the pipe until the stream ends. Returns nil if a stop was requested.
        private func feedStream(_ pipe: PipeEnd, _ child: ChildProcess, _ log: ServerLog) throws(MariaDBServerError) -> (SnapshotSummary, UInt64)? {
            var taken: UInt64 = 0
            var writesOutAt = SnapshotRestore.writebackIntervalBytes
            while inbox.commandAvailable.wait(orStop: stopRequest) {
                guard let command = inbox.commands.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) else { continue }
                switch command {
                case .finish(let summary): return (summary, taken)
                case .piece(let piece):
                    guard try write(piece, pipe, child, log) else { return nil }
                    taken += UInt64(piece.count)
                    if taken >= writesOutAt {
                        let files = UInt64(System.startWriteback(of: paths.incomingSnapshotDirectory))
                        writesOutAt = taken + max(SnapshotRestore.writebackIntervalBytes, files * SnapshotRestore.writebackBytesPerFile)
                    }
                    report(.consumedBytes(taken))
                }
            }
            return nil
        }

        private func write(_ piece: [UInt8], _ pipe: PipeEnd, _ child: ChildProcess, _ log: ServerLog) throws(MariaDBServerError) -> Bool {
            let result = piece.withUnsafeBytes { bytes in
                Result { () throws(MariaDBServerError) in
                    digest.update(bytes)
                    var written = 0
                    while written < bytes.count {
                        switch try pipe.write(UnsafeRawBufferPointer(rebasing: bytes[written...]), stop: stopRequest) {
                        case .transferred(let count): written += count
                        case .stopRequested: return false
                        case .otherEndClosed: throw .snapshotFailed(program: "mbstream", how: child.reap(), lastLogLines: log.lastLines())
                        }
                    }
                    return true
                }
            }
            return try result.get()
        }

        /// Runs `mariadb-backup --prepare`. Returns false if a stop was requested.
        private func prepareBackup(_ summary: SnapshotSummary) throws(MariaDBServerError) -> Bool {
            report(.preparing)
            let log = try openFreshLog()
            let child = try ChildProcess(
                try ProgramSearch.findMariaDBBackup(),
                // The snapshot's own option file specifies the page size and the layout of the system tablespace.
                [
                    "--defaults-file=\(paths.incomingSnapshotDirectory)/backup-my.cnf", "--prepare",
                    "--target-dir=\(paths.incomingSnapshotDirectory)", "--tmpdir=\(paths.incomingSnapshotDirectory)",
                ],
                in: paths.incomingSnapshotDirectory, log: log)
            guard child.wait(stop: stopRequest, untilMs: .max) == .exit else {
                child.terminate(graceMs: 0)
                return false
            }
            try SnapshotLog.verifyCompleted(log, program: "mariadb-backup --prepare", how: child.reap())
            // MariaDB 11.1 renamed the file.
            let file = ["mariadb_backup_binlog_info", "xtrabackup_binlog_info"].lazy.compactMap {
                System.read("\(paths.incomingSnapshotDirectory)/\($0)", bytesMax: 4096)
            }.first
            guard let position = SnapshotLog.position(info: String(decoding: file ?? [], as: UTF8.self)) else {
                throw .snapshotUnusable("mariadb-backup left no binlog position in it")
            }
            guard position == summary.position else { throw .snapshotUnusable("it is at \(position), not at \(summary.position)") }
            try files.finalizeIncoming(position)
            return !stopRequest.isRequested
        }
    }
}
