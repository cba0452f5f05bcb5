package import ClusterModel
package import EventLoop
package import PeerTransport
package import Replication
package import SessionRuntime
package import Telemetry

/// The view of a node that `Monitor` needs.
@LoopActor package protocol MonitoredNode: AnyObject {
    var report: NodeReport { get }
    /// Nil unless the node is master.
    var redundancy: Redundancy? { get }
    /// Nil unless the node is a slave.
    var journal: JournalIndex? { get }
    /// Whether `.verify` found nodes whose data differs.
    var differs: Bool { get }
    var clients: ClientLoops { get }
    var elections: ElectionDriver { get }
    /// Stores the pause state (see `MonitoringRequest.pause`). Returns false if that fails.
    func keep(pausedFor master: NodeID?) -> Bool
}
