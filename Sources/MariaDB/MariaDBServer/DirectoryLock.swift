import CSystem
import Glibc

/// An exclusive lock on a data directory. While it is held, a server running in that directory cannot belong to another
/// node. The kernel releases the lock when the process exits for any reason.
final class DirectoryLock {
    private let descriptor: Int32

    init(_ paths: ServerPaths) throws(MariaDBServerError) {
        let descriptor = try System.call("open", paths.lockFile) {
            open(paths.lockFile, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        }
        if flock(descriptor, LOCK_EX | LOCK_NB) != 0 {
            let code = errno
            close(descriptor)
            if code == EWOULDBLOCK { throw .directoryInUse(paths.nodeDirectory) }
            throw .system(trying: "lock", path: paths.lockFile, code: code)
        }
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }
}
