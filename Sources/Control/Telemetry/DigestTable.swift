import ClusterModel

/// Statistics per digest, that is, per group of statements that differ only in their literals.
/// When the table is full, the half of the digests with the least total time is evicted.
package struct DigestTable: Sendable {
    package static let digestsMax = 1000
    package static let columnNames = [
        "digest", "count", "errors", "rows", "total_ms", "p50_ms", "p95_ms", "p99_ms", "max_ms", "ran_here",
        "forwarded", "statement",
    ]
    private static let shapeHashesMax = 8 * digestsMax

    private struct Entry {
        let text: String
        var counters = StatementCounters()
        var errorCodes: [String: Int] = [:]

        mutating func add(_ run: StatementMeasurement) {
            counters.add(run)
            let code: String
            switch run.error {
            case .database(let number)?: code = "\(number)"
            case .node(let name)?: code = name.rawValue
            case nil: return
            }
            if errorCodes.count < DigestActivity.errorCodesMax || errorCodes[code] != nil {
                errorCodes[code, default: 0] += 1
            }
        }
    }

    private var entries: [Entry] = []
    private var indexByText: [String: Int] = [:]
    /// Entry indexes by shape, a hash of the statement without its literals. `IN` lists of different lengths give one
    /// entry several shapes.
    private var indexByShape: [UInt64: Int] = [:]

    package init() {}

    /// - Parameter text: returns the statement without its literals. It is called only if the hash `shape` is not yet
    ///   known.
    package mutating func add(_ run: StatementMeasurement, shape: UInt64, text: () -> String) {
        if let place = indexByShape[shape] { return entries[place].add(run) }
        let text = text()
        if entries.count >= Self.digestsMax, indexByText[text] == nil { evictCheaperHalf() }
        if indexByShape.count >= Self.shapeHashesMax { indexByShape = [:] }
        let place = findOrAddEntry(of: text)
        indexByShape[shape] = place
        entries[place].add(run)
    }

    /// Merges another table without evicting anything.
    package mutating func add(_ other: DigestTable) {
        guard !entries.isEmpty else { return self = other }
        for entry in other.entries {
            let place = findOrAddEntry(of: entry.text)
            entries[place].counters.add(entry.counters)
        }
    }

    private mutating func findOrAddEntry(of text: String) -> Int {
        if let place = indexByText[text] { return place }
        indexByText[text] = entries.count
        entries.append(Entry(text: text))
        return entries.count - 1
    }

    private mutating func evictCheaperHalf() {
        entries = topByTotalTime(Self.digestsMax / 2)
        indexByText = [:]
        indexByShape = [:]
        for (place, entry) in entries.enumerated() { indexByText[entry.text] = place }
    }

    private func topByTotalTime(_ count: Int) -> [Entry] {
        Array(entries.sorted { $0.counters.durations.totalUs > $1.counters.durations.totalUs }.prefix(count))
    }

    /// The time that no sample has accounted for counts as running.
    package var activity: [String: DigestActivity] {
        indexByText.mapValues { index in
            let counters: StatementCounters = entries[index].counters
            var activity: DigestActivity = DigestActivity()
            activity.durations = counters.durations
            activity.errorCount = counters.errorCount
            activity.errorCodes = entries[index].errorCodes.isEmpty ? nil : entries[index].errorCodes
            activity.withoutIndexCount = counters.withoutIndexCount
            activity.time.add(.running, microseconds: counters.durations.totalUs - counters.sampledUs)
            return activity
        }
    }

    /// Returns one row, with the fields in `columnNames`, for each of the `most` digests with the greatest total time.
    package func rows(most: Int) -> [[String?]] {
        topByTotalTime(most).map { entry in
            let tally = entry.counters
            let times = entry.counters.durations
            var row: [String?] = [
                Self.digest(of: entry.text), "\(times.count)", "\(tally.errorCount)", "\(tally.rowCount)",
            ]
            for time in [
                times.totalUs, times.percentile(50), times.percentile(95), times.percentile(99), times.longestUs,
            ] {
                row.append(time?.dividedBy1000Text)
            }
            return row + ["\(times.count - tally.forwardedCount)", "\(tally.forwardedCount)", entry.text]
        }
    }

    /// Returns the FNV-1a hash of the text in 16 hex digits, which is the same on every node.
    package static func digest(of text: String) -> String {
        let hash = text.utf8.reduce(UInt64(0xcbf2_9ce4_8422_2325)) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
        return String(hash | 1 << 63, radix: 16)
    }
}
