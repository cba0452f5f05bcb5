package import AdminAPI
import ClusterModel
package import Consensus
import DataDirectory
package import EventLoop
import NodeCore
package import NodeLogging
import Replication
import ReplicationLog
import Snapshots

/// Detects that the disk has lost log data which this node once acknowledged. Until the link has fetched that data
/// again, the node cannot be elected, and it votes as if it still had the whole log.
@LoopActor package final class LogLossMonitor {
    private unowned let slave: SlaveRole
    private var tailRecovery = LostTailRecovery()
    /// A node that gave way after a split has dropped entries that it acknowledged, so it recovers in the same way.
    private var splitRecovery = LostTailRecovery()
    private var isLossLogged = false
    private var isLoweringAcknowledged = false

    package init(_ slave: SlaveRole) { self.slave = slave }

    private var context: NodeContext { slave.context }
    private var journal: Journal { slave.journal }
    private var replica: Replica { slave.replica }

    /// The highest position that this node has acknowledged. In elections it replaces the end of the log if it is
    /// later.
    package var acknowledgedLogEnd: LogEnd { journal.acknowledgedLimit.logEnd }

    /// Whether acknowledged data is missing. False while the end of the log is still unknown.
    package var lacksAcknowledgedData: Bool { replica.isLogEndKnown && LogEnd(replica.logEnd) < acknowledgedLogEnd }

    package func linkEnded() {
        tailRecovery.linkEnded()
        splitRecovery.linkEnded()
    }

    private func checkRecoveryFromSplit() {
        guard context.directory.state.yieldedToRival, case .receiving = slave.link.state, slave.link.hasHeartbeatOnLink,
            let heartbeat = slave.link.lastHeartbeat, !slave.snapshot.hasDiverged,
            splitRecovery.hasRecovered(
                leaderEnd: heartbeat.position,
                epoch: slave.link.epoch,
                durable: journal.durablePosition
            )
        else { return }
        slave.delegate.caughtUpWithLeader()
    }

    /// Re-evaluates the log after a heartbeat, or after progress in the journal or the database.
    package func checkForLoss() {
        checkRecoveryFromSplit()
        guard lacksAcknowledgedData else { return logRecoveryIfNeeded() }
        if !isLossLogged, replica.isReconciled || replica.isAwaitingInDoubtOutcome {
            isLossLogged = true
            context.log.error(
                """
                this node's log ends before what it once acknowledged; it can't be elected until it has fetched the \
                missing part
                """,
                [
                    "has": "\(replica.logEnd)", "acknowledged": acknowledgedDescription,
                    "found": damageDescription ?? "nothing wrong with the files that are there",
                ]
            )
        }
        guard case .receiving = slave.link.state, slave.link.hasHeartbeatOnLink,
            let heartbeat = slave.link.lastHeartbeat, !isLoweringAcknowledged
        else { return }
        if tailRecovery.hasRecovered(
            leaderEnd: heartbeat.position,
            epoch: slave.link.epoch,
            durable: journal.durablePosition
        ) {
            lowerAcknowledgedPosition()
        }
    }

    /// Lowers the stored acknowledged position to the journal's end. The leader has nothing later, so the lost part is
    /// not in the cluster's log.
    private func lowerAcknowledgedPosition() {
        isLoweringAcknowledged = true
        journal.acknowledgedLimit(only: journal.durablePosition) { [weak self] problem in
            guard let self else { return }
            self.isLoweringAcknowledged = false
            if let problem {
                return self.context.log.error(
                    "the acknowledged position can't be written to the journal's mark",
                    ["error": "\(problem)"]
                )
            }
            self.checkForLoss()
        }
    }

    private func logRecoveryIfNeeded() {
        guard isLossLogged, replica.isLogEndKnown else { return }
        isLossLogged = false
        context.log.notice("this node has recovered everything it acknowledged", ["has": "\(replica.logEnd)"])
    }

    private var acknowledgedDescription: String {
        switch journal.acknowledgedLimit {
        case .upTo(let position): "\(position)"
        case .unknown: "unknown"
        }
    }

    /// The damage found when the journal was opened, or nil if there was at most a torn tail from a crash.
    private var damageDescription: String? {
        let words = journal.findings.compactMap { finding -> String? in
            switch finding.kind {
            case .damage(let folder): "\(finding) (kept in \(folder))"
            case .startLost, .markLost: "\(finding)"
            case .tornEnd: nil
            }
        }
        return words.isEmpty ? nil : words.joined(separator: "; ")
    }

    // MARK: Status

    package var statusFields: [StatusField] {
        [
            StatusField("journal.acknowledged", acknowledgedDescription),
            StatusField("journal.damage", lacksAcknowledgedData ? damageDescription ?? "its end is missing" : "none"),
        ]
    }

    /// The sentences that `.status` shows, or nil if nothing is missing.
    package var healthMessage: String? {
        guard lacksAcknowledgedData else { return nil }
        let lost =
            damageDescription.map { "the journal is damaged: \($0)." }
            ?? "the end of its journal, or of its database's binlog, is gone."
        let beyond =
            journal.acknowledgedLimit == .unknown
            ? "how far it acknowledged is not known" : "it acknowledged up to \(acknowledgedDescription)"
        let repair =
            if case .receiving = slave.link.state { "It fetches what is missing from its master." } else {
                """
                What is missing comes from another node that has it, once that leads. If there is none, .promote force \
                on the most up-to-date node
                """
                    + " gives up what was acknowledged beyond that."
            }
        return "This node has lost a part of its log: \(lost) It has up to \(replica.logEnd), and \(beyond);"
            + " until it has that again it can't be master, and votes for no node that has less. \(repair)"
    }
}

extension Journal {
    /// Logs the problems found in the journal's files and how they were handled.
    package func logFindings(_ log: NodeLog) {
        for finding in findings {
            let file = finding.file
            let offset = "\(finding.offset)"
            let bytes = "\(finding.removedBytes)"
            switch finding.kind {
            case .tornEnd:
                log.warning(
                    "truncated a torn tail after the journal's last complete transaction",
                    ["file": file, "offset": offset, "bytes": bytes, "why": finding.reason]
                )
            case .damage(let folder):
                log.logAndAudit(
                    """
                    the journal is damaged: it ends before the damage now, and what came behind is fetched again from \
                    another node
                    """,
                    ["file": file, "offset": offset, "bytes": bytes, "why": finding.reason, "kept": folder],
                    as: .error
                )
            case .startLost:
                log.error(
                    "the journal's start position is lost; using the database's position",
                    ["file": file, "why": finding.reason]
                )
            case .markLost:
                log.error(
                    """
                    this node's acknowledged position is lost; it can't vote or be elected until it has followed a \
                    master
                    """,
                    ["file": file, "why": finding.reason]
                )
            }
        }
    }
}
