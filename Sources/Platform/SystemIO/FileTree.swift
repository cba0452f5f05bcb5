import Glibc

/// Operations on a directory with everything below it. They never follow a symbolic link.
package enum FileTree {
    /// A system call on one entry of a directory, which returns 0 on success.
    private typealias Operation = (_ parent: Int32, _ name: [CChar], _ isDirectory: Bool) -> Int32

    /// Whether the path is a directory, or a link to one.
    package static func isDirectory(_ path: String) -> Bool {
        var status: stat = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR
    }

    /// Whether the path is the directory or lies below it. Neither needs to exist.
    package static func isPath(_ path: String, inside directory: String) -> Bool {
        func components(_ path: String) -> [Substring] {
            if let resolved = realpath(path.isEmpty ? "." : path, nil) {
                defer { free(resolved) }
                return String(cString: resolved).split(separator: "/")
            }
            let parts: [Substring] = path.split(separator: "/")
            guard let last = parts.last else { return [] }
            return components((path.hasPrefix("/") ? "/" : "") + parts.dropLast().joined(separator: "/")) + [last]
        }
        return components(path).starts(with: components(directory))
    }

    /// Returns the space that is left on a directory's file system, or nil if it cannot be examined.
    package static func freeBytes(in directory: String) -> Int? {
        var disk: statvfs = statvfs()
        return statvfs(directory, &disk) == 0 ? Int(clamping: disk.f_bavail * disk.f_frsize) : nil
    }

    package static func isSymbolicLink(_ path: String) -> Bool {
        var status: stat = stat()
        return lstat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFLNK
    }

    /// Creates a directory with mode 0700 and a random name.
    ///
    /// - Parameter parent: defaults to `TMPDIR`, or else `/tmp`.
    package static func createTemporary(prefix: String, in parent: String? = nil) throws(SystemError) -> String {
        let parent: String = parent ?? getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
        var template: [CChar] = Array("\(parent)/\(prefix)-\(String(repeating: "X", count: 6))".utf8CString)
        let path: String? = template.withUnsafeMutableBufferPointer { buffer in
            buffer.baseAddress.flatMap { mkdtemp($0) }.map { String(cString: $0) }
        }
        guard let path else { throw SystemError("mkdtemp in \(parent)") }
        return path
    }

    /// Removes a file or a tree. A missing path is not an error.
    package static func remove(_ path: String) throws(SystemError) {
        let code: Int32? = walk(Array(path.utf8CString), in: AT_FDCWD) { unlinkat($0, $1, $2 ? AT_REMOVEDIR : 0) }
        if let code { throw SystemError("remove \(path)", code) }
    }

    /// - Parameter group: nil keeps each file's group.
    package static func changeOwner(of path: String, user: UInt32, group: UInt32?) throws(SystemError) {
        let code: Int32? = walk(Array(path.utf8CString), in: AT_FDCWD) { parent, name, _ in
            fchownat(parent, name, user, group ?? .max, AT_SYMLINK_NOFOLLOW)
        }
        if let code { throw SystemError("chown \(path)", code) }
    }

    /// Applies the operation to a directory's entries, and then to the directory. It continues after a failure, and
    /// returns the first error number. Descriptors name the directories, so a link that replaces one is not followed.
    private static func walk(_ name: [CChar], in parent: Int32, _ operation: Operation) -> Int32? {
        var status: stat = stat()
        guard fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) == 0 else {
            return [ENOENT, ENOTDIR].contains(errno) ? nil : errno
        }
        let isDirectory: Bool = status.st_mode & S_IFMT == S_IFDIR
        let failure: Int32? = isDirectory ? walkEntries(of: name, in: parent, operation) : nil
        return operation(parent, name, isDirectory) == 0 || errno == ENOENT ? failure : failure ?? errno
    }

    private static func walkEntries(of name: [CChar], in parent: Int32, _ operation: Operation) -> Int32? {
        let descriptor: Int32 = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard descriptor >= 0 else { return errno == ENOENT ? nil : errno }
        guard let directory = fdopendir(descriptor) else {
            defer { close(descriptor) }
            return errno
        }
        defer { closedir(directory) }
        var names: [[CChar]] = []
        while let entry = readdir(directory) {
            let start: UnsafePointer<CChar> = (UnsafeRawPointer(entry) + nameOffset).assumingMemoryBound(to: CChar.self)
            guard strcmp(start, ".") != 0, strcmp(start, "..") != 0 else { continue }
            names.append(Array(UnsafeBufferPointer(start: start, count: strlen(start) + 1)))
        }
        return names.compactMap { walk($0, in: descriptor, operation) }.first
    }

    private static let nameOffset: Int = MemoryLayout<dirent>.offset(of: \.d_name) ?? 0
}
