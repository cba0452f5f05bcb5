import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import Monitoring
import NodeCore
import PeerProtocol
import PeerTransport
import SessionRuntime
import Telemetry

/// Asks the other nodes for the facts that this node's client sessions need.
@LoopActor final class PeerQueries {
    private static let timeoutMs = 1000
    private static let addressRefreshMs = 10_000

    private let context: NodeContext
    private let clients: ClientLoops
    private let address: @LoopActor (Member) -> NodeAddress
    private var masterPort: (master: NodeAddress, askedAtMs: Int, mysql: NodeAddress?)?

    /// The sessions of all nodes that answer. Concurrent requests share one round, so that clients cannot use up the
    /// peer connections.
    private(set) lazy var processes = SingleFlight<[[String?]]>(context.loop, restMs: 0) { [unowned self] in
        collectProcesses($0)
    }

    init(_ context: NodeContext, _ clients: ClientLoops, address: @escaping @LoopActor (Member) -> NodeAddress) {
        self.context = context
        self.clients = clients
        self.address = address
    }

    private var otherDataNodes: [Member] {
        context.membership.memberSet.members.filter { $0.id != context.id && $0.kind != .witness }
    }

    private func ask(_ member: Member, _ request: PeerRequest, done: @escaping @LoopActor (PeerReply?) -> Void) {
        PeerClient(context, member.id, address(member).description).sendRequestAndClose(
            request,
            milliseconds: Self.timeoutMs
        ) { done($0) }
    }

    private func collectProcesses(_ done: @escaping @LoopActor ([[String?]]) -> Void) {
        let others = otherDataNodes
        let answers = ResultCollector<[[String?]]>(others.count + 1) { done($0.flatMap { $0 }) }
        clients.listProcesses(includingDatabaseThreads: true) { answers.add($0) }
        for member in others { ask(member, .processes) { answers.add($0?.rows ?? []) } }
    }

    /// Returns the address of the master's MySQL port, or nil while it is not known. It asks the master in the
    /// background.
    func mysqlAddress(ofMaster master: NodeAddress?) -> NodeAddress? {
        guard let master, let member = otherDataNodes.first(where: { address($0) == master }) else { return nil }
        let known = masterPort?.master == master ? masterPort : nil
        let nowMs = EventLoop.nowMs()
        if let known, known.mysql != nil || nowMs - known.askedAtMs < Self.addressRefreshMs { return known.mysql }
        masterPort = (master, nowMs, nil)
        ask(member, .monitoring(.report)) { [self] reply in
            if masterPort?.master == master {
                masterPort?.mysql = reply?.report.flatMap { NodeAddress($0.mysqlAddress) }
            }
        }
        return nil
    }
}
