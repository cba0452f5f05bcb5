import BinlogFormat
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import LocalDatabase
import NodeConfig
import NodeCore
import NodeLogging
import ReplicationLog
import SlaveMachine
import SystemIO

/// Keeps ordinary transactions out of a slave's binlog while nothing reads it, and starts a complete binlog when
/// something does.
///
///     complete ──unused──► partial ──needed──► draining ──applied──► restarting ──► complete
@LoopActor final class SlaveBinlog {
    typealias Completion = @LoopActor (StepResult) -> Void

    private static let drainTimeoutMs: Int = 3000
    private static let drainCheckMs: Int = 5

    /// Whether a bulk change is being tried, or applied with a temporary index.
    var isApplyingBulkChange: @LoopActor () -> Bool = { false }
    var onForeignWrite: @LoopActor (String) -> Void = { _ in }

    private let context: NodeContext
    private let scope: RoleScope
    private let journal: Journal
    private let window: ApplyWindow
    private let applier: Applier
    private var waiters: [Completion] = []

    init(_ context: NodeContext, _ scope: RoleScope, _ journal: Journal, _ window: ApplyWindow, _ applier: Applier) {
        self.context = context
        self.scope = scope
        self.journal = journal
        self.window = window
        self.applier = applier
    }

    var isPartial: Bool { context.directory.state.hasPartialBinlog }

    /// Parallel workers cannot switch logging, and an external server's binlog belongs to its operator.
    private var mayOmit: Bool { context.database.isPrivate && !context.settings.database.appliesInParallel }

    /// Call this while the replica threads are stopped, before they start for the first time.
    func prepare(at applied: Position, _ done: @escaping Completion) {
        window.options.controlsLogging = mayOmit
        window.options.omitsBinlog = isPartial && mayOmit
        guard isPartial, !mayOmit else { return done(.succeeded) }
        restart(at: applied, done)
    }

    /// Call this periodically while the database applies the journal.
    func omitIfUnused() {
        guard !isPartial, mayOmit, waiters.isEmpty, !applier.isBeingCopied,
            EventLoop.nowMs() >= context.replicationLog.binlogNeededUntilMs
        else {
            return
        }
        do throws(SystemError) { try context.directory.store(hasPartialBinlog: true) } catch { return }
        window.options.omitsBinlog = true
        context.log.info("the database's binlog is unused, so transactions are applied without it")
    }

    /// Calls `done` once the binlog has every transaction from now on, and no bulk change is in progress.
    func complete(_ done: @escaping Completion) {
        if !isPartial, !isApplyingBulkChange(), waiters.isEmpty { return done(.succeeded) }
        waiters.append(done)
        guard waiters.count == 1 else { return }
        let sequence = window.lastSendableSequence
        window.hold(at: sequence, by: .binlogRestart)
        awaitDrained(sequence, deadlineMs: EventLoop.nowMs() + Self.drainTimeoutMs)
    }

    private func awaitDrained(_ sequence: UInt64, deadlineMs: Int) {
        guard applier.state != .stopped, !scope.hasEnded else { return failWaiters() }
        let isDrained = !isPartial || applier.state != .running || context.appliedPosition.value.sequence >= sequence
        if isDrained, !isApplyingBulkChange() { return isPartial ? stopAndRestart() : finish(.succeeded) }
        guard EventLoop.nowMs() < deadlineMs else {
            return finish(.failure("its database is busy with a long transaction, or waits for a lock"))
        }
        scope.after(milliseconds: Self.drainCheckMs) { [self] in awaitDrained(sequence, deadlineMs: deadlineMs) }
    }

    /// Call this when the scope has ended, because no timer answers the waiters any more.
    func failWaiters() { finish(.failure("its database is not applying the log")) }

    private func stopAndRestart() {
        applier.suspend { [self] result in
            guard case .success = result else { return resumeAndFinish(result) }
            restartAtAppliedPosition(resumeAndFinish)
        }
    }

    private func resumeAndFinish(_ result: StepResult) {
        // The threads must run before a backup tool stops them, which would otherwise race with their start.
        applier.resume { [self] in finish(result) }
    }

    /// Replaces the partial binlog of a database whose replica threads are stopped.
    func restartAtAppliedPosition(_ done: @escaping Completion) {
        applier.readPositions(own: [context.id, .unassigned]) { [self] result in
            switch result {
            case .failure(let error): done(.failure("\(error)"))
            case .success(let positions) where positions.hasOwnTail:
                // The new binlog would hide this write.
                let reason = "a client wrote directly to this slave's database"
                onForeignWrite(reason)
                done(.failure(StepFailure(reason)))
            case .success(let positions): restart(at: positions.slave, done)
            }
        }
    }

    private func restart(at applied: Position, _ done: @escaping Completion) {
        var history = journal.history
        history.truncate(to: applied)
        if history.end != applied { history = LogHistory(state: applied.gtid.map { [$0] } ?? []) }
        context.replicationLog.restartBinlog(after: history) { [self] result in
            window.options.omitsBinlog = isPartial && mayOmit
            if case .success = result {
                context.log.info("the database's binlog is complete from here on", ["after": "\(applied)"])
            }
            done(result)
        }
    }

    private func finish(_ result: StepResult) {
        let all = waiters
        waiters = []
        for done in all { done(result) }
        if waiters.isEmpty { window.hold(at: nil, by: .binlogRestart) }
    }
}
