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

    /// Gives the error of a `SystemIO` operation its context.
    static func attempt<Value>(
        _ trying: String,
        _ path: String,
        _ body: () throws(SystemError) -> Value
    ) throws(MariaDBServerError) -> Value {
        do throws(SystemError) { return try body() } catch {
            throw .system(trying: trying, path: path, code: error.code)
        }
    }

    /// Starts a program whose errors, and by default its output too, go to the log.
    static func start(
        _ command: ProcessCommand,
        input: Int32 = -1,
        output: Int32 = -1,
        log: ServerLog
    ) throws(MariaDBServerError) -> ChildProcess {
        try attempt("run", command.program) { () throws(SystemError) in
            try ChildProcess(command, input: input, output: output, errors: log.descriptor)
        }
    }

    static func makePipe(bytes: Int32) throws(MariaDBServerError) -> PipeEnd.Pair {
        try attempt("create", "a pipe") { () throws(SystemError) in try PipeEnd.makePipe(bytes: bytes) }
    }

    static func exists(_ path: String) -> Bool {
        access(path, F_OK) == 0
    }

    /// Creates the directory and any missing parents, with mode 0700.
    static func makeDirectory(_ path: String) throws(MariaDBServerError) {
        if FileTree.isDirectory(path) { return }
        if let slash = path.lastIndex(of: "/"), slash != path.startIndex { try makeDirectory(String(path[..<slash])) }
        if mkdir(path, 0o700) != 0, errno != EEXIST || !FileTree.isDirectory(path) {
            throw .system(trying: "create the directory", path: path, code: errno)
        }
    }

    /// Returns the entries of a directory except `.` and `..`, or none if it is unreadable.
    static func entries(of path: String) -> [String] {
        (try? FileIO.entryNames(in: path)) ?? []
    }

    /// Returns the size of a file or a directory tree. Symbolic links are not followed, and unreadable entries count as
    /// 0.
    static func treeBytes(_ path: String) -> UInt64 {
        var status = stat()
        guard lstat(path, &status) == 0 else { return 0 }
        guard status.st_mode & S_IFMT == S_IFDIR else { return UInt64(status.st_size) }
        return entries(of: path).reduce(0) { $0 + treeBytes(path + "/" + $1) }
    }

    /// Removes a file or a directory tree without following symbolic links. A missing path is not an error.
    static func removeTree(_ path: String) throws(MariaDBServerError) {
        try attempt("remove", path) { () throws(SystemError) in try FileTree.remove(path) }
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

    /// Starts writeback for all files in a directory tree and returns their number. This shortens the later sync, which
    /// also reports any errors.
    static func startWriteback(of directory: String) -> Int {
        var files = 0
        for name in entries(of: directory) {
            let path = directory + "/" + name
            if FileTree.isDirectory(path) {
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
