import ClusterModel
import Consensus
import Replication

/// A master's side of the cluster's configuration.
struct Configuring {
    var writer: ConfigurationWriter
    /// The unanswered requests by number. The proposal is nil unless the request is a check.
    var requests: [Int: (node: NodeID, proposal: Int?)] = [:]
}

enum ConfigurationMessage {
    case read(Epoch), send(ClusterConfiguration), check
    /// A member's request with its own copy, and the master's version if that is ready.
    case fetch(ClusterConfiguration), fetched(ClusterConfiguration?)
    /// The copy is nil if the member does not follow that master.
    case copy(ClusterConfiguration?), verdict(ConfigurationWriter.Verdict)
}

/// The outcome that the operator got for each change. Every change sets a key of its own.
struct ConfigurationLedger {
    var count: Int = 0
    var stored: [String: Epoch] = [:]
    var failed: Set<String> = []
}

extension SimulatedNode {
    private var view: ConfigurationWriter.View { ConfigurationWriter.View(memberSet, nowMs: nowMs) }

    var isConfigurationOnQuorum: Bool {
        !cluster.options.changesConfiguration
            || leading?.configuring?.writer.isOnQuorum(of: memberSet) ?? (memberSet.voters.count < 3)
    }

    /// Runs with each heartbeat of a leader.
    func configure() {
        guard cluster.options.changesConfiguration, let epoch = leading?.epoch, memberSet.isKnown else { return }
        if leading?.configuring == nil {
            leading?.configuring = Configuring(
                writer: ConfigurationWriter(own: id, epoch: epoch, document: folder.configuration)
            )
        }
        // With fewer than three voters, or after a forced promotion, an operator's choice of the master can lose a
        // change.
        if memberSet.voters.count < 3 || cluster.forced != nil { cluster.ledger.stored = [:] }
        guard !cluster.isCalm, cluster.chance(20) else { return handle { $0.advance($1) } }
        cluster.ledger.count += 1
        let proposal: ConfigurationWriter.Proposal = ConfigurationWriter.Proposal(
            id: cluster.ledger.count,
            values: ["\(cluster.ledger.count)": "x"]
        )
        handle { $0.propose(proposal, $1) }
    }

    func endConfiguring() { handle { writer, _ in writer.resign() } }

    func received(_ message: ConfigurationMessage, number: Int, from sender: Sender) {
        func answer(_ reply: ConfigurationMessage) { send(.configuration(reply, number: number), at: sender.place) }
        switch message {
        case .read(let epoch):
            let follows: Bool = ConfigurationFollowerMachine.follows(
                sender.id,
                in: epoch,
                followerView(hearing: sender, epoch)
            )
            answer(.copy(follows ? folder.configuration : nil))
        case .check: answer(.verdict(cluster.chance(5) ? .refuses : .accepts))
        case .send(let document):
            switch ConfigurationFollowerMachine.verdict(
                on: document,
                from: sender.id,
                followerView(hearing: sender, document.stamp.epoch)
            ) {
            case .refuse: answer(.copy(nil))
            case .keepCopy: answer(.copy(folder.configuration))
            case .store: answer(.copy(install(document) ? folder.configuration : nil))
            }
        case .fetch(let copy):
            handle { $0.received(copy, from: sender.id, $1) }
            let writer: ConfigurationWriter? = leading?.configuring?.writer
            answer(.fetched(writer?.isReady == true ? writer?.document : nil))
        case .fetched(let document): fetchEnded(number, document)
        case .copy(let copy): requestEnded(number, copy: copy)
        case .verdict(let verdict): requestEnded(number, verdict: verdict)
        }
    }

    private var followerView: ConfigurationFollowerMachine.View {
        ConfigurationFollowerMachine.View(
            copy: folder.configuration,
            epoch: election.epoch,
            leader: election.leader,
            isLeader: election.isLeader,
            side: side
        )
    }

    private func followerView(hearing master: Sender, _ epoch: Epoch) -> ConfigurationFollowerMachine.View {
        guard cluster.breaks(.formerMasterConfigures) else { return followerView }
        return ConfigurationFollowerMachine.View(
            copy: folder.configuration,
            epoch: epoch,
            leader: master.id,
            isLeader: false,
            side: side
        )
    }

    /// A member's disk may be full for this file alone.
    private func install(_ document: ClusterConfiguration) -> Bool { (!isLame || cluster.isCalm) && store(document) }

    /// Runs with each heartbeat that a follower receives.
    func fetchConfigurationIfNeeded() {
        guard cluster.options.changesConfiguration, let master = following.leader?.id else { return }
        let theirs: String? = following.receiver?.masterProfile?.configurationFingerprint
        let comparison: ConfigurationFollowerMachine.Comparison =
            theirs == nil ? .unknown : theirs == configurationFingerprint ? .equal : .different
        guard
            configurationFollower.beginsFetch(
                comparison,
                hasUnpublishedLabels: false,
                nowMs: nowMs * SimulatedSnapshot.speed
            )
        else { return }
        cluster.ledger.count += 1
        let number: Int = cluster.ledger.count
        configurationFetch = number
        after(us: SimulatedCluster.electionTimeoutMs * 500) { [self] in fetchEnded(number, nil) }
        send(.configuration(.fetch(folder.configuration), number: number), to: master)
    }

    var configurationFingerprint: String { "\(folder.configuration.stamp.epoch).\(folder.configuration.stamp.version)" }

    private func fetchEnded(_ number: Int, _ document: ClusterConfiguration?) {
        guard configurationFetch == number else { return }
        configurationFetch = nil
        if configurationFollower.fetchEnded(document, followerView, nowMs: nowMs * SimulatedSnapshot.speed),
            let document
        {
            _ = install(document)
        }
    }

    func requestEnded(
        _ number: Int,
        copy: ClusterConfiguration? = nil,
        verdict: ConfigurationWriter.Verdict = .abstains
    ) {
        guard let (node, proposal) = leading?.configuring?.requests.removeValue(forKey: number) else { return }
        handle { writer, view in
            proposal.map { writer.checked(by: node, proposal: $0, verdict, view) }
                ?? writer.answered(by: node, copy: copy, view)
        }
    }

    private func handle(_ event: (inout ConfigurationWriter, ConfigurationWriter.View) -> [ConfigurationWriter.Action])
    {
        guard var writer = leading?.configuring?.writer, !isDying else { return }
        let actions: [ConfigurationWriter.Action] = event(&writer, view)
        leading?.configuring?.writer = writer
        for action in actions { perform(action, in: writer.epoch) }
    }

    private func perform(_ action: ConfigurationWriter.Action, in epoch: Epoch) {
        switch action {
        case .read(let node) where cluster.breaks(.configurationNotRead):
            handle { [folder] in $0.answered(by: node, copy: folder.configuration, $1) }
        case .read(let node): request(.read(epoch), of: node)
        case .send(let node, let document): request(.send(document), of: node)
        case .check(id, let proposal): handle { [id] in $0.checked(by: id, proposal: proposal.id, .accepts, $1) }
        case .check(let node, let proposal): request(.check, of: node, proposal: proposal.id)
        case .store(let document):
            let lost: [String] = cluster.ledger.stored.filter { $0.value <= epoch && document[$0.key] == nil }.keys
                .sorted()
            if !lost.isEmpty, memberSet.voters.count >= 3, cluster.forced == nil {
                cluster.checker.report("\(name) drops the stored changes \(lost)")
            }
            let isStored: Bool = !cluster.chance(3) && store(document)
            handle { $0.storeEnded(succeeded: isStored, $1) }
        case .answer(let proposal, .stored):
            tell("has stored change \(proposal)")
            cluster.outcome.configurationChanges += 1
            if memberSet.voters.count >= 3 { cluster.ledger.stored["\(proposal)"] = epoch }
            if let later = cluster.nodes.first(where: { $0.hasLaterConfiguration(than: epoch, without: "\(proposal)") }
            ), memberSet.voters.count >= 3, cluster.forced == nil {
                cluster.checker.report("\(name) reports change \(proposal), which the later master \(later.name) lacks")
            }
        case .answer(_, .unknown): break
        case .answer(let proposal, _):
            cluster.ledger.failed.insert("\(proposal)")
            for node in cluster.nodes { node.requireNoFailedChange(in: node.folder.configuration) }
        }
    }

    private func hasLaterConfiguration(than epoch: Epoch, without key: String) -> Bool {
        folder.configuration.stamp.epoch > epoch && folder.configuration[key] == nil
    }

    private func request(_ message: ConfigurationMessage, of node: NodeID, proposal: Int? = nil) {
        cluster.ledger.count += 1
        leading?.configuring?.requests[cluster.ledger.count] = (node, proposal)
        put(.configurationOverdue(cluster.ledger.count), inUs: SimulatedCluster.electionTimeoutMs * 500)
        send(.configuration(message, number: cluster.ledger.count), to: node)
    }

    private func store(_ document: ClusterConfiguration) -> Bool {
        requireNoFailedChange(in: document)
        return store { $0.configuration = document }
    }

    private func requireNoFailedChange(in document: ClusterConfiguration) {
        if !cluster.ledger.failed.isDisjoint(with: document.entries.keys) {
            cluster.checker.report("\(name) has a change that was reported as failed")
        }
    }

    /// Whether the member has its master's version, as every member must in the end.
    func hasConfiguration(of leader: SimulatedNode) -> Bool {
        !cluster.options.changesConfiguration
            || leader.leading?.configuring?.writer.isReady == true
                && folder.configuration == leader.folder.configuration
    }
}
