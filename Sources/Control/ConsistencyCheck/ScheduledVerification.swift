package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
import TableChecksums

/// Runs the verifications that `VerifyPlanner` asks for while this node is master, and keeps the `VerifyRecord`.
@LoopActor package final class ScheduledVerification {
    /// Every node syncs the record when it changes, so the progress is stored only this often.
    private static let progressIntervalMs: Int = 60_000

    private let context: NodeContext
    private let verifier: Verifier
    private var planner: VerifyPlanner = VerifyPlanner()
    private var progressStoredAtMs: Int = 0

    package init(_ context: NodeContext, _ verifier: Verifier) {
        self.context = context
        self.verifier = verifier
        verifier.onBackgroundRunCancelled = { [unowned self] run in
            storeProgress(of: run)
            planner.ended(isFinished: false, nowMs: EventLoop.nowMs())
        }
    }

    /// Call this once a second.
    ///
    /// - Parameter profiles: the profiles of the connected slaves, or nil unless this node is a master that accepts writes.
    package func tick(slaves profiles: [NodeID: NodeProfile]?) {
        let nowMs: Int = EventLoop.nowMs()
        let unixMs: Int = Int(WallClock.unixTimeMs())
        let intervalMs: Int? = context.settings.verify.intervalMs
        if case .scheduled? = verifier.currentRun?.selection, intervalMs == nil { verifier.endBackgroundWork() }
        guard let profiles else {
            if verifier.currentRun?.selection.isBackground == true { verifier.endBackgroundWork() }
            return planner = VerifyPlanner()
        }
        verifier.changeRecord { $0.ticked(nowMs: unixMs) }
        if let run = verifier.currentRun, nowMs - progressStoredAtMs >= Self.progressIntervalMs { storeProgress(of: run) }
        guard !verifier.isBusyForOperator else { return }
        let replicating: Set<NodeID> = Set(verifier.delegate.nodes().filter(\.state.isReplicating).map(\.id))
        let slaves: [NodeID: Int] = profiles.filter { replicating.contains($0.key) }.mapValues { $0.snapshotCount ?? 0 }
        let suspected: KnownDifferences = suspectedDifferences(profiles)
        let isDue: Bool? = intervalMs.map { verifier.record.resumesAt != nil || unixMs >= verifier.record.dueAtMs(intervalMs: $0) }
        var next: VerifyPlanner = planner
        guard let work = next.ticked(slaves: slaves, hasDifferences: !suspected.isEmpty, isDue: isDue, nowMs: nowMs) else { return planner = next }
        // Ending an interrupted run changes the planner, so the plan is adopted afterwards.
        verifier.endBackgroundWork()
        planner = next
        progressStoredAtMs = nowMs
        if work == .recheck { verifier.storeDifferences(suspected) }
        begin(work == .recheck ? .recheck(suspected.tables) : .scheduled(from: verifier.record.resumesAt))
    }

    /// A slave may know of a difference that this master has missed, or may have missed that it was repaired.
    private func suspectedDifferences(_ profiles: [NodeID: NodeProfile]) -> KnownDifferences {
        let members: Set<NodeID> = Set(context.membership.memberSet.members.map(\.id))
        let reported: [KnownDifferences] = profiles.values.compactMap { $0.verification.flatMap(KnownDifferences.init(text:)) }
        return (reported + [verifier.knownDifferences]).reduce(KnownDifferences()) { $0.union($1, of: members) }
    }

    private func begin(_ selection: VerifySelection) {
        weak var run: VerifyRun?
        run = verifier.startRun(selection) { [self] outcome in
            let hasSlaves: Bool = outcome.lines.contains { $0.name != nil }
            // A run that broke off continues later. One in which no slave could take part is recorded as incomplete.
            let isFinished: Bool = outcome.error == nil && (run?.progress == nil || !hasSlaves)
            planner.ended(isFinished: isFinished, nowMs: EventLoop.nowMs())
            guard case .scheduled(let first) = selection else { return }
            guard isFinished else { return run.map(storeProgress) ?? () }
            let summary: String = outcome.summary + (first.map { ", after resuming at \($0)" } ?? "")
            verifier.recordResult(summary, isComplete: outcome.lineCount(.unverified) == 0 && !verifier.record.hasGaps)
        }
    }

    private func storeProgress(of run: VerifyRun) {
        guard case .scheduled = run.selection, let (next, hasGaps) = run.progress else { return }
        progressStoredAtMs = EventLoop.nowMs()
        verifier.changeRecord { $0.progressed(to: next, hasGaps: hasGaps) }
    }
}
