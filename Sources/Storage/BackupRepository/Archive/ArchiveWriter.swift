import BinlogFormat
package import BlockingClient
package import ClusterModel
import Digests
import NodeLogging

/// Cuts committed transactions into segments, and stores them. After an error, the writer must be replaced.
package final class ArchiveWriter {
    static let magic: [UInt8] = [0xFE, 0x62, 0x69, 0x6E]
    private static let partBytes: Int = 8 << 20

    package private(set) var history: History
    private let head: [UInt8]
    private var tracker: GroupTracker = GroupTracker()
    private var buffer: [UInt8] = []
    /// The last complete transaction, and where it ends in `buffer` if it has not been stored.
    private var last: Position
    private var boundary: Int?
    /// The segment of which some parts have been stored.
    private var unfinished: Segment?
    /// An environment that the history does not have yet, and the first epoch whose transactions ran in it.
    private var newEnvironment: (environment: ServerEnvironment, epoch: Epoch)?
    private var marks: MarkSchedule = MarkSchedule()
    /// No further transaction was committed before this time, although a client can set its session's time to the past.
    private var earliestCommit: Moment

    /// - Parameter binlogStart: the beginning of one of the server's binlog files, which has its format description.
    package init(_ history: History, binlogStart: [UInt8]) throws(OperationFailure) {
        let format: FormatDescription? = binlogStart.dropFirst(Self.magic.count).withUnsafeBytes { bytes in
            EventHeader(bytes).flatMap {
                try? FormatDescription(event: .init(rebasing: bytes.prefix($0.eventBytes)), checksum: Digests.crc32)
            }
        }
        guard let format else { throw .transient("the binlog has no format description yet") }
        self.history = history
        last = history.end
        earliestCommit = history.endTime
        head = Self.magic + format.bytesForResumingReplica(Digests.crc32)
    }

    /// States the environment of this master's transactions. Transactions of earlier epochs keep theirs.
    package func describe(_ environment: ServerEnvironment, from epoch: Epoch) throws(OperationFailure) {
        var recorded: ServerEnvironment?
        do throws(OperationFailure) { recorded = try history.lastEnvironment.map(history.environment) } catch {
            guard error.isLostObject else { throw error }
        }
        newEnvironment =
            recorded?.fields == Fields.decode(Fields.encode(environment.fields)) ? nil : (environment, epoch)
    }

    /// Changes to format 2, unless a segment is partly stored. Call it only if every node can read that format.
    package func upgrade() throws(OperationFailure) {
        if history.format == .first, unfinished == nil { try history.upgrade() }
    }

    /// - Parameter events: complete events that continue the earlier ones.
    package func append(_ events: [UInt8]) throws(OperationFailure) {
        var reader: EventSplitter = EventSplitter()
        try reader.feed(events) { event throws(OperationFailure) in
            switch try tracker.step(event) {
            case .formatDescription, .ignored: return
            case .groupBegan(let gtid):
                guard last.isFollowed(by: gtid) else {
                    throw OperationFailure("the log continues with \(gtid) after \(last)")
                }
                if newEnvironment != nil { try changeEnvironment(before: gtid) }
                let commitSeconds: Int = Int(EventHeader(event)?.timestamp ?? 0)
                let isEarly: Bool = commitSeconds < earliestCommit.seconds
                if isEarly { buffer += Self.stamped(event, earliestCommit) } else { buffer += event }
            case .groupContinued: buffer += event
            case .groupEnded(let gtid):
                buffer += event
                last = Position(gtid)
                boundary = buffer.count
            }
            guard buffer.count >= Self.partBytes else { return }
            try storeCompleteTransactions(currentAt: nil)
            // A large transaction is stored in parts, which count only when the final one exists.
            while buffer.count >= Self.partBytes { try storePart() }
        }
    }

    /// - Parameters:
    ///   - time: a time by which the cluster had committed nothing beyond the appended events, if one is known.
    ///   - awaited: a moment that somebody waits to be able to restore.
    package func flush(currentAt time: Moment?, awaited: Moment? = nil) throws(OperationFailure) {
        let hasWritten: Bool = boundary != nil
        try storeCompleteTransactions(currentAt: time)
        guard let time else { return }
        earliestCommit = Moment(seconds: time.seconds + 1)
        let isAwaited: Bool = awaited.map { $0 <= time && $0 > history.markTime } ?? false
        guard
            marks.isDue(
                at: time,
                lastMark: history.markTime,
                hasWritten: hasWritten,
                isAwaited: isAwaited,
                format: history.format
            )
        else { return }
        try history.mark(time)
    }

    /// Changes the time of a GTID event, which a replay does not use.
    static func stamped(_ gtidEvent: UnsafeRawBufferPointer, _ time: Moment) -> [UInt8] {
        func bytes(_ number: UInt32) -> [UInt8] { withUnsafeBytes(of: number.littleEndian, Array.init) }
        let event: [UInt8] = bytes(UInt32(clamping: time.seconds)) + gtidEvent.dropFirst(4).dropLast(checksumBytes)
        return event + bytes(event.withUnsafeBytes { Digests.crc32(0, $0) })
    }

    private func changeEnvironment(before gtid: GTID) throws(OperationFailure) {
        guard let (environment, epoch) = newEnvironment, history.format == .second,
            gtid.epoch >= epoch || history.lastEnvironment == nil
        else {
            return
        }
        try storeCompleteTransactions(currentAt: nil)
        try history.record(environment)
        newEnvironment = nil
    }

    private func storeCompleteTransactions(currentAt time: Moment?) throws(OperationFailure) {
        guard var count = boundary.take(), let gtid = last.gtid else { return }
        while count > 2 * Self.partBytes {
            try storePart()
            count -= Self.partBytes
        }
        var segment: Segment = unfinished.take() ?? newSegment()
        segment.last = gtid
        segment.time = .now
        segment.completeAt = time ?? history.endTime
        segment.bytes += count
        try store(count, isFirst: segment.partCount == 1, as: segment.name)
        history.advance(by: segment)
    }

    private func storePart() throws(OperationFailure) {
        var segment: Segment = unfinished ?? newSegment()
        try store(Self.partBytes, isFirst: segment.partCount == 1, as: segment.nameOfEarlierPart(segment.partCount - 1))
        segment.partCount += 1
        segment.bytes += Self.partBytes
        unfinished = segment
    }

    private func newSegment() -> Segment {
        let first: UInt64 = history.end.sequence + 1
        return Segment(
            level: history.format == .first ? nil : 0,
            first: first,
            last: GTID(domain: 0, server: 0, sequence: first),
            time: .now,
            bytes: 0,
            environment: history.lastEnvironment
        )
    }

    private func store(_ count: Int, isFirst: Bool, as name: String) throws(OperationFailure) {
        try history.repository.write(history.path(name), ((isFirst ? head : []) + buffer[..<count])[...])
        buffer.removeFirst(count)
    }
}
