package import ClusterModel
package import EventLoop
import NodeConfig
package import NodeCore
package import NodeStorage
import Replication

/// Feeds one slave: from the fanout while it keeps up, else by reading the master's binlog for it alone; from the journal while the master's
/// database does not have all of that yet.
///
/// A slave that reads slowly pauses its own reading and nothing else: what it lacks waits in the master's files.
@LoopActor package final class SlaveFeed {
    private let context: NodeContext
    private let fanout: BinlogFanout
    private let flow: LogFlow
    private let serverID: UInt32
    private var own: (any LogStream)?
    /// What is shipped before the database serves.
    private var journal: Journal?
    private var journalStream: FileStream?
    /// The journal grows no more: where that ends, the binlog goes on.
    private var isJournalWhole = false
    /// The database has found its position, or it is one that the fanout was at.
    private(set) var hasFormat = false { didSet { if !oldValue { matched?() } } }
    /// That just became so.
    package var matched: (@LoopActor () -> Void)?
    private var isClosed = false
    /// The next batch of the fanout; nil while it reads by itself.
    package private(set) var cursor: Int?
    /// The last whole transaction handed to the link.
    private var shipped: Position
    /// The master's log does not hold what the slave needs.
    package var gone: (@LoopActor (String) -> Void)?

    /// - Parameters:
    ///   - position: the last that both logs have.
    ///   - serverID: the slave's.
    ///   - journal: where the log is until `journalIsWhole()`; nil: in the binlog.
    package init(_ context: NodeContext, _ fanout: BinlogFanout, _ flow: LogFlow, after position: Position, serverID: UInt32, journal: Journal?) {
        self.context = context
        self.fanout = fanout
        self.flow = flow
        self.serverID = serverID
        self.journal = journal
        shipped = position
    }

    /// Not from within `init`: what happens first may be told at once.
    package func begin() {
        if let journal { readJournal(journal) } else { readBinlog() }
    }

    private func readBinlog() {
        fanout.add(self, after: shipped)
        if !joinFanout() { readByItself() }
    }

    // MARK: From the journal

    private func readJournal(_ journal: Journal) {
        guard (journal.index.first ?? journal.written) <= shipped else { return readByItself() }
        // Its log is known to be this one, up to there.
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

    /// More of the journal can be read.
    package func journalGrew() {
        journalStream?.pump()
        leaveJournalAtEnd()
    }

    /// The journal has all it will have, and the database has it, too.
    func journalIsWhole() {
        isJournalWhole = true
        leaveJournalAtEnd()
    }

    private func leaveJournalAtEnd() {
        guard isJournalWhole, let journal, !isClosed else { return }
        if let journalStream {
            guard journalStream.isAtEnd else {
                // Its reading ends on another queue.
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
        // It reads the binlog already, for what the journal does not reach back to.
        self.journal = nil
        fanout.add(self, after: shipped)
    }

    var isInJournal: Bool { journal != nil }

    // MARK: By itself

    private func readByItself() {
        if let journal, context.administrator == nil, context.settings.database.mode == .private { return readFiles(journal) }
        own = BinlogStream(
            context, after: shipped, serverID: serverID, gathers: false,
            BinlogStream.Reader { [weak self] in
                self?.send($0, $1, $2) ?? false
            } isEnough: { [weak self] position in
                self?.isEnough(position) ?? true
            } gone: { [weak self] in
                self?.gone?($0)
            })
    }

    /// The database is down, and what it logged before the journal begins is in its files.
    private func readFiles(_ journal: Journal) {
        // Its log is known to be this one, up to there.
        hasFormat = true
        let first = journal.index.first ?? journal.written
        let stream = FileStream.ofBinlogFiles(
            context.loop, directory: context.directory.path + "/mariadb", after: shipped, upTo: first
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
        // That was the last one it needed.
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

    /// Sends what the fanout has, as fast as the slave takes it.
    package func pump() {
        while let next = cursor, !flow.isFull, let batch = fanout.batch(next) {
            // Before the write: the slave may be told to go on from within it.
            cursor = next + 1
            shipped = batch.last
            flow.write(batch.frame)
        }
    }

    /// The fanout has gone on without this slave.
    func leaveIfBehind() {
        guard let cursor, fanout.hasDropped(cursor), !isClosed else { return }
        self.cursor = nil
        readByItself()
    }

    /// There is room again.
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
