import BinlogFormat
package import BlockingClient
package import ClusterModel
import Digests

/// Cuts committed transactions into segments, and stores them. A segment is a binlog file. After an error, the writer
/// must be replaced.
package final class ArchiveWriter {
    static let magic: [UInt8] = [0xFE, 0x62, 0x69, 0x6E]
    private static let partBytes: Int = 8 << 20
    private static let stateInterval: Int = 2

    package private(set) var history: History
    private let head: [UInt8]
    private var tracker: GroupTracker = GroupTracker()
    private var buffer: [UInt8] = []
    /// The last complete transaction, and where it ends in `buffer` if it has not been stored.
    private var last: Position
    private var boundary: Int?
    private var upload: String = ""
    private var partCount: Int = 0
    private var stateWritten: Moment = Moment(seconds: 0)

    /// - Parameter binlogStart: the beginning of one of the server's binlog files, which has its format description.
    package init(_ history: History, binlogStart: [UInt8]) throws(OperationFailure) {
        let format = binlogStart.dropFirst(Self.magic.count).withUnsafeBytes { bytes in
            EventHeader(bytes).flatMap {
                try? FormatDescription(event: .init(rebasing: bytes.prefix($0.eventBytes)), checksum: Digests.crc32)
            }
        }
        guard let format else { throw .transient("the binlog has no format description yet") }
        self.history = history
        last = history.end
        head = Self.magic + format.bytesForResumingReplica(Digests.crc32)
    }

    /// - Parameter events: complete events that continue the earlier ones.
    package func append(_ events: [UInt8]) throws(OperationFailure) {
        var reader = EventSplitter()
        try reader.feed(events) { event throws(OperationFailure) in
            switch try tracker.step(event) {
            case .formatDescription, .ignored: return
            case .groupBegan(let gtid):
                guard last.isFollowed(by: gtid) else {
                    throw OperationFailure("the log continues with \(gtid) after \(last)")
                }
                buffer += event
            case .groupContinued: buffer += event
            case .groupEnded(let gtid):
                buffer += event
                last = Position(gtid)
                boundary = buffer.count
            }
            guard buffer.count >= Self.partBytes else { return }
            try storeCompleteTransactions()
            // A large transaction is stored in parts, which count only when the final one exists.
            while buffer.count >= Self.partBytes { try store(Self.partBytes, end: nil) }
        }
    }

    /// - Parameter currentAt: a time at which the cluster had committed nothing beyond the appended events, if one is
    ///   known.
    package func flush(currentAt time: Moment?) throws(OperationFailure) {
        try storeCompleteTransactions()
        if let time { history.advance(to: history.end, at: time) }
        guard abs(Moment.now.seconds - stateWritten.seconds) >= Self.stateInterval else { return }
        try history.writeState()
        stateWritten = .now
    }

    private func storeCompleteTransactions() throws(OperationFailure) {
        guard var count = boundary.take(), let gtid = last.gtid else { return }
        while count > 2 * Self.partBytes {
            try store(Self.partBytes, end: nil)
            count -= Self.partBytes
        }
        let time = Moment.now
        try store(count, end: (gtid, time))
        partCount = 0
        history.advance(to: last, at: history.endTime)
    }

    private func store(_ count: Int, end: (last: GTID, time: Moment)?) throws(OperationFailure) {
        if partCount == 0 { upload = String(UInt32.random(in: 1 << 28 ... .max), radix: 16) }
        let name = History.Segment.objectName(
            first: history.end.sequence + 1, upload: upload, part: partCount, end: end)
        try history.repository.write("\(history.id)/\(name)", ((partCount == 0 ? head : []) + buffer[..<count])[...])
        buffer.removeFirst(count)
        partCount += 1
    }
}

/// Splits bytes into events, which may span several calls, and verifies their checksums.
struct EventSplitter {
    private var rest: [UInt8] = []

    var isBetweenEvents: Bool { rest.isEmpty }

    mutating func feed(_ bytes: [UInt8], _ body: (UnsafeRawBufferPointer) throws(OperationFailure) -> Void)
        throws(OperationFailure)
    {
        if rest.isEmpty { rest = bytes } else { rest += bytes }
        let used = rest.withUnsafeBytes { all in
            Result { () throws(OperationFailure) -> Int in
                var offset = 0
                while let header = EventHeader(.init(rebasing: all[offset...])), header.eventBytes <= all.count - offset
                {
                    let event = UnsafeRawBufferPointer(rebasing: all[offset..<offset + header.eventBytes])
                    guard verifyChecksum(event: event, Digests.crc32) else {
                        throw OperationFailure("an event of the log has a wrong checksum")
                    }
                    try body(event)
                    offset += header.eventBytes
                }
                return offset
            }
        }
        rest.removeFirst(try used.get())
    }
}

extension GroupTracker {
    mutating func step(_ event: UnsafeRawBufferPointer) throws(OperationFailure) -> EventStep {
        do throws(BinlogError) { return try received(event) } catch {
            throw OperationFailure("the log is damaged: \(error)")
        }
    }
}
