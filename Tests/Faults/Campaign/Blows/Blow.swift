import CampaignCore
import ClusterHarness

/// A fault in the doing.
protocol Blow {
    /// Does what needs a whole cluster.
    mutating func prepare() throws(Failure)
    mutating func strike() throws(Failure)
    /// Lets it last, and goes on with it where it is more than one blow.
    mutating func last(milliseconds: Int) throws(Failure)
    mutating func end() throws(Failure)
    /// What it did that it must not do, now that the cluster is whole again; nil: nothing.
    mutating func harm() throws(Failure) -> Violation?
    /// How often it did what it does again and again; nil: it was one blow.
    var tally: String? { get }
}

extension Blow {
    var tally: String? { nil }

    mutating func prepare() throws(Failure) {}
    mutating func last(milliseconds: Int) throws(Failure) { try hold(milliseconds: milliseconds) }
    mutating func end() throws(Failure) {}
    mutating func harm() throws(Failure) -> Violation? { nil }
}

/// How long what needs a whole cluster may take to succeed.
private let preparingMsMax = 15_000

extension Blow {
    /// Tries again until it succeeds: the round before may have left a moment's trouble.
    func insist(_ what: String, _ trouble: () -> String?) throws(Failure) {
        if let explanation = try wait(milliseconds: preparingMsMax, until: trouble) {
            throw Failure("\(what): \(explanation)")
        }
    }
}

extension Cluster {
    /// - Parameter master: who is it just now; it may be the node itself.
    func blow(_ fault: Fault, on node: NodeProcess, master: NodeProcess, load: Load) throws(Failure) -> any Blow {
        let slaves = nodes.filter { $0 !== master }
        switch fault.kind {
        case .killNode: return Kill(nodes: [node])
        case .killDatabase: return KillDatabase(node: node)
        case .killBoth: return Kill(nodes: [node], databasesFirst: true)
        case .killMajority: return Kill(nodes: [master, slaves[fault.variant % 2]])
        case .restartAll: return Kill(nodes: nodes)
        case .pause: return Pause(node: node)
        case .hangDatabase: return HangDatabase(node: node)
        case .freeze: return Freeze(node: node, master: master)
        case .partition: return Partition(network: network, node: node.number, ways: [.out, .in])
        case .partitionOut: return Partition(network: network, node: node.number, ways: [.out])
        case .partitionIn: return Partition(network: network, node: node.number, ways: [.in])
        case .cutLinks: return CutLinks(network: network, master: master, slaves: node === master ? slaves : [node])
        case .slowLink:
            return SlowLinks(
                cluster: self,
                load: load,
                master: master,
                slaves: node === master ? slaves : [node],
                link: SlowLink(fault.variant)
            )
        case .fullDisk:
            guard let smallDisk else { throw Failure("there is no small disk") }
            return FillDisk(disk: smallDisk)
        case .damage: return DamageFile(cluster: self, node: node, damage: Damage(fault.variant))
        case .clockJump:
            guard let clock else { throw Failure("there is no clock that can be set") }
            return JumpClock(clock: clock, node: node, isForward: fault.jumpsForward)
        case .bulkChange: return KillWithBacklog(.bulkChange, victim: node, master: master, slaves: slaves)
        case .blockedDDL: return KillWithBacklog(.blockedDDL, victim: node, master: master, slaves: slaves)
        case .slowSlaves: return KillWithBacklog(.slowSlaves, victim: node, master: master, slaves: slaves)
        case .founding: return Foundings(cluster: self)
        case .killGateway: return Kill(nodes: [gateways.victim(of: fault)])
        case .pauseGateway: return Pause(node: gateways.victim(of: fault))
        case .partitionGateway:
            return GatewayPartition(
                network: network,
                gateway: gateways.victim(of: fault).number,
                nodes: (fault.variant / 2 % 2 == 0 ? nodes : [master]).map(\.number),
                ways: [[.out, .in], [.out], [.in]][fault.variant / 4 % 3]
            )
        }
    }
}
