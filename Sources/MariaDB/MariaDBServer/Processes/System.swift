import CSystem
import Glibc
import SystemIO

/// Thin wrappers that turn errno into a `MariaDBServerError`.
enum System {
    /// Runs a system call that returns -1 on failure, retrying on EINTR.
    @discardableResult
    static func call(_ trying: String, _ path: String, _ body: () -> Int32) throws(MariaDBServerError) -> Int32 {
        while true {
            let result = body()
            if result >= 0 { return result }
            if errno != EINTR { throw .system(trying: trying, path: path, code: errno) }
        }
    }

    static func monotonicMs() -> UInt64 {
        var now = timespec()
        clock_gettime(CLOCK_MONOTONIC, &now)
        return UInt64(now.tv_sec) * 1000 + UInt64(now.tv_nsec) / 1_000_000
    }

    static func exists(_ path: String) -> Bool {
        access(path, F_OK) == 0
    }

    /// Creates the directory and any missing parents, with mode 0700.
    static func makeDirectory(_ path: String) throws(MariaDBServerError) {
        if isDirectory(path) { return }
        if let slash = path.lastIndex(of: "/"), slash != path.startIndex { try makeDirectory(String(path[..<slash])) }
        if mkdir(path, 0o700) != 0, errno != EEXIST || !isDirectory(path) {
            throw .system(trying: "create the directory", path: path, code: errno)
        }
    }

    static func isDirectory(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
    }

    /// Returns the entries of a directory except `.` and `..`, or none if it is unreadable.
    static func entries(of path: String) -> [String] {
        (try? FileIO.entryNames(in: path)) ?? []
    }

    /// Returns the size of a file or a directory tree. Symbolic links are not followed, and unreadable entries count as 0.
    static func treeBytes(_ path: String) -> UInt64 {
        var status = stat()
        guard lstat(path, &status) == 0 else { return 0 }
        guard status.st_mode & S_IFMT == S_IFDIR else { return UInt64(status.st_size) }
        return entries(of: path).reduce(0) { $0 + treeBytes(path + "/" + $1) }
    }

    /// Removes a file or a directory tree without following symbolic links. A missing path is not an error.
    static func removeTree(_ path: String) throws(MariaDBServerError) {
        var status = stat()
        guard lstat(path, &status) == 0 else { return }
        if status.st_mode & S_IFMT == S_IFDIR {
            for name in entries(of: path) { try removeTree(path + "/" + name) }
            try call("remove", path) { rmdir(path) }
        } else {
            try call("remove", path) { unlink(path) }
        }
    }

    /// Reads at most `bytesMax` bytes from `offset`. Returns nil if the file is unreadable.
    static func read(_ path: String, from offset: Int = 0, bytesMax: Int) -> [UInt8]? {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        if descriptor < 0 { return nil }
        defer { close(descriptor) }
        return try? FileIO.read(descriptor, from: offset, count: bytesMax)
    }

    /// Writes a new file with mode 0600. An existing file is removed first, never overwritten in place.
    static func writeOwnerOnlyFile(_ path: String, _ text: String) throws(MariaDBServerError) {
        try removeTree(path)
        let descriptor = try call("create", path) { open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600) }
        defer { close(descriptor) }
        do throws(SystemError) { try FileIO.write(Array(text.utf8), to: descriptor) } catch {
            throw .system(trying: "write", path: path, code: error.code)
        }
    }

    /// Makes all writes to the path's file system durable (syncfs).
    static func syncFileSystem(of path: String) throws(MariaDBServerError) {
        let descriptor = try call("open", path) { open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) }
        defer { close(descriptor) }
        try call("sync", path) { ddb_sync_filesystem(descriptor) }
    }

    /// Starts writeback for all files in a directory tree and returns their number. This shortens the later sync, which also reports any
    /// errors.
    static func startWriteback(of directory: String) -> Int {
        var files = 0
        for name in entries(of: directory) {
            let path = directory + "/" + name
            if isDirectory(path) {
                files += startWriteback(of: path)
            } else {
                files += 1
                let descriptor = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
                guard descriptor >= 0 else { continue }
                _ = ddb_begin_sync(descriptor)
                close(descriptor)
            }
        }
        return files
    }
}
