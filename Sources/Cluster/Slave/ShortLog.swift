import ClusterModel
package import Consensus
package import EventLoop
import NodeCore
package import NodeLogging
package import NodeStorage
import Replication

/// Watches over a log that ends before what the node once acknowledged, because its disk lost some. The link fetches that again like anything else that
/// is missing. Until then the node can't be elected, and votes as if it still had the whole log.
@LoopActor package final class ShortLog {
    private unowned let slave: SlaveRole
    private var lost = LostTail()
    private var isTold = false
    private var isSettling = false

    package init(_ slave: SlaveRole) { self.slave = slave }

    private var context: NodeContext { slave.context }
    private var journal: Journal { slave.journal }
    private var replica: Replica { slave.replica }

    /// What votes go by, where that is more than the log has.
    package var acknowledged: LogEnd { journal.promise.logEnd }

    /// Whether it lacks something. Before the database was seen nobody knows where the log ends.
    package var isShort: Bool { replica.isLogKnown && LogEnd(replica.logEnd) < acknowledged }

    package func linkEnded() { lost.linkEnded() }

    /// A heartbeat came, or the journal or the database got further.
    package func look() {
        guard isShort else { return whole() }
        if !isTold, replica.isReconciled || replica.isWaitingForVerdict {
            isTold = true
            context.log.error(
                "this node's log ends before what it once acknowledged; it is not elected before it has that again",
                ["has": "\(replica.logEnd)", "acknowledged": acknowledgedWords, "found": found ?? "nothing wrong with the files that are there"])
        }
        guard case .receiving = slave.link.state, slave.link.isHeard, let heartbeat = slave.link.lastHeartbeat, !isSettling else { return }
        if lost.isSettled(leaderEnd: heartbeat.position, epoch: slave.link.epoch, durable: journal.received) { settle() }
    }

    /// What was acknowledged beyond is not the cluster's: its leader does not have it.
    private func settle() {
        isSettling = true
        journal.promise(only: journal.received) { [weak self] problem in
            guard let self else { return }
            self.isSettling = false
            if let problem { return self.context.log.error("the mark of what was acknowledged can't be written", ["error": "\(problem)"]) }
            self.look()
        }
    }

    private func whole() {
        guard isTold, replica.isLogKnown else { return }
        isTold = false
        context.log.notice("this node has again all that it once acknowledged", ["has": "\(replica.logEnd)"])
    }

    private var acknowledgedWords: String {
        switch journal.promise {
        case .upTo(let position): "\(position)"
        case .unknown: "unknown"
        }
    }

    /// What was wrong with the journal's files when they were opened; nil: nothing but what a crash leaves.
    private var found: String? {
        let words = journal.findings.compactMap { finding -> String? in
            switch finding.kind {
            case .damage(let folder): "\(finding) (kept in \(folder))"
            case .startLost, .markLost: "\(finding)"
            case .tornEnd: nil
            }
        }
        return words.isEmpty ? nil : words.joined(separator: "; ")
    }

    // MARK: Telling

    package var statusRows: [[String?]] {
        [["journal.acknowledged", acknowledgedWords], ["journal.damage", isShort ? found ?? "its end is missing" : "none"]]
    }

    /// What `.status` says, as whole sentences; nil: nothing is missing.
    package var health: String? {
        guard isShort else { return nil }
        let lost = found.map { "the journal is damaged: \($0)." } ?? "the end of its journal, or of its database's binlog, is gone."
        let beyond = journal.promise == .unknown ? "how far it acknowledged is not known" : "it acknowledged up to \(acknowledgedWords)"
        let repair =
            if case .receiving = slave.link.state { "It fetches what is missing from its master." } else {
                "What is missing comes from another node that has it, once that leads. If there is none, .promote force on the node that has most"
                    + " gives up what was acknowledged beyond that."
            }
        return "This node has lost a part of its log: \(lost) It has up to \(replica.logEnd), and \(beyond);"
            + " until it has that again it can't be master, and helps nobody into office who has less. \(repair)"
    }
}

extension Journal {
    /// Says what was wrong with its files, and what became of that.
    package func tellFindings(_ log: NodeLog) {
        for finding in findings {
            let (file, offset, bytes) = (finding.file, "\(finding.offset)", "\(finding.bytes)")
            switch finding.kind {
            case .tornEnd:
                log.warning(
                    "what a crash left behind the journal's last whole transaction is cut off",
                    ["file": file, "offset": offset, "bytes": bytes, "why": finding.why])
            case .damage(let folder):
                log.record(
                    "the journal is damaged: it ends before the damage now, and what came behind is fetched again from another node",
                    ["file": file, "offset": offset, "bytes": bytes, "why": finding.why, "kept": folder], as: .error)
            case .startLost: log.error("where the journal begins is not known any more; the database tells", ["file": file, "why": finding.why])
            case .markLost:
                log.error(
                    "how far this node acknowledged is not known any more; it neither votes nor is elected before it has followed a master",
                    ["file": file, "why": finding.why])
            }
        }
    }
}
