import Glibc
import SystemIO

/// The contents of a small file, with the results of its permission and ownership checks.
struct FileContent {
    struct Failure: Error {
        /// The text that follows the file name in a message, such as `cannot be read: No such file or directory`.
        let explanation: String
    }

    let bytes: [UInt8]
    let mode: mode_t
    /// False if the owner is this process's user or root.
    let isOwnedByAnotherUser: Bool

    var isAccessibleToOthers: Bool { mode & 0o077 != 0 }

    static func read(_ path: String, bytesMax: Int) throws(Failure) -> FileContent {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Failure(errno: errno) }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw Failure(errno: errno) }
        let bytes: [UInt8]
        do throws(SystemError) { bytes = try FileIO.readAll(descriptor, bytesMax: bytesMax) } catch {
            throw error.code == EFBIG
                ? Failure(explanation: "is longer than \(bytesMax) bytes") : Failure(errno: error.code)
        }
        return FileContent(
            bytes: bytes,
            mode: status.st_mode,
            isOwnedByAnotherUser: status.st_uid != geteuid() && status.st_uid != 0
        )
    }
}

extension FileContent.Failure {
    fileprivate init(errno: Int32) {
        self.init(explanation: "cannot be read: \(strerror(errno).map { String(cString: $0) } ?? "error \(errno)")")
    }
}
