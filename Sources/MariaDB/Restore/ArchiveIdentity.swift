package import BlockingClient
import ClusterModel

/// The replicated row that tells every node which repository and history are its cluster's.
package struct ArchiveIdentity: Equatable, Sendable {
    package let clusterID: String
    package let history: String

    package init(clusterID: String, history: String) {
        self.clusterID = clusterID
        self.history = history
    }

    /// Returns nil if the cluster has never had a repository.
    package init?(on database: BlockingConnection) throws(OperationFailure) {
        let rows: [[String]] = try database.textRowsIfPresent("SELECT cluster_id, history FROM ddbnode.backup")
        let stored: [ArchiveIdentity] = rows.decode { ArchiveIdentity(clusterID: $0.text(), history: $0.text()) }
        guard let identity = stored.first else { return nil }
        self = identity
    }

    package func store(on database: BlockingConnection) throws(OperationFailure) {
        try database.run(
            """
            CREATE TABLE IF NOT EXISTS ddbnode.backup (id INT PRIMARY KEY, cluster_id VARCHAR(64) NOT NULL, history \
            VARCHAR(64) NOT NULL) ENGINE=InnoDB
            """,
            """
            REPLACE INTO ddbnode.backup VALUES (1, \(Quoting.stringLiteral(clusterID)), \
            \(Quoting.stringLiteral(history)))
            """
        )
    }

    static func forget(on database: BlockingConnection) throws(OperationFailure) {
        try database.run("DROP TABLE IF EXISTS ddbnode.backup, ddbnode.backup_locations")
    }
}

/// The replicated record that the cluster has had its repository at a location. If such a location is empty, a share is
/// not mounted or a bucket is not reached.
package struct KnownLocation {
    private let key: String
    private let database: BlockingConnection

    package init(_ location: String, on database: BlockingConnection) {
        key = "SHA2(\(Quoting.stringLiteral(location.split(separator: "/").joined(separator: "/"))), 256)"
        self.database = database
    }

    package func isRecorded() throws(OperationFailure) -> Bool {
        try !database.textRowsIfPresent("SELECT 1 FROM ddbnode.backup_locations WHERE hash = \(key)").isEmpty
    }

    package func record() throws(OperationFailure) {
        try database.run(
            """
            CREATE TABLE IF NOT EXISTS ddbnode.backup_locations (hash CHAR(64) CHARACTER SET ascii PRIMARY KEY) \
            ENGINE=InnoDB
            """,
            "REPLACE INTO ddbnode.backup_locations VALUES (\(key))"
        )
    }

    package func forget() throws(OperationFailure) {
        _ = try database.textRowsIfPresent("DELETE FROM ddbnode.backup_locations WHERE hash = \(key)")
    }
}
