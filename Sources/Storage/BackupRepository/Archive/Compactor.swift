import BlockingClient
import ClusterModel

/// Merges runs of small segments into one of the next level, so that a restore needs few requests.
struct Compactor {
    static let runLength: Int = 32
    /// A larger segment stays where it is, because its transfer takes longer than its request.
    private static let smallBytesMax: Int = 2 << 20
    private static let runBytesMax: Int = 16 << 20

    /// For each level, the sequence number up to which its segments need no further look.
    private var progress: [Int: UInt64] = [:]

    /// Divides a level's segments, in the order of their names, into runs. It omits a last run that can still grow.
    static func closedRuns(of segments: [Segment]) -> [[Segment]] {
        var runs: [[Segment]] = []
        var run: [Segment] = []
        var bytes: Int = 0
        for segment in segments {
            let isSmall: Bool = segment.partCount == 1 && segment.bytes <= smallBytesMax
            if let first = run.first, let last = run.last {
                let continues: Bool = (first.first...last.last.sequence + 1).contains(segment.first)
                if !isSmall || !continues || segment.environment != first.environment
                    || bytes + segment.bytes > runBytesMax
                {
                    runs.append(run)
                    run = []
                }
            }
            bytes = (run.isEmpty ? 0 : bytes) + segment.bytes
            run.append(segment)
            if !isSmall || run.count == runLength {
                runs.append(run)
                run = []
            }
        }
        return runs
    }

    mutating func run(_ history: History, isCancelled: () -> Bool) throws(OperationFailure) {
        if progress.isEmpty { try findProgress(history) }
        for level in Segment.levels.dropLast() {
            var isLast: Bool = false
            while !isLast {
                let page: (names: [String], isLast: Bool) = try history.repository.page(
                    of: history.path(Segment.directory(ofLevel: level)),
                    after: Segment.listingStart(after: progress[level] ?? 0)
                )
                let runs: [[Segment]] = Self.closedRuns(of: page.names.compactMap { Segment(name: $0, level: level) })
                for run in runs {
                    guard !isCancelled() else { return }
                    // A run that cannot be read is passed over. Drills report it.
                    do throws(OperationFailure) { try Self.merge(run, into: level + 1, history) } catch {
                        guard error.isLostObject else { throw error }
                    }
                    progress[level] = run.last?.last.sequence
                }
                isLast = page.isLast || runs.isEmpty
            }
        }
    }

    private mutating func findProgress(_ history: History) throws(OperationFailure) {
        var merged: UInt64 = 0
        for level in Segment.levels.dropFirst().reversed() {
            merged = try history.segments(ofLevel: level, after: merged).last?.last.sequence ?? merged
            progress[level - 1] = merged
        }
    }

    /// The sources are deleted only after the merged segment has been read back.
    private static func merge(_ run: [Segment], into level: Int, _ history: History) throws(OperationFailure) {
        guard run.count > 1, let first = run.first, let last = run.last else { return }
        let bytes: [UInt8] = try binlog(of: run, history)
        let merged: Segment = Segment(
            level: level,
            first: first.first,
            last: last.last,
            time: run.map(\.time).max() ?? last.time,
            completeAt: last.completeAt,
            bytes: bytes.count,
            environment: first.environment
        )
        try history.repository.write(history.path(merged.name), bytes[...])
        guard try history.repository.read(history.path(merged.name)) == bytes else {
            throw OperationFailure("the store has altered \(merged.name)")
        }
        do throws(OperationFailure) { try history.repository.remove(run.map { history.path($0.name) }) } catch {
            // Retention deletes them once the store allows it.
            guard error.objectFault == .refused else { throw error }
        }
    }

    private static func binlog(of run: [Segment], _ history: History) throws(OperationFailure) -> [UInt8] {
        var bytes: [UInt8] = []
        var commitTime: Moment?
        var reader: ArchiveReader = ArchiveReader(history, from: run[0])
        try reader.read(run) { item in
            switch item {
            case .format(let event): if bytes.isEmpty { bytes = ArchiveWriter.magic + event }
            case .begin(_, let time): commitTime = time
            case .event(let event):
                // A reader limits a transaction's time by that of its segment, and the merged segment must keep this
                // limit.
                if let time = commitTime.take() { bytes += ArchiveWriter.stamped(event, time) } else { bytes += event }
            case .environment, .end: break
            }
            return true
        }
        return bytes
    }
}
