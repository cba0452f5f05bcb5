package import ClusterModel
import Glibc

/// Installs a physical snapshot's files as the database's files.
///
///     mariadb.receiving ──► mariadb, with marker    the incoming snapshot, on which the server then starts
///     mariadb           ──► mariadb.before          the old files, which acceptInstalled() gives up and undoInstall() restores
///
/// `installIncoming()` does both renames. The marker file holds the snapshot's position until the server has stored it. The marker is inside
/// the snapshot's directory, so one rename moves both. Every call blocks on disk I/O.
package struct SnapshotFiles: Sendable {
    private static let markerName = "ddbnode.snapshot"

    let paths: ServerPaths

    init(_ paths: ServerPaths) { self.paths = paths }

    /// `directory` is the absolute path of the node's data directory.
    package init(directory: String) throws(MariaDBServerError) { paths = try ServerPaths(directory: directory) }

    private var marker: String { paths.data + "/" + Self.markerName }

    /// Restores a consistent state after a crash. No server may be running on the files and no snapshot may be in progress.
    func recover() throws(MariaDBServerError) {
        try System.removeTree(paths.receiving)
        try System.removeTree(paths.copying)
        guard System.exists(paths.before) else { return }
        if !System.exists(paths.data) {
            // The crash happened between the two renames in `installIncoming()`.
            try System.call("rename", paths.before) { rename(paths.before, paths.data) }
            try System.syncFileSystem(of: paths.directory)
        } else if !System.exists(marker) {
            try System.removeTree(paths.before)
        }
    }

    func prepare() throws(MariaDBServerError) {
        try System.removeTree(paths.receiving)
        try System.makeDirectory(paths.receiving)
    }

    package func discard() throws(MariaDBServerError) { try System.removeTree(paths.receiving) }

    /// Removes the files specific to the source server, writes the position marker and syncs the snapshot to disk.
    func finish(_ position: Position) throws(MariaDBServerError) {
        for name in System.entries(of: paths.receiving) where Self.isForeign(name) {
            let path = paths.receiving + "/" + name
            // A directory is a user's database, whatever its name.
            if !System.isDirectory(path) { try System.removeTree(path) }
        }
        try PositionFile.write(paths.receiving + "/" + Self.markerName, position)
        try System.syncFileSystem(of: paths.receiving)
    }

    /// Matches the source server's logs, positions and identity files, and the metadata that mariadb-backup leaves.
    private static func isForeign(_ name: String) -> Bool {
        ["binlog.", "relay", "master", "multi-master", "xtrabackup_", "mariadb_backup_", "backup-my.cnf", "auto.cnf", "tc.log", "mariadb.pid"]
            .contains { name.hasPrefix($0) }
    }

    /// Replaces the database's files with the complete snapshot and keeps the old ones. The server must be stopped.
    package func swap() throws(MariaDBServerError) {
        let lock = try DirectoryLock(paths)
        defer { withExtendedLifetime(lock) {} }
        guard System.exists(paths.receiving + "/" + Self.markerName) else { throw .snapshotUnusable("it is incomplete") }
        try System.removeTree(paths.before)
        if System.exists(paths.data) { try System.call("rename", paths.data) { rename(paths.data, paths.before) } }
        try System.call("rename", paths.receiving) { rename(paths.receiving, paths.data) }
        try System.syncFileSystem(of: paths.directory)
    }

    /// Removes the snapshot's files and restores the previous ones. The server must be stopped.
    package func undo() throws(MariaDBServerError) {
        let lock = try DirectoryLock(paths)
        defer { withExtendedLifetime(lock) {} }
        guard System.exists(marker) else { return }
        // Rename before deleting, so that partly deleted files never look like a database.
        try System.removeTree(paths.receiving)
        try System.call("rename", paths.data) { rename(paths.data, paths.receiving) }
        if System.exists(paths.before) { try System.call("rename", paths.before) { rename(paths.before, paths.data) } }
        try System.syncFileSystem(of: paths.directory)
        try System.removeTree(paths.receiving)
    }

    /// Returns the position of an installed snapshot that has not been accepted yet, or nil if there is none.
    package func pending() throws(MariaDBServerError) -> Position? {
        guard System.exists(marker) else { return nil }
        return try PositionFile.read(marker)
    }

    /// Removes the marker. Call it once the server runs on the snapshot and has durably stored its position.
    package func accept() throws(MariaDBServerError) {
        try System.removeTree(marker)
        try System.syncFileSystem(of: paths.directory)
    }

    /// Removes the files that an accepted snapshot replaced. This can be slow.
    package func removeReplaced() throws(MariaDBServerError) {
        guard !System.exists(marker) else { return }
        try System.removeTree(paths.before)
    }
}
