import BinlogFormat
import ClusterModel
import Digests
import EventLoop
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
import Replication
import SystemIO

/// The master's binlog from one position on, as frames for the link; a binlog reader that is lost is opened again where it was.
@LoopActor final class BinlogStream: TurnEndWork {
    /// Who gets it.
    package struct Reader {
        /// False pauses the stream until `resume()`.
        package let take: @LoopActor (_ frame: [UInt8], _ last: Position, _ isOpen: Bool) -> Bool
        /// Told of each whole transaction; true ends the stream behind it.
        var isEnough: @LoopActor (Position) -> Bool = { _ in false }
        /// Commits wait for `release(upTo:)`.
        package var holdsCommits = false
        /// What is written comes before the database has synced it.
        var readsAhead: @LoopActor () -> Bool = { false }
        /// The database has everything up to there on its disk.
        package var synced: @LoopActor (Position) -> Void = { _ in }
        /// The database left numbers out before a commit that waits: no other node takes that one.
        package var skipped: @LoopActor (String) -> Void = { _ in }
        /// Whether the database is set up for it.
        var mayBegin: @LoopActor () -> Bool = { true }
        /// The master's binlog does not hold what comes next, or can't be shipped.
        package let gone: @LoopActor (String) -> Void
    }

    private enum Rest {
        case leftOut
        /// With `ends`, that transaction is whole behind the last of them.
        case shipped(ends: GTID?, wantsAck: Bool)
    }

    private static let batchBytes = 64 << 10
    private static let retryMs = 250
    /// Beyond this rate a pause behind each batch makes the next one larger: what a batch costs, it costs on every node.
    private static let gathersFromPerSecond = 1000
    private static let gatherMs = 5

    private let context: NodeContext
    private let serverID: UInt32
    private var reader: Reader?
    private var binlog: BinlogReader?
    private var groups = GroupTracker()
    /// A large event comes in pieces: what becomes of those that are still to come.
    private var rest: Rest?
    private var places = CommitPlaces()
    /// Everything up to here was released.
    private var released = Position.start
    private var batch = EventsFrame()
    private var isFlushAsked = false
    private var mayGoOn = true
    private let gathers: Bool
    private var rate = EventRate()
    private var isGathering = false
    private var retry: TimerID?
    private let first: Position
    /// Where the binlog reader at hand began.
    private var start = Position.start
    /// The last whole transaction that was read.
    package private(set) var last: Position
    private var tail: BinlogTail?
    private var mayReadAhead = true
    /// The last whole transaction that the database sent, and so has synced; and the last of these that the slave was told of.
    private var (synced, told) = (Position.start, Position.start)
    /// The newest description of the events' format.
    package private(set) var format: [UInt8] = []

    /// `serverID` must be unlike that of any other reader of the database. `gathers`: made for one who has what came so far.
    package init(_ context: NodeContext, after position: Position, serverID: UInt32, gathers: Bool, _ reader: Reader) {
        self.context = context
        self.serverID = serverID
        self.gathers = gathers
        self.reader = reader
        first = position
        last = position
        begin()
    }

    private func begin() {
        guard let reader, let target = context.administrator, reader.mayBegin() else { return beginLater() }
        groups.reset()
        rest = nil
        places.reset()
        tail?.leave()
        mayGoOn = true
        // What waits is asked for again only by who reads it again.
        start = reader.holdsCommits ? min(last, max(released, first)) : last
        binlog = BinlogReader(
            context.loop, target, after: start, serverID: serverID, name: "ddbnode-feed-\(serverID)", semiSync: reader.holdsCommits
        ) { [weak self] event, wantsAck in
            self?.take(event, wantsAck) ?? false
        } more: { [weak self] piece, isLast in
            self?.takeMore(piece, isLast) ?? false
        } ended: { [weak self] end in
            self?.readerEnded(end)
        }
    }

    private func beginLater() {
        guard reader != nil else { return }
        retry = context.loop.after(milliseconds: Self.retryMs) { [weak self] in self?.begin() }
    }

    private func take(_ event: UnsafeRawBufferPointer, _ wantsAck: Bool) -> Bool {
        places.passed(event)
        do throws(BinlogError) {
            return try judge(event, wantsAck)
        } catch .groupInterrupted {
            // The database died while it wrote that transaction; its recovery began a new file. The slave drops the part it has.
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
            var frame = EventsFrame()
            frame.append(event)
            format = frame.take()
            return append(event)
        case .groupEnded(let gtid):
            guard !isWhole else { return end(gtid, event, wantsAck) }
            rest = .shipped(ends: gtid, wantsAck: wantsAck)
            return append(event)
        }
    }

    /// More of the event that was begun.
    private func takeMore(_ piece: UnsafeRawBufferPointer, _ isLast: Bool) -> Bool {
        let rest = rest
        if isLast { self.rest = nil }
        guard case .shipped(let ends, let wantsAck)? = rest else { return true }
        guard isLast, let ends else { return append(piece, isMore: true) }
        return end(ends, piece, isMore: true, wantsAck)
    }

    /// The transaction is whole with these bytes.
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

    /// The database gives out consecutive numbers; where it was told to leave some out, what is between is in no binlog.
    private func follow(_ gtid: GTID) throws(BinlogError) {
        // Of another domain the slaves say what is wrong.
        guard gtid.domain == 0, !last.isFollowed(by: gtid) else { return }
        let gap = BinlogError.gap(gtid, after: last)
        // Commits wait for this one: the slaves refuse it, and hear of the gap from streams of their own.
        guard reader?.holdsCommits ?? false else { throw gap }
        context.log.error("the binlog has a gap, which no slave takes", ["why": gap.description])
        reader?.skipped(gap.description)
    }

    /// What was read before the binlog reader was lost, or ahead of it; nil: it is new.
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
            try context.directory.keepReadAhead()
            tail = try BinlogTail(context.loop, directory: context.directory.path + "/mariadb") { [weak self] in self?.readAhead() }
        } catch {
            mayReadAhead = false
            context.log.warning("slaves get transactions only once this node's disk has them", ["why": "\(error)"])
        }
    }

    /// A transaction that was begun is not yet read to its end.
    private var isWithin: Bool {
        if case .shipped? = rest { return true }
        return groups.openGroup.map { $0.sequence > last.sequence } ?? false
    }

    /// Reads what the database has not sent yet.
    private func readAhead() {
        guard let tail, let reader, mayGoOn, !isWithin, reader.readsAhead() else { return }
        tail.read { gtid, events in
            guard last.isFollowed(by: gtid) else { return }
            last = Position(gtid)
            _ = append(events)
        }
    }

    /// The database's commit of this transaction waits.
    private func waits(_ position: Position) {
        places.waits(position)
        if position <= released { release(upTo: released) }
    }

    /// Enough nodes hold everything up to `position`: what waits for it is committed.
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
        context.loop.atTurnEnd(self)
    }

    /// Nothing after the hole may reach a slave, so the stream ends here.
    private func refuse(_ error: BinlogError) -> Bool {
        flush()
        let gone = reader?.gone
        close()
        context.log.error("the binlog can't be shipped", ["error": error.description])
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
        context.loop.after(milliseconds: Self.gatherMs) { [weak self] in
            self?.isGathering = false
            self?.goOn()
        }
    }

    private func flush() {
        guard batch.eventBytes > 0, let reader else { return }
        let compresses = context.settings.replication.compression
        mayGoOn = reader.take(compresses ? batch.take(Compression.deflated) : batch.take(), last, isWithin)
    }

    private func readerEnded(_ end: BinlogReaderEnd) {
        binlog = nil
        switch end {
        case .positionGone(let words):
            let gone = reader?.gone
            close()
            gone?(words)
        case .lost(let why), .refused(let why):
            context.log.warning("the binlog's reader was interrupted; it begins again", ["reader": "\(serverID)", "why": why])
            beginLater()
        }
    }

    /// Goes on after `take` returned false.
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
        context.loop.cancel(retry)
        binlog?.close()
        binlog = nil
    }
}
