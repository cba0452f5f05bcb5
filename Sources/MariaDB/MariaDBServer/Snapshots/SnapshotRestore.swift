package import ClusterModel
import Glibc
import Synchronization
import SystemIO

/// Restores a physical snapshot stream into a directory alongside the current database: unpacks it, verifies it, runs
/// `mariadb-backup --prepare` and leaves it ready for `SnapshotFiles.installIncoming()`.
///
/// An instance is single-use: call `start()`, `receive()` for each piece, then `finish()`, or `cancel()` at any time.
/// Pieces are buffered in memory until `consumedBytes` reports them, so the caller must apply backpressure. All work
/// runs on a dedicated thread.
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

    /// The number of bytes after which writeback is started. Otherwise the kernel would start much later, and the final
    /// sync would wait for all the data. The interval grows with the number of files, because each round visits all of
    /// them.
    private static let writebackIntervalBytes: UInt64 = 64 << 20
    private static let writebackBytesPerFile: UInt64 = 64 << 10

    private let dataDirectory: String
    private let programs: MariaDBPrograms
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
    package init(
        directory: String,
        programs: MariaDBPrograms,
        digest: any StreamDigest,
        onEvent: @escaping @Sendable (Event) -> Void
    ) {
        self.dataDirectory = directory
        self.programs = programs
        self.digest = digest
        self.onEvent = onEvent
    }

    deinit { stopRequest.signal() }

    package func start() {
        SystemThread.run(failed: { [onEvent] in onEvent(.failed($0)) }) {
            [dataDirectory, programs, digest, stopRequest, inbox, onEvent] () throws(MariaDBServerError) in
            let files: SnapshotFiles = try SnapshotFiles(directory: dataDirectory)
            try RestoreTask(
                files: files,
                programs: programs,
                digest: digest,
                stopRequest: stopRequest,
                inbox: inbox,
                report: onEvent
            ).run()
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
        let programs: MariaDBPrograms
        let digest: any StreamDigest
        let stopRequest: StopRequest
        let inbox: Inbox
        let report: (Event) -> Void

        func run() throws(MariaDBServerError) {
            let lock = try SnapshotLock(paths)
            defer { withExtendedLifetime(lock) {} }
            do throws(MariaDBServerError) {
                try files.createIncomingDirectory()
                guard let summary = try restore() else { return try files.discardIncoming() }
                report(.ready(summary.position))
            } catch {
                try? files.discardIncoming()
                throw error
            }
        }

        private var paths: ServerPaths { files.paths }

        /// Returns nil if a stop was requested.
        private func unpack(with unpacker: BackupUnpacker) throws(MariaDBServerError) -> SnapshotSummary? {
            var taken: UInt64 = 0
            var writesOutAt = SnapshotRestore.writebackIntervalBytes
            while inbox.commandAvailable.wait(orStop: stopRequest) {
                guard let command = inbox.commands.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) else { continue }
                switch command {
                case .finish(let summary):
                    guard try unpacker.finishStream() else { return nil }
                    try summary.verifyReceived(bytes: taken, digest)
                    return summary
                case .piece(let piece):
                    piece.withUnsafeBytes { digest.update($0) }
                    guard try unpacker.write(piece) else { return nil }
                    taken += UInt64(piece.count)
                    if taken >= writesOutAt {
                        let files = UInt64(System.startWriteback(of: paths.incomingSnapshotDirectory))
                        writesOutAt =
                            taken
                            + max(SnapshotRestore.writebackIntervalBytes, files * SnapshotRestore.writebackBytesPerFile)
                    }
                    report(.consumedBytes(taken))
                }
            }
            return nil
        }

        /// Returns the summary of the complete snapshot, or nil if a stop was requested. Its programs have ended either
        /// way.
        private func restore() throws(MariaDBServerError) -> SnapshotSummary? {
            let unpacker: BackupUnpacker = try BackupUnpacker(
                into: paths.incomingSnapshotDirectory,
                programs,
                logPath: paths.snapshotLogFile,
                stop: stopRequest
            )
            guard let summary = try unpack(with: unpacker) else { return nil }
            report(.preparing)
            guard try unpacker.prepare() else { return nil }
            // MariaDB 11.1 renamed the file.
            let file = ["mariadb_backup_binlog_info", "xtrabackup_binlog_info"].lazy.compactMap {
                System.read("\(paths.incomingSnapshotDirectory)/\($0)", bytesMax: 4096)
            }.first
            guard let position = SnapshotLog.position(info: String(decoding: file ?? [], as: UTF8.self)) else {
                throw .snapshotUnusable("mariadb-backup left no binlog position in it")
            }
            guard position == summary.position else {
                throw .snapshotUnusable("it is at \(position), not at \(summary.position)")
            }
            try files.finalizeIncoming(position)
            return stopRequest.isRequested ? nil : summary
        }
    }
}
