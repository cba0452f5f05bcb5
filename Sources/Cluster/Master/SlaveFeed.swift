package import ClusterModel
package import EventLoop
import NodeConfig
package import NodeCore
import Replication
package import ReplicationLog

/// Ships the log to one slave: from the fanout while the slave is caught up, otherwise from a dedicated binlog reader, or from the journal
/// while the master's database has not applied all of it.
///
/// A slow slave pauses only its own reader. Its backlog stays in the master's files.
@LoopActor package final class SlaveFeed {
    private let context: NodeContext
    private let fanout: BinlogFanout
    private let flow: LogFlowControl
    private let serverID: UInt32
    private var own: (any LogStream)?
    /// The journal to ship from until the database serves.
    private var journal: Journal?
    private var journalStream: FileStream?
    /// Whether the journal has stopped growing. The log then continues in the binlog.
    private var isJournalWhole = false
    /// Whether the slave's resume position was found in the master's log.
    private(set) var hasFormat = false { didSet { if !oldValue { matched?() } } }
    package var matched: (@LoopActor () -> Void)?
    private var isClosed = false
    /// The next batch of the fanout, or nil while the feed uses its own reader.
    package private(set) var cursor: Int?
    /// The last complete transaction passed to the link.
    private var shipped: Position
    /// Called with a reason when the master's log lacks the transactions that the slave needs next.
    package var gone: (@LoopActor (String) -> Void)?

    /// - Parameters:
    ///   - position: the last position that both logs share.
    ///   - serverID: the slave's server ID.
    ///   - journal: the source of the log until `journalCompleted()`, or nil if the log is in the binlog.
    package init(
        _ context: NodeContext, _ fanout: BinlogFanout, _ flow: LogFlowControl, after position: Position, serverID: UInt32, journal: Journal?
    ) {
        self.context = context
        self.fanout = fanout
        self.flow = flow
        self.serverID = serverID
        self.journal = journal
        shipped = position
    }

    /// Starts shipping. This is separate from `init` because callbacks may run immediately.
    package func begin() {
        if let journal { readJournal(journal) } else { readBinlog() }
    }

    private func readBinlog() {
        fanout.add(self, after: shipped)
        if !joinFanout() { startDedicatedReader() }
    }

    // MARK: From the journal

    private func readJournal(_ journal: Journal) {
        guard (journal.index.first ?? journal.written) <= shipped else { return startDedicatedReader() }
        // The slave's log is known to match the master's up to `shippedPosition`.
        hasFormat = true
        let stream = FileStream.ofJournal(context.loop, journal, after: shipped) { [weak self] frame in
            guard let self else { return false }
            self.flow.write(frame)
            return !self.flow.isFull
        } failed: { [weak self] in
            self?.gone?($0)
        }
        own = stream
        journalStream = stream
        stream.pump()
        leaveJournalAtEnd()
    }

    package func journalGrew() {
        journalStream?.pump()
        leaveJournalAtEnd()
    }

    /// Called when the journal is complete and the database has applied all of it.
    func journalIsWhole() {
        isJournalWhole = true
        leaveJournalAtEnd()
    }

    private func leaveJournalAtEnd() {
        guard isJournalWhole, let journal, !isClosed else { return }
        if let journalStream {
            guard journalStream.isAtEnd else {
                // The journal's last read is still running on another queue, so check again shortly.
                context.loop.after(milliseconds: 5) { [weak self] in self?.leaveJournalAtEnd() }
                return
            }
            journalStream.close()
            self.journalStream = nil
            own = nil
            shipped = journal.written
            self.journal = nil
            return readBinlog()
        }
        // The feed already reads the binlog, because the slave is behind the start of the journal.
        self.journal = nil
        fanout.add(self, after: shipped)
    }

    var isInJournal: Bool { journal != nil }

    // MARK: From a dedicated reader

    private func startDedicatedReader() {
        if let journal, context.administrator == nil, context.settings.database.mode == .private { return readFiles(journal) }
        var reader = BinlogStream.Reader(take: { [weak self] in self?.send($0, $1, $2) ?? false }, gone: { [weak self] in self?.gone?($0) })
        reader.isEnough = { [weak self] in self?.isEnough($0) ?? true }
        own = BinlogStream(context.replicationLog, after: shipped, serverID: serverID, gathers: false, reader)
    }

    /// Reads the part of the log that precedes the journal from the binlog files, because the database is down.
    private func readFiles(_ journal: Journal) {
        // The slave's log is known to match the master's up to `shippedPosition`.
        hasFormat = true
        let first = journal.index.first ?? journal.written
        let stream = FileStream.ofBinlogFiles(
            context.loop, directory: context.replicationLog.binlogDirectory, after: shipped, upTo: first
        ) { [weak self] frame, last in
            guard let self else { return false }
            return self.send(frame, last ?? self.shipped, false)
        } failed: { [weak self] in
            self?.gone?($0)
        }
        own = stream
        stream.resume()
    }

    private func isEnough(_ position: Position) -> Bool {
        if let journal { return (journal.index.first ?? journal.written) <= position }
        return fanout.follower(of: position) != nil
    }

    private func send(_ frame: [UInt8], _ last: Position, _ isOpen: Bool) -> Bool {
        hasFormat = true
        shipped = last
        flow.write(frame)
        // Switch sources once the slave has reached the journal or the fanout.
        if !isOpen, let journal, (journal.index.first ?? journal.written) <= last {
            own?.close()
            readJournal(journal)
        } else if !isOpen, journal == nil, joinFanout() {
            own?.close()
            own = nil
        }
        return !flow.isFull
    }

    // MARK: From the fanout

    private func joinFanout() -> Bool {
        guard !isClosed, let joined = fanout.follower(of: shipped) else { return false }
        cursor = joined
        if !hasFormat || !fanout.format.isEmpty { flow.write(fanout.format) }
        hasFormat = true
        pump()
        return true
    }

    /// Sends the fanout's batches as fast as the slave consumes them.
    package func pump() {
        while let next = cursor, !flow.isFull, let batch = fanout.batch(next) {
            // Advance before the write, which may re-enter this function.
            cursor = next + 1
            shipped = batch.last
            flow.write(batch.frame)
        }
    }

    /// Switches to a dedicated reader if the fanout has dropped this slave's next batch.
    func leaveIfBehind() {
        guard let cursor, fanout.hasDropped(cursor), !isClosed else { return }
        self.cursor = nil
        startDedicatedReader()
    }

    /// Called when the link has room again.
    package func drained() {
        own?.resume()
        guard cursor != nil else { return }
        pump()
        fanout.advanced()
    }

    package func close() {
        guard !isClosed else { return }
        isClosed = true
        own?.close()
        own = nil
        cursor = nil
        fanout.remove(self)
    }
}
