import Glibc

/// File reads and writes that retry after EINTR and partial transfers until they complete or fail.
package enum FileIO {
    private static let chunkBytes = 64 << 10

    /// Returns fewer than `count` bytes only at the end of the file.
    package static func read(_ descriptor: Int32, from offset: Int, count: Int) throws(SystemError) -> [UInt8] {
        try readFully(count) { pread(descriptor, $0, $1, off_t(offset + $2)) }
    }

    /// Calls `next` until `count` bytes are read or the input ends. `next` receives the destination, its capacity and
    /// the number of bytes read so far. Like read(2), it returns a byte count, 0 at the end of the input, or -1 with
    /// errno set.
    package static func readFully(_ count: Int, _ next: (UnsafeMutableRawPointer?, Int, Int) -> Int) throws(SystemError)
        -> [UInt8]
    {
        var failure: SystemError?
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { bytes, done in
            while done < count {
                let got = next(bytes.baseAddress.map { $0 + done }, count - done, done)
                if got < 0, errno == EINTR { continue }
                if got < 0 { failure = SystemError("read") }
                if got <= 0 { return }
                done += got
            }
        }
        if let failure { throw failure }
        return bytes
    }

    /// Reads to the end of the file. Throws EFBIG instead of truncating if there are more than `bytesMax` bytes.
    package static func readAll(_ descriptor: Int32, bytesMax: Int) throws(SystemError) -> [UInt8] {
        var bytes: [UInt8] = []
        while true {
            let chunk = try readFully(chunkBytes) { to, most, _ in Glibc.read(descriptor, to, most) }
            guard bytes.count + chunk.count <= bytesMax else { throw SystemError("read", EFBIG) }
            bytes += chunk
            if chunk.count < chunkBytes { return bytes }
        }
    }

    /// Returns nil if the file does not exist.
    package static func readAll(_ path: String, bytesMax: Int) throws(SystemError) -> [UInt8]? {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            if errno == ENOENT { return nil }
            throw SystemError("open \(path)")
        }
        defer { close(descriptor) }
        do throws(SystemError) { return try readAll(descriptor, bytesMax: bytesMax) } catch {
            throw SystemError("read \(path)", error.code)
        }
    }

    /// Writes at `offset`, or at the descriptor's current offset if that is nil.
    package static func write(_ bytes: [UInt8], to descriptor: Int32, at offset: Int? = nil) throws(SystemError) {
        var done = 0
        while done < bytes.count {
            let count = bytes.withUnsafeBytes { all in
                let rest = all.baseAddress.map { $0 + done }
                let left = all.count - done
                return offset.map { pwrite(descriptor, rest, left, off_t($0 + done)) }
                    ?? Glibc.write(descriptor, rest, left)
            }
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw SystemError("write") }
            done += count
        }
    }

    /// Creates the file with mode 0600 if it is missing. The data is not synced.
    package static func write(_ bytes: [UInt8], toFile path: String, appending: Bool = false) throws(SystemError) {
        let descriptor: Int32 = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | (appending ? O_APPEND : O_TRUNC), 0o600)
        guard descriptor >= 0 else { throw SystemError("open \(path)") }
        defer { close(descriptor) }
        try write(bytes, to: descriptor)
    }

    /// Returns the last lines within the last 64 KiB of a file, or none if it is unreadable.
    package static func lastLines(of path: String, count: Int) -> [String] {
        let descriptor: Int32 = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return [] }
        defer { close(descriptor) }
        let start: Int = max(0, lseek(descriptor, 0, SEEK_END) - chunkBytes)
        let bytes: [UInt8] = (try? read(descriptor, from: start, count: chunkBytes)) ?? []
        return bytes.split(separator: 0x0A).suffix(count).map { String(decoding: $0, as: UTF8.self) }
    }

    package static func removeIfPresent(_ path: String) { unlink(path) }

    package static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    /// Creates a directory with the given mode, and its missing parents with mode 755.
    package static func createDirectories(_ path: String, mode: UInt32) throws(SystemError) {
        let parts = path.split(separator: "/")
        for count in parts.indices {
            let directory = (path.hasPrefix("/") ? "/" : "") + parts[...count].joined(separator: "/")
            if mkdir(directory, count == parts.count - 1 ? mode : 0o755) != 0, errno != EEXIST {
                throw SystemError("mkdir \(directory)")
            }
        }
    }

    /// Calls fsync on a directory, which makes file creations, removals and renames in it durable.
    package static func syncDirectory(_ path: String) throws(SystemError) {
        let handle = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        defer { if handle >= 0 { close(handle) } }
        guard handle >= 0, fsync(handle) == 0 else { throw SystemError("fsync") }
    }

    /// Returns the names in a directory except `.` and `..`.
    package static func entryNames(in directory: String) throws(SystemError) -> [String] {
        guard let handle = opendir(directory) else { throw SystemError("opendir") }
        defer { closedir(handle) }
        var names: [String] = []
        while let entry = readdir(handle) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                String(cString: UnsafeRawPointer($0).assumingMemoryBound(to: CChar.self))
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names
    }
}
