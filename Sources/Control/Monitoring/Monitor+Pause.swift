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
        guard context.directory.state.failoverPausedFor != nil, let member = otherMembers.first(where: { $0.id == id }) else { return }
        makePeerClient(to: member).sendRequestAndClose(.monitoring(.pause(context.id)), milliseconds: Self.tableTimeoutMs) { _ in }
    }

    /// Resumes automatic failover on this node if the master has resumed it. Call this every few seconds.
    func reconcileFailoverPause() {
        guard context.directory.state.failoverPausedFor != nil, let master = otherMembers.first(where: { $0.id == monitoredNode.elections.leader })
        else {
            return pauseMismatchCount = 0
        }
        makePeerClient(to: master).sendRequestAndClose(.monitoring(.report), milliseconds: Self.reportTimeoutMs) { [self] rows in
            let isOver = rows.flatMap { NodeReport(rows: $0) }.map { $0.isMaster && !$0.isFailoverPaused } ?? false
            pauseMismatchCount = isOver ? pauseMismatchCount + 1 : 0
            // Wait for a second mismatch, because `.pause` may have reached this node before the master.
            if pauseMismatchCount > 1 { _ = monitoredNode.storePauseState(pausedFor: nil) }
        }
    }
}
