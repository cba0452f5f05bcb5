import Glibc

/// The paths of a private server's files, all derived from the node's data directory.
struct ServerPaths {
    /// The longest path that fits in a Unix socket address (108 bytes including the terminating NUL).
    static let socketPathBytesMax = 107

    let nodeDirectory: String
    let dataDirectory: String
    /// Holds the server's files during initialization. Renamed to `dataDirectory` when complete.
    let initializationDirectory: String
    /// Holds a physical snapshot while it is received and prepared. Renamed to `dataDirectory` when complete.
    let incomingSnapshotDirectory: String
    /// The files that a snapshot replaced, kept until the server has started on the new ones.
    let replacedDataDirectory: String
    /// The temporary files and credentials of the programs that take or load a snapshot.
    let snapshotWorkDirectory: String
    /// Holds a logical snapshot while it is received. Renamed to `spoolFile` when complete.
    let partialSpoolFile: String
    let spoolFile: String
    /// Exists until the snapshot in `spoolFile` is fully loaded into the database.
    let loadMarkerFile: String
    /// The file that records the origin of an external server's databases.
    let originFile: String
    let logFile: String
    /// The output of the programs that take and restore snapshots.
    let snapshotLogFile: String
    let upgradeLogFile: String
    let snapshotLockFile: String
    let lockFile: String
    let accountScriptFile: String
    let secretOptionsFile: String
    let certificateFile: String
    let trustedCAsFile: String
    let secureFileDirectory: String
    /// The directory for temporary tables. It is not `/tmp` because a starting mariadbd deletes all such files there,
    /// even other servers'.
    let temporaryDirectory: String
    let pidFile: String
    let socket: String
    /// The socket's directory if the data directory's path is too long for a socket address. Nil if the socket is in
    /// the data directory.
    let socketDirectory: String?

    init(directory: String) throws(MariaDBServerError) {
        guard directory.hasPrefix("/") else { throw .directoryNotAbsolute(directory) }
        guard Self.isSafeSingleLine(directory) else { throw .unwritable(what: "the data directory's path") }
        self.nodeDirectory = directory
        dataDirectory = directory + "/mariadb"
        initializationDirectory = directory + "/mariadb.creating"
        incomingSnapshotDirectory = directory + "/mariadb.receiving"
        replacedDataDirectory = directory + "/mariadb.before"
        snapshotWorkDirectory = directory + "/mariadb.copying"
        partialSpoolFile = directory + "/snapshot.sql.receiving"
        spoolFile = directory + "/snapshot.sql"
        loadMarkerFile = directory + "/external.loading"
        originFile = directory + "/external.origin"
        snapshotLogFile = directory + "/snapshot.log"
        upgradeLogFile = directory + "/upgrade.log"
        snapshotLockFile = directory + "/snapshot.lock"
        logFile = directory + "/mariadb.log"
        lockFile = directory + "/mariadb.lock"
        accountScriptFile = directory + "/mariadb.accounts.sql"
        secretOptionsFile = directory + "/mariadb.secrets.cnf"
        certificateFile = directory + "/mariadb.certificate.pem"
        trustedCAsFile = directory + "/mariadb.authorities.pem"
        secureFileDirectory = directory + "/files"
        temporaryDirectory = directory + "/mariadb.tmp"
        pidFile = dataDirectory + "/mariadb.pid"
        let near = directory + "/mariadb.sock"
        if near.utf8.count <= Self.socketPathBytesMax {
            socketDirectory = nil
            socket = near
        } else {
            let shared = "/tmp/ddbnode-\(geteuid())"
            socketDirectory = shared
            socket = "\(shared)/\(String(Self.stableHash(directory), radix: 16)).sock"
        }
    }

    func createDirectories() throws(MariaDBServerError) {
        try System.makeDirectory(nodeDirectory)
        try System.makeDirectory(secureFileDirectory)
        guard let socketDirectory else { return }
        try System.makeDirectory(socketDirectory)
        try Self.verifyPrivate(socketDirectory)
    }

    /// `/tmp` is world-writable. Another user who owned or could write to the socket's directory would gain access to
    /// the database.
    static func verifyPrivate(_ path: String) throws(MariaDBServerError) {
        var status = stat()
        try System.call("stat", path) { lstat(path, &status) }
        if status.st_mode & S_IFMT != S_IFDIR {
            throw .socketDirectoryUnsafe(path: path, why: "it is not a directory itself")
        }
        if status.st_uid != geteuid() {
            throw .socketDirectoryUnsafe(path: path, why: "it belongs to user \(status.st_uid)")
        }
        if status.st_mode & 0o077 != 0 {
            throw .socketDirectoryUnsafe(path: path, why: "other users have access to it")
        }
    }

    /// Whether the text is non-empty and free of NUL bytes and line breaks, so that it is safe in an argument or a line
    /// of SQL.
    static func isSafeSingleLine(_ text: String) -> Bool {
        !text.isEmpty && !text.utf8.contains { $0 == 0 || $0 == 0x0A || $0 == 0x0D }
    }

    /// FNV-1a, which unlike the standard library's hashing is stable across runs.
    private static func stableHash(_ text: String) -> UInt64 {
        text.utf8.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }
}
