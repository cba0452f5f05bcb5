import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import LocalDatabase
import Master
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport

/// The excluded side of a split: answers the claims of a forced master, and joins it if `ExcludedNode` decides so.
@LoopActor final class SplitResponder {
    /// Claims arrive several times per election timeout, so an older one is from a master that has gone.
    private static let claimLifetimeTimeouts: Int = 5
    /// A forced master sends no claim while it restarts its database to outbid an epoch.
    private static let exclusionMsMax: Int = 30_000

    private let party: SplitParty
    private let onExclusionChanged: @LoopActor () -> Void
    /// The forced promotion that this node is about to join. Its present side would only acknowledge writes that are
    /// then discarded.
    private var prevailing: (id: WriterID, atMs: Int)? {
        didSet { if prevailing?.id != oldValue?.id { onExclusionChanged() } }
    }
    private var tenure: Tenure
    /// The beginning of `tenure` on the wall clock. Nil unless this node is a master that serves.
    private(set) var servesSinceUnixMs: Int?
    private var refusedClaim: (master: NodeID, atMs: Int)?
    private var droppingClaim: (master: NodeID, atMs: Int)?

    init(_ party: SplitParty, onExclusionChanged: @escaping @LoopActor () -> Void) {
        self.party = party
        self.onExclusionChanged = onExclusionChanged
        tenure = Tenure(electionTimeoutMs: party.elections.electionTimeoutMs)
    }

    private var context: NodeContext { party.context }
    private var elections: ElectionDriver { party.elections }

    /// Call this several times per election timeout.
    func tick() {
        if let claim = prevailing,
            claim.id == context.membership.list.split?.id || EventLoop.nowMs() - claim.atMs > Self.exclusionMsMax
        {
            prevailing = nil
        }
        let nowMs: Int = EventLoop.nowMs()
        let hasServed: Bool = tenure.servedMs(nowMs: nowMs) != nil
        if !hasServed || party.master == nil { servesSinceUnixMs = nil }
        guard let master = party.master, master.takeover == nil, elections.hasMajorityContact else { return }
        tenure.served(in: master.epoch, nowMs: nowMs)
        if servesSinceUnixMs == nil || tenure.servedMs(nowMs: nowMs) == 0 {
            servesSinceUnixMs = Int(WallClock.unixTimeMs())
        }
    }

    /// The error for clients' statements while this node knows that its side has been replaced.
    var exclusionError: ReplyError? {
        prevailing.map {
            ReplyError(
                .notReady,
                "node \($0.id.node) was promoted by force, and this node is about to join it; try again shortly"
            )
        }
    }

    /// Set on a witness that a forced master no longer lists as one. Such a witness can't join that master.
    var droppedWitnessProblem: String? {
        recentMaster(droppingClaim).map {
            """
            The forced promotion of node \($0) has dropped this witness. Stop the witness, run .remove \(context.id) \
            on the master, and start a new witness with an empty data directory.
            """
        }
    }

    var healthProblem: String? {
        guard let master = recentMaster(refusedClaim) else { return nil }
        return
            """
            This node has writes that node \(master) lacks, which was promoted by force. It does not follow that node \
            before a client writes there.
            """
    }

    /// Returns no rows if this node can't answer now.
    func answer(_ claim: SplitClaim, listText: String, from id: NodeID, uuid: String) -> [ElectionReply] {
        guard let list = Membership.parse(listText), let split = list.split, list.memberSet.member(id)?.uuid == uuid
        else { return [] }
        let listError: MemberListError? = list.validationError(for: context.identity)
        if case .ownOfOtherKind(_, listedAsWitness: false)? = listError { droppingClaim = (id, EventLoop.nowMs()) }
        guard listError == nil, split.id != context.directory.state.undonePromotion, let history = party.history else {
            return []
        }
        let verdict: SplitVerdict = decide(claim, split, list, history, from: id)
        refusedClaim = verdict == .keepsWrites ? (id, EventLoop.nowMs()) : nil
        return [.verdict(verdict, history: history), .epoch(elections.epoch), .memberList(context.membership.text)]
    }

    private func recentMaster(_ claim: (master: NodeID, atMs: Int)?) -> NodeID? {
        claim.flatMap {
            EventLoop.nowMs() - $0.atMs < Self.claimLifetimeTimeouts * elections.electionTimeoutMs ? $0.master : nil
        }
    }

    private func decide(_ claim: SplitClaim, _ split: Split, _ list: MemberList, _ history: LogHistory, from id: NodeID)
        -> SplitVerdict
    {
        // This node has joined already, and the master missed the answer.
        if context.membership.list.split?.id == split.id { return claim.epoch >= elections.epoch ? .join : .outbid }
        let node = ExcludedNode(
            epoch: elections.epoch,
            history: history,
            role: role(toward: id),
            electionTimeoutMs: elections.electionTimeoutMs
        )
        let verdict: SplitVerdict = node.decide(claim, split, list)
        let isDecided: Bool = verdict == .outbid || verdict == .wait && split.isFinal && !context.splitSide.excludes(id)
        prevailing = isDecided ? (split.id, EventLoop.nowMs()) : nil
        guard verdict == .join else { return verdict }
        let kept: Position? =
            node.hasWrites(missingFrom: claim, split) ? claim.history.resumePoint(for: history) ?? .start : nil
        guard party.giveWay(to: id, list: list, losingWritesAfter: kept) else { return .wait }
        elections.recordLeaderContact(id, epoch: claim.epoch)
        return .join
    }

    private func role(toward claimant: NodeID) -> ExcludedNode.Role {
        guard let master = party.master else {
            return .follower(leader: elections.lastLeader.id, silentMs: elections.lastLeader.silentMs)
        }
        // In a cluster of two voters, the master can be elected again with the vote of the node that gives way.
        let needsNoOther: Bool = context.membership.memberSet.voters.count == 2 && master.commitGate.requiredCopies == 1
        let rival: Split? = context.splitSide.excludes(claimant) ? context.splitSide.split : nil
        return .leader(
            ExcludedNode.Leader(
                isWorking: master.takeover == nil && master.writeRefusal == nil
                    && (elections.hasMajorityContact || needsNoOther),
                servedMs: master.takeover == nil ? tenure.servedMs(nowMs: EventLoop.nowMs()) : nil,
                lastClientCommit: context.appliedPosition.lastClientCommit,
                rivalClaim: rival.map { ($0, party.claim?.lastWrite) }
            )
        )
    }
}
