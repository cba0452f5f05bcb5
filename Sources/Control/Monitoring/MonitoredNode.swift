package import ClusterModel
package import EventLoop
package import PeerTransport
package import Replication
package import SessionRuntime
package import Telemetry

/// The node state that `Monitor` reads.
@LoopActor package protocol MonitoredNode: AnyObject {
    var report: NodeReport { get }
    /// Nil unless the node is a master with a repository.
    var backupTimes: BackupTimes? { get }
    /// The cluster's fault tolerance. Nil unless the node is master.
    var redundancy: Redundancy? { get }
    /// The index of the journal, which stores received transactions. Nil unless the node is a slave.
    var journal: JournalIndex? { get }
    /// Whether `.verify` found nodes whose data differs.
    var hasDataDifferences: Bool { get }
    /// Nil on a witness.
    var verificationMetrics: VerificationMetrics? { get }
    var clients: ClientLoops { get }
    var elections: ElectionDriver { get }
    /// Stores whether automatic failover is paused (see `MonitoringRequest.pause`). Returns false if storing fails.
    func storePauseState(pausedFor master: NodeID?) -> Bool
}
