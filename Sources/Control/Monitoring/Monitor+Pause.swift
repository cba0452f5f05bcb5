import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeCore
import PeerProtocol
import PeerTransport
import Telemetry

/// A node that was away for `.pause` or `.resume` goes by its master.
extension Monitor {
    func sendPause(to id: NodeID) {
        guard context.directory.state.pausedFor != nil, let member = others.first(where: { $0.id == id }) else { return }
        line(to: member).askOnce(.monitoring(.pause(context.id)), milliseconds: Self.tableMs) { _ in }
    }

    /// To be called every few seconds.
    func checkPause() {
        guard context.directory.state.pausedFor != nil, let master = others.first(where: { $0.id == host.elections.leader }) else {
            return pauseDoubts = 0
        }
        line(to: master).askOnce(.monitoring(.report), milliseconds: Self.reportMs) { [self] rows in
            let isOver = rows.flatMap { NodeReport(rows: $0) }.map { $0.isMaster && !$0.isPaused } ?? false
            pauseDoubts = isOver ? pauseDoubts + 1 : 0
            // The first time, the pause may have been on its way there.
            if pauseDoubts > 1 { _ = host.keep(pausedFor: nil) }
        }
    }
}
