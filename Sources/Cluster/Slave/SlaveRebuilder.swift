package import AdminAPI
package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeConfig
import NodeCore
import NodeLogging
package import Replication
import ReplicationLog
package import Snapshots

/// Rebuilds a slave from a snapshot, either to get past a transaction that its database cannot apply or at an operator's request.
@LoopActor package final class SlaveRebuilder {
    private unowned let slave: SlaveRole
    private var rule: RebuildPolicy {
        get { slave.replica.rebuildRule }
        set { slave.replica.rebuildRule = newValue }
    }
    private var hasReportedExhaustion = false

    package init(_ slave: SlaveRole) { self.slave = slave }

    private var context: NodeContext { slave.context }
    private var snapshot: SlaveSnapshot { slave.snapshot }

    /// Handles the result of an applier check. `trouble` is nil if the database is applying.
    package func looked(_ trouble: ApplyFailure?) {
        guard let trouble, trouble.isLasting else {
            if trouble == nil { snapshot.cancelAutomaticRebuild() }
            return
        }
        guard !snapshot.isUnderWay else { return }
        switch rule.verdict(trouble, nowMs: EventLoop.nowMs()) {
        case .rebuild:
            let rebuild = SlaveSnapshot.Rebuild(floor: floor(past: trouble.after), after: trouble.after)
            if snapshot.begin(rebuild, why: trouble.description) { hasReportedExhaustion = false }
        case .wait: return
        case .spent:
            guard !hasReportedExhaustion else { return }
            hasReportedExhaustion = true
            context.log.record("a rebuild did not help this slave's database", ["why": trouble.description, "do": Self.retryAdvice], as: .error)
        }
    }

    package func ended(_ rebuild: SlaveSnapshot.Rebuild, isInUse: Bool) {
        guard let after = rebuild.after else { return }
        rule.rebuilt(after: after, isInUse: isInUse, nowMs: EventLoop.nowMs())
        guard isInUse else { return }
        context.log.notice(
            "this slave was rebuilt, since its database could not apply a transaction", ["after": "\(after)", "rebuilds": "\(rule.rebuilds)"])
    }

    /// Returns the lowest usable snapshot position: past `applied`, and not before the start of the journal.
    private func floor(past applied: Position) -> Position {
        let sequence = max(applied.sequence + 1, slave.journal.index.first?.sequence ?? 0)
        return Position(GTID(domain: 0, server: applied.gtid?.server ?? WriterID.idle(context.id), sequence: sequence))
    }

    // MARK: Database start failures

    package func databaseFailed(_ why: String) {
        slave.replica.databaseFailure = why
        context.log.error(
            "this slave's database does not start; the node votes and keeps the log without it", ["why": why, "do": Self.startOrRebuild])
    }

    /// The reason the database does not start, with advice for the operator. Nil if the database is running or restarting.
    var databaseFailureMessage: String? {
        slave.replica.databaseFailure.map {
            "database does not start: \($0.replacing("\n", with: " "))\n\(Self.startOrRebuild)".replacing("\n", with: "; ")
        }
    }

    private static let startOrRebuild =
        "fix the error in its log and restart the node, or run .rebuild on this node to replace the database with a copy of another node's"

    // MARK: Operator requests

    /// Starts a rebuild regardless of the database's contents and of whether it is running.
    package func order(_ why: String = "requested by an operator") throws(ReplyError) {
        if let explanation = snapshot.explanation {
            throw ReplyError(.notReady, "this slave is already taking a snapshot: \(explanation); .status shows the progress")
        }
        guard slave.link.lastHeartbeat?.nodes.contains(where: { $0.role == .master && $0.id != context.id }) ?? false else {
            throw ReplyError(
                .masterUnreachable,
                "this slave has not heard from its master at \(slave.host.masterDescription) yet, so it can't choose a donor; "
                    + "bring the master back, then try again"
            )
        }
        context.log.record("a rebuild of this slave begins", ["why": why])
        rule.forget()
        hasReportedExhaustion = false
        snapshot.insist()
        if context.directory.state.unsettled != nil {
            slave.diverged(why)
        } else {
            let applied = slave.replica.isReconciled ? context.applied.value : .start
            let floor = slave.journal.index.first.map { max($0, applied) } ?? applied
            _ = snapshot.begin(SlaveSnapshot.Rebuild(floor: floor, after: nil), why: why)
        }

    }

    // MARK: Status

    private static let retryAdvice = "run .rebuild on this node to try another copy (Docs/Troubleshooting.md, \"apply-failed\")"

    package var statusFields: [StatusField] { [StatusField("rebuilds", rule.rebuilds)] }

    /// Returns a sentence that says what the node is doing about the failure, or what the operator should do.
    func remedy(_ trouble: ApplyFailure) -> String {
        guard trouble.isLasting else {
            let isShort = ApplyErrorKind(error: trouble.error, explanation: trouble.explanation) == .resources
            return isShort ? "It is tried again every 2 s: free disk space, memory or file descriptors." : "It is tried again every 2 s."
        }
        if let explanation = snapshot.explanation { return "It is being rebuilt from a copy of another node: \(explanation)." }
        switch rule.verdict(trouble, nowMs: EventLoop.nowMs()) {
        case .spent: return "A rebuild did not help\(snapshot.trouble.map { " (\($0))" } ?? ""): \(Self.retryAdvice)."
        case .wait(let milliseconds):
            return
                "It was rebuilt a short while ago for an earlier failure, and will be rebuilt again in \(milliseconds / 1000 + 1) s; "
                + ".rebuild on this node does it now."
        case .rebuild:
            guard let why = snapshot.trouble else { return "It is rebuilt from a copy of another node." }
            return "It can't be rebuilt now (\(why)) and tries again; once that is fixed, .rebuild on this node does it at once."
        }
    }
}
