import ClusterModel
import Consensus
import ConsistencyCheck
import EventLoop
import MariaDBConnector
import Master
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
import Replication
import SessionRuntime
import Slave
import Snapshots
import TextFrontEnd
import TextProtocol

/// What a node tells of itself, and asks its role for.
extension Node {
    func nodes() -> [NodeStatus] { activeRole?.nodes() ?? [] }

    func statusRows() -> [[String?]] {
        var rows: [[String?]] = [
            ["node", "\(id)"], ["role", roleWord], ["epoch", "\(epoch)"], ["cluster", settings.cluster.name], ["address", address],
            ["mysql", mysqlAddress?.description ?? "off"], ["http", httpAddress?.description ?? "off"],
            ["master", masterWords], ["version", DDBVersion.text], ["commit", buildCommit], ["protocol", "\(ProtocolVersion.newest.number)"],
            ["protocol.cluster", clusterVersion.map { "\($0.number)" } ?? "-"],
            ["database", isWitness ? "none" : database?.endpoint == nil ? "down" : "up"],
            ["database.mode", settings.database.mode.rawValue], ["database.version", databaseVersion],
            ["database.corrections", "\(databaseWatch.corrections)"],
            ["members", membershipWords], ["failover", failoverWords],
            ["uptime_ms", "\(EventLoop.nowMs() - startedMs)"],
        ]
        rows += (activeRole?.statusRows() ?? []) + verifier.statusRows
        rows += [
            ["tls", encryptionWords], ["authentication", authenticationWords], ["guessing", clients.logins.words],
            ["clients", "\(clients.common.clients)"], ["clients.max", "\(settings.limits.connectionsMax)"],
            ["pool.in_use", "\(clients.common.poolUsage.inUse)"], ["pool.idle", "\(clients.common.poolUsage.idle)"],
            ["pool.waiting", "\(clients.common.pool.waiting)"],
            ["pool.max", "\(settings.pool.connectionsMax)"],
            ["health", health],
        ]
        return rows
    }

    /// Nil if this node has no link to a master.
    private var clusterVersion: ProtocolVersion? {
        if let master { return master.clusterVersion }
        guard let link = leaderLink, link.isJoined else { return nil }
        return link.masterProfile?.clusterVersion ?? .initial
    }

    private var membershipWords: String {
        let members = membership.configuration.members
        return members.isEmpty ? "-" : members.map { "\($0.id)=\($0.kind.word)" }.joined(separator: " ")
    }

    /// Who chooses the next master, and why.
    private var failoverWords: String {
        let configuration = membership.configuration
        let copies = settings.replication.acks.copies(voters: configuration.holders.count)
        if isPaused { return "paused: no other node takes over by itself until .resume" }
        if electsByItself {
            return "automatic: \(configuration.majority) of \(configuration.voters.count) nodes must be within reach of each other"
        }
        if settings.failover.mode == .manual { return "by hand (failover.mode is manual): say .promote on the node that is to be master" }
        if settings.database.mode == .external { return "by hand: the database is external" }
        switch configuration.voters.count {
        case ..<2: return "none: there is one voting node"
        case 2:
            return
                "by hand: of two voting nodes neither can know whether the other is dead or cut off, so none takes over by itself; a third node or a witness mends that, else say .promote"
        default:
            return
                "by hand: with replication.acks for \(copies) of \(configuration.holders.count) nodes an elected master may lack acknowledged writes; raise it, or set failover.mayLoseWrites"
        }
    }

    /// Why there is nobody to send a write to.
    var noMasterWords: String {
        master?.takeover?.cause.map { "there is no master now: this node was elected, and can't serve, since \($0)" }
            ?? "there is no master now; .status tells more"
    }

    /// For who could not write.
    var readsWords: String { notReady == nil && probe.trouble == nil ? "; reads still work here" : "" }

    func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        guard let activeRole else { return done(.failure(Self.starting)) }
        activeRole.confirmedPosition(done)
    }

    var stalenessMs: Int? { activeRole?.stalenessMs }

    func remove(_ id: NodeID, _ done: @escaping @LoopActor (Result<[ReplyField], ReplyError>) -> Void) {
        guard let activeRole else { return done(.failure(Self.starting)) }
        activeRole.remove(id, done)
    }

    /// A write that would only wait for nodes that are away is refused.
    var writeRefusal: ReplyError? { activeRole?.writeRefusal }
    private var handOverWords: String {
        electsByItself && !isPaused
            ? "It hands over to a slave that has everything and whose database works; .nodes tells their states."
            : "No other node takes over by itself here: see what holds the database up, and restart it."
    }

    /// What an operator should look at, whatever the node's role; whole sentences.
    var troubles: [String] {
        [
            otherCluster, clients.common.shortageWords, databaseWatch.words, search.words, verifier.words, context.certificateWords,
            AuditLog.node.trouble, AuditLog.slow.trouble, observer.trouble, httpTrouble, ownTablesTrouble, tableCheck.problem, diskWarning,
            isPaused ? "Automatic failover is paused: say .resume." : nil,
        ]
        .compactMap { $0 }
    }

    /// A disk that is full already is reported by the role.
    private var diskWarning: String? {
        guard let space = probe.space, space.isLow(freeBytesMin: settings.limits.diskFreeBytesMin), probe.trouble == nil else { return nil }
        return "The disk of \(directory.path) has only \(space.freeBytes >> 20) MiB free: make room before writes stop."
    }

    var ownProblem: String? {
        let all = troubles + [(activeRole as? SlaveRole)?.shortLogWords].compactMap { $0 }
        return all.isEmpty ? nil : all.joined(separator: " ")
    }

    /// The documented beginning of `health` when the whole cluster is well.
    private static let wellPrefix = "All is well"

    var health: String {
        if let removal { return "Not serving: \(String(decoding: removal.message, as: UTF8.self))." }
        let role = roleHealth
        guard role.hasPrefix(Self.wellPrefix) else { return (troubles + [role]).joined(separator: " ") }
        let problems = troubles.isEmpty ? [(activeRole as? any FollowingRole)?.clusterProblem].compactMap { $0 } : troubles
        return problems.isEmpty ? role : problems.joined(separator: " ")
    }

    var clusterProblem: String? {
        let health = health
        return health.hasPrefix(Self.wellPrefix) ? nil : health
    }

    private var encryptionWords: String {
        let clients = settings.tls.clients.rawValue
        return context.certificateDays.map { "\(clients), the node's certificate ends in \($0) days" } ?? clients
    }

    private var authenticationWords: String {
        guard settings.authentication == .none, !isWitness else {
            let isBlind = !isWitness && !(database?.hearsOfClients ?? true)
            return isBlind
                ? "accounts, matched as if every client came from this node: see proxy_protocol_networks" : settings.authentication.rawValue
        }
        guard settings.database.mode == .external else {
            return "none: whoever reaches this port runs SQL, as an account without rights over the server"
        }
        return
            "none: whoever reaches this port runs SQL as the node's own account of the external database, and nothing but the gate stands before it"
    }

    private var roleHealth: String {
        if let trouble = probe.trouble, role == .slave { return "This node can't do its work: \(trouble.words)." }
        if let trouble = probe.trouble { return "This master can't do its work: \(trouble.words). \(handOverWords)" }
        guard let notReady else { return activeRole?.health ?? "Starting." }
        let why = "Not serving: \(String(decoding: notReady.message, as: UTF8.self))."
        // A slave that starts may be held up by its master, and knows why.
        return role == .slave || context.commitsWait ? why + " " + (activeRole?.health ?? "") : why
    }
}

extension Node: VerifyHost {
    var positionHold: (any PositionHold)? { (activeRole as? SlaveRole)?.replica.applyHold }
}

extension Node: SnapshotDonor {
    var snapshotRefusal: String? {
        switch activeRole {
        case let slave as SlaveRole: slave.snapshotRefusal
        case let master as MasterRole: master.role == .master ? nil : "it was elected, and does not lead yet"
        default: "it is starting"
        }
    }

    var copied: (any CopiedReplica)? { (activeRole as? SlaveRole)?.replica }
}

extension Node: ClientHost {
    var logins: any ClientLogins { clients.logins }
    func tellClients() { clients.tellNow() }
    func digests(_ done: @escaping Rows) { observer.digests.get(done) }
    func sessions(_ done: @escaping Rows) { observer.sessions.get(done) }

    func renewDefaults(_ done: @escaping @LoopActor @Sendable (Bool) -> Void) {
        clients.renewDefaults { [self] isOther in
            if isOther { renewClientConnections() }
            done(isOther)
        }
    }

    func verify(_ scope: VerifyScope, for session: UInt64, done: @escaping @LoopActor @Sendable (Result<VerifyOutcome, ReplyError>) -> Void) {
        let run = verifier.begin(scope) { [weak self] outcome in
            self?.verifications[session] = nil
            done(.success(outcome))
        }
        guard let run else { return done(.failure(ReplyError(.verifyRunning, "this node is verifying already; .status tells how far it is"))) }
        verifications[session] = run
    }

    func cancelVerify(for session: UInt64) { if let run = verifications.removeValue(forKey: session) { verifier.cancel(run) } }

    /// What clients' sessions have to know.
    var facts: NodeFacts {
        var facts = NodeFacts(settings, id: id, uuid: directory.state.uuid, address: address)
        (facts.role, facts.roleWord, facts.roleChanges, facts.epoch) = (role, roleWord, roleChanges, epoch)
        facts.endpoints = endpoints
        // A master that steps down answers what waits for it, with these facts, when the election is in its successor's epoch already.
        if let master = activeRole as? MasterRole { facts.epoch = master.epoch }
        (facts.masterAddress, facts.readsWords, facts.noMasterWords) = (masterAddress, readsWords, noMasterWords)
        (facts.notReady, facts.wasReady, facts.dataRefusal, facts.writeRefusal) = (notReady, wasReady, dataRefusal, writeRefusal)
        (facts.holdsWrites, facts.isStopping, facts.isDatabaseUp) = (holdsWrites, isStopping, database?.endpoint != nil)
        (facts.configuration, facts.removed) = (membership.configuration, membership.removed.map(\.id))
        (facts.appliedTerm, facts.databaseVersion) = (applied.term, databaseVersion)
        return facts
    }
}

extension Node: NodeArrivals {}
