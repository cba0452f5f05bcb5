import ClusterModel
import Consensus
import EventLoop
import NodeCore
import NodeStorage
import PeerTransport
import SessionRuntime

/// KILL of a session whose client is connected to another node.
extension Node {
    private static let killMs = 3000

    func perform(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void) {
        let target = NodeID(rawValue: kill.node)
        guard let target, target != id, let member = membership.configuration.member(target) else { return clients.perform(kill, done: done) }
        PeerLine(context, target, elections.address(of: member).description).askOnce(kill.fields, milliseconds: Self.killMs) { rows in
            done(rows?.first?.first.flatMap { $0 }.flatMap { SessionKill.Outcome(rawValue: $0) } ?? .unanswered)
        }
    }
}
