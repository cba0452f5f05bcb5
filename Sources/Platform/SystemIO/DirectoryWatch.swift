import Glibc

/// Collects the names of the entries that are created, deleted or renamed in some directories, through inotify. Reading
/// them never blocks.
package final class DirectoryWatch: Sendable {
    package struct Change: Sendable {
        /// The value that `add` has returned for the directory.
        package let watchID: Int32
        package let name: String
        package let isDirectory: Bool
    }

    private static let readBytes: Int = 64 << 10
    private let descriptor: Int32

    package init() throws(SystemError) {
        descriptor = inotify_init1(Int32(IN_NONBLOCK | IN_CLOEXEC))
        guard descriptor >= 0 else { throw SystemError("inotify_init1") }
    }

    deinit { close(descriptor) }

    /// Returns nil if the path is no directory, or does not exist.
    package func add(_ path: String) throws(SystemError) -> Int32? {
        let id: Int32 = inotify_add_watch(
            descriptor,
            path,
            UInt32(IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO | IN_ONLYDIR)
        )
        guard id < 0 else { return id }
        guard errno == ENOENT || errno == ENOTDIR else { throw SystemError("inotify_add_watch \(path)") }
        return nil
    }

    /// Returns the changes since the last call, or nil if the kernel has dropped some. Its queue limits their number.
    package func takeChanges() -> [Change]? {
        var changes: [Change] = []
        var hasOverflowed: Bool = false
        var buffer: [UInt8] = [UInt8](repeating: 0, count: Self.readBytes)
        var count: Int
        repeat {
            count = read(descriptor, &buffer, buffer.count)
            var offset: Int = 0
            while offset < count {
                let event: inotify_event = buffer.withUnsafeBytes {
                    $0.loadUnaligned(fromByteOffset: offset, as: inotify_event.self)
                }
                let nameOffset: Int = offset + MemoryLayout<inotify_event>.size
                offset = nameOffset + Int(event.len)
                if event.mask & UInt32(IN_Q_OVERFLOW) != 0 { hasOverflowed = true }
                let name: String = String(decoding: buffer[nameOffset..<offset].prefix { $0 != 0 }, as: UTF8.self)
                if !name.isEmpty {
                    changes.append(
                        Change(watchID: event.wd, name: name, isDirectory: event.mask & UInt32(IN_ISDIR) != 0)
                    )
                }
            }
        } while count > Self.readBytes / 2
        return hasOverflowed ? nil : changes
    }
}
