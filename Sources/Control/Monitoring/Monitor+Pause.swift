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
    func sendPause(to id: NodeID) {
        guard context.directory.state.pausedFor != nil, let member = others.first(where: { $0.id == id }) else { return }
        line(to: member).askOnce(.monitoring(.pause(context.id)), milliseconds: Self.tableMs) { _ in }
    }

    /// Resumes automatic failover on this node if the master has resumed it. Call this every few seconds.
    func checkPause() {
        guard context.directory.state.pausedFor != nil, let master = others.first(where: { $0.id == host.elections.leader }) else {
            return pauseMismatches = 0
        }
        line(to: master).askOnce(.monitoring(.report), milliseconds: Self.reportMs) { [self] rows in
            let isOver = rows.flatMap { NodeReport(rows: $0) }.map { $0.isMaster && !$0.isPaused } ?? false
            pauseMismatches = isOver ? pauseMismatches + 1 : 0
            // Wait for a second mismatch, because `.pause` may have reached this node before the master.
            if pauseMismatches > 1 { _ = host.keep(pausedFor: nil) }
        }
    }
}
