import ClusterModel
import Consensus
import EventLoop
import MariaDBConnector
import Master
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
import PeerTransport
import Replication
import SessionRuntime
import TextProtocol

/// A planned change of master, on the master that gives its office up: writes wait, the other catches up, stands, and is elected.
///
///     draining ──nothing runs, the other has all──► handing over ──elected──► done
///         └──────────────── in time not ─────────────────┴──► given up: writes go on here
@LoopActor final class Switchover {
    typealias Done = @LoopActor (Result<[ReplyField], ReplyError>) -> Void

    private static let tickMs = 5
    /// Of the connections that hold it up.
    private static let toldMax = 5
    /// Transactions that have only read, and that nobody went on with for so long, or for half the time there is, are ended: many a client leaves one open and forgets it.
    private static let forgottenMs = 1000

    private unowned let node: Node
    private let target: Member
    private let beganMs = EventLoop.nowMs()
    private let dueMs: Int
    private var done: Done?
    private var hasHandedOver = false
    /// What clients did at the last look that a change would break off, by the server's numbers of their connections.
    private var open: [UInt] = []
    private(set) var holdsWrites = true

    init(_ node: Node, to target: Member, done: @escaping Done) {
        self.node = node
        self.target = target
        self.done = done
        // Statements wait for `failover.clientWaitMs`: most of it is for what still runs, the rest for the other node.
        dueMs = beganMs + max(500, node.settings.failover.clientWaitMs / 2)
        node.log.record("changing the master", ["to": "\(target.id)@\(target.address)"])
        tick()
    }

    private func tick() {
        guard done != nil else { return }
        guard EventLoop.nowMs() < dueMs else { return giveUp() }
        if let trouble = node.master?.applyTrouble(of: target.id) { return end(.failure(MasterRole.unfit(target.id, trouble))) }
        // They hear first that writes wait.
        node.clients.findOpen(endingReadersAfterMs: min(Self.forgottenMs, (dueMs - beganMs) / 2)) { [weak self] open in
            guard let self, self.done != nil else { return }
            self.open = open
            if !self.hasHandedOver, open.isEmpty, self.node.master?.hasEverything(self.target.id) ?? false {
                self.hasHandedOver = true
                self.node.elections.handOver(to: self.target.id, waitedMs: EventLoop.nowMs() - self.beganMs, trouble: self.node.probe.trouble?.words)
            }
            self.node.loop.after(milliseconds: Self.tickMs) { [weak self] in self?.tick() }
        }
    }

    private func giveUp() {
        let some = open.filter { $0 != 0 }.sorted().prefix(Self.toldMax).map { "\($0)" }
        let why =
            !open.isEmpty
            ? "\(open.count) transactions or writes stayed open on this master, on database connections \(some.joined(separator: ", ")): end them, or KILL their connections, and try again"
            : hasHandedOver ? "node \(target.id) was not elected" : "node \(target.id) did not catch up"
        end(.failure(ReplyError(.notReady, "the master was not changed: after \(EventLoop.nowMs() - beganMs) ms \(why)")))
    }

    /// Somebody leads; nil: nobody does now.
    func follows(_ leader: NodeID?) {
        guard let leader, hasHandedOver, leader != node.id else { return }
        let took = UInt64(EventLoop.nowMs() - beganMs)
        guard leader == target.id else {
            return end(.failure(ReplyError(.notReady, "node \(leader) became master instead of node \(target.id)")))
        }
        end(.success([.number("master", UInt64(leader.rawValue)), .text("address", target.address.description), .number("took_ms", took)]))
    }

    private func end(_ result: Result<[ReplyField], ReplyError>) {
        let done = self.done
        self.done = nil
        holdsWrites = false
        node.change = nil
        if case .failure(let error) = result { node.log.warning("the master was not changed", ["why": error.text]) }
        done?(result)
    }
}

extension Node {
    var master: MasterRole? { activeRole as? MasterRole }

    func switchOver(to id: NodeID?, done: @escaping Switchover.Done) {
        guard let master, role == .master else {
            let place = masterAddress.map { "it is at \($0)" } ?? noMasterWords
            return done(.failure(ReplyError(.notMaster, "only the master gives its office to another; \(place)")))
        }
        guard change == nil else { return done(.failure(ReplyError(.notReady, "the master is being changed already"))) }
        guard settings.database.mode == .private else {
            return done(.failure(ReplyError(.badRequest, "a master with an external database can't be changed by the node")))
        }
        guard membership.configuration.voters.count > 1 else {
            return done(.failure(ReplyError(.unknownNode, "there is no other voting node; .nodes lists them")))
        }
        do throws(ReplyError) {
            change = Switchover(self, to: try master.successor(id), done: done)
        } catch {
            done(.failure(error))
        }
    }
}
