import BinlogFormat
package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
package import ReplicationLog
import SystemIO
import Telemetry

/// A slave's end of the link to its master: appends the received events to the journal.
@LoopActor package final class ReceiverDriver: Follower {
    /// The limit on bytes queued for the journal before the master is paused.
    private static let pendingBytesMax = 8 << 20

    private unowned let slave: SlaveRole
    let scope: RoleScope
    private let journal: Journal
    package private(set) lazy var link = LeaderLink(delegate, scope, for: self)
    package var pendingReads = PendingReadIndexRequests()
    /// Whether a snapshot is being taken. The link then carries only heartbeats and progress reports.
    private var isSuspended = false
    /// The last journal write error, until a write succeeds.
    private var journalWriteError: String?

    package init(_ slave: SlaveRole, _ journal: Journal) {
        self.slave = slave
        scope = slave.scope
        self.journal = journal
    }

    package var context: NodeContext { slave.context }
    package var delegate: any SlaveDelegate { slave.delegate }
    package var progressReport: Frame.Ack { slave.progressReport }

    package func linkEnded() {
        journal.add(.dropOpenGroup)
        slave.logLossMonitor.linkEnded()
        let replica = slave.replica
        journal.whenIdle { replica.linkEnded() }
        failPendingReads()
    }

    /// Stops receiving the log until `resumeReceiving()`.
    func suspendReceiving() { if !isSuspended { reopenLink(suspended: true) } }

    package func resumeReceiving() { if isSuspended { reopenLink(suspended: false) } }

    private func reopenLink(suspended: Bool) {
        isSuspended = suspended
        link.reopenLink()
    }

    // MARK: Frames

    /// Applies backpressure if the disk is slower than the link, or if the journal is full and the database must apply
    /// some of it first.
    private func updateBackpressure() {
        // The newest file is never purged, so waiting cannot shrink a journal of one file.
        let canShrink = journal.index.segments.count > 1
        let isFull =
            journal.pendingBytes > Self.pendingBytesMax
            || (link.state == .receiving && canShrink
                && journal.index.totalBytes > context.settings.replication.journalBytesMax)
        link.setLogStreamPaused(isFull)
    }

    /// Called when the journal has written or purged data.
    func journalDrained() {
        if link.isLogStreamPaused { updateBackpressure() }
    }

    package func perform(_ action: ReceiverMachine.Action) {
        switch action {
        case .resumeAt(let common): alignJournal(after: common)
        case .format(let format): journal.add(.format(format))
        case .append(let bytes, let through, let wholeBytes):
            journal.add(.append(bytes, through: through, wholeBytes: wholeBytes))
            updateBackpressure()
        case .dropOpenGroup: journal.add(.dropOpenGroup)
        case .heartbeatReceived:
            slave.checkCaughtUp()
            slave.considerSnapshot()
        case .readAnswer(let number, let position, let refusal): handleReadIndexReply(number, position, refusal)
        case .committed(let commitment): slave.committed(commitment)
        case .binlogMissing(let why): reportNeedsSnapshot(why)
        case .send, .joined, .storeMemberList, .close: break  // handled by the link
        }
    }

    package func adoptNodeID(_ id: NodeID, _ done: @escaping @LoopActor () -> Void) { slave.adoptNodeID(id, done) }

    package func leaderAdmittedNode() {
        guard !isSuspended else { return link.enterHeartbeatOnlyMode() }
        let current = link.channel
        // Pending writes from an earlier link must be finished or dropped before this link resumes after them.
        journal.whenIdle { [weak self] in
            guard let self, self.link.channel === current, current?.isOpen == true else { return }
            self.link.requestLog(self.journal.history.runs.compactMap(\.end.gtid))
        }
    }

    /// Aligns the journal with the master's log. `common` is the last position both share; nothing after it was
    /// acknowledged to a client.
    private func alignJournal(after stated: Position) {
        let epoch = link.epoch
        let common: Position = context.directory.state.sentLimits.commonPosition(stated)
        guard let leader = link.leader else { return }
        let current = link.channel
        // After a split, the database may still be applying entries that only the other side committed.
        let committed: Position =
            context.directory.state.yieldedToRival ? slave.replica.highestApplicablePosition : .start
        // The leader would continue after `stated`, so a truncation cannot remove transactions whose GTIDs this node
        // has issued again.
        let match = LogMatch(
            common: common,
            logEnd: journal.writtenPosition,
            applied: max(context.appliedPosition.value, committed, common == stated ? .start : stated)
        )
        do throws(SystemError) {
            try raiseAlarmIfAcknowledged(match, after: common)
            if common == stated {
                try context.directory.store(SentLimits())
            } else {
                slave.replica.journalForked()
                try CutOffAlarm(context).raise(after: common, why: "this node has issued their positions a second time")
            }
        } catch {
            return link.dropAndReconnect("the node can't store that writes are cut off: \(error)")
        }
        switch match {
        case .same: startReceiving()
        case .diverged(let common, let applied):
            let why = "this node has applied \(applied), and its log diverges from the master's after \(common)"
            // Transactions that only this node has were never acknowledged, or were discarded in a failover.
            if context.hasAutomaticFailover || Epoch.first < epoch { slave.databaseDiverged(why) }
            return reportNeedsSnapshot(why)
        case .cut(let position):
            let path = "\(context.directory.path)/cut-off/after-\(position).binlog"
            slave.replica.journalWillBeCut(after: position)
            journal.truncate(to: position, savingTo: path) { [weak self] result in
                guard let self, current != nil, self.link.channel === current else { return }
                switch result {
                case .success(let cut):
                    self.context.counters.truncatedTransactions += Int(cut.transactionCount)
                    let count = "\(cut.transactionCount) transaction\(cut.transactionCount == 1 ? "" : "s")"
                    self.context.log.logAndAudit(
                        Incident.logTruncatedEvent,
                        [
                            "transactions": "\(cut.transactionCount)", "after": "\(position)",
                            "first": cut.firstGTID.map { "\($0)" } ?? "-", "last": cut.lastGTID.map { "\($0)" } ?? "-",
                            "saved": cut.savedPath ?? "-", "epoch": "\(epoch)",
                            "reason": "epoch \(epoch) of node \(leader) began without it",
                            "summary":
                                "\(count) taken back on node \(self.context.id), kept in \(cut.savedPath ?? "no file")",
                        ],
                        as: .warning
                    )
                    self.startReceiving()
                case .failure(let problem):
                    guard case .positionNotInJournal = problem else { return self.journalFailed(problem) }
                    let why = "its journal can't be cut after \(position): \(problem)"
                    if self.context.hasAutomaticFailover { self.slave.databaseDiverged(why) }
                    self.reportNeedsSnapshot(why)
                }
            }
        }
    }

    /// Applied entries were committed. Others can have been acknowledged only if commits wait for fewer nodes than an
    /// election needs.
    private func raiseAlarmIfAcknowledged(_ match: LogMatch, after common: Position) throws(SystemError) {
        // A node that gave way after a split has decided this already, with more knowledge.
        guard !context.directory.state.yieldedToRival,
            journal.history.lastWrite(after: common.sequence, since: .first) != nil
        else { return }
        let mayBeAcknowledged: Bool =
            switch match {
            case .same: false
            case .cut: context.electionRules.mayLoseAcknowledgedWrites(context.membership.memberSet)
            case .diverged: context.hasAutomaticFailover || Epoch.first < link.epoch
            }
        if mayBeAcknowledged {
            try CutOffAlarm(context).raise(after: common, why: "the master of epoch \(link.epoch) lacks them")
        }
    }

    private func startReceiving() {
        link.startAcceptingEvents(isSound: journalWriteError == nil)
        // With a full disk the slave reconnects five times a second, so log only while the journal is writable.
        if journalWriteError == nil {
            context.log.logAndAudit(
                "receiving from the master",
                ["master": "\(link.leaderAddress?.description ?? "-")", "after": "\(journal.writtenPosition)"]
            )
        }
        slave.replica.startDatabaseIfAllowed()
        link.reportProgress()
        link.processFrames()
    }

    private func reportNeedsSnapshot(_ why: String) {
        link.state = .gone(why)
        // This former master's database is waiting to learn whether its last writes survived. The new master cannot
        // tell, so rebuild.
        if slave.replica.isAwaitingInDoubtOutcome { slave.databaseDiverged(why) }
        context.log.warning(
            "the master can't send what comes next: this slave needs a snapshot",
            ["position": "\(journal.writtenPosition)", "why": why]
        )
        link.reportProgress()
        slave.considerSnapshot()
    }

    // MARK: The journal

    /// Drops the link, because the master's stream does not continue from the reset journal's end.
    func journalWasReset() {
        if link.isConnected { link.dropAndReconnect("the journal is being reset") }
    }

    func journalBecameDurable() {
        if journalWriteError != nil {
            context.log.notice("journal writes succeed again")
            journalWriteError = nil
        }
        link.reportProgress()
    }

    func journalFailed(_ problem: JournalProblem) {
        // Every attempt fails the same way until an operator frees space, so log the error once.
        if journalWriteError != problem.description {
            context.log.error("the journal can't be written", ["error": problem.description])
        }
        journalWriteError = problem.description
        link.state = .journalFailed(problem.description)
        link.dropAndReconnect(problem.description)
    }

    package func stop() {
        link.stop()
        // Drop any partly received transaction, so that the journal's next writer does not append in the middle of it.
        journal.add(.dropOpenGroup)
        failPendingReads()
    }
}
