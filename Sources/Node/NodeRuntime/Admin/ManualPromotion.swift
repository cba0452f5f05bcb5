import AdminAPI
import AdminService
import Backup
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import ReplicationLog
import Slave
import SystemIO

/// Implements `.promote`: asks the other members for their state, and does what `MemberSet.decidePromotion` decides.
///
///     asking ──a majority answers──────────────────────────────────► election ──► serving
///        ├────no majority, but those that vote have every write────► leading ───► serving
///        ├────forced───────────────────────────────────────────────► leading ───► serving
///        └────otherwise────────────────────────────────────────────► refused
@LoopActor final class ManualPromotion {
    private static let tickMs = 10
    private static let takeoverMsMax = 60_000
    private static let syncMsMax: Int = 10_000
    private static let logUnknownError = ReplyError(.notReady, "this node's log is not known yet; try again")

    let isForced: Bool
    /// See `Split.isFinal`.
    private let isFinal: Bool
    private unowned let node: any NodeServices
    private let members: MembershipKeeper
    private var done: AdminHandler.Done?
    private var peerStatuses: [PeerStatus] = []
    private var deadlineMs = 0
    private var absentVoters: AdminResult.AbsentVoters?

    init(
        _ node: any NodeServices,
        _ members: MembershipKeeper,
        force: Bool,
        isFinal: Bool,
        done: @escaping AdminHandler.Done
    ) {
        self.node = node
        self.members = members
        isForced = force
        self.isFinal = isFinal
        self.done = done
    }

    private var context: NodeContext { node.context }
    private var elections: ElectionDriver { node.elections }
    private var memberSet: MemberSet { context.membership.memberSet }
    private var logEnd: Position? { node.roles.current.slave?.replica.logEnd }
    private var logEndText: String { logEnd?.description ?? "-" }

    func begin() {
        let others = members.otherMembers
        guard !others.isEmpty else { return decidePromotion() }
        var left = others.count
        for other in others {
            elections.sendRequest(other.id, .peerStatus) { [self] replies in
                if let standing = replies?.peerStatus { peerStatuses.append(standing) }
                left -= 1
                if left == 0 { decidePromotion() }
            }
        }
    }

    private func decidePromotion() {
        node.roles.promotion?.hasPolledPeers = true
        // The new epoch must be later than any that a reachable node knows.
        for standing in peerStatuses { elections.observeEpoch(standing.epoch) }
        let copies = context.electionRules.guaranteedCopies(memberSet)
        switch memberSet.decidePromotion(
            of: context.id,
            node.roles.voterState,
            epoch: elections.epoch,
            peerStatuses,
            copies: copies,
            isForced: isForced,
            nonVoters: context.sites.nonVoters
        )
        {
        case .campaign:
            if elections.startCampaign() { waitUntilServing() } else { finish(.failure(Self.logUnknownError)) }
        case .leadWithoutMajority(let reached, isSafe: true):
            // A node that answered may have found a master since. So ask for votes, and count only the nodes that grant
            // one.
            guard elections.startCampaign() else { return finish(.failure(Self.logUnknownError)) }
            deadlineMs = EventLoop.nowMs() + elections.electionTimeoutMs
            countVotes(reached, copies)
        case .leadWithoutMajority(let reached, isSafe: false): leadWithoutAbsentVoters(reached, isSafe: false)
        case .refused(let refusal): finish(.failure(error(for: refusal)))
        }
    }

    private func countVotes(_ reached: Set<NodeID>, _ copies: Int) {
        if elections.isLeader { return waitUntilServing() }
        if memberSet.holdEveryAcknowledgedWrite(elections.votes, copies: copies) {
            return leadWithoutAbsentVoters(reached, isSafe: true)
        }
        guard EventLoop.nowMs() < deadlineMs else {
            return isForced
                ? leadWithoutAbsentVoters(reached, isSafe: false)
                : finish(.failure(error(for: .tooFewReachable(reached: max(1, elections.votes.count)))))
        }
        context.loop.after(milliseconds: Self.tickMs) { [self] in countVotes(reached, copies) }
    }

    /// Waits until this node's disk has its log. Until then, a voter that is about to be dropped may have the only
    /// durable copy.
    private func leadWithoutAbsentVoters(_ reached: Set<NodeID>, isSafe: Bool) {
        deadlineMs = EventLoop.nowMs() + Self.syncMsMax
        leadOnceSynced(reached, isSafe: isSafe, epoch: elections.epoch)
    }

    private func leadOnceSynced(_ reached: Set<NodeID>, isSafe: Bool, epoch: Epoch) {
        if elections.isLeader { return waitUntilServing() }
        guard let journal = node.roles.current.slave?.journal, elections.epoch == epoch,
            let promoted = WriterID(epoch: epoch.next, node: context.id)
        else {
            return finish(
                .failure(ReplyError(.notReady, "another election has begun, so nothing was changed; see .status"))
            )
        }
        if journal.durablePosition >= journal.writtenPosition { return lead(as: promoted, reached, isSafe: isSafe) }
        guard EventLoop.nowMs() < deadlineMs else {
            return finish(
                .failure(
                    ReplyError(.notReady, "this node's journal can't be synced, so nothing was changed; see .status")
                )
            )
        }
        context.loop.after(milliseconds: Self.tickMs) { [self] in leadOnceSynced(reached, isSafe: isSafe, epoch: epoch)
        }
    }

    /// The other members become learners (non-voting members), and vote again once they have joined this node and
    /// caught up.
    private func lead(as promoted: WriterID, _ reached: Set<NodeID>, isSafe: Bool) {
        let away = memberSet.voters.filter { !reached.contains($0) }
        let end: Position = logEnd ?? .start
        let forced: MemberList = context.membership.list.forcing(
            promoted,
            firstEpochAtRisk: isSafe ? promoted.epoch : LogEnd(end).epoch,
            nowUnixMs: Int(WallClock.unixTimeMs()),
            isFinal: isFinal
        )
        do throws(SystemError) {
            if let own = node.roles.voterState,
                own.hasLostAckedEntries || memberSet.nodeWithLostWrites(own, peerStatuses) != nil
            {
                try CutOffAlarm(context).raise(
                    after: end,
                    why: "a disk lost them, and an operator forced a promotion without them"
                )
            }
            if !isSafe { try node.backup.prepareForcedPromotion() }
            try members.store(forced)
            try context.directory.store(gaveWay: false)
        } catch {
            return finish(
                .failure(
                    ReplyError(.notReady, "the list of members could not be stored (\(error)), so nothing was changed")
                )
            )
        }
        let list = away.map { "\($0)" }.joined(separator: ",")
        let lost = isSafe ? "nothing" : "what was acknowledged beyond it, if anything"
        context.log.logAndAudit(
            "made master by an operator without the others",
            ["without": list, "keeps": logEndText, "lost": lost],
            as: .warning
        )
        absentVoters = AdminResult.AbsentVoters(away, logEnd: logEnd, mayHaveLostWrites: !isSafe)
        elections.leadByForce()
        waitUntilServing()
    }

    private func waitUntilServing() {
        deadlineMs = EventLoop.nowMs() + (absentVoters == nil ? 2 * elections.electionTimeoutMs : Self.takeoverMsMax)
        checkIfServing()
    }

    private func checkIfServing() {
        if node.roles.isMaster {
            return finish(.success(.promoted(context.id, elections.epoch, without: absentVoters)))
        }
        guard elections.isLeader || EventLoop.nowMs() < deadlineMs else {
            let reason =
                "too few of the others agreed: they follow a master, or have a longer log"
                + (isForced && memberSet.witness != nil
                    ? "; a witness refuses a node that was not in sync, so stop the witness first" : "")
            return finish(.failure(ReplyError(.noQuorum, "this node is not master: \(reason); see .status")))
        }
        if elections.isLeader { deadlineMs = max(deadlineMs, EventLoop.nowMs() + 1000) }
        context.loop.after(milliseconds: Self.tickMs) { [self] in checkIfServing() }
    }

    private func finish(_ result: Result<AdminResult, ReplyError>) { done.take()?(result) }

    // MARK: Refusals

    private func error(for refusal: Promotion.Refusal) -> ReplyError {
        switch refusal {
        case .notEligible:
            ReplyError(
                .notReady,
                "this node can't be master now: it does not vote, or its database or log is not there yet; see .status"
            )
        case .masterExists(let leader):
            ReplyError(
                .badRequest,
                "node \(leader) is master and reachable: run .switchover \(context.id) there, which loses nothing"
            )
        case .logBehind(let best, let theirs):
            ReplyError(
                .notReady,
                """
                node \(best) has a longer log than this one (\(theirs), here \(LogEnd(logEnd ?? .start))): promote \
                that node instead
                """
            )
        case .acknowledgedWriteMissing: ReplyError(.notReady, lostLogMessage)
        case .tooFewReachable(let reached):
            ReplyError(
                .noQuorum,
                """
                only \(reached) of \(memberSet.voters.count) voting nodes are reachable, so the others may hold \
                acknowledged writes that this node does not: its log ends at \(logEndText). Bring one of them back. \
                Only if they are permanently lost, run .promote force: writes acknowledged after that position are lost
                """
            )
        }
    }

    /// Explains why the reachable nodes lack acknowledged writes.
    private var lostLogMessage: String {
        if let own = node.roles.voterState, !own.hasLostAckedEntries,
            let other = memberSet.nodeWithLostWrites(own, peerStatuses)
        {
            return
                """
                node \(other) lost a part of its log, and acknowledged more than this node has: bring back a node that \
                has it,
                """
                    + " or run .promote force: what was acknowledged beyond \(logEndText) is lost"
        }
        return node.roles.current.slave?.logLossMonitor.healthMessage ?? "a part of this node's log is lost"
    }
}
