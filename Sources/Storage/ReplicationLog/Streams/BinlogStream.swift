import BinlogFormat
package import ClusterModel
import DataDirectory
import Digests
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeLogging
import Replication
import SystemIO

/// Streams the master's binlog from a given position as link frames. A lost binlog reader is reopened at the same position.
@LoopActor package final class BinlogStream: TurnEndWork {
    /// The consumer's callbacks and options.
    package struct Reader {
        /// Returning false pauses the stream until `resume()`.
        package let take: @LoopActor (_ frame: [UInt8], _ last: Position, _ isOpen: Bool) -> Bool
        /// Called after each complete transaction. Returning true ends the stream there.
        package var isEnough: @LoopActor (Position) -> Bool = { _ in false }
        /// Whether commits wait for `releaseCommits(upTo:)`.
        package var holdsCommits = false
        /// Returns whether to deliver transactions before the database has synced them.
        package var readsAhead: @LoopActor () -> Bool = { false }
        /// Called with the position up to which the binlog is durable.
        package var synced: @LoopActor (Position) -> Void = { _ in }
        /// Called when the database skipped sequence numbers before a waiting commit. No other node accepts that transaction.
        package var skipped: @LoopActor (String) -> Void = { _ in }
        package var mayBegin: @LoopActor () -> Bool = { true }
        /// Called when the master's binlog lacks the next transaction or cannot be shipped.
        package let gone: @LoopActor (String) -> Void

        package init(take: @escaping @LoopActor ([UInt8], Position, Bool) -> Bool, gone: @escaping @LoopActor (String) -> Void) {
            self.take = take
            self.gone = gone
        }
    }

    private enum Rest {
        case leftOut
        /// If `ends` is set, the last piece completes that transaction.
        case shipped(ends: GTID?, wantsAck: Bool)
    }

    private static let batchBytes = 64 << 10
    private static let retryMs = 250
    /// Above this transaction rate, pause after each batch so that the next is larger. Every node pays the per-batch overhead.
    private static let gathersFromPerSecond = 1000
    private static let gatherMs = 5

    private let owner: ReplicationLog
    private let serverID: UInt32
    private var reader: Reader?
    private var binlog: BinlogReader?
    private var groups = GroupTracker()
    /// What to do with the remaining pieces of a large event.
    private var rest: Rest?
    private var places = PendingSemiSyncAcks()
    /// Commits up to this position have been allowed to complete.
    private var released = Position.start
    private var batch = EventsFrameBuilder()
    private var isFlushAsked = false
    private var mayGoOn = true
    private let gathers: Bool
    private var rate = EventRate()
    private var isGathering = false
    private var retry: TimerID?
    private let first: Position
    /// The position at which the current binlog reader started.
    private var start = Position.start
    /// The last complete transaction read.
    package private(set) var last: Position
    private var tail: BinlogTail?
    private var mayReadAhead = true
    /// The last transaction that the database sent, and has therefore synced, and the last such position reported to the consumer.
    private var (synced, told) = (Position.start, Position.start)
    package private(set) var format: [UInt8] = []

    /// `serverID` must differ from that of every other binlog reader. `gathers` enables batching under load, for a caught-up consumer.
    package init(_ owner: ReplicationLog, after position: Position, serverID: UInt32, gathers: Bool, _ reader: Reader) {
        self.owner = owner
        self.serverID = serverID
        self.gathers = gathers
        self.reader = reader
        first = position
        last = position
        begin()
    }

    private func begin() {
        guard let reader, let target = owner.database.administrator, reader.mayBegin() else { return beginLater() }
        groups.reset()
        rest = nil
        places.reset()
        tail?.leave()
        mayGoOn = true
        // Restart before any commits that still wait: the database requests their acks again only if the new reader rereads them.
        start = reader.holdsCommits ? min(last, max(released, first)) : last
        binlog = BinlogReader(
            owner.loop, target, after: start, serverID: serverID, name: "ddbnode-feed-\(serverID)", semiSync: reader.holdsCommits
        ) { [weak self] event, wantsAck in
            self?.take(event, wantsAck) ?? false
        } more: { [weak self] piece, isLast in
            self?.receivePiece(piece, isLast) ?? false
        } ended: { [weak self] end in
            self?.readerEnded(end)
        }
    }

    private func beginLater() {
        guard reader != nil else { return }
        retry = owner.loop.after(milliseconds: Self.retryMs) { [weak self] in self?.begin() }
    }

    private func take(_ event: UnsafeRawBufferPointer, _ wantsAck: Bool) -> Bool {
        places.passed(event)
        do throws(BinlogError) {
            return try judge(event, wantsAck)
        } catch .groupInterrupted {
            // The database crashed while writing the previous transaction, which the slave drops. Process this event again.
            do throws(BinlogError) { return try judge(event, wantsAck) } catch { return refuse(error) }
        } catch {
            return refuse(error)
        }
    }

    private func judge(_ event: UnsafeRawBufferPointer, _ wantsAck: Bool) throws(BinlogError) -> Bool {
        let step = try groups.received(event)
        let isWhole = EventHeader(event)?.eventBytes == event.count
        if !isWhole { rest = .leftOut }
        if let again = readAgain(step, wantsAck) { return again }
        switch step {
        case .ignored: return true
        case .groupBegan(let gtid):
            try follow(gtid)
            return append(event)
        case .groupContinued:
            if !isWhole { rest = .shipped(ends: nil, wantsAck: false) }
            return append(event)
        case .formatDescription:
            var frame = EventsFrameBuilder()
            frame.append(event)
            format = frame.take()
            return append(event)
        case .groupEnded(let gtid):
            guard !isWhole else { return end(gtid, event, wantsAck) }
            rest = .shipped(ends: gtid, wantsAck: wantsAck)
            return append(event)
        }
    }

    /// Handles a further piece of a large event.
    private func receivePiece(_ piece: UnsafeRawBufferPointer, _ isLast: Bool) -> Bool {
        let rest = rest
        if isLast { self.rest = nil }
        guard case .shipped(let ends, let wantsAck)? = rest else { return true }
        guard isLast, let ends else { return append(piece, isMore: true) }
        return end(ends, piece, isMore: true, wantsAck)
    }

    /// `bytes` are the last bytes of the transaction.
    private func end(_ gtid: GTID, _ bytes: UnsafeRawBufferPointer, isMore: Bool = false, _ wantsAck: Bool) -> Bool {
        last = Position(gtid)
        isSynced(last)
        if wantsAck { waits(last) }
        rate.count(nowMs: EventLoop.nowMs())
        let goesOn = append(bytes, isMore: isMore)
        guard reader?.isEnough(last) ?? true else { return goesOn }
        flush()
        close()
        return false
    }

    /// Sequence numbers are consecutive unless the database was told to skip some. The skipped ones are then in no binlog.
    private func follow(_ gtid: GTID) throws(BinlogError) {
        // Transactions of other GTID domains are passed on. The slaves reject and report them.
        guard gtid.domain == 0, !last.isFollowed(by: gtid) else { return }
        let gap = BinlogError.gap(gtid, after: last)
        // If commits wait for this stream, it must keep running. The slaves detect the gap themselves and reject the transaction.
        guard reader?.holdsCommits ?? false else { throw gap }
        owner.log.error("the binlog has a GTID gap, which no slave accepts", ["why": gap.description])
        reader?.skipped(gap.description)
    }

    /// Skips an event that was already read, by an earlier binlog reader or by read-ahead. Returns nil if the event is new.
    private func readAgain(_ step: EventStep, _ wantsAck: Bool) -> Bool? {
        let gtid: GTID? =
            switch step {
            case .groupEnded(let gtid): gtid
            case .groupBegan, .groupContinued: groups.openGroup
            case .ignored, .formatDescription: nil
            }
        guard let gtid, gtid.sequence > start.sequence, gtid.sequence <= last.sequence else { return nil }
        if case .groupEnded = step {
            isSynced(Position(gtid))
            if wantsAck { waits(Position(gtid)) }
        }
        return true
    }

    private func isSynced(_ position: Position) {
        synced = position
        if tail == nil, reader?.readsAhead() ?? false { beginTail() }
        tail?.sent(upTo: places.place, isAll: position == last)
        askTurnEnd()
    }

    private func beginTail() {
        guard mayReadAhead else { return }
        do throws(SystemError) {
            try owner.directory.storeReadAhead()
            tail = try BinlogTail(owner.loop, directory: owner.binlogDirectory) { [weak self] in self?.readAhead() }
        } catch {
            mayReadAhead = false
            owner.log.warning(
                "binlog read-ahead is disabled; slaves receive transactions only after this node has synced them", ["why": "\(error)"])
        }
    }

    private var isWithin: Bool {
        if case .shipped? = rest { return true }
        return groups.openGroup.map { $0.sequence > last.sequence } ?? false
    }

    /// Reads transactions from the binlog file that the database has not sent yet.
    private func readAhead() {
        guard let tail, let reader, mayGoOn, !isWithin, reader.readsAhead() else { return }
        tail.read { gtid, events in
            guard last.isFollowed(by: gtid) else { return }
            last = Position(gtid)
            _ = append(events)
        }
    }

    /// Records that the database's commit of this transaction waits for a semi-sync ack.
    private func waits(_ position: Position) {
        places.waits(position)
        if position <= released { release(upTo: released) }
    }

    /// Lets the waiting commits up to `position` complete, because a quorum has them.
    package func release(upTo position: Position) {
        released = max(released, position)
        if let place = places.release(upTo: released) { binlog?.acknowledge(place) }
    }

    private func append(_ event: UnsafeRawBufferPointer, isMore: Bool = false) -> Bool {
        batch.append(event, isMore: isMore)
        if batch.eventBytes >= Self.batchBytes { flush() } else { askTurnEnd() }
        return mayGoOn
    }

    private func askTurnEnd() {
        guard !isFlushAsked else { return }
        isFlushAsked = true
        owner.loop.atTurnEnd(self)
    }

    /// Ends the stream, because nothing after the error may reach a slave.
    private func refuse(_ error: BinlogError) -> Bool {
        flush()
        let gone = reader?.gone
        close()
        owner.log.error("the binlog can't be shipped", ["error": error.description])
        gone?(error.description)
        return false
    }

    package func turnEnded() {
        isFlushAsked = false
        flush()
        if told < synced {
            told = synced
            reader?.synced(synced)
        }
        guard gathers, !isGathering, rate.perSecond >= Self.gathersFromPerSecond else { return }
        isGathering = true
        binlog?.pause()
        owner.loop.after(milliseconds: Self.gatherMs) { [weak self] in
            self?.isGathering = false
            self?.goOn()
        }
    }

    private func flush() {
        guard batch.eventBytes > 0, let reader else { return }
        let compresses = owner.settings.compression
        mayGoOn = reader.take(compresses ? batch.take(Compression.deflated) : batch.take(), last, isWithin)
    }

    private func readerEnded(_ end: BinlogReaderEnd) {
        binlog = nil
        switch end {
        case .positionGone(let explanation):
            let gone = reader?.gone
            close()
            gone?(explanation)
        case .lost(let why), .refused(let why):
            owner.log.warning("the binlog reader was interrupted; restarting it", ["reader": "\(serverID)", "why": why])
            beginLater()
        }
    }

    /// Resumes the stream after `consumeFrame` returned false.
    package func resume() {
        mayGoOn = true
        goOn()
    }

    private func goOn() {
        if mayGoOn, !isGathering { binlog?.resume() }
    }

    package func close() {
        reader = nil
        tail?.close()
        owner.loop.cancel(retry)
        binlog?.close()
        binlog = nil
    }
}
