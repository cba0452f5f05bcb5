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
        case taken(UInt64)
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

    private static let pipeBytes: Int32 = 1 << 20
    /// The number of bytes after which writeback is started. Otherwise the kernel would start much later, and the final sync would wait for all
    /// the data. The interval grows with the number of files, because each round visits all of them.
    private static let writeOutBytes: UInt64 = 64 << 20
    private static let writeOutBytesPerFile: UInt64 = 64 << 10

    private let directory: String
    private let digest: any StreamDigest
    private let onEvent: @Sendable (Event) -> Void
    private let stop = StopRequest()
    private let inbox = Inbox()

    private final class Inbox: Sendable {
        let commands = Mutex<[Command]>([])
        let signal = CancellableSemaphore()
    }

    /// - Parameters:
    ///   - directory: the absolute path of the node's data directory.
    ///   - onEvent: called on the restore's thread. It must not block.
    package init(directory: String, digest: any StreamDigest, onEvent: @escaping @Sendable (Event) -> Void) {
        self.directory = directory
        self.digest = digest
        self.onEvent = onEvent
    }

    deinit { stop.make() }

    package func start() {
        let (directory, digest, stop, inbox, onEvent) = (directory, digest, stop, inbox, onEvent)
        SystemThread.run(failed: { onEvent(.failed($0)) }) { () throws(MariaDBServerError) in
            try Work(files: try SnapshotFiles(directory: directory), digest: digest, stop: stop, inbox: inbox, report: onEvent).run()
        }
    }

    package func give(_ piece: [UInt8]) { send(.piece(piece)) }

    package func finish(_ summary: SnapshotSummary) { send(.finish(summary)) }

    package func cancel() { stop.make() }

    private func send(_ command: Command) {
        inbox.commands.withLock { $0.append(command) }
        inbox.signal.make()
    }

    /// The steps of one restore, which run on its thread.
    private struct Work {
        let files: SnapshotFiles
        let digest: any StreamDigest
        let stop: StopRequest
        let inbox: Inbox
        let report: (Event) -> Void

        func run() throws(MariaDBServerError) {
            let lock = try SnapshotLock(paths)
            defer { withExtendedLifetime(lock) {} }
            do throws(MariaDBServerError) {
                try files.prepare()
                guard let summary = try unpack(), try makeConsistent(summary) else { return try files.discard() }
                report(.ready(summary.position))
            } catch {
                try? files.discard()
                throw error
            }
        }

        private var paths: ServerPaths { files.paths }

        /// Returns nil if a stop was requested.
        private func unpack() throws(MariaDBServerError) -> SnapshotSummary? {
            let program = try ProgramSearch.unpacker()
            // Fail before the transfer if mariadb-backup is missing.
            _ = try ProgramSearch.backup()
            let log = try newLog()
            let pipe = try PipeEnd.pair(bytes: SnapshotRestore.pipeBytes)
            let child = try ChildProcess(
                program, ["-x", "-C", paths.receiving], in: paths.receiving, input: pipe.reading.descriptor, log: log)
            pipe.reading.close()
            pipe.writing.makeNonBlocking()
            guard let (claimed, found) = try feed(pipe.writing, child, log) else {
                child.end(graceMs: 0)
                return nil
            }
            pipe.writing.close()
            guard child.wait(stop: stop, untilMs: .max) == .exit else {
                child.end(graceMs: 0)
                return nil
            }
            let how = child.reap()
            guard how == ChildProcess.success else { throw .snapshotFailed(program: "mbstream", how: how, lastLogLines: log.lastLines()) }
            try claimed.check(bytes: found, digest)
            return claimed
        }

        private func newLog() throws(MariaDBServerError) -> ServerLog {
            try System.removeTree(paths.snapshotLog)
            return try ServerLog(path: paths.snapshotLog)
        }

        /// Writes the pieces to the pipe until the stream ends. Returns nil if a stop was requested.
        private func feed(_ pipe: PipeEnd, _ child: ChildProcess, _ log: ServerLog) throws(MariaDBServerError) -> (SnapshotSummary, UInt64)? {
            var taken: UInt64 = 0
            var writesOutAt = SnapshotRestore.writeOutBytes
            while inbox.signal.take(orStop: stop) {
                guard let command = inbox.commands.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) else { continue }
                switch command {
                case .finish(let summary): return (summary, taken)
                case .piece(let piece):
                    guard try write(piece, pipe, child, log) else { return nil }
                    taken += UInt64(piece.count)
                    if taken >= writesOutAt {
                        let files = UInt64(System.beginSync(of: paths.receiving))
                        writesOutAt = taken + max(SnapshotRestore.writeOutBytes, files * SnapshotRestore.writeOutBytesPerFile)
                    }
                    report(.taken(taken))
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
                        switch try pipe.write(UnsafeRawBufferPointer(rebasing: bytes[written...]), stop: stop) {
                        case .moved(let count): written += count
                        case .stop: return false
                        case .over: throw .snapshotFailed(program: "mbstream", how: child.reap(), lastLogLines: log.lastLines())
                        }
                    }
                    return true
                }
            }
            return try result.get()
        }

        /// Runs `mariadb-backup --prepare`. Returns false if a stop was requested.
        private func makeConsistent(_ summary: SnapshotSummary) throws(MariaDBServerError) -> Bool {
            report(.preparing)
            let log = try newLog()
            let child = try ChildProcess(
                try ProgramSearch.backup(),
                // The snapshot's own option file specifies the page size and the layout of the system tablespace.
                ["--defaults-file=\(paths.receiving)/backup-my.cnf", "--prepare", "--target-dir=\(paths.receiving)", "--tmpdir=\(paths.receiving)"],
                in: paths.receiving, log: log)
            guard child.wait(stop: stop, untilMs: .max) == .exit else {
                child.end(graceMs: 0)
                return false
            }
            try SnapshotLog.check(log, program: "mariadb-backup --prepare", how: child.reap())
            // MariaDB 11.1 renamed the file.
            let file = ["mariadb_backup_binlog_info", "xtrabackup_binlog_info"].lazy.compactMap {
                System.read("\(paths.receiving)/\($0)", bytesMax: 4096)
            }.first
            guard let position = SnapshotLog.position(info: String(decoding: file ?? [], as: UTF8.self)) else {
                throw .snapshotUnusable("mariadb-backup left no binlog position in it")
            }
            guard position == summary.position else { throw .snapshotUnusable("it is at \(position), not at \(summary.position)") }
            try files.finish(position)
            return !stop.isRequested
        }
    }
}
