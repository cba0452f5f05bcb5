import ClusterModel
import Consensus
package import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
package import Replication
package import Snapshots
package import TextProtocol

/// A slave's way past what its database can't apply: a copy of a node that has applied it; and an operator's, who insists on a copy.
@LoopActor package final class Rebuilding {
    private unowned let slave: SlaveRole
    private var rule: RebuildRule {
        get { slave.replica.rebuildRule }
        set { slave.replica.rebuildRule = newValue }
    }
    private var hasSaidSpent = false

    package init(_ slave: SlaveRole) { self.slave = slave }

    private var context: NodeContext { slave.context }
    private var snapshot: SlaveSnapshot { slave.snapshot }

    /// The database was looked at: why it does not apply; nil: it does.
    package func looked(_ trouble: ApplyTrouble?) {
        guard let trouble, trouble.isLasting else {
            if trouble == nil { snapshot.isNeededNoMore() }
            return
        }
        guard !snapshot.isUnderWay else { return }
        switch rule.verdict(trouble, nowMs: EventLoop.nowMs()) {
        case .rebuild:
            let rebuild = SlaveSnapshot.Rebuild(floor: floor(past: trouble.after), after: trouble.after)
            if snapshot.begin(rebuild, why: trouble.description) { hasSaidSpent = false }
        case .wait: return
        case .spent:
            guard !hasSaidSpent else { return }
            hasSaidSpent = true
            context.log.record("a rebuild did not help this slave's database", ["why": trouble.description, "do": Self.wayOut], as: .error)
        }
    }

    package func ended(_ rebuild: SlaveSnapshot.Rebuild, isInUse: Bool) {
        guard let after = rebuild.after else { return }
        rule.rebuilt(after: after, isInUse: isInUse, nowMs: EventLoop.nowMs())
        guard isInUse else { return }
        context.log.notice(
            "this slave was rebuilt, since its database could not apply a transaction", ["after": "\(after)", "rebuilds": "\(rule.rebuilds)"])
    }

    /// A copy must have got past `applied`, and the journal must go on from it.
    private func floor(past applied: Position) -> Position {
        let sequence = max(applied.sequence + 1, slave.journal.index.first?.sequence ?? 0)
        return Position(GTID(domain: 0, server: applied.gtid?.server ?? WriterID.idle(context.id), sequence: sequence))
    }

    // MARK: A database that does not start

    package func databaseFailed(_ why: String) {
        slave.replica.databaseFailure = why
        context.log.error(
            "this slave's database does not start; the node votes and keeps the log without it", ["why": why, "do": Self.startOrRebuild])
    }

    /// Why there is no database, and what to do; nil: there is one, or it is started again.
    var databaseWords: String? {
        slave.replica.databaseFailure.map {
            "database does not start: \($0.replacing("\n", with: " "))\n\(Self.startOrRebuild)".replacing("\n", with: "; ")
        }
    }

    private static let startOrRebuild =
        "mend what its log says and restart the node, or say .rebuild on this node to replace the database by a copy of another node's"

    // MARK: An operator

    /// Begins a copy, whatever the database has and whether or not it runs.
    package func order(_ why: String = "an operator insists") throws(ReplyError) -> [ReplyField] {
        if let words = snapshot.words { throw ReplyError(.notReady, "this slave takes a snapshot already: \(words); .status tells how far it is") }
        guard slave.link.lastHeartbeat?.nodes.contains(where: { $0.role == .master && $0.id != context.id }) ?? false else {
            throw ReplyError(
                .masterUnreachable,
                "this slave has not heard of its master at \(slave.host.masterWords) yet, which must tell who has what; bring the master back, then say it again"
            )
        }
        context.log.record("a rebuild of this slave begins", ["why": why])
        rule.forget()
        hasSaidSpent = false
        snapshot.insist()
        if context.directory.state.unsettled != nil {
            slave.diverged(why)
        } else {
            let applied = slave.replica.isReconciled ? context.applied.value : .start
            let floor = slave.journal.index.first.map { max($0, applied) } ?? applied
            _ = snapshot.begin(SlaveSnapshot.Rebuild(floor: floor, after: nil), why: why)
        }
        return [.text("rebuild", "begun"), .text("from", context.applied.value.description)]
    }

    // MARK: Telling

    private static let wayOut = "say .rebuild on this node to have it try another copy (Docs/Operations.md, \"apply-failed\")"

    package var statusRows: [[String?]] { [["rebuilds", "\(rule.rebuilds)"]] }

    /// What is done about it, or is to be done: a sentence.
    func remedy(_ trouble: ApplyTrouble) -> String {
        guard trouble.isLasting else {
            let isShort = ApplyErrorKind(error: trouble.error, words: trouble.words) == .resources
            return isShort ? "It is tried again every 2 s: make room." : "It is tried again every 2 s."
        }
        if let words = snapshot.words { return "It is being rebuilt from a copy of another node: \(words)." }
        switch rule.verdict(trouble, nowMs: EventLoop.nowMs()) {
        case .spent: return "A rebuild did not help\(snapshot.trouble.map { " (\($0))" } ?? ""): \(Self.wayOut)."
        case .wait(let milliseconds):
            return
                "It was rebuilt a short while ago for an earlier one, and will be again in \(milliseconds / 1000 + 1) s; .rebuild on this node does it now."
        case .rebuild:
            guard let why = snapshot.trouble else { return "It is rebuilt from a copy of another node." }
            return "It can't be rebuilt now (\(why)) and tries again; once that is mended, .rebuild on this node does it at once."
        }
    }
}
