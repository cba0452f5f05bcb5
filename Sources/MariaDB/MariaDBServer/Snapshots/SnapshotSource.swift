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
    package var dataDirectory: String
    /// An account with all privileges.
    package var login: ServerLogin
    package var kind = Kind.physical
    package var programs: MariaDBPrograms = MariaDBPrograms(server: nil)
    /// A replica's position is exact only while it applies nothing. If true, mariadb-backup stops the apply thread and
    /// restarts it at the end.
    package var isReplica = false
    /// The number of files that are copied concurrently.
    package var copyThreadCount = 2

    package init(directory: String, login: ServerLogin) {
        self.dataDirectory = directory
        self.login = login
    }
}

/// Streams a snapshot of the running server. A physical snapshot (mariadb-backup) is consistent as of the end of the
/// copy, and a logical one (mariadb-dump) as of its start.
///
/// An instance is single-use: call `start()`, then `requestNextPiece()` until `finished` or `failed`. Pieces are read
/// on demand, so a slow consumer blocks the program on its pipe. All work runs on a dedicated thread. Releasing the
/// instance kills the program. Sources: https://mariadb.com/kb/en/mariabackup/ https://mariadb.com/kb/en/mariadb-dump/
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
    private static let pipeCapacityBytes: Int32 = 1 << 20

    private let options: SnapshotSourceOptions
    private let digest: any StreamDigest
    private let onEvent: @Sendable (Event) -> Void
    private let stopRequest = StopRequest()
    private let pieceRequests = CancellableSemaphore()

    /// - Parameter onEvent: called on the source's thread. It must not block.
    package init(
        _ options: SnapshotSourceOptions,
        digest: any StreamDigest,
        onEvent: @escaping @Sendable (Event) -> Void
    ) {
        self.options = options
        self.digest = digest
        self.onEvent = onEvent
    }

    deinit { stopRequest.signal() }

    /// Estimates a physical snapshot's size from the table and system files, excluding the redo log that is written
    /// during the copy. Returns nil for a logical snapshot. It visits every file, so it must not run on an event loop.
    package static func expectedBytes(_ options: SnapshotSourceOptions) -> UInt64? {
        guard options.kind == .physical, let data = try? ServerPaths(directory: options.dataDirectory).dataDirectory
        else { return nil }
        return System.entries(of: data).reduce(0) { sum, name in
            let isCopied =
                FileTree.isDirectory(data + "/" + name)
                || ["ibdata", "undo", "aria_log"].contains { name.hasPrefix($0) }
            return sum + (isCopied ? System.treeBytes(data + "/" + name) : 0)
        }
    }

    /// Starts the snapshot. Call it once.
    package func start() {
        let options = options
        let digest = digest
        let stop = stopRequest
        let asked = pieceRequests
        let onEvent = onEvent
        SystemThread.run(failed: { onEvent(.failed($0)) }) { () throws(MariaDBServerError) in
            try SnapshotCopy(options: options, digest: digest, stopRequest: stop, pieceRequests: asked, report: onEvent)
                .run()
        }
    }

    package func requestNextPiece() { pieceRequests.signal() }

    /// Aborts the snapshot. An event that is already in flight may still be reported.
    package func cancel() { stopRequest.signal() }

    /// The steps of one snapshot, which run on its thread.
    private struct SnapshotCopy {
        let options: SnapshotSourceOptions
        let digest: any StreamDigest
        let stopRequest: StopRequest
        let pieceRequests: CancellableSemaphore
        let report: (Event) -> Void

        func run() throws(MariaDBServerError) {
            let paths = try ServerPaths(directory: options.dataDirectory)
            let program = try options.kind == .physical ? options.programs.backup() : options.programs.dump()
            let lock = try SnapshotLock(paths)
            defer { withExtendedLifetime(lock) {} }
            try System.removeTree(paths.snapshotWorkDirectory)
            try System.makeDirectory(paths.snapshotWorkDirectory)
            defer { try? System.removeTree(paths.snapshotWorkDirectory) }
            let login = paths.snapshotWorkDirectory + "/login.cnf"
            // The password goes in a file because every local user can read a command line.
            try System.writeOwnerOnlyFile(login, try options.login.optionFileText())
            let log = try ServerLog(replacing: paths.snapshotLogFile)
            let pipe = try System.makePipe(bytes: SnapshotSource.pipeCapacityBytes)
            let child = try System.start(
                ProcessCommand(program, arguments(paths, login), in: paths.snapshotWorkDirectory),
                output: pipe.writing.descriptor,
                log: log
            )
            pipe.writing.close()
            pipe.reading.makeNonBlocking()
            var tail = DumpTail()
            guard let bytes = try streamPieces(pipe.reading, &tail) else {
                child.terminate(graceMs: 0)
                return
            }
            let exit: ProcessExit = child.reap()
            let position = try options.kind == .physical ? backupPosition(log, exit) : dumpPosition(log, exit, tail)
            report(.finished(SnapshotSummary(bytes: bytes, digest: digest.digest(), position: position)))
        }

        private func arguments(_ paths: ServerPaths, _ login: String) -> [String] {
            switch options.kind {
            case .physical:
                [
                    "--defaults-file=\(login)", "--backup", "--stream=mbstream",
                    "--parallel=\(options.copyThreadCount)", "--target-dir=\(paths.snapshotWorkDirectory)",
                    "--tmpdir=\(paths.snapshotWorkDirectory)",
                ] + (options.isReplica ? ["--safe-slave-backup"] : [])
            case .logical: ["--defaults-file=\(login)"] + DumpTail.dumpArguments
            }
        }

        private func backupPosition(_ log: ServerLog, _ exit: ProcessExit) throws(MariaDBServerError) -> Position {
            try SnapshotLog.verifyCompleted(log, program: "mariadb-backup --backup", exit: exit)
            guard let position = SnapshotLog.position(log) else {
                throw .snapshotUnusable("mariadb-backup reported no binlog position")
            }
            return position
        }

        private func dumpPosition(_ log: ServerLog, _ exit: ProcessExit, _ tail: DumpTail) throws(MariaDBServerError)
            -> Position
        {
            guard exit.isSuccess else {
                throw .snapshotFailed(program: "mariadb-dump", how: "\(exit)", lastLogLines: log.lastLines())
            }
            guard let position = tail.position else {
                throw .snapshotUnusable("mariadb-dump's output lacks the position or the completion marker")
            }
            return position
        }

        /// Reports the stream in pieces and returns its length, or nil if a stop was requested.
        private func streamPieces(_ pipe: PipeEnd, _ tail: inout DumpTail) throws(MariaDBServerError) -> UInt64? {
            var total: UInt64 = 0
            let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: SnapshotSource.pieceBytesMax, alignment: 16)
            defer { buffer.deallocate() }
            var filter: HiddenDirectoryFilter = HiddenDirectoryFilter()
            while pieceRequests.wait(orStop: stopRequest) {
                var piece: [UInt8] = []
                while piece.isEmpty {
                    // The filter may add the beginning of a header that it has held back.
                    guard let count = try fill(.init(rebasing: buffer.dropLast(filter.remainder.count)), from: pipe)
                    else { return nil }
                    // The stream has ended. `run()` answers this last request with the `finished` or `failed` event.
                    guard count > 0 else { return total }
                    let bytes: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: buffer[..<count])
                    piece = options.kind == .physical ? filter.filter(bytes) : Array(bytes)
                }
                piece.withUnsafeBytes {
                    digest.update($0)
                    tail.append($0)
                }
                total += UInt64(piece.count)
                report(.piece(piece))
            }
            return nil
        }

        /// Returns the number of bytes, which is smaller than the buffer only at the end of the stream, or nil if a
        /// stop was requested.
        private func fill(_ buffer: UnsafeMutableRawBufferPointer, from pipe: PipeEnd) throws(MariaDBServerError)
            -> Int?
        {
            var filled: Int = 0
            while filled < buffer.count {
                let rest: UnsafeMutableRawBufferPointer = UnsafeMutableRawBufferPointer(rebasing: buffer[filled...])
                switch try System.attempt(
                    "read from",
                    "a pipe",
                    { () throws(SystemError) in try pipe.read(into: rest, stop: stopRequest) }
                ) {
                case .transferred(let count): filled += count
                case .stopRequested: return nil
                case .otherEndClosed: return filled
                }
            }
            return filled
        }
    }
}
