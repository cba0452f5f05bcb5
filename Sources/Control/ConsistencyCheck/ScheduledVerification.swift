package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
import SchemaCatalog
import TableChecksums

/// Runs the verifications that `VerifyPlanner` asks for while this node is master, and keeps the `VerifyRecord`.
@LoopActor package final class ScheduledVerification {
    /// Every node syncs the record when it changes, so the progress is stored only this often.
    private static let progressIntervalMs: Int = 60_000

    private let context: NodeContext
    private let verifier: Verifier
    private var planner: VerifyPlanner = VerifyPlanner()
    private var progressStoredAtMs: Int = 0
    private var pendingRows: PendingRowComparisons = PendingRowComparisons()
    private var changeCursor: DefinitionCursor?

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
    /// - Parameter profiles: the profiles of the connected slaves, or nil unless this node is a master that accepts
    ///   writes.
    package func tick(slaves profiles: [NodeID: NodeProfile]?) {
        let nowMs: Int = EventLoop.nowMs()
        let unixMs: Int = Int(WallClock.unixTimeMs())
        let intervalMs: Int? = context.settings.verify.intervalMs
        if case .scheduled? = verifier.currentRun?.selection, intervalMs == nil { verifier.endBackgroundWork() }
        collectRewrittenTables()
        guard let profiles else {
            if verifier.currentRun?.selection.isBackground == true { verifier.endBackgroundWork() }
            return planner = VerifyPlanner()
        }
        verifier.changeRecord { $0.ticked(nowMs: unixMs) }
        if let run = verifier.currentRun, nowMs - progressStoredAtMs >= Self.progressIntervalMs {
            storeProgress(of: run)
        }
        guard !verifier.isBusyForOperator else { return }
        let replicating: Set<NodeID> = Set(verifier.delegate.nodes().filter(\.state.isReplicating).map(\.id))
        let slaves: [NodeID: Int] = profiles.filter { replicating.contains($0.key) }.mapValues { $0.snapshotCount ?? 0 }
        let suspected: KnownDifferences = suspectedDifferences(profiles)
        let isDue: Bool? = intervalMs.map {
            verifier.record.resumesAt != nil || unixMs >= verifier.record.dueAtMs(intervalMs: $0)
        }
        var next: VerifyPlanner = planner
        let rewritten: Set<TableName> = pendingRows.dueTables(replicating: Set(slaves.keys), nowMs: nowMs)
        guard
            let work = next.ticked(
                slaves: slaves,
                hasDifferences: !suspected.isEmpty,
                hasPendingTables: !rewritten.isEmpty,
                isDue: isDue,
                nowMs: nowMs
            )
        else { return planner = next }
        // Ending an interrupted run changes the planner, so the plan is adopted afterwards.
        verifier.endBackgroundWork()
        planner = next
        progressStoredAtMs = nowMs
        guard work == .recheck else { return begin(.scheduled(from: verifier.record.resumesAt)) }
        verifier.storeDifferences(verifier.knownDifferences.union(suspected, of: memberIDs))
        pendingRows.began(rewritten)
        begin(.recheck(suspected.tables.union(rewritten)))
    }

    private var memberIDs: Set<NodeID> { Set(context.membership.memberSet.members.map(\.id)) }

    /// Only a master records such DDL, from its log.
    private func collectRewrittenTables() {
        let schema: SharedSchema = context.database.schema.shared
        let slaves: Set<NodeID> = Set(context.membership.memberSet.members.filter { $0.kind != .witness }.map(\.id))
            .subtracting([context.id])
        let run: UInt32 = schema.definitionChanges.cursor.run
        if changeCursor?.run != run { changeCursor = DefinitionCursor(run: run, number: 0) }
        while changeCursor != schema.definitionChanges.cursor {
            let (scopes, next): ([DefinitionScope], DefinitionCursor) = schema.definitionChanges.changes(
                after: changeCursor
            )
            changeCursor = next
            for scope in scopes where scope.isOfRows {
                guard let database = scope.database, let name = scope.name else { continue }
                let table: ObjectName = ObjectName(database: database, name: name)
                guard scope.kind == .rows || schema.objects(with: .versioned).contains(where: { $0.name == table })
                else { continue }
                pendingRows.add(TableName(database: database, table: name), slaves: slaves)
            }
        }
    }

    /// A slave may know of a difference that this master has missed, or may have missed that it was repaired.
    private func suspectedDifferences(_ profiles: [NodeID: NodeProfile]) -> KnownDifferences {
        let reported: [KnownDifferences] = profiles.values.compactMap {
            $0.verification.flatMap(KnownDifferences.init(text:))
        }
        return (reported + [verifier.knownDifferences]).reduce(KnownDifferences()) {
            $0.union($1.ofTables, of: memberIDs)
        }
    }

    private func begin(_ selection: VerifySelection) {
        weak var run: VerifyRun?
        run = verifier.startRun(selection) { [self] outcome in
            let hasSlaves: Bool = outcome.lines.contains { $0.name != nil }
            // A run that broke off continues later. One in which no slave could take part is recorded as incomplete.
            let isFinished: Bool = outcome.error == nil && (run?.progress == nil || !hasSlaves)
            planner.ended(isFinished: isFinished, nowMs: EventLoop.nowMs())
            guard case .scheduled(let first) = selection else {
                let missing: [NodeID] = outcome.lines.filter { $0.name == nil }.map(\.node)
                return isFinished ? pendingRows.finished(missing: Set(missing), nowMs: EventLoop.nowMs()) : ()
            }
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
