import ClusterModel
import Consensus
import GatewayMachine
import PeerProtocol

/// A gateway on the machine of one node. `MasterLocator` chooses its master, to which it sends its clients' reads.
final class SimulatedGateway {
    private static let tickMs: Int = SimulatedCluster.heartbeatMs

    /// The place of the node whose network and suspensions it shares.
    var host: Int
    private unowned let cluster: SimulatedCluster
    private var locator: MasterLocator = MasterLocator()
    /// The life of each node to which a link is open.
    private var links: [Int: Int] = [:]
    /// The latest epoch whose master it has followed.
    private var followedEpoch: UInt64 = 0
    /// For each read that waits for the machine, the number of entries that some client knew of when it was sent.
    private var waitingReads: [Int] = []

    init(_ cluster: SimulatedCluster, host: Int) {
        self.cluster = cluster
        self.host = host
        cluster.put(.gatewayTick, inUs: 0)
    }

    private var isSuspended: Bool { cluster.nodes[host].isSuspended }

    var master: SimulatedNode? { locator.master.flatMap { cluster.node(at: $0.description) } }

    /// The process starts again, and has only its file.
    func restart() {
        locator = MasterLocator(
            cluster.breaks(.gatewayForgetsMaster) ? MasterHistory() : MasterHistory(text: locator.history.text)
        )
        links = [:]
    }

    func tick() {
        cluster.put(.gatewayTick, inUs: Self.tickMs * 1000)
        guard !isSuspended else { return }
        for address in locator.timePassed(milliseconds: Self.tickMs).sorted(by: { $0.port < $1.port }) {
            if let node = cluster.node(at: address.description) { endLink(to: node) }
        }
        for node in cluster.nodes.shuffled(using: &cluster.random) where node.isWanted { listen(to: node) }
    }

    private func listen(to node: SimulatedNode) {
        let isCut: Bool = cluster.isCut(host, node.place)
        if links[node.place] == nil {
            locator.dialed(node.address)
            guard node.isUp, !isCut else { return endLink(to: node) }
            links[node.place] = node.life
        }
        guard !isCut else { return }
        guard links[node.place] == node.life else { return endLink(to: node) }
        guard !node.isPaused, node.memberSet.isKnown else { return }
        let heartbeat: GatewayMessage.Heartbeat = GatewayMessage.Heartbeat(
            epoch: node.election.epoch.rawValue,
            knowsMaster: node.leading != nil || node.following.leader != nil,
            electionTimeoutMs: SimulatedCluster.electionTimeoutMs,
            slot: node.isServing ? 0 : nil
        )
        let standing: GatewayMessage.Standing = GatewayMessage.Standing(uuid: node.folder.uuid)
        locator.received(heartbeat, standing, members: Set(node.memberSet.members.map(\.uuid)), from: node.address)
        checkMaster()
    }

    private func endLink(to node: SimulatedNode) {
        links[node.place] = nil
        locator.linkEnded(node.address, reason: "does not answer")
        checkMaster()
    }

    private func checkMaster() {
        guard let epoch = locator.mastersHeartbeat?.epoch else { return }
        if epoch < followedEpoch {
            cluster.checker.report("the gateway follows epoch \(epoch) after epoch \(followedEpoch)")
        }
        if epoch > followedEpoch { cluster.outcome.gatewayMasters += 1 }
        followedEpoch = max(epoch, followedEpoch)
    }

    // MARK: Reads

    func read() {
        waitingReads.append(cluster.checker.told)
        if !isSuspended { answerReads() }
    }

    /// A master with a lease answers from its own database. Any other would confirm its leadership first, as for the
    /// clients' linearizable reads.
    func answerReads() {
        let reads: [Int] = exchange(&waitingReads, with: [])
        guard let master, master.isUp, master.isServing, !master.isPaused, !cluster.isCut(host, master.place) else {
            return
        }
        let leaseEndMs: Int = master.election.leaseEndMs(
            master.memberSet,
            othersMayElect: master.elects,
            nowMs: master.nowMs
        )
        guard master.nowMs < leaseEndMs || cluster.breaks(.readWithoutLease) else { return }
        for floor in reads {
            cluster.checker.read(master.database.applied, floor: floor, by: "the gateway, at \(master.name),")
            cluster.outcome.reads += 1
        }
    }
}
