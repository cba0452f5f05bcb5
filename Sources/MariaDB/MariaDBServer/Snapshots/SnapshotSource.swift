import ClusterModel
import Glibc
import Synchronization
import SystemIO

/// The server to take a snapshot of, and the method to use.
package struct SnapshotSourceOptions: Sendable {
    package enum Kind: Sendable, Equatable {
        /// A copy of the private server's files, made by mariadb-backup.
        case physical
        /// SQL statements, written by mariadb-dump. A replica must not apply transactions during the dump.
        case logical
    }

    /// The absolute path of the node's data directory.
    package var directory: String
    /// An account with all privileges.
    package var login: ServerLogin
    package var kind = Kind.physical
    /// A replica's position is exact only while it applies nothing. If true, mariadb-backup stops the apply thread and restarts it at the end.
    package var isReplica = false
    /// The number of files that are copied concurrently.
    package var parallel = 2

    package init(directory: String, login: ServerLogin) {
        self.directory = directory
        self.login = login
    }
}

/// Streams a snapshot of the running server. A physical snapshot (mariadb-backup) is consistent as of the end of the copy, and a logical
/// one (mariadb-dump) as of its start.
///
/// An instance is single-use: call `start()`, then `requestNextPiece()` until `finished` or `failed`. Pieces are read on demand, so a slow
/// consumer blocks the program on its pipe. All work runs on a dedicated thread. Releasing the instance kills the program.
/// Sources: https://mariadb.com/kb/en/mariabackup/ https://mariadb.com/kb/en/mariadb-dump/
package final class SnapshotSource: Sendable {
    package enum Event: Sendable, Equatable {
        /// The response to one `requestNextPiece()`. Never empty.
        case piece([UInt8])
        /// The response to the last `requestNextPiece()`: the stream is complete and the program reported success.
        case finished(SnapshotSummary)
        /// No further events follow.
        case failed(MariaDBServerError)
    }

    package static let pieceBytesMax = 256 << 10
    private static let pipeBytes: Int32 = 1 << 20

    private let options: SnapshotSourceOptions
    private let digest: any StreamDigest
    private let onEvent: @Sendable (Event) -> Void
    private let stop = StopRequest()
    private let asked = CancellableSemaphore()

    /// - Parameter onEvent: called on the source's thread. It must not block.
    package init(_ options: SnapshotSourceOptions, digest: any StreamDigest, onEvent: @escaping @Sendable (Event) -> Void) {
        self.options = options
        self.digest = digest
        self.onEvent = onEvent
    }

    deinit { stop.make() }

    /// Estimates a physical snapshot's size from the table and system files, excluding the redo log that is written during the copy.
    /// Returns nil for a logical snapshot. It visits every file, so it must not run on an event loop.
    package static func expectedBytes(_ options: SnapshotSourceOptions) -> UInt64? {
        guard options.kind == .physical, let data = try? ServerPaths(directory: options.directory).data else { return nil }
        return System.entries(of: data).reduce(0) { sum, name in
            let isCopied = System.isDirectory(data + "/" + name) || ["ibdata", "undo", "aria_log"].contains { name.hasPrefix($0) }
            return sum + (isCopied ? System.treeBytes(data + "/" + name) : 0)
        }
    }

    /// Starts the snapshot. Call it once.
    package func start() {
        let (options, digest, stop, asked, onEvent) = (options, digest, stop, asked, onEvent)
        SystemThread.run(failed: { onEvent(.failed($0)) }) { () throws(MariaDBServerError) in
            try SnapshotCopy(options: options, digest: digest, stop: stop, asked: asked, report: onEvent).run()
        }
    }

    package func next() { asked.make() }

    /// Aborts the snapshot. An event that is already in flight may still be reported.
    package func cancel() { stop.make() }

    /// The steps of one snapshot, which run on its thread.
    private struct SnapshotCopy {
        let options: SnapshotSourceOptions
        let digest: any StreamDigest
        let stop: StopRequest
        let asked: CancellableSemaphore
        let report: (Event) -> Void

        func run() throws(MariaDBServerError) {
            let paths = try ServerPaths(directory: options.directory)
            let program = try options.kind == .physical ? ProgramSearch.backup() : ProgramSearch.dump()
            let lock = try SnapshotLock(paths)
            defer { withExtendedLifetime(lock) {} }
            try System.removeTree(paths.copying)
            try System.makeDirectory(paths.copying)
            defer { try? System.removeTree(paths.copying) }
            let login = paths.copying + "/login.cnf"
            // The password goes in a file because every local user can read a command line.
            try System.writePrivate(login, try options.login.file())
            try System.removeTree(paths.snapshotLog)
            let log = try ServerLog(path: paths.snapshotLog)
            let pipe = try PipeEnd.pair(bytes: SnapshotSource.pipeBytes)
            let child = try ChildProcess(
                program, arguments(paths, login), in: paths.copying, output: pipe.writing.descriptor, log: log)
            pipe.writing.close()
            pipe.reading.makeNonBlocking()
            var tail = DumpTail()
            guard let bytes = try pass(pipe.reading, &tail) else { return child.end(graceMs: 0) }
            let how = child.reap()
            let position = try options.kind == .physical ? backupPosition(log, how) : dumpPosition(log, how, tail)
            report(.finished(SnapshotSummary(bytes: bytes, digest: digest.value(), position: position)))
        }

        private func arguments(_ paths: ServerPaths, _ login: String) -> [String] {
            switch options.kind {
            case .physical:
                [
                    "--defaults-file=\(login)", "--backup", "--stream=mbstream", "--parallel=\(options.parallel)", "--target-dir=\(paths.copying)",
                    "--tmpdir=\(paths.copying)",
                ] + (options.isReplica ? ["--safe-slave-backup"] : [])
            case .logical: ["--defaults-file=\(login)"] + DumpTail.dumpArguments
            }
        }

        private func backupPosition(_ log: ServerLog, _ how: String) throws(MariaDBServerError) -> Position {
            try SnapshotLog.check(log, program: "mariadb-backup --backup", how: how)
            guard let position = SnapshotLog.position(log) else { throw .snapshotUnusable("mariadb-backup reported no binlog position") }
            return position
        }

        private func dumpPosition(_ log: ServerLog, _ how: String, _ tail: DumpTail) throws(MariaDBServerError) -> Position {
            guard how == ChildProcess.success else { throw .snapshotFailed(program: "mariadb-dump", how: how, lastLogLines: log.lastLines()) }
            guard let position = tail.position else { throw .snapshotUnusable("mariadb-dump's output lacks the position or the completion marker") }
            return position
        }

        /// Reports the stream in pieces and returns its length, or nil if a stop was requested.
        private func pass(_ pipe: PipeEnd, _ tail: inout DumpTail) throws(MariaDBServerError) -> UInt64? {
            var total: UInt64 = 0
            let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: SnapshotSource.pieceBytesMax, alignment: 16)
            defer { buffer.deallocate() }
            while asked.take(orStop: stop) {
                var filled = 0
                var isOver = false
                fill: while filled < buffer.count {
                    switch try pipe.read(into: UnsafeMutableRawBufferPointer(rebasing: buffer[filled...]), stop: stop) {
                    case .moved(let count): filled += count
                    case .stop: return nil
                    case .over:
                        isOver = true
                        break fill
                    }
                }
                // The stream has ended. `run()` answers this last request with the `finished` or `failed` event.
                if filled == 0, isOver { return total }
                let piece = UnsafeRawBufferPointer(rebasing: buffer[..<filled])
                digest.update(piece)
                tail.append(piece)
                total += UInt64(filled)
                report(.piece(Array(piece)))
            }
            return nil
        }
    }
}
