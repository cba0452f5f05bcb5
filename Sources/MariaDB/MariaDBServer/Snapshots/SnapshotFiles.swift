package import ClusterModel
import Glibc

/// Installs a physical snapshot's files as the database's files.
///
///     mariadb.receiving ──► mariadb, with marker    the incoming snapshot, on which the server then starts
///     mariadb           ──► mariadb.before          the old files, until acceptInstalled() or undoInstall()
///
/// `installIncoming()` does both renames. The marker file holds the snapshot's position until the server has stored it.
/// The marker is inside the snapshot's directory, so one rename moves both. Every call blocks on disk I/O.
package struct SnapshotFiles: Sendable {
    private static let markerName = "ddbnode.snapshot"

    let paths: ServerPaths

    init(_ paths: ServerPaths) { self.paths = paths }

    /// `directory` is the absolute path of the node's data directory.
    package init(directory: String) throws(MariaDBServerError) { paths = try ServerPaths(directory: directory) }

    private var markerPath: String { paths.dataDirectory + "/" + Self.markerName }

    /// Restores a consistent state after a crash. No server may be running on the files and no snapshot may be in
    /// progress.
    func recoverAfterCrash() throws(MariaDBServerError) {
        try System.removeTree(paths.incomingSnapshotDirectory)
        try System.removeTree(paths.snapshotWorkDirectory)
        guard System.exists(paths.replacedDataDirectory) else { return }
        if !System.exists(paths.dataDirectory) {
            // The crash happened between the two renames in `installIncoming()`.
            try System.call("rename", paths.replacedDataDirectory) {
                rename(paths.replacedDataDirectory, paths.dataDirectory)
            }
            try System.syncFileSystem(of: paths.nodeDirectory)
        } else if !System.exists(markerPath) {
            try System.removeTree(paths.replacedDataDirectory)
        }
    }

    func createIncomingDirectory() throws(MariaDBServerError) {
        try System.removeTree(paths.incomingSnapshotDirectory)
        try System.makeDirectory(paths.incomingSnapshotDirectory)
    }

    package func discardIncoming() throws(MariaDBServerError) { try System.removeTree(paths.incomingSnapshotDirectory) }

    /// Removes the files specific to the source server, writes the position marker and syncs the snapshot to disk.
    func finalizeIncoming(_ position: Position) throws(MariaDBServerError) {
        try BackupUnpacker.removeSourceServerFiles(in: paths.incomingSnapshotDirectory)
        try PositionFile.write(paths.incomingSnapshotDirectory + "/" + Self.markerName, position)
        try System.syncFileSystem(of: paths.incomingSnapshotDirectory)
    }

    /// Replaces the database's files with the complete snapshot and keeps the old ones. The server must be stopped.
    package func installIncoming() throws(MariaDBServerError) {
        let lock = try DirectoryLock(paths)
        defer { withExtendedLifetime(lock) {} }
        guard System.exists(paths.incomingSnapshotDirectory + "/" + Self.markerName) else {
            throw .snapshotUnusable("it is incomplete")
        }
        try System.removeTree(paths.replacedDataDirectory)
        if System.exists(paths.dataDirectory) {
            try System.call("rename", paths.dataDirectory) { rename(paths.dataDirectory, paths.replacedDataDirectory) }
        }
        try System.call("rename", paths.incomingSnapshotDirectory) {
            rename(paths.incomingSnapshotDirectory, paths.dataDirectory)
        }
        try System.syncFileSystem(of: paths.nodeDirectory)
    }

    /// Removes the snapshot's files and restores the previous ones. The server must be stopped.
    package func undoInstall() throws(MariaDBServerError) {
        let lock = try DirectoryLock(paths)
        defer { withExtendedLifetime(lock) {} }
        guard System.exists(markerPath) else { return }
        // Rename before deleting, so that partly deleted files never look like a database.
        try System.removeTree(paths.incomingSnapshotDirectory)
        try System.call("rename", paths.dataDirectory) { rename(paths.dataDirectory, paths.incomingSnapshotDirectory) }
        if System.exists(paths.replacedDataDirectory) {
            try System.call("rename", paths.replacedDataDirectory) {
                rename(paths.replacedDataDirectory, paths.dataDirectory)
            }
        }
        try System.syncFileSystem(of: paths.nodeDirectory)
        try System.removeTree(paths.incomingSnapshotDirectory)
    }

    /// Returns the position of an installed snapshot that has not been accepted yet, or nil if there is none.
    package func pendingPosition() throws(MariaDBServerError) -> Position? {
        guard System.exists(markerPath) else { return nil }
        return try PositionFile.read(markerPath)
    }

    /// Removes the marker. Call it once the server runs on the snapshot and has durably stored its position.
    package func acceptInstalled() throws(MariaDBServerError) {
        try System.removeTree(markerPath)
        try System.syncFileSystem(of: paths.nodeDirectory)
    }

    /// Removes the files that an accepted snapshot replaced. This can be slow.
    package func removeReplaced() throws(MariaDBServerError) {
        guard !System.exists(markerPath) else { return }
        try System.removeTree(paths.replacedDataDirectory)
    }
}
