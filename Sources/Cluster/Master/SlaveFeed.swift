package import ClusterModel
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeConfig
package import NodeCore
import Replication
package import ReplicationLog

/// Ships the log to one slave: from the fanout while the slave is caught up, otherwise from a dedicated binlog reader,
/// or from the journal while the master's database has not applied all of it.
///
/// A slow slave pauses only its own reader. Its backlog stays in the master's files.
@LoopActor package final class SlaveFeed {
    private let context: NodeContext
    private let scope: RoleScope
    private let fanout: BinlogFanout
    private let flowControl: LogFlowControl
    private let serverID: UInt32
    private var dedicatedReader: (any LogStream)?
    /// The journal to ship from until the database serves.
    private var journal: Journal?
    private var journalStream: FileStream?
    /// Whether the journal has stopped growing. The log then continues in the binlog.
    private var isJournalComplete = false
    /// Whether the slave's resume position was found in the master's log.
    private(set) var hasFoundStartPosition = false { didSet { if !oldValue { onStartPositionFound?() } } }
    package var onStartPositionFound: (@LoopActor () -> Void)?
    private var isClosed = false
    /// Whether neither a commit nor a client of the slave waits for this feed.
    var isSpare: @LoopActor () -> Bool = { false }
    /// The next batch of the fanout, or nil while the feed uses its own reader.
    package private(set) var nextFanoutBatch: Int?
    /// The last complete transaction passed to the link.
    private var shippedPosition: Position
    /// Called with a reason when the master's log lacks the transactions that the slave needs next.
    package var onLogUnavailable: (@LoopActor (String) -> Void)?

    /// - Parameters:
    ///   - position: the last position that both logs share.
    ///   - serverID: the slave's server ID.
    ///   - journal: the source of the log until `journalCompleted()`, or nil if the log is in the binlog.
    package init(
        _ context: NodeContext,
        _ scope: RoleScope,
        _ fanout: BinlogFanout,
        _ flow: LogFlowControl,
        after position: Position,
        serverID: UInt32,
        journal: Journal?
    ) {
        self.context = context
        self.scope = scope
        self.fanout = fanout
        self.flowControl = flow
        self.serverID = serverID
        self.journal = journal
        shippedPosition = position
    }

    /// Starts shipping. This is separate from `init` because callbacks may run immediately.
    package func begin() {
        if let journal { readJournal(journal) } else { readBinlog() }
    }

    private func readBinlog() {
        fanout.add(self, after: shippedPosition)
        if !joinFanout() { startDedicatedReader() }
    }

    // MARK: From the journal

    private func readJournal(_ journal: Journal) {
        guard journal.startsAfter <= shippedPosition else {
            return startDedicatedReader()
        }
        // The slave's log is known to match the master's up to `shippedPosition`.
        hasFoundStartPosition = true
        let stream = FileStream.ofJournal(context.loop, journal, after: shippedPosition) { [weak self] frame in
            guard let self else { return false }
            self.flowControl.write(frame)
            return !self.flowControl.isFull
        } failed: { [weak self] in
            self?.onLogUnavailable?($0)
        }
        dedicatedReader = stream
        journalStream = stream
        stream.startNextRead()
        leaveJournalAtEnd()
    }

    package func journalGrew() {
        journalStream?.startNextRead()
        leaveJournalAtEnd()
    }

    /// Called when the journal is complete and the database has applied all of it.
    func journalCompleted() {
        isJournalComplete = true
        leaveJournalAtEnd()
    }

    private func leaveJournalAtEnd() {
        guard isJournalComplete, let journal, !isClosed else { return }
        if let journalStream {
            guard journalStream.isAtEnd else {
                // The journal's last read is still running on another queue, so check again shortly.
                scope.after(milliseconds: 5) { [weak self] in self?.leaveJournalAtEnd() }
                return
            }
            journalStream.close()
            self.journalStream = nil
            dedicatedReader = nil
            shippedPosition = journal.writtenPosition
            self.journal = nil
            return readBinlog()
        }
        // The feed already reads the binlog, because the slave is behind the start of the journal.
        self.journal = nil
        fanout.add(self, after: shippedPosition)
    }

    /// The last transaction that has been passed to the link. It is known exactly only while the feed reads the fanout.
    var lastFanoutTransaction: GTID? { nextFanoutBatch == nil ? nil : shippedPosition.gtid }

    var usesJournal: Bool { journal != nil }

    // MARK: From a dedicated reader

    private func startDedicatedReader() {
        if let file = context.replicationLog.retained.file(after: shippedPosition) { return readRetainedFile(file) }
        if journal != nil, context.database.isPrivate,
            context.adminTarget == nil || context.directory.state.hasPartialBinlog
        {
            return onLogUnavailable?("the master's log does not reach back to \(shippedPosition)") ?? ()
        }
        var reader = BinlogStream.Consumer(
            take: { [weak self] in self?.sendFromDedicatedReader($0, $1, $2) ?? false },
            gone: { [weak self] in self?.onLogUnavailable?($0) }
        )
        reader.shouldStopAfter = { [weak self] in self?.canLeaveDedicatedReader($0) ?? true }
        dedicatedReader = BinlogStream(
            context.replicationLog,
            after: shippedPosition,
            serverID: serverID,
            gathers: false,
            reader
        )
    }

    /// Reads a part of the log that precedes the journal or the binlog.
    private func readRetainedFile(_ file: LogFile) {
        // The slave's log is known to match the master's up to `shippedPosition`.
        hasFoundStartPosition = true
        let stream = FileStream.ofFile(context.loop, file, after: shippedPosition) { [weak self] frame, end in
            guard let self else { return false }
            self.flowControl.write(frame)
            guard let end else { return !self.flowControl.isFull }
            self.shippedPosition = end
            self.dedicatedReader.take()?.close()
            if let journal = self.journal {
                self.readJournal(journal)
            } else if !self.isClosed, !self.joinFanout() {
                self.startDedicatedReader()
            }
            return false
        } failed: { [weak self] in
            self?.onLogUnavailable?($0)
        }
        dedicatedReader = stream
        stream.resume()
    }

    private func canLeaveDedicatedReader(_ position: Position) -> Bool {
        if let journal { return journal.startsAfter <= position }
        return fanout.firstBatchNumber(of: position) != nil
    }

    private func sendFromDedicatedReader(_ frame: [UInt8], _ last: Position, _ isOpen: Bool) -> Bool {
        hasFoundStartPosition = true
        shippedPosition = last
        flowControl.write(frame)
        // Switch sources once the slave has reached the journal or the fanout.
        if !isOpen, let journal, journal.startsAfter <= last {
            dedicatedReader?.close()
            readJournal(journal)
        } else if !isOpen, journal == nil, joinFanout() {
            dedicatedReader?.close()
            dedicatedReader = nil
        }
        return !flowControl.isFull
    }

    // MARK: From the fanout

    private func joinFanout() -> Bool {
        guard !isClosed, let joined = fanout.firstBatchNumber(of: shippedPosition) else { return false }
        nextFanoutBatch = joined
        if !hasFoundStartPosition || !fanout.formatDescription.isEmpty { flowControl.write(fanout.formatDescription) }
        hasFoundStartPosition = true
        sendFanoutBatches()
        return true
    }

    /// Sends the fanout's batches as fast as the slave consumes them.
    package func sendFanoutBatches() {
        while let next = nextFanoutBatch, !flowControl.isFull, let batch = fanout.batch(next) {
            // Advance before the write, which may re-enter this function.
            nextFanoutBatch = next + 1
            shippedPosition = batch.lastTransaction
            flowControl.write(batch.frame)
        }
    }

    /// Switches to a dedicated reader if the fanout has dropped this slave's next batch.
    func leaveFanoutIfBehind() {
        guard let nextFanoutBatch, fanout.hasDroppedBatch(nextFanoutBatch), !isClosed else { return }
        self.nextFanoutBatch = nil
        startDedicatedReader()
    }

    /// Called when the link has room again.
    package func linkDrained() {
        dedicatedReader?.resume()
        guard nextFanoutBatch != nil else { return }
        sendFanoutBatches()
        fanout.feedAdvanced()
    }

    package func close() {
        guard !isClosed else { return }
        isClosed = true
        dedicatedReader?.close()
        dedicatedReader = nil
        nextFanoutBatch = nil
        fanout.remove(self)
    }
}
