import Glibc

/// Finds programs by name.
package enum ProgramPath {
    /// These directories are searched after PATH, because a service's PATH often lacks them.
    package static let standardDirectories: [String] = [
        "/usr/sbin", "/usr/local/sbin", "/usr/libexec", "/usr/bin", "/usr/local/bin",
    ]

    package static var directories: [String] {
        (getenv("PATH").map { String(cString: $0).split(separator: ":").map(String.init) } ?? []) + standardDirectories
    }

    /// Returns the path of an executable file. A name with a slash is used as a path.
    package static func find(_ name: String, in directories: [String] = directories) -> String? {
        let candidates: [String] = name.contains("/") ? [name] : directories.map { $0 + "/" + name }
        return candidates.first { access($0, X_OK) == 0 && !FileTree.isDirectory($0) }
    }
}
