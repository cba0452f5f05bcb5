package import BlockingClient
package import ClusterModel
import SystemIO

/// Finds the segments that continue a history, for ascending sequence numbers. It lists a level only where the higher
/// ones have a gap, because a store that refuses deletions keeps every merged segment.
struct SegmentIndex {
    private struct Listing {
        var segments: ArraySlice<Segment> = []
        /// The last name that was listed.
        var reached: String = ""
        var isComplete: Bool = false
    }

    private let history: History
    private var listings: [Listing] = Segment.levels.map { _ in Listing() }
    /// The directories of format 1 that have not been listed. It is nil until one is needed.
    private var oldDirectories: ArraySlice<UInt64>?
    private var oldSegments: ArraySlice<Segment> = []

    init(_ history: History) { self.history = history }

    /// Returns a segment that has the transaction after a sequence number, or nil if none is listed.
    mutating func segment(after sequence: UInt64, avoiding avoided: Segment? = nil) throws(OperationFailure) -> Segment?
    {
        func continues(_ segment: Segment) -> Bool {
            segment.first - 1 <= sequence && segment.last.sequence > sequence && segment != avoided
        }
        for level in Segment.levels.reversed() {
            try advance(level, past: sequence)
            if let segment = listings[level].segments.first(where: continues) { return segment }
        }
        try advanceOldSegments(past: sequence)
        return oldSegments.first(where: continues)
    }

    private mutating func advance(_ level: Int, past sequence: UInt64) throws(OperationFailure) {
        listings[level].segments = listings[level].segments.drop { $0.last.sequence <= sequence }
        while listings[level].segments.isEmpty, !listings[level].isComplete {
            let start: String = max(listings[level].reached, Segment.listingStart(after: sequence))
            let page: (names: [String], isLast: Bool) = try history.repository.page(
                of: history.path(Segment.directory(ofLevel: level)),
                after: start
            )
            listings[level] = Listing(
                segments: page.names.compactMap { Segment(name: $0, level: level) }[...],
                reached: page.names.last ?? start,
                isComplete: page.isLast
            )
        }
    }

    private mutating func advanceOldSegments(past sequence: UInt64) throws(OperationFailure) {
        let current: UInt64 = (sequence + 1) / Segment.sequencesPerDirectory
        var directories: ArraySlice<UInt64> =
            if let oldDirectories { oldDirectories } else { try history.oldDirectories()[...] }
        let due: ArraySlice<UInt64> = directories.prefix { $0 <= current }
        directories.removeFirst(due.count)
        // A segment can reach from one directory into later ones, and a former master's can overlap it.
        for directory in due.suffix(3) { oldSegments += try history.oldSegments(in: directory) }
        oldDirectories = directories
        oldSegments = oldSegments.drop { $0.last.sequence <= sequence }
    }
}

extension History {
    /// Whether the store lists the whole log from a position on, as far as a base backup needs it. It does not if it
    /// was rolled back to a snapshot while the master continued.
    package func hasLog(from position: Position) throws(OperationFailure) -> Bool {
        var reached: UInt64 = max(start.sequence, max(1, position.sequence) - 1)
        let allPausesMs: [Int] = Array(repeatElement(repository.recheckPausesMs, count: 3).joined())
        var pausesMs: ArraySlice<Int> = allPausesMs[...]
        while true {
            var index: SegmentIndex = SegmentIndex(self)
            while reached < end.sequence, let segment = try index.segment(after: reached) {
                reached = segment.last.sequence
                pausesMs = allPausesMs[...]
            }
            // Compaction and retention delete segments meanwhile.
            if reached < end.sequence { reached = max(reached, try bases().first?.position.sequence ?? 0) }
            guard reached < end.sequence, let pauseMs = pausesMs.popFirst() else { return reached >= end.sequence }
            SystemThread.pause(milliseconds: pauseMs)
        }
    }
}
