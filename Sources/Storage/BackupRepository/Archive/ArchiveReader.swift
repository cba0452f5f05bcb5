import BinlogFormat
package import BlockingClient
package import ClusterModel
import SystemIO

/// Reads a history's transactions in order. It skips overlaps, and fails at a gap.
package struct ArchiveReader {
    package enum Item {
        case format(UnsafeRawBufferPointer)
        /// The following transactions ran in the `ServerEnvironment` with this ID.
        case environment(String)
        /// The time is that of the commit statement.
        case begin(GTID, Moment)
        case event(UnsafeRawBufferPointer)
        case end(GTID)
    }

    package typealias Body = (Item) throws(OperationFailure) -> Bool

    private let history: History
    /// The last transaction that was read completely.
    package private(set) var position: Position
    private var splitter: EventSplitter = EventSplitter()
    private var tracker: GroupTracker = GroupTracker()
    private var isSkipping: Bool = false
    private var isStopped: Bool = false
    private var prefetched: Pending<SegmentFetcher>?

    package init(_ history: History, after position: Position) {
        self.history = history
        self.position = position
    }

    /// Downloads the first segments in the background, while the caller does other work.
    package mutating func prefetch() {
        let fetcher: SegmentFetcher = makeFetcher(avoiding: nil)
        prefetched = Pending { () throws(OperationFailure) in
            try fetcher.request(partsMax: 256)
            return fetcher
        }
    }

    private func makeFetcher(avoiding avoided: Segment?) -> SegmentFetcher {
        var index: SegmentIndex = SegmentIndex(history)
        return SegmentFetcher(history, after: position.sequence, through: history.end.sequence) {
            sequence throws(OperationFailure) in
            try index.segment(after: sequence, avoiding: avoided)
        }
    }

    /// Reads to the history's end, or until `body` returns false for the beginning of a transaction.
    ///
    /// Compaction replaces segments meanwhile, and a listing can omit some, so it lists again before it reports a gap.
    ///
    /// - Returns: whether `body` has stopped it.
    package mutating func read(_ body: Body) throws(OperationFailure) -> Bool {
        var pausesMs: ArraySlice<Int> = []
        var stuckAt: Position?
        var lost: (segment: Segment, failure: OperationFailure)?
        while true {
            // Another segment may have the same transactions as one that cannot be read.
            let avoided: Segment? = pausesMs.count.isMultiple(of: 2) ? nil : lost?.segment
            let found: (segment: Segment, failure: OperationFailure)? = try read(
                from: (try? prefetched.take()?.value()) ?? makeFetcher(avoiding: avoided),
                body
            )
            if isStopped || position.sequence >= history.end.sequence { return isStopped }
            if stuckAt != position {
                stuckAt = position
                pausesMs = (history.repository.recheckPausesMs + history.repository.recheckPausesMs)[...]
                lost = nil
            }
            lost = found ?? lost
            guard let pauseMs = pausesMs.popFirst() else { throw lost?.failure ?? gap }
            SystemThread.pause(milliseconds: pauseMs)
        }
    }

    /// Reads consecutive segments completely.
    mutating func read(_ segments: [Segment], _ body: Body) throws(OperationFailure) {
        var rest: ArraySlice<Segment> = segments[...]
        let fetcher: SegmentFetcher = SegmentFetcher(history, after: position.sequence, through: .max) { _ in
            rest.popFirst()
        }
        if let lost = try read(from: fetcher, body) { throw lost.failure }
    }

    private var gap: OperationFailure {
        OperationFailure(
            .missing,
            """
            transactions after \(position) are missing from \(history.repository.location); --to-gtid \(position) \
            restores what precedes them
            """
        )
    }

    /// Returns a segment that could not be read, and of which `body` has received nothing.
    private mutating func read(from fetcher: SegmentFetcher, _ body: Body) throws(OperationFailure) -> (
        segment: Segment, failure: OperationFailure
    )? {
        while !isStopped, let part = try fetcher.next() {
            let bytes: [UInt8]
            do throws(OperationFailure) { bytes = try part.bytes.value() } catch {
                guard part.index == 0, error.isLostObject else { throw error }
                return (part.segment, error)
            }
            try read(bytes, part: part.index, of: part.segment, body)
        }
        return nil
    }

    private mutating func read(_ bytes: [UInt8], part: Int, of segment: Segment, _ body: Body) throws(OperationFailure)
    {
        if part == 0 {
            tracker = GroupTracker()
            if let environment = segment.environment { _ = try body(.environment(environment)) }
        }
        var splitter: EventSplitter = splitter
        try splitter.feed(part == 0 ? Array(bytes.dropFirst(ArchiveWriter.magic.count)) : bytes) {
            event throws(OperationFailure) in
            if !isStopped { try read(event, of: segment, body) }
        }
        self.splitter = splitter
        guard part == segment.partCount - 1, !isStopped else { return }
        guard splitter.isBetweenEvents, tracker.openGroup == nil, position.gtid == segment.last else {
            throw OperationFailure(
                .damaged,
                "the object \(segment.name) does not have the transactions that its name states"
            )
        }
    }

    private mutating func read(_ event: UnsafeRawBufferPointer, of segment: Segment, _ body: Body)
        throws(OperationFailure)
    {
        let step: EventStep = try tracker.step(event)
        if step == .formatDescription { return _ = try body(.format(event)) }
        if case .groupBegan(let gtid) = step {
            isSkipping = gtid.sequence <= position.sequence
            let isExpected: Bool =
                isSkipping
                ? gtid.sequence < position.sequence || gtid == position.gtid || position.gtid?.serverID == 0
                : position.isFollowed(by: gtid)
            guard isExpected else {
                throw OperationFailure(
                    .damaged,
                    "the object \(segment.name) has \(gtid), which does not continue \(position)"
                )
            }
            // A client can set its session's time to the future.
            let time: Moment = min(Moment(seconds: Int(EventHeader(event)?.timestamp ?? 0)), segment.time)
            if !isSkipping { isStopped = try !body(.begin(gtid, time)) }
        }
        guard !isSkipping, !isStopped else { return }
        _ = try body(.event(event))
        guard case .groupEnded(let gtid) = step else { return }
        position = Position(gtid)
        _ = try body(.end(gtid))
    }
}

extension ArchiveReader {
    /// Begins with a segment, whose predecessor's GTID is not known.
    init(_ history: History, from segment: Segment) {
        self.init(
            history,
            after: Position(segment.first > 1 ? GTID(domain: 0, server: 0, sequence: segment.first - 1) : nil)
        )
    }
}
