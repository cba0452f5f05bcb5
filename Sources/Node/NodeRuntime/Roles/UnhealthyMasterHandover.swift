import AdminAPI
import ClusterModel
import Consensus
import EventLoop
import LocalDatabase
import Master
import NodeCore
import NodeLogging
import PeerTransport

/// Hands the master role to a healthy slave when the master's database cannot work, and retries until a slave takes
/// over.
///
/// If the disk is full, an ordinary switchover is tried first. If the database does not answer, start or apply the log,
/// the handover is immediate. Writes that only this database has were never acknowledged, and are rolled back as after
/// any failover.
@LoopActor final class UnhealthyMasterHandover {
    private static let retryMs = 2000
    /// The time for which an elected node that may differ from its log waits for a node to hand over to.
    private static let successorWaitMs: Int = 30_000

    private unowned let node: any NodeServices
    private let changes: MasterChanges
    private var lastFailureState: MemberState?
    private var lastAttemptMs: Int?
    private var lastOfferMs: Int?
    private var hasTriedSwitchover = false
    private var hasReportedNoCandidate = false
    private var lacksSuccessorSinceMs: Int?

    init(_ node: any NodeServices, _ changes: MasterChanges) {
        self.node = node
        self.changes = changes
    }

    private var context: NodeContext { node.context }

    private var databaseFailure: (state: MemberState, reason: String)? {
        context.probe.healthProblem.map { ($0.memberState, $0.explanation) }
            ?? node.roles.current.master?.takeover?.cannotServeReason.map { (.applyFailed, $0) }
    }

    /// Call this every half second.
    func handOverIfUnhealthy() {
        acceptCrashDoubtIfIrreplaceable()
        guard let (state, reason) = databaseFailure else {
            handOverIfBehind()
            return resetAfterRecovery()
        }
        if lastFailureState != state {
            context.log.logAndAudit("the database can't do its work", ["why": reason], as: .error)
        }
        lastFailureState = state
        guard let master = node.roles.current.master, context.hasAutomaticFailover, !changes.failoverPause.isPaused,
            !node.roles.isSwitchingOver, lastAttemptMs.map({ EventLoop.nowMs() - $0 >= Self.retryMs }) ?? true
        else { return }
        guard let bestCandidate = master.candidates.best else { return reportNoCandidate() }
        lastAttemptMs = EventLoop.nowMs()
        if state == .diskFull, !hasTriedSwitchover, node.roles.isMaster {
            hasTriedSwitchover = true
            return changes.switchOver(to: bestCandidate.id, .force) { [self] in
                if case .failure = $0 { lastAttemptMs = nil }
            }
        }
        context.log.logAndAudit(
            "handing over to a node whose database works",
            ["to": "\(bestCandidate.id)@\(bestCandidate.address)", "why": reason],
            as: .warning
        )
        node.elections.handOver(to: bestCandidate.id, waitedMs: context.probe.unansweredPingMs, trouble: reason)
    }

    /// The doubt concerns only statements that were never answered, so it does not justify a cluster without a master.
    private func acceptCrashDoubtIfIrreplaceable() {
        guard let master = node.roles.current.master, let takeover = master.takeover, takeover.waitsForCrashDoubt else {
            return lacksSuccessorSinceMs = nil
        }
        let nowMs: Int = EventLoop.nowMs()
        lacksSuccessorSinceMs = master.candidates.best == nil ? lacksSuccessorSinceMs ?? nowMs : nil
        let waitedMs: Int = nowMs - (lacksSuccessorSinceMs ?? nowMs)
        if !context.hasAutomaticFailover || changes.failoverPause.isPaused || waitedMs >= Self.successorWaitMs {
            takeover.acceptCrashDoubt()
        }
    }

    /// Among nodes with the same log, the one that has applied it serves soonest. A node that an operator has chosen
    /// stays.
    private func handOverIfBehind() {
        guard let successor = node.roles.current.master?.fasterSuccessor, context.hasAutomaticFailover,
            !changes.failoverPause.isPaused, node.roles.promotion == nil,
            lastOfferMs.map({ EventLoop.nowMs() - $0 >= Self.retryMs }) ?? true
        else { return }
        lastOfferMs = EventLoop.nowMs()
        let reason = "it was still applying the log"
        context.log.logAndAudit(
            "handing over to a node that has applied the log",
            ["to": "\(successor.id)@\(successor.address)"]
        )
        let heardMs = node.elections.formerLeaderHeardMs
        node.elections.handOver(
            to: successor.id,
            waitedMs: heardMs == 0 ? 0 : EventLoop.nowMs() - heardMs,
            trouble: reason
        )
    }

    private func reportNoCandidate() {
        guard !hasReportedNoCandidate else { return }
        hasReportedNoCandidate = true
        context.log.warning(
            "this master can't hand over",
            ["why": "no up-to-date slave has a working database; .nodes shows their states"]
        )
    }

    private func resetAfterRecovery() {
        if lastFailureState != nil { context.log.logAndAudit("the database does its work again") }
        changes.failoverPause.databaseRecovered()
        lastFailureState = nil
        lastAttemptMs = nil
        hasTriedSwitchover = false
        hasReportedNoCandidate = false
    }
}
