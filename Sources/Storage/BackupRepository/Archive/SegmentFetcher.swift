import BlockingClient
import ClusterModel

/// Downloads the objects of consecutive segments ahead of their use. One thread at a time may use it.
final class SegmentFetcher: @unchecked Sendable {
    struct Part {
        let segment: Segment
        let index: Int
        let bytes: Pending<[UInt8]>
    }

    private static let requestsMax: Int = 16
    private static let bytesMax: Int = 48 << 20

    private let history: History
    private let end: UInt64
    private let findSegment: (UInt64) throws(OperationFailure) -> Segment?
    /// The segment whose parts are being requested, and its next part.
    private var current: (segment: Segment, part: Int)?
    private var planned: UInt64
    private var requested: [Part] = []
    private var hasMore: Bool = true

    /// - Parameter findSegment: returns a segment that continues a sequence number.
    init(
        _ history: History,
        after sequence: UInt64,
        through end: UInt64,
        findSegment: @escaping (UInt64) throws(OperationFailure) -> Segment?
    ) {
        self.history = history
        self.end = end
        self.findSegment = findSegment
        planned = sequence
    }

    /// Returns nil at the end, and at a gap.
    func next() throws(OperationFailure) -> Part? {
        try request(partsMax: Self.requestsMax)
        return requested.isEmpty ? nil : requested.removeFirst()
    }

    func request(partsMax: Int) throws(OperationFailure) {
        while hasMore, requested.count < partsMax,
            requested.reduce(0, { $0 + $1.segment.bytes / $1.segment.partCount }) < Self.bytesMax
        {
            // `next` passes a failure on.
            _ = try? requested.dropLast(Self.requestsMax - 1).last?.bytes.value()
            try requestPart()
        }
    }

    private func requestPart() throws(OperationFailure) {
        if current == nil, planned < end { current = try findSegment(planned).map { ($0, 0) } }
        guard let (segment, index) = current else { return hasMore = false }
        let bytes: Pending<[UInt8]> = Pending { [history] () throws(OperationFailure) in
            try history.repository.read(history.path(segment.name(ofPart: index)))
        }
        requested.append(Part(segment: segment, index: index, bytes: bytes))
        current = index + 1 < segment.partCount ? (segment, index + 1) : nil
        planned = segment.last.sequence
    }
}
