package import ClusterModel

/// The files in the node's data directory that track snapshot loads into an external server. Every call blocks on disk I/O.
package struct ExternalFiles: Sendable {
    /// The known origin of the server's databases.
    package enum Origin: String, Sendable {
        /// The databases came from the cluster, or the server was empty.
        case cluster
        /// The server had databases before it received any from the cluster.
        case own
    }

    private static let bytesMax = 256
    let paths: ServerPaths

    /// `directory` is the absolute path of the node's data directory.
    package init(directory: String) throws(MariaDBServerError) { paths = try ServerPaths(directory: directory) }

    /// Returns nil if the origin is unknown, and throws if the file has unexpected content. No bit flip can turn one valid value into the other.
    package func origin() throws(MariaDBServerError) -> Origin? {
        guard System.exists(paths.origin) else { return nil }
        let text = String(decoding: System.read(paths.origin, bytesMax: Self.bytesMax) ?? [], as: UTF8.self)
        guard text.last == "\n", let origin = Origin(rawValue: String(text.dropLast())) else {
            throw .snapshotUnusable(
                "\(paths.origin) is damaged: write `cluster` to it if the external server's databases came from the cluster, else `own`, and restart"
            )
        }
        return origin
    }

    package func keep(_ origin: Origin) throws(MariaDBServerError) {
        guard try origin != self.origin() else { return }
        try System.writePrivate(paths.origin, "\(origin.rawValue)\n")
        try System.syncFileSystem(of: paths.directory)
    }

    /// Records that the server's databases are incomplete until `completeLoad()`.
    package func begin(_ position: Position) throws(MariaDBServerError) {
        try keep(.cluster)
        try PositionFile.write(paths.loading, position)
        try System.syncFileSystem(of: paths.directory)
    }

    /// Returns the position of the snapshot whose load is pending or incomplete, or nil if there is none.
    package func pending() throws(MariaDBServerError) -> Position? {
        guard System.exists(paths.loading) else { return nil }
        let position = try PositionFile.read(paths.loading)
        guard System.exists(paths.spool) else {
            throw .snapshotUnusable("\(paths.spool) is gone; remove \(paths.loading) and every database of the external server, and start again")
        }
        return position
    }

    /// Call this once the server has durably stored the whole snapshot and its position.
    package func accept() throws(MariaDBServerError) {
        try System.removeTree(paths.loading)
        try System.syncFileSystem(of: paths.directory)
        try discard()
    }

    /// Removes the spool files, unless a load is pending.
    package func discard() throws(MariaDBServerError) {
        guard !System.exists(paths.loading) else { return }
        try System.removeTree(paths.spooling)
        try System.removeTree(paths.spool)
    }
}
