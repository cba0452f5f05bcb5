import CampaignCore
import ClusterHarness
import Synchronization

/// Nothing gets through, one way or both.
struct Partition: Blow {
    enum Way { case out, `in` }

    let network: Network
    let node: Int
    let ways: [Way]

    func strike() throws(Failure) {
        for way in ways {
            switch way {
            case .out: try network.cutOut(node)
            case .in: try network.cutIn(node)
            }
        }
    }

    func end() throws(Failure) { try network.heal() }
}

/// Nothing gets through between a gateway and some nodes, in one direction or both.
struct GatewayPartition: Blow {
    let network: Network
    let gateway: Int
    let nodes: [Int]
    let ways: [Partition.Way]

    func strike() throws(Failure) {
        for node in nodes {
            if ways.contains(.out) { try network.cut(from: gateway, to: node) }
            if ways.contains(.in) { try network.cut(from: node, to: gateway) }
        }
    }

    var tally: String? { "cut \(ways.map { "\($0)" }.joined(separator: " and ")) at nodes \(nodes)" }
    func end() throws(Failure) { try network.heal() }
}

/// All connections between the master and other nodes are reset, some times a second; none of them may leave anything
/// open.
struct CutLinks: Blow {
    private static let everyMs = 150...300
    /// The load's own clients connect and disconnect.
    private static let spare: Int = 16
    private static let threadsOfNewMaster: Int = 40
    /// After the start or the previous fault, the load runs for this time to fill the pools before anything is counted.
    private static let warmUpMs: Int = 5_000
    private static let tidyMsMax = 60_000

    let network: Network
    let master: NodeProcess
    let slaves: [NodeProcess]
    private var before: [Holdings] = []
    private var cuts = 0

    init(network: Network, master: NodeProcess, slaves: [NodeProcess]) {
        self.network = network
        self.master = master
        self.slaves = slaves
    }

    private var nodes: [NodeProcess] { [master] + slaves }

    mutating func prepare() throws(Failure) {
        try hold(milliseconds: Self.warmUpMs)
        var before: [Holdings] = []
        try insist("what nodes have open is not known") {
            before = nodes.compactMap { Holdings($0) }
            return before.count == nodes.count ? nil : "no answer"
        }
        self.before = before
    }

    mutating func strike() throws(Failure) {
        try cut()
        guard cuts > 0 else { throw Failure("ss -K reset no connection of node \(master.number)") }
    }

    private mutating func cut() throws(Failure) {
        for slave in slaves { cuts += try network.resetLinks(between: master.number, and: slave.number) }
    }

    mutating func last(milliseconds: Int) throws(Failure) {
        let untilMs = Clock.nowMs + milliseconds
        while Clock.nowMs < untilMs {
            try hold(milliseconds: Int.random(in: Self.everyMs))
            try cut()
        }
    }

    var tally: String? { "\(cuts) resets" }

    func harm() throws(Failure) -> Violation? {
        let formerMaster: Holdings = before[0]
        for (node, before) in zip(nodes, before) {
            let trouble = try wait(milliseconds: Self.tidyMsMax) {
                guard let now = Holdings(node) else { return "it does not tell" }
                guard node !== master, node.standing?.isMaster ?? false else {
                    return now.isBack(to: before, within: Self.spare) ? nil : "\(now)"
                }
                // A new master takes over the sessions of slaves and gateways. Threads belong to the process, whatever
                // its role.
                let isBack: Bool =
                    now.descriptors <= formerMaster.descriptors + Self.spare
                    && now.connections <= formerMaster.connections + Self.spare
                    && now.threads <= before.threads + Self.threadsOfNewMaster
                return isBack ? nil : "\(now); the former master: \(formerMaster)"
            }
            if let trouble {
                return Violation(
                    .harm,
                    nil,
                    "after \(cuts) resets node \(node.number) has open: \(trouble); before: \(before)"
                )
            }
        }
        return nil
    }
}

/// Rows of some MB over a link that takes seconds for each: the master stays in office, and others go on writing.
struct SlowLinks: Blow {
    private static let bytesMax = 100_000_000

    let cluster: Cluster
    let load: Load
    let master: NodeProcess
    let slaves: [NodeProcess]
    let link: SlowLink
    private var epoch = 0
    private var begun = 0
    private var rows = 0
    private var violation: Violation?

    init(cluster: Cluster, load: Load, master: NodeProcess, slaves: [NodeProcess], link: SlowLink) {
        self.cluster = cluster
        self.load = load
        self.master = master
        self.slaves = slaves
        self.link = link
    }

    mutating func prepare() throws(Failure) {
        epoch = master.standing?.epoch ?? 0
        try insist("campaign.large can't be emptied") {
            master.ask("TRUNCATE campaign.large", secondsMax: Client.replySecondsMax) == nil
                ? "an error or no answer" : nil
        }
    }

    func strike() throws(Failure) {
        try cluster.network.slow(from: master.number, to: slaves.map(\.number), bytesPerSecond: link.bytesPerSecond)
    }

    mutating func last(milliseconds: Int) throws(Failure) {
        let untilMs = Clock.nowMs + milliseconds
        while Clock.nowMs < untilMs {
            // The nodes' disks are small, and each keeps several copies of a row for a while.
            guard begun * link.rowBytes < Self.bytesMax else { return try hold(milliseconds: untilMs - Clock.nowMs) }
            begun += 1
            let isAcknowledged = load.insertLarge(link.rowBytes, on: master)
            if isAcknowledged { rows += 1 }
            // One that takes longer than its client was let wait is still under way: more at once would only make the
            // link longer.
            try hold(milliseconds: isAcknowledged ? 100 : link.rowMs)
        }
        let silenceMs = load.history.withLock { $0.silenceMs(nowMs: Clock.nowMs) }
        let limitMs = link.silenceMsMax(onAllLinks: slaves.count > 1)
        if silenceMs > limitMs {
            violation = Violation(
                .harm,
                nil,
                "no write was acknowledged for \(silenceMs) ms (at most \(limitMs) ms) beside \(link)"
            )
        }
        guard let standing = master.standing, standing.isMaster, standing.epoch == epoch else {
            violation = Violation(.harm, nil, "node \(master.number) lost its office to \(link)")
            return
        }
    }

    var tally: String? { "\(rows) of \(begun) rows answered in time" }
    func end() throws(Failure) { try cluster.network.speedUp(from: master.number) }
    func harm() -> Violation? { violation }
}
