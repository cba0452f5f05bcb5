import CSystem
import Glibc

/// An exclusive lock on a data directory's snapshot files. The previous snapshot operation may still be cleaning up
/// when the next one starts.
final class SnapshotLock {
    private let descriptor: Int32

    /// Blocks until the previous holder has finished.
    init(_ paths: ServerPaths) throws(MariaDBServerError) {
        try System.makeDirectory(paths.nodeDirectory)
        let descriptor = try System.call("open", paths.snapshotLockFile) {
            open(paths.snapshotLockFile, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        }
        self.descriptor = descriptor
        try System.call("lock", paths.snapshotLockFile) { flock(descriptor, LOCK_EX) }
    }

    deinit { close(descriptor) }
}
