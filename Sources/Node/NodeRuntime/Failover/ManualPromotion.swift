import ClusterModel
import Consensus
import EventLoop
import NodeConfig
import NodeLogging
import NodeStorage
import PeerTransport
import Slave
import SystemIO
import TextProtocol

/// An operator makes this node master.
///
///     asking ──standings──► standing ──elected, serving──► done
///                  ├──no majority, but one of those that vote for it must have each write──► leading
///                  ├──forced──► leading
///                  └──else──► refused
@LoopActor final class ManualPromotion {
    typealias Done = @LoopActor (Result<[ReplyField], ReplyError>) -> Void

    private static let tickMs = 10
    private static let serveMsMax = 60_000

    private unowned let node: Node
    let isForced: Bool
    private var done: Done?
    private var left = 0
    private var standings: [PeerStanding] = []
    private var dueMs = 0
    /// The others were asked: this node may stand though it would not by itself.
    private(set) var isDeciding = false
    /// What goes with the reply.
    private var notes: [ReplyField] = []

    init(_ node: Node, force: Bool, done: @escaping Done) {
        self.node = node
        isForced = force
        self.done = done
    }

    func begin() {
        let others = configuration.members.filter { $0.id != node.id }
        left = others.count
        guard left > 0 else { return decide() }
        for other in others {
            node.elections.ask(other.id, .standing) { [self] rows in
                if let standing = rows?.lazy.compactMap(PeerStanding.init).first { standings.append(standing) }
                left -= 1
                if left == 0 { decide() }
            }
        }
    }

    private var configuration: Configuration { node.membership.configuration }

    private func decide() {
        isDeciding = true
        // A new epoch is later than any that is known within reach.
        for standing in standings { node.elections.saw(standing.epoch) }
        let copies = node.settings.replication.acks.copies(voters: configuration.holders.count)
        let decision = configuration.promotion(
            of: node.id, node.standing, epoch: node.epoch, standings, copies: copies, isForced: isForced)
        switch decision {
        case .stand: stand()
        case .lead(let reached, isSafe: true): askForVotes(reached, copies)
        case .lead(let reached, isSafe: false): lead(reached, isSafe: false)
        case .refused(let why): end(.failure(refusal(why)))
        }
    }

    private func refusal(_ why: Promotion.Refusal) -> ReplyError {
        switch why {
        case .unfit:
            ReplyError(.notReady, "this node can't be master now: it does not vote, or its database or log is not there yet; .status tells more")
        case .led(let leader):
            ReplyError(.badRequest, "node \(leader) is master and within reach: say .switchover \(node.id) there, which loses nothing")
        case .behind(let best, let theirs):
            ReplyError(.notReady, "node \(best) has more than this one (\(theirs), here \(node.logEndWords)): say .promote there")
        case .short: ReplyError(.notReady, shortWords)
        case .tooFew(let reached):
            ReplyError(
                .noQuorum,
                """
                only \(reached) of \(configuration.voters.count) voting nodes are within reach, so the others may hold acknowledged writes that this node \
                does not: it has what there is up to \(node.logEndWords). Bring one of them back. Only if they are lost for good, say .promote force: what was \
                acknowledged beyond that is lost
                """)
        }
    }

    /// Why what is within reach does not have all that was acknowledged.
    private var shortWords: String {
        if let own = node.standing, !own.isShort, let other = configuration.lacking(own, standings) {
            return "node \(other) lost a part of its log, and acknowledged more than this node has: bring back a node that has it,"
                + " or say .promote force: what was acknowledged beyond \(node.logEndWords) is lost"
        }
        return (node.activeRole as? SlaveRole)?.shortLog.health ?? "a part of this node's log is lost"
    }

    private func stand() {
        guard node.elections.stand() else { return end(.failure(ReplyError(.notReady, "this node's log is not known yet; try again"))) }
        waitUntilServing()
    }

    /// What the others answered holds only once they have voted: they may have found a master since.
    private func askForVotes(_ reached: Set<NodeID>, _ copies: Int) {
        guard node.elections.stand() else { return end(.failure(ReplyError(.notReady, "this node's log is not known yet; try again"))) }
        dueMs = EventLoop.nowMs() + node.elections.electionTimeoutMs
        lookAtVotes(reached, copies)
    }

    private func lookAtVotes(_ reached: Set<NodeID>, _ copies: Int) {
        if node.elections.isLeader { return waitUntilServing() }
        if configuration.holdAll(node.elections.votes, copies: copies) { return lead(reached, isSafe: true) }
        guard EventLoop.nowMs() < dueMs else {
            return isForced ? lead(reached, isSafe: false) : end(.failure(refusal(.tooFew(reached: max(1, node.elections.votes.count)))))
        }
        node.loop.after(milliseconds: Self.tickMs) { [self] in lookAtVotes(reached, copies) }
    }

    /// Without the votes of those that are gone: they vote again once they are back and have caught up.
    private func lead(_ reached: Set<NodeID>, isSafe: Bool) {
        let away = configuration.voters.filter { !reached.contains($0) }
        let members = configuration.members.map { away.contains($0.id) ? $0.becoming(.learner) : $0 }
        let stamp = ConfigurationStamp(epoch: node.epoch.next, version: configuration.stamp.version + 1)
        do throws(SystemError) {
            try node.keep(node.membership.list.with(Configuration(stamp: stamp, members: members), isForced: !away.isEmpty))
        } catch {
            return end(.failure(ReplyError(.notReady, "the list of members could not be stored (\(error)), so nothing was changed")))
        }
        let list = away.map { "\($0)" }.joined(separator: ",")
        node.log.record(
            "made master by an operator without the others",
            ["without": list, "keeps": node.logEndWords, "lost": isSafe ? "nothing" : "what was acknowledged beyond it, if anything"], as: .warning)
        notes = [.text("without", list), .text("keeps", node.logEndWords)] + (isSafe ? [] : [.text("lost", "what-was-beyond")])
        node.elections.leadByForce()
        waitUntilServing()
    }

    private func waitUntilServing() {
        dueMs = EventLoop.nowMs() + (notes.isEmpty ? 2 * node.elections.electionTimeoutMs : Self.serveMsMax)
        tick()
    }

    private func tick() {
        if node.role == .master {
            return end(.success([.number("master", UInt64(node.id.rawValue)), .number("epoch", node.epoch.rawValue)] + notes))
        }
        if node.elections.isLeader { dueMs = max(dueMs, EventLoop.nowMs() + 1000) }
        guard EventLoop.nowMs() < dueMs else {
            let why =
                node.elections.isLeader
                ? "it was elected, and its database does not serve yet" : "too few of the others agreed: they follow a master, or hold more"
            return end(.failure(ReplyError(.noQuorum, "this node is not master: \(why); .status tells more")))
        }
        node.loop.after(milliseconds: Self.tickMs) { [self] in tick() }
    }

    private func end(_ result: Result<[ReplyField], ReplyError>) {
        node.promotion = nil
        done?(result)
        done = nil
    }
}

extension Node {
    func promote(force: Bool, done: @escaping ManualPromotion.Done) {
        if role == .master { return done(.failure(ReplyError(.badRequest, "this node is master already"))) }
        guard settings.database.mode == .private else {
            return done(.failure(ReplyError(.badRequest, "a node with an external database can't be made master")))
        }
        guard promotion == nil else { return done(.failure(ReplyError(.notReady, "this node is being made master already"))) }
        let new = ManualPromotion(self, force: force, done: done)
        promotion = new
        new.begin()
    }

    /// What this node has, as messages tell it.
    var logEndWords: String { (activeRole as? SlaveRole).map { "\($0.replica.logEnd)" } ?? "-" }
}
