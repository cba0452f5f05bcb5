package import BlockingClient
import ClusterModel

/// The replicated row that tells every node which repository and history are its cluster's.
package struct ArchiveIdentity: Equatable, Sendable {
    private static let missingTableNumber: UInt32 = 1146

    package let clusterID: String
    package let history: String

    package init(clusterID: String, history: String) {
        self.clusterID = clusterID
        self.history = history
    }

    /// Returns nil if the cluster has never had a repository.
    package init?(on database: BlockingConnection) throws(OperationFailure) {
        do throws(OperationFailure) {
            guard let row = try database.textRows("SELECT cluster_id, history FROM ddbnode.backup").first else {
                return nil
            }
            self.init(clusterID: row[0], history: row[1])
        } catch {
            guard error.number == Self.missingTableNumber else { throw error }
            return nil
        }
    }

    package func store(on database: BlockingConnection) throws(OperationFailure) {
        try database.run(
            "CREATE TABLE IF NOT EXISTS ddbnode.backup (id INT PRIMARY KEY, cluster_id VARCHAR(64) NOT NULL, history VARCHAR(64) NOT NULL) ENGINE=InnoDB",
            "REPLACE INTO ddbnode.backup VALUES (1, \(Quoting.stringLiteral(clusterID)), \(Quoting.stringLiteral(history)))"
        )
    }
}
