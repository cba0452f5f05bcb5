import ClusterModel
import Consensus
import Replication
import SlaveMachine

/// One node: what is on its disk, what is in its memory, and the driver that feeds the machines and does what they say.
final class SimulatedNode {
    unowned let cluster: SimulatedCluster
    let place: Int
    let address: NodeAddress
    /// Its configuration made it master.
    var isBootstrapNode: Bool
    /// Its disk is slow.
    let isLame: Bool
    /// Where its configuration says that the master is.
    var master: Int?
    /// Somebody started it: it is to be up.
    var isWanted = false
    /// It knows that it was taken out of the cluster: its master said so, or its list does.
    var isRemoved: Bool { wasRefused || folder.list.removedMembers.contains { $0.uuid == folder.uuid } }
    var wasRefused = false

    // On disk.
    var folder: Folder
    var log = EntryLog()
    lazy var database: SimulatedDatabase = SimulatedDatabase(self)
    /// A copy of its folder, to which its machine may be reverted.
    var machineCopy: Folder?
    /// What a crash brings back where lists are not synced.
    var unsyncedSince: MemberList?
    /// On its way there.
    var hardStateToCome: HardState?

    // In memory.
    var clock: Clock
    var election: Election
    var isUp = false
    /// Its disk took the last it will take in this life.
    var isDying = false
    /// Grows with each end of a life: what was under way then never comes.
    var life = 0
    var pauses = 0
    var isPaused = false
    /// It is paused, and its clock stands still.
    var isSuspended: Bool = false
    var suspendedAtUs: Int = 0
    /// Set while a reverted witness must stay out of elections.
    var reversion: Reversion?
    /// It asks the other members for a later epoch before it leads unelected: until then it has no part in anything.
    var isAsking = false
    /// Where those are that asked it something: an answer needs no list of members.
    var askers: [NodeID: Int] = [:]
    /// An operator wants it to be master.
    var promotedUntilMs = Int.min
    var following = Following()
    var leading: Leading?
    var configurationFollower: ConfigurationFollowerMachine = ConfigurationFollowerMachine(startedAtMs: 0)
    /// The number of the request with which it is fetching the configuration.
    var configurationFetch: Int?
    var splitting: Splitting = Splitting()
    var sitePreference: SitePreference = SitePreference()
    /// Its `failover.mode` is manual.
    var isManual: Bool = false
    /// Its `replication.acks`.
    var acks: CommitAcks
    /// When it last began to serve, and when it first did.
    var servingSinceUs: Int = 0, firstServedUs: Int?
    var isSyncing = false
    lazy var snapshot: SimulatedSnapshot = SimulatedSnapshot(self)
    var restartsAsNew = true
    private var dueUs = Int.max
    /// Waits for the hard state to be on disk.
    var stepsToCome: [Step] = []
    private var inbox: [Event] = []

    /// What is done in order, and waits for the disk.
    enum Step {
        case election(Election.Action)
        case admitted(NodeID, Epoch, link: Int)
        case keep(InSyncRecord, Sender)
    }

    init(_ cluster: SimulatedCluster, _ place: Int, _ folder: Folder, isBootstrapNode: Bool, seed: UInt64) {
        self.cluster = cluster
        self.place = place
        self.folder = folder
        self.isBootstrapNode = isBootstrapNode
        acks = cluster.usualAcks
        address = SimulatedCluster.address(place)
        isLame = Int((seed >> 16) % 100) < cluster.weather.lamePercent
        clock = Clock(baseUs: Int(seed % 1_000_000_000), permille: 800 + Int(seed >> 32) % 401)
        election = Election(
            own: folder.id ?? .unassigned,
            hardState: folder.hardState,
            electionTimeoutMs: SimulatedCluster.electionTimeoutMs,
            seed: seed,
            nowMs: 0
        )
    }

    /// The number it has, or the one it answers with until its master gives it one.
    var id: NodeID { folder.id ?? .unassigned }
    var memberSet: MemberSet { folder.list.memberSet }
    var nowMs: Int { clock.nowMs(cluster.nowUs) }

    var name: String { "\(id)/\(folder.uuid)" }
    var explanation: String {
        let role: String = election.isLeader ? "leads" : "follows \(election.leader?.description ?? "nobody")"
        let loss: String = isShort ? " short of \(folder.acknowledged)" : ""
        let journal: String =
            "log \(log.end) purged \(log.purgedCount) durable \(log.durable) applied \(database.applied)\(loss)"
        let phases: String = "database \(database.machine.phase), snapshot \(snapshot.machine.phase)"
        return "\(isUp ? "up" : "down") \(role) in \(election.epoch), \(journal), \(phases), \(memberSet.explanation)"
    }

    func tell(_ explanation: @autoclosure () -> String) { cluster.tell("node \(name): \(explanation())") }
    func put(_ event: OwnEvent, inUs: Int) { cluster.put(.own(event, node: place, life: life), inUs: inUs) }

    func after(us: Int, _ step: @escaping () -> Void) { put(.step(step), inUs: us) }

    // MARK: Who it is in an election

    var rules: ElectionRules { ElectionRules(isAutomatic: true, mayLoseWrites: false, acks: acks) }
    /// Whether `replication.acks` is so low that a change of master may lose acknowledged writes, which the checker
    /// does not allow.
    var isAsynchronous: Bool { memberSet.voters.count >= 3 && !rules.isElectionSafe(memberSet) }
    var elects: Bool { rules.allowsElections(memberSet) }

    /// Nil while its part is not known.
    var standing: VoterState? {
        let mustLeadAgain: Bool =
            election.isOutbidding(nowMs: nowMs) || folder.list.split != nil && memberSet.voters == [id]
        return standing(
            isAsked: nowMs < promotedUntilMs || mustLeadAgain
                || election.isTransferUnfinished(nowMs: nowMs) && rules.isElectionSafe(memberSet)
        )
    }

    /// - Parameter isAsked: an operator, or the master for one, wants this node to stand, also where none does by
    ///   itself.
    func standing(isAsked: Bool) -> VoterState? {
        if isAsking || reversion != nil { return nil }
        if folder.hasYielded { return .yielded(memberSet) }
        if let leading {
            let position = leading.takeover.map { Position($0.epochMarker) } ?? database.position
            let end = max(log.position(log.durable), position)
            return VoterState(logEnd: LogEnd(end), memberSet: memberSet, isElectable: false)
        }
        if folder.isWitness {
            return VoterState(logEnd: .start, memberSet: memberSet, isElectable: false, trusted: trusted)
        }
        return VoterState(
            logEnd: standingEnd,
            acknowledged: cluster.breaks(.lossForgotten) ? .start : LogEnd(folder.acknowledged),
            memberSet: memberSet,
            isElectable: Candidacy(
                isWanted: elects && !(isManual && cluster.breaks(.logNotRelayed)) || isAsked,
                hasConsistentLog: hasConsistentLog
            )
            .isElectable,
            campaignsLast: !isAsked && defersCampaign,
            onlyRelaysLog: isManual && !isAsked
        )
    }

    /// Whether its database is known to continue its log, or only waits for the outcome of its last writes.
    var hasConsistentLog: Bool {
        (database.machine.isReconciled || database.machine.isUnstarted)
            && snapshot.machine.hasConsistentLog(isLogEndKnown: true)
    }

    var isRunningSlave: Bool { isUp && !isPaused && !isDying && leading == nil && hardStateToCome == nil }

    private var trusted: [NodeID] {
        cluster.breaks(.witnessTrustsAll) ? memberSet.dataVoters : folder.inSync?.members ?? []
    }

    // MARK: Events

    func take(_ event: Event) {
        guard isUp else { return }
        if isPaused || hardStateToCome != nil, !isPersisted(event) {
            inbox.append(event)
        } else {
            handle(event)
            scheduleDue()
        }
    }

    private func isPersisted(_ event: Event) -> Bool {
        if case .own(.persisted, _, _) = event { !isPaused } else { false }
    }

    func drain() {
        let waiting = inbox
        inbox = []
        for event in waiting { take(event) }
        scheduleDue()
    }

    func forgetEvents() {
        inbox = []
        dueUs = .max
    }

    private func handle(_ event: Event) {
        switch event {
        case .datagram(let message, let from, _): received(message, from: from)
        case .linkOpened(let link): if cluster.links[link].isOpen { linkOpened(link) }
        case .stream(let frame, let link, let toLeader):
            guard cluster.links[link].isOpen else { return }
            if toLeader { send(on: link) { $0.received(frame, nowMs: $1) } } else { followerReceived(frame, on: link) }
        case .linkLost(let link, let atLeader): if atLeader { leaderLost(link) } else { followerLost(link) }
        case .own(let event, _, let life): if life == self.life { handle(event) }
        case .restarted, .resumed, .client, .gatewayTick, .fault, .healed, .crash, .operatorLooks: break
        }
    }

    private func handle(_ event: OwnEvent) {
        switch event {
        case .due: if let standing { perform(election.checkTimeouts(nowMs: nowMs, standing: standing)) }
        case .voteOverdue(let request, let voter):
            perform(election.receivedNoReply(to: request, from: voter, nowMs: nowMs))
        case .heartbeat:
            configure()
            heartbeat()
        case .configurationOverdue(let number): requestEnded(number)
        case .dial(let number): if number == following.dials { dial() }
        case .persisted: persisted()
        case .synced(let count, let cuts): synced(count, cuts: cuts)
        case .step(let step): step()
        case .opened(let epoch, let isOpen): opened(epoch, isOpen)
        case .handedOver(let epoch): handOverEnded(epoch)
        case .asked: asked()
        case .write(let value): write(value)
        case .read: read()
        }
    }

    func scheduleDue() {
        guard isUp, !election.isLeader else { return }
        let wantedUs = clock.timeUs(ofMs: election.electionDeadlineMs, nowUs: cluster.nowUs)
        // A timer that is set already and comes earlier does no harm; it asks again.
        guard wantedUs < dueUs || dueUs <= cluster.nowUs else { return }
        // What is due can't be done without a standing; it is looked at again.
        dueUs = standing == nil ? max(wantedUs, cluster.nowUs + 25_000) : wantedUs
        put(.due, inUs: max(1, dueUs - cluster.nowUs))
    }

    // MARK: Actions of the election

    func perform(_ actions: [Election.Action], then step: Step? = nil) {
        stepsToCome += actions.map { .election($0) }
        if let step { stepsToCome.append(step) }
        goOn()
    }

    private func goOn() {
        while hardStateToCome == nil, !stepsToCome.isEmpty {
            switch stepsToCome.removeFirst() {
            case .election(let action): perform(action)
            case .admitted(let leader, let epoch, let link): admitted(leader, epoch, link)
            case .keep(let record, let leader): keep(record, of: leader)
            }
        }
    }

    private func perform(_ action: Election.Action) {
        switch action {
        case .persist(let state):
            if !cluster.breaks(.voteNotPersisted) { persist(state) }
            epochBegan(state.epoch)
        case .send(let message, let to):
            send(message, to: to)
            guard case .voteRequest(let request) = message, request.kind == .handOver else { return }
            put(.voteOverdue(request, to), inUs: SimulatedCluster.electionTimeoutMs * 1000 / 16)
        case .lead(let epoch): lead(epoch)
        case .follow(let leader, let epoch):
            tell("follows \(leader?.description ?? "nobody") in epoch \(epoch)")
            if let leader { follow(leader) }
        case .stopLeading(let epoch, let why): stopLeading(epoch, why)
        }
    }

    func persist(_ state: HardState) {
        hardStateToCome = state
        put(.persisted, inUs: cluster.random.number(in: cluster.weather.persistUs))
    }

    private func persisted() {
        if let hardStateToCome { folder.hardState = hardStateToCome }
        hardStateToCome = nil
        goOn()
        if hardStateToCome == nil, isUp { drain() }
    }
}
