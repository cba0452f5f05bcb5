package import ClusterModel
package import EventLoop
package import PeerTransport
package import Replication
package import SessionRuntime
package import Telemetry

/// What those who look at a node ask of it.
@LoopActor package protocol MonitoredNode: AnyObject {
    var report: NodeReport { get }
    /// Nil: it is no master.
    var redundancy: Redundancy? { get }
    /// Nil: it is no slave.
    var journal: JournalIndex? { get }
    /// `.verify` found nodes that differ.
    var differs: Bool { get }
    var clients: ClientLoops { get }
    var elections: ElectionDriver { get }
    /// See `MonitoringRequest.pause`; false where it could not be stored.
    func keep(pausedFor master: NodeID?) -> Bool
}
