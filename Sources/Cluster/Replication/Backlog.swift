package import ClusterModel

/// Estimates how many bytes of the log a slave has not applied. Transactions that arrived between two samples of the
/// journal are assumed to be of equal size. Transactions that have not arrived yet are assumed to be as large as the
/// latest ones.
package struct Backlog: Sendable {
    private static let sampledRangesMax = 1024

    private var sampledRanges: [JournalSegment] = []
    /// The journal's newest segment at the last sample.
    private var lastSampledSegment: JournalSegment?

    package init() {}

    package mutating func takeSample(at index: JournalIndex, applied: Position) {
        defer { lastSampledSegment = index.segments.last }
        guard let before = lastSampledSegment, let same = index.segment(number: before.number),
            same.startsAfter == before.startsAfter, before.sizeBytes <= same.sizeBytes,
            sampledRanges.count < Self.sampledRangesMax
        else { return sampledRanges = index.segments.filter { $0.startsAfter < $0.lastPosition } }
        let rest = JournalSegment(
            number: same.number,
            after: before.lastPosition,
            last: same.lastPosition,
            bytes: same.sizeBytes - before.sizeBytes
        )
        sampledRanges += ([rest] + index.segments.filter { $0.number > same.number }).filter {
            $0.startsAfter < $0.lastPosition
        }
        sampledRanges.removeFirst(sampledRanges.dropLast().prefix { $0.lastPosition <= applied }.count)
    }

    /// Returns nil if the slave is behind but has seen no transaction on which to base an estimate.
    package func estimateBytes(from applied: Position, to master: Position) -> Int? {
        guard applied < master else { return 0 }
        guard !sampledRanges.isEmpty else { return nil }
        let sum = sampledRanges.enumerated().reduce(0.0) { sum, next in
            let span = next.element
            let first = max(span.startsAfter, applied)
            let last = next.offset == sampledRanges.count - 1 ? master : min(span.lastPosition, master)
            guard first < last else { return sum }
            return sum + Double(span.sizeBytes) * Double(last.sequence - first.sequence)
                / Double(span.lastPosition.sequence - span.startsAfter.sequence)
        }
        return Int(exactly: sum.rounded(.up))
    }
}
