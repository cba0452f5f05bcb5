import Glibc

/// Finds the programs that the node runs.
enum ProgramSearch {
    /// Searched after PATH, because a service's PATH often lacks the system directories.
    private static let standardDirectories = ["/usr/sbin", "/usr/local/sbin", "/usr/libexec", "/usr/bin", "/usr/local/bin"]
    static let standardDirectoriesText = standardDirectories.dropLast().joined(separator: ", ") + " or " + (standardDirectories.last ?? "")

    static func findServer(named: String?) throws(MariaDBServerError) -> String {
        try find(named.map { [$0] } ?? ["mariadbd", "mysqld"])
    }

    static func findInstaller(named: String?) throws(MariaDBServerError) -> String {
        try find(named.map { [$0] } ?? ["mariadb-install-db", "mysql_install_db"])
    }

    /// Finds mariadb-backup, which takes and prepares physical snapshots.
    static func findMariaDBBackup() throws(MariaDBServerError) -> String { try find(["mariadb-backup", "mariabackup"]) }

    /// Finds mbstream, which unpacks a physical snapshot.
    static func findMbstream() throws(MariaDBServerError) -> String { try find(["mbstream"]) }

    static func findMariaDBDump() throws(MariaDBServerError) -> String { try find(["mariadb-dump", "mysqldump"]) }

    /// Finds the command-line client, which loads logical snapshots.
    static func findClient() throws(MariaDBServerError) -> String { try find(["mariadb", "mysql"]) }

    /// Returns the path of the first name that is an executable file. A name with a slash is used as a path.
    private static func find(_ names: [String]) throws(MariaDBServerError) -> String {
        let path = getenv("PATH").map { String(cString: $0).split(separator: ":").map(String.init) } ?? []
        for name in names {
            let candidates = name.contains("/") ? [name] : (path + standardDirectories).map { $0 + "/" + name }
            if let found = candidates.first(where: { access($0, X_OK) == 0 && !System.isDirectory($0) }) { return found }
        }
        throw .programMissing(names.first ?? "")
    }
}
