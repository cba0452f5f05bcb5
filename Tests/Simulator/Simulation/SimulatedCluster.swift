import ClusterModel
import Consensus

/// A whole cluster in one process: nodes with disks, databases and clocks, a network between them, clients, and what
/// goes wrong.
///
/// All that happens comes out of one queue, all chance out of one seed: the same options give the same run.
package final class SimulatedCluster {
    static let electionTimeoutMs = 200
    static let heartbeatMs = 40

    let options: SimulationOptions
    /// The `replication.acks` of every node at its start, and when the faults have ended.
    let usualAcks: CommitAcks
    var random: SplitMix64
    var weather: Weather
    var queue = EventQueue<Event>()
    private(set) var nowUs = 0
    var nodes: [SimulatedNode] = []
    var links: [Link] = []
    /// Between which nodes nothing passes, by `from * count + to`: how many partitions say so.
    var blocked: [Int]
    var partitions: [[Int]] = []
    var checker = Checker()
    var wire: Wire = Wire()
    var gateway: SimulatedGateway?
    var outcome = SimulationOutcome()
    var forced: ForcedPromotion?
    var sites: SiteLayout?
    /// The node whose promotion the operator is about to force.
    var isolated: SimulatedNode?
    /// The forced promotion is the run's only fault.
    private(set) var isUndisturbed: Bool = false
    /// Only a run with a forced promotion records them.
    var writes: [AcknowledgedWrite] = []
    private var folders = 0
    private var largeWrites = 0
    /// In calm, another one comes after this time only: several at once would take a link longer than the cluster has.
    private var nextLargeUs = 0
    var isCalm = false
    var nextValue = 0
    /// Where the first write stands that was answered in calm; 0: none yet.
    var calmAcknowledged = 0
    private let story: ((String) -> Void)?

    package init(_ options: SimulationOptions, story: ((String) -> Void)? = nil) {
        self.options = options
        self.story = story
        random = SplitMix64(seed: options.seed)
        weather = Weather(&random)
        if let broken = options.broken { weather.favour(broken) }
        let isStrict = random.number(in: 0..<3) == 0
        usualAcks = isStrict ? .majority : .automatic
        let needsWitness: Bool = options.broken == .witnessNotReminded
        let voters: Int = needsWitness ? 3 : [3, 3, 5, 5, 3, 4][random.number(in: 0..<6)]
        let drawn = random.number(in: 0..<5)
        let witness = voters == 4 || drawn == 0 || needsWitness ? voters - 1 : nil
        blocked = Array(repeating: 0, count: (voters + 2) * (voters + 2))
        if options.scenario != .membership { weather.revertWeight = 0 }
        switch options.scenario {
        case .membership: if random.number(in: 0..<5) < 2 { found(voters, witness) } else { begin(voters, witness) }
        case .forced:
            // A suspended master overrates its contact with the majority, so both sides might give way.
            weather.suspendWeight = 0
            isUndisturbed = chance(25)
            if isUndisturbed { weather.stopFaults() }
            let hasNonVoters: Bool = chance(30)
            begin(voters, witness, learners: hasNonVoters ? 2 : 0)
            if hasNonVoters { beginSites(voters: voters, remoteVoters: 0) }
        case .sites:
            begin(voters == 5 ? 5 : 3, nil)
            beginSites(voters: voters == 5 ? 5 : 3, remoteVoters: random.number(in: 0..<3))
            sites?.changesAcks = chance(60)
        case .gatewayReads:
            weather.stopFaults()
            weather.suspendWeight = 2
            weather.handOverWeight = 1
            begin(3, nil)
        case .manual:
            begin(voters == 5 ? 5 : 3, nil)
            nodes[1].isManual = true

        }
        // A forced promotion, or a failover with too few acks, may lose a master's marker.
        if options.scenario == .membership || options.scenario == .manual { lock = SimulatedLock(self) }
        if options.hasGateway { gateway = SimulatedGateway(self, host: random.number(in: 0..<3)) }
        put(.client, inUs: random.number(in: weather.clientGapUs))
        put(.fault, inUs: random.number(in: weather.faultGapUs))
        put(.operatorLooks, inUs: 500_000)
    }

    private func add(_ folder: Folder, isBootstrapNode: Bool = false) {
        nodes.append(SimulatedNode(self, nodes.count, folder, isBootstrapNode: isBootstrapNode, seed: random.next()))
    }

    /// A cluster that was founded long ago, all of whose nodes start at once; two more may come.
    private func begin(_ voters: Int, _ witness: Int?, learners: Int = 0) {
        let members = (0..<voters + learners).map { place in
            Member(
                id: NodeID(rawValue: UInt32(place + 1)) ?? .unassigned,
                uuid: "u\(place)",
                address: Self.address(place),
                kind: place == witness ? .witness : place < voters ? .voter : .learner
            )
        }
        // In the other scenarios, the nodes have just been upgraded from a release whose lists have no policy.
        let policy: QuorumPolicy = QuorumPolicy(
            acks: options.scenario == .sites && !breaks(.acksJudgedAlone) ? [usualAcks] : []
        )
        let memberSet = MemberSet(stamp: MemberSetStamp(epoch: .first, version: 1), members: members, policy: policy)
        for (place, member) in members.enumerated() {
            add(Folder(uuid: member.uuid, isWitness: place == witness, id: member.id, list: MemberList(memberSet)))
        }
        for place in members.count..<voters + 2 { add(Folder(uuid: "u\(place)", isWitness: chance(30))) }
        for node in nodes[..<voters] {
            node.isWanted = true
            node.start()
        }
    }

    /// One node begins a cluster, and the others come to it while it does, or soon after.
    private func found(_ voters: Int, _ witness: Int?) {
        add(Folder(uuid: "u0", isWitness: false, id: NodeID(rawValue: 1)), isBootstrapNode: true)
        for place in 1..<voters + 2 { add(Folder(uuid: "u\(place)", isWitness: place == witness)) }
        nodes[0].isWanted = true
        nodes[0].start()
        let withinUs = [5000, 50_000, 1_000_000][random.number(in: 0..<3)]
        for node in nodes[1..<voters] {
            node.isWanted = true
            node.master = 0
            put(.restarted(node: node.place, life: 0), inUs: random.number(in: 0..<withinUs))
        }
    }

    static func address(_ place: Int) -> NodeAddress { NodeAddress(host: "n\(place)", port: UInt16(place + 1)) }

    /// The node that this member is; nil: its folder is gone.
    func node(_ member: Member) -> SimulatedNode? {
        let place = Int(member.address.port) - 1
        return nodes.indices.contains(place) && nodes[place].folder.uuid == member.uuid ? nodes[place] : nil
    }

    func node(at address: String) -> SimulatedNode? { NodeAddress(address).map { nodes[Int($0.port) - 1] } }

    /// How long a link takes to pass the next write: a few take longer than an election timeout, and one of those must
    /// come through in calm.
    func nextPassUs() -> Int {
        guard weather.hasLargeWrites,
            isCalm ? calmAcknowledged == 0 && nowUs >= nextLargeUs : largeWrites < 3 && chance(2)
        else { return 0 }
        largeWrites += 1
        nextLargeUs = nowUs + 10 * Self.electionTimeoutMs * 1000
        return random.number(in: 2..<4) * Self.electionTimeoutMs * 1000
    }

    /// The number of a folder that was made again.
    func nextFolder() -> Int {
        folders += 1
        return folders
    }

    func put(_ event: Event, inUs: Int) { queue.put(event, atUs: nowUs + inUs) }
    func chance(_ percent: Int) -> Bool { random.number(in: 0..<100) < percent }
    func breaks(_ rule: BrokenRule) -> Bool { options.broken == rule }

    func tell(_ explanation: @autoclosure () -> String) {
        guard let story else { return }
        let micros = String(nowUs % 1000 + 1000).dropFirst()
        story("\(nowUs / 1000).\(micros) \(explanation())")
    }

    /// Faults for as long as the options say, then calm, until the cluster is at rest or its time is up.
    var ledger: ConfigurationLedger = ConfigurationLedger()
    var lock: SimulatedLock?

    package func run() -> SimulationOutcome {
        while outcome.events < options.steps, checker.violation == nil, step() {}
        if checker.violation == nil { settle() }
        if checker.violation == nil { checker.compare(nodes.map(\.log)) }
        if checker.violation == nil { checkCutOffWritesAreReported() }
        outcome.violation = checker.violation
        outcome.acknowledged = checker.acknowledged
        if let violation = checker.violation { tell("VIOLATED: \(violation)") }
        return outcome
    }

    private func settle() {
        isCalm = true
        calm()
        // A master that has tried to hand over several times waits up to 32 timeouts for the next attempt.
        let timeouts: Int = options.scenario == .sites ? 160 : 60
        let deadlineUs = nowUs + timeouts * Self.electionTimeoutMs * 1000
        while checker.violation == nil, nowUs < deadlineUs, !isAtRest, step() {}
        guard checker.violation == nil else { return }
        guard !isAtRest else { return checkLeaderStays() }
        if !nodes.contains(where: { $0.isUp && $0.isServing }), nodes.contains(where: \.waitsBehindGap) {
            outcome.stallsAtGap += 1
            return
        }
        let states = nodes.map { "\($0.name): \($0.explanation)" }.joined(separator: "; ")
        checker.report(
            "no leader that takes writes within \(timeouts * Self.electionTimeoutMs) ms after the last fault; \(states)"
        )
    }

    /// The preference must not move a master that is where it should be.
    private func checkLeaderStays() {
        guard options.scenario == .sites else { return }
        let handovers: Int = outcome.siteHandovers
        let untilUs: Int = nowUs + 5 * Self.electionTimeoutMs * 1000
        let epoch: Epoch? = leader?.election.epoch
        while checker.violation == nil, nowUs < untilUs, leader?.election.epoch == epoch, step() {}
        if outcome.siteHandovers != handovers { checker.report("a master at rest hands over to another site") }
    }

    /// Somebody serves, has acknowledged a write since the faults ended, and all that were started and not removed are
    /// members and have applied what it was.
    private var isAtRest: Bool {
        // One that was taken out while it was away may think that it leads still.
        let serving = nodes.filter { $0.isServing && $0.isUp }
        guard calmAcknowledged > 0, let leader = serving.max(by: { $0.election.epoch < $1.election.epoch }) else {
            return false
        }
        guard gateway == nil || gateway?.master === leader else { return false }
        guard forced == nil || isReunited(under: leader), followsWishes(leader) else { return false }
        return nodes.allSatisfy { node in
            guard node.isWanted, !node.isRemoved, !node.folder.isWitness else { return true }
            // Taken out while it was away, with all that it knows: nobody is left to tell it.
            if leader.folder.list.removedMembers.contains(where: { $0.uuid == node.folder.uuid }) { return true }
            return leader.memberSet.members.contains { $0.uuid == node.folder.uuid }
                && node.database.applied >= calmAcknowledged && (node === leader || node.hasConsistentLog)
                && node.hasConfiguration(of: leader)
        }
    }

    private func step() -> Bool {
        guard let (timeUs, event) = queue.take() else { return false }
        nowUs = timeUs
        outcome.events += 1
        switch event {
        case .datagram(_, let from, let to): if blocked[from.place * nodes.count + to] == 0 { nodes[to].take(event) }
        case .linkOpened(let link): nodes[links[link].leader].take(event)
        case .stream(_, let link, let toLeader):
            if links[link].isOpen { nodes[toLeader ? links[link].leader : links[link].follower].take(event) }
        case .linkLost(let link, let atLeader): nodes[atLeader ? links[link].leader : links[link].follower].take(event)
        case .own(_, let node, let life): if nodes[node].life == life { nodes[node].take(event) }
        case .restarted(let node, let life):
            if nodes[node].life == life, nodes[node].isWanted { nodes[node].restarted() }
        case .resumed(let node, let pause): nodes[node].resumed(pause)
        case .crash(let node, let life):
            if nodes[node].life == life, !isCalm || nodes[node].isDying { nodes[node].crash() }
        case .client: clientCame()
        case .gatewayTick: gateway?.tick()
        case .fault: faultCame()
        case .operatorLooks: operatorLooks()
        case .healed(let partition): heal(partition)
        }
        return true
    }
}
