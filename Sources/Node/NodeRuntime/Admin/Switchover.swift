import AdminAPI
import AdminService
import ClusterModel
import Consensus
import ConsistencyCheck
import EventLoop
import LocalDatabase
import Master
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import SessionRuntime

/// Implements `.switchover` on the master. New writes wait for as long as this object exists.
///
///     draining ──no write runs, and the target has the whole log──► handing over ──the target is elected──► done
///         └────────────────────────── timeout ───────────────────────────┴──► failed: writes continue here
@LoopActor final class Switchover {
    private static let tickMs = 5
    private static let eventPollMs: Int = 20
    /// The offer is repeated, because it may get lost, or find the target unable to campaign for a moment.
    private static let offerRetryMs = 250
    private static let sessionsListedMax: Int = 5
    /// Open transactions get this time to end. Then those that can be replayed move to the new master, and idle readers
    /// are ended.
    private static let graceMs = 1000

    private unowned let node: any NodeServices
    private let database: DatabaseSupervisor
    private let target: Member
    private let startedAtMs = EventLoop.nowMs()
    private let timeoutMs: Int
    private var done: AdminHandler.Done?
    private var lastOfferMs: Int?
    /// The open transactions and running writes, as of the last check.
    private var activeWork: [ActiveWork] = []
    /// The work that ends with this master, and whether more may be added to it.
    private var cutWork: [LastingWork]
    private let mayCut: Bool
    /// The events that have begun since the wait for lasting work. It is nil until the scheduler has stopped.
    private var lateEvents: [LastingWork]?
    /// Transactions are stopped only if all can be replayed, because any other might wait for their locks.
    private var holdsReplayable = false

    init(
        _ node: any NodeServices,
        _ database: DatabaseSupervisor,
        to target: Member,
        cutting work: [LastingWork],
        mayCut: Bool,
        done: @escaping AdminHandler.Done
    ) {
        cutWork = work
        self.mayCut = mayCut
        self.node = node
        self.database = database
        self.target = target
        self.done = done
        // Delayed statements time out after `failover.clientWaitMs`. Use half of that here, and leave half for the new
        // master's takeover.
        timeoutMs = max(500, node.context.settings.failover.clientWaitForMasterMs / 2)
    }

    private var elapsedMs: Int { EventLoop.nowMs() - startedAtMs }
    private var graceMs: Int { min(Self.graceMs, timeoutMs / 2) }
    private var hasHandedOver: Bool { lastOfferMs != nil }
    private var isOfferDue: Bool {
        elapsedMs < timeoutMs && lastOfferMs.map { elapsedMs - $0 >= Self.offerRetryMs } ?? true
    }

    func begin() {
        node.context.log.logAndAudit("changing the master", ["to": "\(target.id)@\(target.address)"])
        if node.context.probe.healthProblem == nil {
            database.globals.settle { [self] in watchEvents() }
        } else {
            lateEvents = []
        }
        handOverIfDrained()
    }

    private func watchEvents() {
        LastingWorkWait(node: node).findEvents { [self] events in
            let late: [LastingWork] = events.filter { !cutWork.contains($0) }
            if mayCut, elapsedMs >= graceMs { cutWork += late }
            lateEvents = late.filter { !cutWork.contains($0) }
            guard done != nil, lateEvents != [] else { return }
            node.context.loop.after(milliseconds: Self.eventPollMs) { [self] in watchEvents() }
        }
    }

    private func handOverIfDrained() {
        guard done != nil else { return }
        // An election that has begun cannot be taken back, so it gets more time.
        guard elapsedMs < (hasHandedOver ? timeoutMs * 3 / 2 : timeoutMs) else { return timedOut() }
        if let error = node.roles.current.master?.candidates.applyFailure(of: target.id) {
            return finish(.failure(error))
        }
        // Each client event loop has begun to delay new writes before it answers this request, so no write is missed.
        node.clients.findActiveWork(endingReadersAfterMs: graceMs, holdsReplayable: holdsReplayable) { [self] found in
            guard done != nil else { return }
            activeWork = found
            if elapsedMs >= graceMs, found.allSatisfy(\.isReplayable) { holdsReplayable = true }
            if !hasHandedOver { database.memoryTables.beginDueRound() }
            let isNodeWriting =
                database.memoryTables.isRewriting || database.globals.isBusy || node.definitionMonitor.isWriting
            if isOfferDue, activeWork.isEmpty, lateEvents == [], !isNodeWriting,
                node.roles.current.master?.isFullyCaughtUp(target.id) == true
            {
                lastOfferMs = elapsedMs
                node.elections.handOver(
                    to: target.id,
                    waitedMs: elapsedMs,
                    trouble: node.context.probe.healthProblem?.explanation
                )
            }
            node.context.loop.after(milliseconds: Self.tickMs) { [self] in handOverIfDrained() }
        }
    }

    private func timedOut() {
        if hasHandedOver {
            let advice = "it may still become master, so check .status before you rely on either node"
            return finish(
                .failure(
                    ReplyError(.notReady, "after \(elapsedMs) ms node \(target.id) was not elected yet; \(advice)")
                )
            )
        }
        if let lateEvents, !lateEvents.isEmpty { return finish(.failure(.wouldCut(lateEvents, afterMs: elapsedMs))) }
        // The others are waited for only because of these.
        let fixed: [ActiveWork] = activeWork.filter { !$0.isReplayable }
        let obstacles: [ActiveWork] = fixed.isEmpty ? activeWork : fixed
        let listed: String = obstacles.prefix(Self.sessionsListedMax).map(\.activity.description).joined(
            separator: "; "
        )
        if let trouble = node.context.probe.healthProblem, !activeWork.isEmpty {
            let advice: String = "let failover resume if it is paused, or else stop this node and promote a slave"
            return finish(
                .failure(ReplyError(.notReady, "the master was not changed, because \(trouble.explanation); \(advice)"))
            )
        }
        let reason =
            activeWork.isEmpty
            ? "node \(target.id) did not catch up"
            : """
            \(obstacles.count) transactions or writes stayed open on this master (\(listed)): end them, or KILL their \
            sessions, and try again
            """
        finish(.failure(ReplyError(.notReady, "the master was not changed: after \(elapsedMs) ms \(reason)")))
    }

    func leaderChanged(to leader: NodeID?) {
        guard let leader, hasHandedOver, leader != node.context.id else { return }
        guard leader == target.id else {
            return finish(.failure(ReplyError(.notReady, "node \(leader) became master instead of node \(target.id)")))
        }
        if !cutWork.isEmpty {
            node.context.log.logAndAudit(
                "a switchover has cut running work",
                ["work": LastingWork.describe(cutWork)],
                as: .warning
            )
        }
        finish(.success(.switchedOver(to: leader, target.address, tookMs: elapsedMs, cut: cutWork)))
    }

    private func finish(_ result: Result<AdminResult, ReplyError>) {
        if case .failure(let error) = result {
            node.context.log.warning("the master was not changed", ["why": error.messageText])
        }
        done.take()?(result)
    }
}
