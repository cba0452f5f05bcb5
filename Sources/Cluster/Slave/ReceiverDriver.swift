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
import Telemetry

/// A slave's end of the link to its master: appends the received events to the journal.
@LoopActor package final class ReceiverDriver: Follower {
    /// The limit on bytes queued for the journal before the master is paused.
    private static let pendingBytesMax = 8 << 20

    private unowned let slave: SlaveRole
    private let journal: Journal
    package private(set) lazy var link = LeaderLink(host, for: self)
    package var asked = PendingReadIndexRequests()
    /// Whether a snapshot is being taken. The link then carries only heartbeats and progress reports.
    private var isSuspended = false
    /// The last journal write error, until a write succeeds.
    private var journalTrouble: String?

    package init(_ slave: SlaveRole, _ journal: Journal) {
        self.slave = slave
        self.journal = journal
    }

    package var context: NodeContext { slave.context }
    package var host: any SlaveDelegate { slave.host }
    package var ack: Frame.Ack { slave.ack }

    package func hungUp() {
        journal.add(.dropOpenGroup)
        slave.shortLog.linkEnded()
        let replica = slave.replica
        journal.settled { replica.linkEnded() }
        failPendingReads()
    }

    /// Stops receiving the log until `resumeReceiving()`.
    func suspend() { if !isSuspended { reopenLink(suspended: true) } }

    package func resume() { if isSuspended { reopenLink(suspended: false) } }

    private func reopenLink(suspended: Bool) {
        isSuspended = suspended
        link.reopenLink()
    }

    // MARK: Frames

    /// Applies backpressure if the disk is slower than the link, or if the journal is full and the database must apply some of it first.
    private func checkPressure() {
        // The newest file is never purged, so waiting cannot shrink a journal of one file.
        let canShrink = journal.index.segments.count > 1
        let isFull =
            journal.pendingBytes > Self.pendingBytesMax
            || (link.state == .receiving && canShrink && journal.index.totalBytes > context.settings.replication.journalBytesMax)
        link.holdBack(isFull)
    }

    /// Called when the journal has written or purged data.
    func journalMoved() {
        if link.isHeldBack { checkPressure() }
    }

    package func perform(_ action: ReceiverMachine.Action) {
        switch action {
        case .resumeAt(let common): resumed(after: common)
        case .format(let format): journal.add(.format(format))
        case .append(let bytes, let through, let wholeBytes):
            journal.add(.append(bytes, through: through, wholeBytes: wholeBytes))
            checkPressure()
        case .dropOpenGroup: journal.add(.dropOpenGroup)
        case .heard:
            slave.checkCaughtUp()
            slave.considerSnapshot()
        case .readAnswer(let number, let position, let refusal): answered(number, position, refusal)
        case .committed(let commitment): slave.committed(commitment)
        case .gone(let why): gone(why)
        case .send, .joined, .members, .close: break  // handled by the link
        }
    }

    package func named(_ id: NodeID, _ done: @escaping @LoopActor () -> Void) { slave.named(id, done) }

    package func joined() {
        guard !isSuspended else { return link.watch() }
        let current = link.channel
        // Pending writes from an earlier link must be finished or dropped before this link resumes after them.
        journal.settled { [weak self] in
            guard let self, self.link.channel === current, current?.isOpen == true else { return }
            self.link.resume(self.journal.history.runs.compactMap(\.end.gtid))
        }
    }

    /// Aligns the journal with the master's log. `common` is the last position both share; nothing after it was acknowledged to a client.
    private func resumed(after common: Position) {
        let epoch = link.epoch
        guard let leader = link.leader else { return }
        let current = link.channel
        switch LogMatch(common: common, logEnd: journal.written, applied: context.applied.value) {
        case .same: matched()
        case .diverged(let common, let applied):
            let why = "this node has applied \(applied), and its log diverges from the master's after \(common)"
            // Transactions that only this node has were never acknowledged, or were discarded in a failover.
            if context.hasAutomaticFailover || Epoch.first < epoch { slave.diverged(why) }
            return gone(why)
        case .cut(let position):
            let path = "\(context.directory.path)/cut-off/after-\(position).binlog"
            journal.cut(to: position, savingTo: path) { [weak self] result in
                guard let self, current != nil, self.link.channel === current else { return }
                switch result {
                case .success(let cut):
                    self.context.measures.takenBack += Int(cut.transactions)
                    let count = "\(cut.transactions) transaction\(cut.transactions == 1 ? "" : "s")"
                    self.context.log.record(
                        Incident.takenBack,
                        [
                            "transactions": "\(cut.transactions)", "after": "\(position)", "first": cut.first.map { "\($0)" } ?? "-",
                            "last": cut.last.map { "\($0)" } ?? "-", "saved": cut.savedTo ?? "-", "epoch": "\(epoch)",
                            "reason": "epoch \(epoch) of node \(leader) began without it",
                            "summary": "\(count) taken back on node \(self.context.id), kept in \(cut.savedTo ?? "no file")",
                        ], as: .warning)
                    self.matched()
                case .failure(let problem):
                    guard case .notHeld = problem else { return self.journalFailed(problem) }
                    let why = "its journal can't be cut after \(position): \(problem)"
                    if self.context.hasAutomaticFailover { self.slave.diverged(why) }
                    self.gone(why)
                }
            }
        }
    }

    private func matched() {
        link.matched(isSound: journalTrouble == nil)
        // With a full disk the slave reconnects five times a second, so log only while the journal is writable.
        if journalTrouble == nil {
            context.log.record("receiving from the master", ["master": "\(link.address?.description ?? "-")", "after": "\(journal.written)"])
        }
        slave.replica.startDatabaseIfSettled()
        link.tell()
        link.processFrames()
    }

    private func gone(_ why: String) {
        link.state = .gone(why)
        // This former master's database is waiting to learn whether its last writes survived. The new master cannot tell, so rebuild.
        if slave.replica.isWaitingForVerdict { slave.diverged(why) }
        context.log.warning("the master can't send what comes next: this slave needs a snapshot", ["position": "\(journal.written)", "why": why])
        link.tell()
        slave.considerSnapshot()
    }

    // MARK: The journal

    /// Drops the link, because the master's stream does not continue from the reset journal's end.
    func journalReplaced() {
        if link.isConnected { link.lost("the journal is being reset") }
    }

    func journalBecameDurable() {
        if journalTrouble != nil {
            context.log.notice("journal writes succeed again")
            journalTrouble = nil
        }
        link.tell()
    }

    func journalFailed(_ problem: JournalProblem) {
        // Every attempt fails the same way until an operator frees space, so log the error once.
        if journalTrouble != problem.description { context.log.error("the journal can't be written", ["error": problem.description]) }
        journalTrouble = problem.description
        link.state = .journalFailed(problem.description)
        link.lost(problem.description)
    }

    package func stop() {
        link.stop()
        // Drop any partly received transaction, so that the journal's next writer does not append in the middle of it.
        journal.add(.dropOpenGroup)
    }
}
