package import AdminAPI
package import ClusterModel
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeCore
import NodeLogging
package import Replication
import ReplicationLog
package import SlaveMachine
import Snapshots

/// Rebuilds a slave from a snapshot, either to get past a transaction that its database cannot apply or at an
/// operator's request.
@LoopActor package final class SlaveRebuilder {
    private unowned let slave: SlaveRole
    private var policy: RebuildPolicy {
        get { slave.replica.rebuildPolicy }
        set { slave.replica.rebuildPolicy = newValue }
    }
    private var hasLoggedFutileRebuild = false

    package init(_ slave: SlaveRole) { self.slave = slave }

    private var context: NodeContext { slave.context }
    private var snapshot: SlaveSnapshot { slave.snapshot }

    /// Handles the result of an applier check. `trouble` is nil if the database is applying.
    package func handleApplierCheck(_ trouble: ApplyFailure?) {
        guard let trouble, trouble.isPermanent else {
            if trouble == nil { snapshot.applyFailureCleared() }
            return
        }
        guard !snapshot.isInProgress else { return }
        switch policy.decide(trouble, nowMs: EventLoop.nowMs()) {
        case .rebuild:
            let rebuild = SnapshotMachine.Rebuild(
                floor: lowestSnapshotPosition(past: trouble.lastApplied),
                after: trouble.lastApplied
            )
            if snapshot.begin(rebuild, reason: trouble.description) { hasLoggedFutileRebuild = false }
        case .wait: return
        case .alreadyTried:
            guard !hasLoggedFutileRebuild else { return }
            hasLoggedFutileRebuild = true
            context.log.logAndAudit(
                "a rebuild did not help this slave's database",
                ["why": trouble.description, "do": Self.retryAdvice],
                as: .error
            )
        }
    }

    package func rebuildEnded(_ rebuild: SnapshotMachine.Rebuild, isInUse: Bool) {
        guard let after = rebuild.after else { return }
        policy.recordRebuild(after: after, isInUse: isInUse, nowMs: EventLoop.nowMs())
        guard isInUse else { return }
        context.log.notice(
            "this slave was rebuilt, since its database could not apply a transaction",
            ["after": "\(after)", "rebuilds": "\(policy.rebuildCount)"]
        )
    }

    /// Returns the lowest usable snapshot position: past `applied`, and not before the start of the journal.
    private func lowestSnapshotPosition(past applied: Position) -> Position {
        let sequence = max(applied.sequence + 1, slave.journal.index.startsAfter?.sequence ?? 0)
        return Position(
            GTID(
                domain: 0,
                server: applied.gtid?.serverID ?? WriterID.nonMasterServerID(context.id),
                sequence: sequence
            )
        )
    }

    // MARK: Database start failures

    package func databaseFailed(_ why: String) {
        slave.replica.databaseStartFailure = why
        context.log.error(
            "this slave's database does not start; the node votes and keeps the log without it",
            ["why": why, "do": Self.startFailureAdvice]
        )
    }

    /// The reason the database does not start, with advice for the operator. Nil if the database is running or
    /// restarting.
    var databaseFailureMessage: String? {
        slave.replica.databaseStartFailure.map {
            "database does not start: \($0.replacing("\n", with: " "))\n\(Self.startFailureAdvice)".replacing(
                "\n",
                with: "; "
            )
        }
    }

    private static let startFailureAdvice =
        """
        fix the error in its log and restart the node, or run .rebuild on this node to replace the database with a \
        copy of another node's
        """

    // MARK: Operator requests

    /// Starts a rebuild regardless of the database's contents and of whether it is running.
    package func forceRebuild(_ why: String = "requested by an operator", isAutomatic: Bool = false) throws(ReplyError)
    {
        if !isAutomatic, snapshot.machine.rebuildRequest == .waiting { return snapshot.skipQueue() }
        if let explanation = snapshot.progressDescription {
            throw ReplyError(
                .notReady,
                "this slave is already taking a snapshot: \(explanation); .status shows the progress"
            )
        }
        guard slave.link.lastHeartbeat?.nodes.contains(where: { $0.role == .master && $0.id != context.id }) ?? false
        else {
            throw ReplyError(
                .masterUnreachable,
                """
                this slave has not heard from its master at \(slave.delegate.masterDescription) yet, so it can't \
                choose a donor; bring the master back, then try again
                """
            )
        }
        context.log.logAndAudit("a rebuild of this slave begins", ["why": why])
        policy.forgetAttempts()
        hasLoggedFutileRebuild = false
        snapshot.clearRetryDelay()
        if !isAutomatic { snapshot.skipQueue() }
        let isForked: Bool =
            if case .gone(let reason) = slave.link.state { MissingLog(reason: reason).cause == .forked } else { false }
        if isForked { slave.replica.journalForked() }
        if context.directory.state.inDoubtWritesEnd != nil || isForked {
            slave.databaseDiverged(why)
        } else {
            let applied = slave.replica.isReconciled ? context.appliedPosition.value : .start
            let floor = slave.journal.index.startsAfter.map { max($0, applied) } ?? applied
            _ = snapshot.begin(SnapshotMachine.Rebuild(floor: floor, after: nil), reason: why)
        }

    }

    // MARK: Status

    private static let retryAdvice =
        "run .rebuild on this node to try another copy (Docs/Troubleshooting.md, \"apply-failed\")"

    package var statusFields: [StatusField] { [StatusField("rebuilds", policy.rebuildCount)] }

    /// Returns a sentence that says what the node is doing about the failure, or what the operator should do.
    func remedyMessage(_ trouble: ApplyFailure) -> String {
        guard trouble.isPermanent else {
            let isShort =
                ApplyErrorKind(error: trouble.errorNumber, explanation: trouble.explanation) == .outOfResources
            return isShort
                ? "It is tried again every 2 s: free disk space, memory or file descriptors."
                : "It is tried again every 2 s."
        }
        if let explanation = snapshot.progressDescription {
            return "It is being rebuilt from a copy of another node: \(explanation)."
        }
        switch policy.decide(trouble, nowMs: EventLoop.nowMs()) {
        case .alreadyTried:
            return "A rebuild did not help\(snapshot.failureReason.map { " (\($0))" } ?? ""): \(Self.retryAdvice)."
        case .wait(let milliseconds):
            return
                """
                It was rebuilt a short while ago for an earlier failure, and will be rebuilt again in \
                \(milliseconds / 1000 + 1) s; .rebuild on this node does it now.
                """
        case .rebuild:
            guard let why = snapshot.failureReason else { return "It is rebuilt from a copy of another node." }
            return
                """
                It can't be rebuilt now (\(why)) and tries again; once that is fixed, .rebuild on this node does it at \
                once.
                """
        }
    }
}
