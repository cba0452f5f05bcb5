import ClusterModel
import Consensus
import ConsistencyCheck
import DataDirectory
import EventLoop
import LocalDatabase
import Master
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import ReplicationLog
import SessionRuntime
import Slave
import Snapshots
import SystemIO
import Telemetry

/// Chooses the node's role at startup, and changes it as the election decides.
@LoopActor final class RoleController {

    private unowned let node: any NodeServices & MasterDelegate & SlaveDelegate
    private let context: NodeContext
    private let roles: RoleState
    private let database: DatabaseSupervisor
    private let members: MembershipKeeper
    private let changes: MasterChanges
    private(set) var hasStarted: Bool = false

    init(
        _ node: any NodeServices & MasterDelegate & SlaveDelegate,
        _ database: DatabaseSupervisor,
        _ members: MembershipKeeper,
        _ changes: MasterChanges
    ) {
        self.node = node
        context = node.context
        roles = node.roles
        self.database = database
        self.members = members
        self.changes = changes
    }

    private var current: NodeRole { roles.current }
    private var elections: ElectionDriver { node.elections }
    private var directory: NodeDirectory { context.directory }
    private var memberSet: MemberSet { context.membership.memberSet }

    // MARK: Starting

    /// Begins the role that the node had last, or the configured one.
    func start() { node.copyGuard.check { [self] in startRole() } }

    private func startRole() {
        hasStarted = true
        members.start()
        if context.isWitness { return becomeWitness() }
        guard database.createServer() else { return }
        elections.start()
        guard mayLeadUnelected else {
            if directory.state.wasMaster, !context.hasAutomaticFailover {
                context.log.warning(
                    "this node was master when it stopped, but does not resume that role automatically; see .promote",
                    ["why": reasonNotToLead]
                )
            }
            return becomeSlave()
        }
        // Ask the other nodes first, because one may have been promoted while this node was down. Their answers may
        // update the member list.
        askPeers { [self] found in
            let begin: @LoopActor () -> Void = { [self] in
                if found.hasLaterEpoch || !mayLeadUnelected {
                    becomeSlave()
                } else {
                    leadUnelected(peerLogEnds: found.logEnds)
                }
            }
            if let address = found.newerOwnAddress { node.copyGuard.check(address, then: begin) } else { begin() }
        }
    }

    private func becomeWitness() {
        elections.start()
        let witness = WitnessRole(node, master: context.settings.masterAddress)
        roles.enter(.witness(witness))
        witness.begin()
        context.probe.watchOnlyDisk()
        database.unblockClients()
    }

    /// Whether this node bootstraps the cluster, or was the master of a cluster without automatic failover.
    private var mayLeadUnelected: Bool {
        let state = directory.state
        guard !state.yieldedToRival else { return false }
        // A forced master that stopped during its takeover has part of its log in the journal, which only another
        // takeover applies.
        guard state.wasMaster || context.membership.list.split == nil else { return false }
        let start = UnelectedLeadership(
            isBootstrapNode: context.settings.role == .master,
            wrote: state.wasMaster,
            hardState: state.hardState,
            mayLackWhatItSent: directory.mayHaveLostSentWrites,
            othersMayElect: state.othersMayElect,
            isUnsettled: state.inDoubtWritesEnd != nil
        )
        return start.isAllowed(context.id, memberSet, context.electionRules)
    }

    private var reasonNotToLead: String {
        if directory.mayHaveLostSentWrites {
            return "its machine went down meanwhile, and other nodes may have writes that it lost"
        }
        if directory.state.othersMayElect {
            return "nodes that don't know the last list of members may have chosen another master"
        }
        return "it is not a voter, or has heard of a later master"
    }

    private struct PeerFindings {
        var hasLaterEpoch: Bool = false
        var logEnds: [NodeID: LogEnd] = [:]
        /// This node's address in a newer list, if it has another one there.
        var newerOwnAddress: NodeAddress?
    }

    private func askPeers(_ done: @escaping @LoopActor (PeerFindings) -> Void) {
        let others = members.otherMembers
        let before = elections.epoch
        var found: PeerFindings = PeerFindings()
        guard !others.isEmpty else { return done(found) }
        var left = others.count
        for other in others {
            // A node on the other side of a split is not asked. If it is a forced master, its answer still keeps this
            // node from leading.
            let send = context.splitSide.excludes(other.id) ? elections.sendRequest : elections.sendRequestToAnySide
            send(other.id, .peerStatus) { [self] replies in
                let list: MemberList? = replies?.memberList.flatMap(Membership.parse)
                if list.map(context.splitSide.isOutside) == true {
                    found.hasLaterEpoch = true
                } else if let status = replies?.peerStatus {
                    if status.epoch > before { elections.observeEpoch(status.epoch) }
                    found.logEnds[other.id] = status.logEnd
                }
                if let theirs = list?.memberSet, theirs.stamp > memberSet.stamp, let own = theirs.member(context.id),
                    own.address.description != context.advertisedAddress
                {
                    found.newerOwnAddress = own.address
                }
                left -= 1
                if elections.epoch > before { found.hasLaterEpoch = true }
                if left == 0 { done(found) }
            }
        }
    }

    private func leadUnelected(peerLogEnds: [NodeID: LogEnd]) {
        context.replicationLog.syncBinlog()
        guard let master = MasterRole(node, epoch: elections.epoch, takingOver: nil) else { return }
        master.peerLogEnds = peerLogEnds
        elections.leadWithoutElection()
        roles.enter(.master(master))
        master.begin()
        startMasterDatabase()
        context.neverRestartDatabase()
    }

    private func startMasterDatabase() {
        context.database.server?.start(DatabaseServer.StartParameters(role: .master, serverID: roles.serverID))
    }

    private func becomeSlave() {
        SlaveStartup(context: context, snapshots: node.snapshots, fail: { [node] in node.fail($0) }) {
            [self] replica, divergence in
            follow(replica)
            if let divergence { current.slave?.databaseDiverged(divergence) }
        }.run()
    }

    private func follow(_ replica: Replica) {
        guard !context.isStopping else { return }
        let leader = elections.leader.flatMap { memberSet.member($0) }
        let slave = SlaveRole(node, replica, master: leader?.address ?? context.settings.masterAddress)
        roles.enter(.slave(slave))
        slave.begin()
        database.roleChanged()
    }

    // MARK: Events

    /// The takeover is complete, and the database accepts writes.
    func becameMaster() {
        roles.takeoverCompleted()
        // A former master may have reported a removal that no other node stored.
        members.admittedByMaster()
        database.openForClients()
        node.clients.broadcast { $0.masterChanged() }
        if let change = elections.failoverTimer.masterChange(nowMs: EventLoop.nowMs()) {
            node.monitor.recordMasterChange(change, in: elections.epoch)
        }
    }

    func databaseHalted() {
        guard !context.isStopping else { return }
        if roles.isFencingDatabase {
            roles.fencingEnded()
            return becomeSlave()
        }
        // Automatic failover had disabled restarts of the database. This node is still master, so no other node took
        // over: restart it.
        if case .master = current { startMasterDatabase() }
    }
}

extension RoleController: ElectionDelegate {
    var voterState: VoterState? { roles.voterState }
    func voterState(isAsked: Bool) -> VoterState? { roles.voterState(isAsked: isAsked) }

    func epochBegan(_ epoch: Epoch) {
        roles.leaderLink?.epochBegan(epoch)
        // The former master's scheduled verification may be holding this slave, which would delay a takeover.
        node.verifier.endBackgroundWork()
    }

    func install(members text: String) { members.install(text, isFromMaster: false) }
    func storeInSyncRecord(_ record: InSyncRecord) -> InSyncRecord? {
        if case .witness(let witness) = current { witness.storeInSyncRecord(record) } else { nil }
    }

    func startLeading(_ epoch: Epoch) {
        guard case .slave(let slave) = current else { return elections.resign(.stopping) }
        context.isRelayingLog = !elections.logRecipients.isEmpty
        changes.failoverPause.masterChanged(to: context.id)
        slave.stop()
        // Wait until all data from the previous master is written to the journal or dropped. Only then is the end of
        // the log known.
        slave.journal.whenIdle { [self] in
            guard elections.isLeader, elections.epoch == epoch, current.slave === slave else { return }
            guard let master = MasterRole(node, epoch: epoch, takingOver: slave.replica) else {
                return elections.resign(.stopping)
            }
            roles.enter(.master(master))
            master.begin()
            database.roleChanged()
        }
    }

    func follow(_ leader: NodeID?, _ epoch: Epoch) {
        node.clients.nodeChanged()
        changes.leaderChanged(to: leader)
        guard let leader else { return }
        changes.failoverPause.masterChanged(to: leader)
        // If the leader is not in the member list, its address is known only from an existing replication link.
        if let member = memberSet.member(leader) { roles.leaderLink?.follow(elections.address(of: member), leader) }
        if case .slave = current { node.clients.broadcast { $0.masterChanged() } }
        guard !context.isWitness else { return }
        node.clients.whenClaimsSettled { [self] in elections.sendRequest(leader, .lockClaimsSettled(epoch)) { _ in } }
    }

    func claimsExpired() { node.clients.broadcast { $0.forfeitLocks() } }

    func stopLeading(_ epoch: Epoch, _ why: StepDownReason) {
        context.isRelayingLog = false
        node.verifier.endBackgroundWork()
        guard !context.isStopping else { return }
        context.log.logAndAudit("no longer master", ["epoch": "\(epoch)", "why": why.reason], as: .warning)
        switch current {
        case .none, .witness: break
        // The node lost the leadership before its takeover began, so it still has its slave role.
        case .slave(let slave): follow(slave.replica)
        case .master(let master):
            let untouched = master.replicaStillSlave
            let touched = master.replicaBeingPromoted
            let isPlanned: Bool =
                roles.isSwitchingOver && touched == nil && master.hasNoPendingCommits
                && context.probe.healthProblem == nil
            let logEnd: Position = master.logEnd
            master.stop()
            touched?.close()
            if untouched != nil { elections.announceNeverServed(in: master.epoch, lastWriter: master.formerWriter) }
            if let untouched {
                follow(untouched)
            } else {
                fenceDatabase(why, keepingServerAt: isPlanned ? logEnd : nil)
            }
        }
    }

    private func fenceDatabase(_ why: StepDownReason, keepingServerAt position: Position?) {
        elections.announceLockClaims()
        roles.fencingBegan()
        context.replicationLog.detachJournal()
        database.disconnect(
            ReplyError(.notReady, "node \(context.id) is no longer master (\(why.reason)); try again shortly")
        )
        context.appliedPosition.reset()
        node.clients.broadcast { $0.masterChanged() }
        // Publish now, so that sessions know the reason before their database connections break. The usual publication
        // at the end of this event loop iteration could be delayed by syncing the new epoch to disk.
        guard position != nil else {
            node.clients.publishNow()
            return database.fence(keepingServerAt: nil)
        }
        // The sessions hand over their named locks, which they can vouch for only while their connections last.
        node.clients.whenAllLoopsHaveCaughtUp { [self] in
            if !context.isStopping, roles.isFencingDatabase { database.fence(keepingServerAt: position) }
        }
        node.clients.publishNow()
    }
}

extension StepDownReason {
    fileprivate var reason: String {
        switch self {
        case .newerEpoch(let epoch): "epoch \(epoch) has begun"
        case .quorumLost: "too few nodes answered for an election timeout"
        case .otherLeader(let id): "node \(id) leads in the same epoch"
        case .othersWentOn(let id): "the others went on with node \(id) as their master"
        case .noSuccessor: "its failover.mode is manual, and no other node took its log over"
        case .databaseFailed: "its database failed"
        case .removed: "it was removed"
        case .stopping: "it stops, or can't write to its disk"
        }
    }
}
