import Dispatch
import Glibc
import Synchronization

/// Spools a logical snapshot to a file and verifies it, so that the database is not modified before the whole stream is
/// known to be intact.
package final class SnapshotSpool: SnapshotReceiver {
    private let dataDirectory: String
    private let programs: MariaDBPrograms
    private let digest: any StreamDigest
    private let onEvent: @Sendable (SnapshotRestore.Event) -> Void
    private let queue = DispatchQueue(label: "ddbnode.snapshot-spool")
    private let file = Mutex(File())

    private struct File {
        var descriptor: Int32 = -1
        var writtenBytes: UInt64 = 0
        /// Whether the spool has ended, after which nothing is written or reported.
        var isClosed = false

        mutating func close() {
            if descriptor >= 0 { Glibc.close(descriptor) }
            descriptor = -1
            isClosed = true
        }
    }

    /// - Parameters:
    ///   - directory: the absolute path of the node's data directory.
    ///   - onEvent: called on a private queue. It must not block. `preparing` is never reported.
    package init(
        directory: String,
        programs: MariaDBPrograms,
        digest: any StreamDigest,
        onEvent: @escaping @Sendable (SnapshotRestore.Event) -> Void
    ) {
        self.dataDirectory = directory
        self.programs = programs
        self.digest = digest
        self.onEvent = onEvent
    }

    package func start() { perform { spool, paths throws(MariaDBServerError) in try spool.open(paths) } }
    package func receive(_ piece: [UInt8]) {
        perform { spool, paths throws(MariaDBServerError) in try spool.append(piece, paths) }
    }
    package func finish(_ summary: SnapshotSummary) {
        perform { spool, paths throws(MariaDBServerError) in try spool.verifyAndFinish(summary, paths) }
    }

    package func cancel() {
        queue.async { [self] in
            file.withLock { file in
                guard !file.isClosed else { return }
                file.close()
                if let paths = try? ServerPaths(directory: dataDirectory) {
                    try? System.removeTree(paths.partialSpoolFile)
                }
            }
        }
    }

    private func perform(
        _ step: @escaping @Sendable (SnapshotSpool, ServerPaths) throws(MariaDBServerError) -> SnapshotRestore.Event?
    ) {
        queue.async { [self] in
            guard !file.withLock({ $0.isClosed }) else { return }
            do throws(MariaDBServerError) {
                if let event = try step(self, try ServerPaths(directory: dataDirectory)) { onEvent(event) }
            } catch {
                file.withLock { $0.close() }
                if let paths = try? ServerPaths(directory: dataDirectory) {
                    try? System.removeTree(paths.partialSpoolFile)
                }
                onEvent(.failed(error))
            }
        }
    }

    private func open(_ paths: ServerPaths) throws(MariaDBServerError) -> SnapshotRestore.Event? {
        // Fail before the transfer if the client program is missing.
        _ = try programs.client()
        try System.writeOwnerOnlyFile(paths.partialSpoolFile, "")
        let descriptor = try System.call("open", paths.partialSpoolFile) {
            Glibc.open(paths.partialSpoolFile, O_WRONLY | O_CLOEXEC)
        }
        file.withLock { $0.descriptor = descriptor }
        return nil
    }

    private func append(_ piece: [UInt8], _ paths: ServerPaths) throws(MariaDBServerError) -> SnapshotRestore.Event? {
        let descriptor = file.withLock { $0.descriptor }
        var written = 0
        while written < piece.count {
            written += Int(
                try System.call("write", paths.partialSpoolFile) {
                    Int32(
                        clamping: piece.withUnsafeBytes {
                            write(descriptor, $0.baseAddress.map { $0 + written }, $0.count - written)
                        }
                    )
                }
            )
        }
        piece.withUnsafeBytes { digest.update($0) }
        return .consumedBytes(
            file.withLock {
                $0.writtenBytes += UInt64(piece.count)
                return $0.writtenBytes
            }
        )
    }

    private func verifyAndFinish(_ claimed: SnapshotSummary, _ paths: ServerPaths) throws(MariaDBServerError)
        -> SnapshotRestore.Event?
    {
        try claimed.verifyReceived(bytes: file.withLock { $0.writtenBytes }, digest)
        file.withLock { $0.close() }
        try System.call("rename", paths.partialSpoolFile) { rename(paths.partialSpoolFile, paths.spoolFile) }
        try System.syncFileSystem(of: paths.nodeDirectory)
        return .ready(claimed.position)
    }
}
