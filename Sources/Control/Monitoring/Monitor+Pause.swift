import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeCore
import PeerProtocol
import PeerTransport
import Telemetry

/// Makes a node that missed `.pause` or `.resume` agree with its master on whether automatic failover is paused.
extension Monitor {
    func sendFailoverPause(to id: NodeID) {
        guard monitoredNode.report.isFailoverPaused, let member = otherMembers.first(where: { $0.id == id }) else {
            return
        }
        makePeerClient(to: member).sendRequestAndClose(
            .monitoring(.pause(context.id)),
            milliseconds: Self.tableTimeoutMs
        ) { _ in }
    }

    /// While failover is paused on this node, a slave checks that its master agrees, and a master that every member
    /// does. The master's setting wins. Call this every few seconds.
    func reconcileFailoverPause() {
        guard context.directory.state.failoverPausedFor != nil else { return pauseMismatches = [] }
        let isMaster: Bool = monitoredNode.report.isMaster
        for member in otherMembers where isMaster || member.id == monitoredNode.elections.leader {
            makePeerClient(to: member).sendRequestAndClose(.monitoring(.report), milliseconds: Self.reportTimeoutMs) {
                [self] reply in
                guard let report = reply?.report, report.isMaster != isMaster, !report.isFailoverPaused else {
                    pauseMismatches.remove(member.id)
                    return
                }
                // Wait for a second mismatch, because a command may have reached one of the two nodes before the other.
                if pauseMismatches.insert(member.id).inserted { return }
                if isMaster {
                    sendFailoverPause(to: member.id)
                } else {
                    _ = monitoredNode.storePauseState(pausedFor: nil)
                }
            }
        }
    }
}
