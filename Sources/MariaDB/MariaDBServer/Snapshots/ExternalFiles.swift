package import ClusterModel

/// The files in the node's data directory that track snapshot loads into an external server. Every call blocks on disk
/// I/O.
package struct ExternalFiles: Sendable {
    /// The known origin of the server's databases.
    package enum Origin: String, Sendable {
        /// The databases came from the cluster, or the server was empty.
        case cluster
        /// The server had databases before it received any from the cluster.
        case own
    }

    private static let originFileBytesMax = 256
    let paths: ServerPaths

    /// `directory` is the absolute path of the node's data directory.
    package init(directory: String) throws(MariaDBServerError) { paths = try ServerPaths(directory: directory) }

    /// Returns nil if the origin is unknown, and throws if the file has unexpected content. No bit flip can turn one
    /// valid value into the other.
    package func readOrigin() throws(MariaDBServerError) -> Origin? {
        guard System.exists(paths.originFile) else { return nil }
        let text = String(
            decoding: System.read(paths.originFile, bytesMax: Self.originFileBytesMax) ?? [],
            as: UTF8.self
        )
        guard text.last == "\n", let origin = Origin(rawValue: String(text.dropLast())) else {
            throw .snapshotUnusable(
                """
                \(paths.originFile) is damaged: write `cluster` to it if the external server's databases came from the \
                cluster, else `own`, and restart
                """
            )
        }
        return origin
    }

    package func storeOrigin(_ origin: Origin) throws(MariaDBServerError) {
        guard try origin != self.readOrigin() else { return }
        try System.writeOwnerOnlyFile(paths.originFile, "\(origin.rawValue)\n")
        try System.syncFileSystem(of: paths.nodeDirectory)
    }

    /// Records that the server's databases are incomplete until `completeLoad()`.
    package func beginLoad(_ position: Position) throws(MariaDBServerError) {
        try storeOrigin(.cluster)
        try PositionFile.write(paths.loadMarkerFile, position)
        try System.syncFileSystem(of: paths.nodeDirectory)
    }

    /// Returns the position of the snapshot whose load is pending or incomplete, or nil if there is none.
    package func pendingLoadPosition() throws(MariaDBServerError) -> Position? {
        guard System.exists(paths.loadMarkerFile) else { return nil }
        let position = try PositionFile.read(paths.loadMarkerFile)
        guard System.exists(paths.spoolFile) else {
            throw .snapshotUnusable(
                """
                \(paths.spoolFile) is gone; remove \(paths.loadMarkerFile) and every database of the external server, \
                and start again
                """
            )
        }
        return position
    }

    /// Call this once the server has durably stored the whole snapshot and its position.
    package func completeLoad() throws(MariaDBServerError) {
        try System.removeTree(paths.loadMarkerFile)
        try System.syncFileSystem(of: paths.nodeDirectory)
        try discardSpool()
    }

    /// Removes the spool files, unless a load is pending.
    package func discardSpool() throws(MariaDBServerError) {
        guard !System.exists(paths.loadMarkerFile) else { return }
        try System.removeTree(paths.partialSpoolFile)
        try System.removeTree(paths.spoolFile)
    }
}
