package import ClusterModel

/// One file of the journal.
package struct JournalSegment: Equatable, Sendable {
    /// Counts up from 1, which is the file `journal.000001`.
    package let number: UInt32
    /// The position just before the segment's first transaction.
    package let after: Position
    /// The last complete transaction in the segment, or `startsAfter` if there is none.
    package var last: Position
    /// The size up to the end of the last complete transaction.
    package var bytes: Int

    package init(number: UInt32, after: Position, last: Position, bytes: Int) {
        self.number = number
        self.after = after
        self.last = last
        self.bytes = bytes
    }

    package var fileName: String {
        let digits = String(number)
        return "journal." + String(repeating: "0", count: max(0, 6 - digits.count)) + digits
    }
}

/// Maps positions to the journal's segments, which are contiguous and ordered oldest first.
package struct JournalIndex: Equatable, Sendable {
    package private(set) var segments: [JournalSegment]

    /// Returns nil if the segments are not contiguous, which means that a file is missing or belongs to another journal.
    package init?(_ segments: [JournalSegment]) {
        for (a, b) in zip(segments, segments.dropFirst()) {
            guard a.number + 1 == b.number, a.last == b.after else { return nil }
        }
        self.segments = segments
    }

    package static let empty = JournalIndex(segments: [])
    private init(segments: [JournalSegment]) { self.segments = segments }

    /// The last position in the journal, or nil if it has no segments.
    package var last: Position? { segments.last?.last }
    /// The position after which the journal starts.
    package var first: Position? { segments.first?.after }
    package var totalBytes: Int { segments.reduce(0) { $0 + $1.bytes } }

    /// Returns the segment in which a reader that has everything up to `position` continues, or nil if `position` is outside the journal.
    package func segment(after position: Position) -> JournalSegment? {
        guard let last, let first, first <= position, position <= last else { return nil }
        return segments.last { $0.after <= position }
    }

    package func segment(number: UInt32) -> JournalSegment? { segments.first { $0.number == number } }

    package mutating func began(_ segment: JournalSegment) {
        precondition(segments.last.map { $0.number + 1 == segment.number && $0.last == segment.after } ?? true, "segments are contiguous")
        segments.append(segment)
    }

    /// Records that the newest segment contains complete transactions up to `last`, in its first `bytes` bytes.
    package mutating func grew(to last: Position, bytes: Int) {
        segments[segments.count - 1].last = last
        segments[segments.count - 1].bytes = bytes
    }

    package mutating func removeNewest() { segments.removeLast() }

    /// Removes and returns the segments that contain nothing after `position`. The newest segment is never removed.
    package mutating func purge(upTo position: Position) -> [JournalSegment] {
        let keep = segments.dropLast().firstIndex { position < $0.last } ?? max(0, segments.count - 1)
        let purged = Array(segments[..<keep])
        segments.removeFirst(keep)
        return purged
    }

    /// Whether `purge` would remove anything.
    package func canPurge(upTo position: Position) -> Bool { segments.count > 1 && segments[0].last <= position }
}
