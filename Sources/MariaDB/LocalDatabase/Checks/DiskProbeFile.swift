import Dispatch
import Glibc

/// A file without a name, whose one block is written and synced again and again. Only one queue may use it.
final class DiskProbeFile: @unchecked Sendable {
    private static let blockBytes: Int = 4096

    private let directory: String
    private var descriptor: Int32 = -1

    init(in directory: String) { self.directory = directory }

    /// Closing frees the file's block, which a stalled disk delays.
    deinit { if descriptor >= 0 { DispatchQueue.global().async { [descriptor] in close(descriptor) } } }

    /// Blocks for as long as the disk does. An error is a response too: the database and the journal report their own.
    func write() {
        if descriptor < 0 {
            let path: String = directory + "/disk.probe"
            descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
            guard descriptor >= 0 else { return }
            unlink(path)
        }
        if pwrite(descriptor, [UInt8](repeating: 0, count: Self.blockBytes), Self.blockBytes, 0) > 0 {
            fdatasync(descriptor)
        }
    }
}
