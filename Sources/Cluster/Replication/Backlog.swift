package import ClusterModel

/// Estimates how many bytes of the log a slave has not applied. Transactions that arrived between two samples of the journal are assumed to
/// be of equal size. Transactions that have not arrived yet are assumed to be as large as the latest ones.
package struct Backlog: Sendable {
    private static let spansMax = 1024

    private var spans: [JournalSegment] = []
    /// The journal's newest segment at the last sample.
    private var newest: JournalSegment?

    package init() {}

    package mutating func look(at index: JournalIndex, applied: Position) {
        defer { newest = index.segments.last }
        guard let before = newest, let same = index.segment(number: before.number), same.after == before.after, before.bytes <= same.bytes,
            spans.count < Self.spansMax
        else { return spans = index.segments.filter { $0.after < $0.last } }
        let rest = JournalSegment(number: same.number, after: before.last, last: same.last, bytes: same.bytes - before.bytes)
        spans += ([rest] + index.segments.filter { $0.number > same.number }).filter { $0.after < $0.last }
        spans.removeFirst(spans.dropLast().prefix { $0.last <= applied }.count)
    }

    /// Returns nil if the slave is behind but has seen no transaction on which to base an estimate.
    package func bytes(from applied: Position, to master: Position) -> Int? {
        guard applied < master else { return 0 }
        guard !spans.isEmpty else { return nil }
        let sum = spans.enumerated().reduce(0.0) { sum, next in
            let span = next.element
            let (first, last) = (max(span.after, applied), next.offset == spans.count - 1 ? master : min(span.last, master))
            guard first < last else { return sum }
            return sum + Double(span.bytes) * Double(last.sequence - first.sequence) / Double(span.last.sequence - span.after.sequence)
        }
        return Int(exactly: sum.rounded(.up))
    }
}
