package import ClusterModel

/// One file of the journal.
package struct JournalSegment: Equatable, Sendable {
    /// Counts up from 1, which is the file `journal.000001`.
    package let number: UInt32
    /// The position just before the segment's first transaction.
    package let startsAfter: Position
    /// The last complete transaction in the segment, or `startsAfter` if there is none.
    package var lastPosition: Position
    /// The size up to the end of the last complete transaction.
    package var sizeBytes: Int

    package init(number: UInt32, after: Position, last: Position, bytes: Int) {
        self.number = number
        self.startsAfter = after
        self.lastPosition = last
        self.sizeBytes = bytes
    }

    package var fileName: String {
        let digits = String(number)
        return "journal." + String(repeating: "0", count: max(0, 6 - digits.count)) + digits
    }
}

/// Maps positions to the journal's segments, which are contiguous and ordered oldest first.
package struct JournalIndex: Equatable, Sendable {
    package private(set) var segments: [JournalSegment]

    /// Returns nil if the segments are not contiguous, which means that a file is missing or belongs to another
    /// journal.
    package init?(_ segments: [JournalSegment]) {
        for (a, b) in zip(segments, segments.dropFirst()) {
            guard a.number + 1 == b.number, a.lastPosition == b.startsAfter else { return nil }
        }
        self.segments = segments
    }

    package static let empty = JournalIndex(segments: [])
    private init(segments: [JournalSegment]) { self.segments = segments }

    /// The last position in the journal, or nil if it has no segments.
    package var lastPosition: Position? { segments.last?.lastPosition }
    /// The position after which the journal starts.
    package var startsAfter: Position? { segments.first?.startsAfter }
    package var totalBytes: Int { segments.reduce(0) { $0 + $1.sizeBytes } }

    /// Returns the segment in which a reader that has everything up to `position` continues, or nil if `position` is
    /// outside the journal.
    package func segment(after position: Position) -> JournalSegment? {
        guard let lastPosition, let startsAfter, startsAfter <= position, position <= lastPosition else { return nil }
        return segments.last { $0.startsAfter <= position }
    }

    package func segment(number: UInt32) -> JournalSegment? { segments.first { $0.number == number } }

    package mutating func appendSegment(_ segment: JournalSegment) {
        precondition(
            segments.last.map { $0.number + 1 == segment.number && $0.lastPosition == segment.startsAfter } ?? true,
            "segments are contiguous"
        )
        segments.append(segment)
    }

    /// Records that the newest segment contains complete transactions up to `last`, in its first `bytes` bytes.
    package mutating func updateNewestSegment(to last: Position, bytes: Int) {
        segments[segments.count - 1].lastPosition = last
        segments[segments.count - 1].sizeBytes = bytes
    }

    package mutating func removeNewest() { segments.removeLast() }

    /// Removes and returns the segments that contain nothing after `position`. The newest segment is never removed.
    package mutating func purge(upTo position: Position) -> [JournalSegment] {
        let keep = segments.dropLast().firstIndex { position < $0.lastPosition } ?? max(0, segments.count - 1)
        let purged = Array(segments[..<keep])
        segments.removeFirst(keep)
        return purged
    }

    /// Whether `purge` would remove anything.
    package func canPurge(upTo position: Position) -> Bool {
        segments.count > 1 && segments[0].lastPosition <= position
    }
}
