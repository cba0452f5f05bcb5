import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import Master
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import SessionRuntime
import SystemIO

/// The forced side of a split: its master asks each excluded member to join, and carries out the verdicts.
@LoopActor final class SplitClaimant {
    private static let drainMsMax: Int = 2000
    private static let drainCheckMs: Int = 20

    private let party: SplitParty
    /// The client loops read `delaysWrites` while they are created, so they are looked up later.
    private let clientLoops: @LoopActor () -> ClientLoops
    private var nodesBeingAsked: Set<NodeID> = []
    /// The nodes that neither join nor make this side give way, each with the reason.
    private var standoffs: [NodeID: String] = [:]
    private var isRecordingUnwritten: Bool = false
    /// Whether new writes wait, because this master gives way if none has been made.
    private(set) var delaysWrites: Bool = false { didSet { clients.nodeChanged() } }

    init(_ party: SplitParty, clients: @escaping @LoopActor () -> ClientLoops) {
        self.party = party
        clientLoops = clients
    }

    private var context: NodeContext { party.context }
    private var elections: ElectionDriver { party.elections }
    private var clients: ClientLoops { clientLoops() }

    var healthProblem: String? { standoffs.min { $0.key < $1.key }?.value }

    /// Call this several times per election timeout.
    func tick() {
        guard let claim = party.claim else { return standoffs = [:] }
        if claim.lastWrite == nil { recordUnwritten() }
        let excluded: [NodeID] = context.membership.list.excludedMembers.map(\.id)
        standoffs = standoffs.filter { excluded.contains($0.key) }
        for id in excluded where nodesBeingAsked.insert(id).inserted {
            ask(id) { [self] in nodesBeingAsked.remove(id) }
        }
    }

    private func ask(_ id: NodeID, done: @escaping @LoopActor () -> Void) {
        elections.sendRequestToAnySide(id, .peerStatus) { [self] replies in
            guard let replies, replies.peerStatus != nil || isUnknown(in: replies.memberList), let claim = party.claim
            else {
                standoffs[id] = nil
                return done()
            }
            elections.sendRequestToAnySide(id, .claim(claim, memberList: context.membership.text)) { [self] replies in
                if let (verdict, history) = replies?.verdict, let epoch = replies?.epoch {
                    carryOut(verdict, of: id, claim, epoch: epoch, history: history, replies?.memberList)
                }
                done()
            }
        }
    }

    /// A member whose list lacks this node's admission gives no status, but answers a claim. A removed node makes none.
    ///
    /// A reverted master may have given this node's ID to another one since.
    private func isUnknown(in listText: String?) -> Bool {
        guard let list = listText.flatMap(Membership.parse) else { return false }
        let uuid: String = context.identity.uuid
        return !list.memberSet.members.contains { $0.uuid == uuid } && !list.removedMembers.contains { $0.uuid == uuid }
    }

    private func carryOut(
        _ verdict: SplitVerdict,
        of id: NodeID,
        _ claim: SplitClaim,
        epoch: Epoch,
        history: LogHistory,
        _ listText: String?
    ) {
        guard let master = party.master, master.epoch == claim.epoch, !delaysWrites else { return }
        standoffs[id] = nil
        switch verdict {
        case .wait: break
        case .join: master.endExclusion(of: id)
        case .outbid: elections.outbid(epoch)
        case .keepsWrites:
            standoffs[id] = """
                This master lacks writes of node \(id), which stays out while no client has written here since the \
                forced promotion. The first write here discards them; to keep them, bring back a majority of its side, \
                or run .promote force on it.
                """
        case .yield, .yieldIfUnwritten:
            guard let list = listText.flatMap(Membership.parse) else { return }
            guard context.membership.list.mayYield else {
                standoffs[id] = """
                    There are two masters: node \(id) leads the nodes that a forced promotion excluded, and its side \
                    prevails. Send clients there, and remove voters here until fewer than three are left.
                    """
                return
            }
            let kept: Position = claim.history.resumePoint(for: history) ?? .start
            guard verdict == .yieldIfUnwritten else {
                party.giveWay(to: id, list: list, losingWritesAfter: kept)
                return
            }
            delaysWrites = true
            giveWayIfUnwritten(to: id, list, claim, deadlineMs: EventLoop.nowMs() + Self.drainMsMax)
        }
    }

    /// Waits until no write is running, so that none is acknowledged between the check and the step down.
    private func giveWayIfUnwritten(to id: NodeID, _ list: MemberList, _ claim: SplitClaim, deadlineMs: Int) {
        clients.findActiveWork(endingReadersAfterMs: Self.drainMsMax / 2, holdsReplayable: false) { [self] work in
            guard let now = party.claim, now.epoch == claim.epoch, now.lastWrite == claim.lastWrite,
                context.membership.list.mayYield, EventLoop.nowMs() < deadlineMs
            else { return delaysWrites = false }
            guard work.allSatisfy(\.isOnlyLock) else {
                context.loop.after(milliseconds: Self.drainCheckMs) { [self] in
                    giveWayIfUnwritten(to: id, list, claim, deadlineMs: deadlineMs)
                }
                return
            }
            party.giveWay(to: id, list: list, losingWritesAfter: nil)
            delaysWrites = false
        }
    }

    /// Stores that the log so far has only the node's own writes. After a restart, they could not be told from clients'
    /// writes.
    private func recordUnwritten() {
        guard let master = party.master, master.takeover == nil, !isRecordingUnwritten else { return }
        let end: Position = master.logEnd
        guard end != context.directory.state.unwrittenThrough, end != master.inheritedLogEnd else { return }
        isRecordingUnwritten = true
        // A client's commit is in the log before it is recorded as such, so no write may be running.
        clients.findActiveWork(endingReadersAfterMs: .max, holdsReplayable: false) { [self] work in
            isRecordingUnwritten = false
            guard work.isEmpty, party.master === master, let claim = party.claim, claim.lastWrite == nil else { return }
            do throws(SystemError) { try context.directory.store(unwrittenThrough: end) } catch {
                context.log.warning(
                    "the node can't store that no client has written since the forced promotion",
                    ["error": "\(error)"]
                )
            }
        }
    }
}
