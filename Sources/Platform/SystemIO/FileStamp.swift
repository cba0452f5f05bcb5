import Glibc

/// The identity and the time of the last change of a file, by which a later change or replacement can be seen without
/// reading it.
package struct FileStamp: Equatable, Sendable {
    private let path: String
    private let inode: UInt
    private let changedSeconds: Int
    private let changedNanoseconds: Int

    /// Returns nil if the file does not exist, or this process cannot see it.
    package init?(_ path: String) {
        var status: stat = stat()
        guard stat(path, &status) == 0 else { return nil }
        self.path = path
        inode = status.st_ino
        changedSeconds = status.st_ctim.tv_sec
        changedNanoseconds = status.st_ctim.tv_nsec
    }

    package var isCurrent: Bool { FileStamp(path) == self }
}
