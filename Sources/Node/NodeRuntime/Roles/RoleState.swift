import AdminAPI
import ClusterModel
import Consensus
import ConsistencyCheck
import DataDirectory
import EventLoop
import LocalDatabase
import Master
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import ReplicationLog
import Slave
import SlaveMachine
import Snapshots
import SystemIO

/// The node's role, the change of master that is in progress, and what follows from them. `RoleController` changes the
/// role, and `MasterChanges` reports the operator's changes.
@LoopActor final class RoleState {
    /// An operator's `.promote` that is in progress.
    struct Promotion {
        let isForced: Bool
        /// Whether every other member has answered or failed to. From then on this node may campaign, even without
        /// automatic failover.
        var hasPolledPeers: Bool = false
    }

    private(set) var current: NodeRole = .none { didSet { onChange() } }
    /// How often the node has become master or stopped being master.
    private(set) var roleChangeCount: Int = 0 { didSet { onChange() } }
    /// Whether a former master's database is being killed or demoted, so that it can continue as a slave's.
    private(set) var isFencingDatabase: Bool = false
    var isSwitchingOver: Bool = false { didSet { onChange() } }
    var promotion: Promotion?
    private let context: NodeContext
    private let electionDriver: () -> ElectionDriver
    private let onChange: () -> Void

    init(_ context: NodeContext, elections: @escaping () -> ElectionDriver, onChange: @escaping () -> Void) {
        self.context = context
        electionDriver = elections
        self.onChange = onChange
    }

    private var elections: ElectionDriver { electionDriver() }
    private var directory: NodeDirectory { context.directory }
    private var memberSet: MemberSet { context.membership.memberSet }

    func enter(_ role: NodeRole) { current = role }
    func takeoverCompleted() { roleChangeCount += 1 }
    func fencingEnded() { isFencingDatabase = false }

    func fencingBegan() {
        current = .none
        roleChangeCount += 1
        isFencingDatabase = true
    }

    func caughtUpWithMaster() {
        do throws(SystemError) { try directory.store(gaveWay: false) } catch {
            context.log.warning(
                "this node cannot store that it may vote again, and abstains until it can",
                ["error": "\(error)"]
            )
        }
    }

    var isChangingMaster: Bool { isSwitchingOver || promotion != nil }
    /// Whether the node accepts writes as master.
    var isMaster: Bool { current.statementRole == .master }
    var leaderLink: LeaderLink? { current.follower?.link }

    var reportedRole: ReportedRole {
        if isMaster { return .master }
        if context.isWitness { return .witness }
        return current.master != nil || context.hasAutomaticFailover && elections.leader == nil ? .candidate : .slave
    }

    var masterAddress: NodeAddress? {
        if isMaster { return NodeAddress(context.advertisedAddress) }
        if let leader = elections.leader, leader != context.id, let member = memberSet.member(leader) {
            return elections.address(of: member)
        }
        return context.hasAutomaticFailover ? nil : leaderLink?.leaderAddress
    }

    /// The database's `server_id`. On a master it encodes the epoch and the node ID. On a slave it is a value that no
    /// logged transaction has.
    var serverID: UInt32 {
        (isMaster ? WriterID(epoch: elections.epoch, node: context.id)?.serverID : nil)
            ?? WriterID.nonMasterServerID(context.id)
    }

    var masterDescription: String { masterAddress?.description ?? "-" }

    var noMasterReason: String {
        guard let reason = current.master?.takeover?.cannotServeReason else {
            return "there is no master now; see .status"
        }
        return "there is no master now: this node was elected, and can't serve, since \(reason)"
    }

    // MARK: Elections

    var voterState: VoterState? {
        voterState(isAsked: promotion?.hasPolledPeers == true || elections.isTransferUnfinished || mustLeadAgain)
    }

    /// Whether this node stepped down only to settle a split, or is the only voter after a forced promotion, so that no
    /// other node can lead.
    private var mustLeadAgain: Bool {
        elections.isOutbidding || context.membership.list.split != nil && memberSet.voters == [context.id]
    }

    func voterState(isAsked: Bool) -> VoterState? {
        if directory.state.yieldedToRival, promotion?.isForced != true { return .yielded(memberSet) }
        switch current {
        case .none: return nil
        case .master(let master):
            return VoterState(logEnd: LogEnd(master.logEnd), memberSet: memberSet, isElectable: false)
        case .witness(let witness):
            return VoterState(
                logEnd: LogEnd(Position.start),
                memberSet: memberSet,
                isElectable: false,
                trusted: witness.inSyncNodes
            )
        case .slave(let slave):
            let replica = slave.replica
            guard replica.isLogEndKnown else { return nil }
            // A journal that has not been compared with the database yet may have to be reset, so the node should not
            // campaign with it.
            // A node whose database is unusable or in doubt may still have the best log, or be the only voter.
            let lacksDatabase: Bool = replica.databaseStartFailure != nil || replica.crashDifference != nil
            let fits: Bool = replica.isReconciled || replica.isAwaitingInDoubtOutcome || lacksDatabase
            // While failover is paused, only the master that it was paused for campaigns automatically.
            let isPausedForOther: Bool = directory.state.failoverPausedFor.map { $0 != context.id } ?? false
            let mayStand: Bool = context.clusterMayElect && !isPausedForOther
            let candidacy = Candidacy(
                isWanted: mayStand || isAsked,
                hasConsistentLog: fits && slave.snapshot.machine.hasConsistentLog(isLogEndKnown: replica.isLogEndKnown),
                isStopping: context.isStopping
            )
            let defers: Bool =
                !isAsked
                && (!context.settings.failover.votes
                    || context.sites.defersCampaign(of: context.id, in: memberSet, lastLeader: elections.lastLeader.id))
            let differs: Bool = slave.delegate.divergedNodes.contains(context.id)
            return VoterState(
                logEnd: LogEnd(replica.logEnd),
                acknowledged: slave.logLossMonitor.acknowledgedLogEnd,
                memberSet: memberSet,
                isElectable: candidacy.isElectable,
                campaignsLast: slave.cannotServe || differs || defers,
                onlyRelaysLog: context.settings.failover.mode == .manual && !isAsked
            )
        }
    }
}

extension RoleState: VerifyDelegate, SnapshotDonor {
    func nodes() -> [NodeStatus] { current.activeRole?.nodes() ?? [] }
    var applyPause: (any ApplyPause)? { current.slave?.replica.applyHold }
    var replicaToCopy: (any CopiedReplica)? { current.slave?.replica }
    var liveMaster: NodeID? { leaderLink?.hasRecentHeartbeat == true ? leaderLink?.leader : nil }

    var snapshotRefusal: String? {
        switch current {
        case .slave(let slave): slave.snapshotRefusal
        case .master: isMaster ? nil : "it was elected, and does not lead yet"
        case .none, .witness: "it is starting"
        }
    }
}
