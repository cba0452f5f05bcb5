import Glibc

/// The default cluster secret file, shared by all nodes of one user on one machine. Used if clients must log in and no
/// secret is configured.
package enum SharedSecretFile {
    /// `~/.ddbnode/secret`, or nil if the user has no home directory.
    static var path: String? { homeDirectory.map { $0 + "/.ddbnode/secret" } }

    /// `HOME` if the user owns that directory, and otherwise the home directory from the passwd database.
    private static var homeDirectory: String? {
        if let value = getenv("HOME").map({ String(cString: $0) }), value.hasPrefix("/"), isDirectoryOwnedByUser(value)
        {
            return value
        }
        guard let entry = getpwuid(geteuid()), let folder = entry.pointee.pw_dir.map({ String(cString: $0) }),
            folder.hasPrefix("/")
        else {
            return nil
        }
        return isDirectoryOwnedByUser(folder) ? folder : nil
    }

    private static func isDirectoryOwnedByUser(_ folder: String) -> Bool {
        var status = stat()
        return stat(folder, &status) == 0 && status.st_mode & S_IFMT == S_IFDIR && status.st_uid == geteuid()
    }

    static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }
}
