/// Statistics per digest, that is, per group of statements that differ only in their literals.
/// When the table is full, the half of the digests with the least total time is evicted.
package struct DigestTable: Sendable {
    package static let countMax = 1000
    package static let columns = [
        "digest", "count", "errors", "rows", "total_ms", "p50_ms", "p95_ms", "p99_ms", "max_ms", "ran_here", "forwarded", "statement",
    ]
    private static let shapesMax = 8 * countMax

    private struct Entry {
        let text: String
        var tally = StatementCounters()
    }

    private var entries: [Entry] = []
    private var indexByText: [String: Int] = [:]
    /// Entry indexes by shape, a hash of the statement without its literals. Lists of different lengths give several shapes for one entry.
    private var indexByShape: [UInt64: Int] = [:]

    package init() {}

    /// - Parameter text: returns the statement without its literals. It is called only if the hash `shape` is not yet known.
    package mutating func add(_ run: StatementRun, shape: UInt64, text: () -> String) {
        if let place = indexByShape[shape] { return entries[place].tally.add(run) }
        let text = text()
        if entries.count >= Self.countMax, indexByText[text] == nil { evictLighterHalf() }
        if indexByShape.count >= Self.shapesMax { indexByShape = [:] }
        let place = place(of: text)
        indexByShape[shape] = place
        entries[place].tally.add(run)
    }

    /// Merges another table without evicting anything.
    package mutating func add(_ other: DigestTable) {
        guard !entries.isEmpty else { return self = other }
        for entry in other.entries {
            let place = place(of: entry.text)
            entries[place].tally.add(entry.tally)
        }
    }

    private mutating func place(of text: String) -> Int {
        if let place = indexByText[text] { return place }
        indexByText[text] = entries.count
        entries.append(Entry(text: text))
        return entries.count - 1
    }

    private mutating func evictLighterHalf() {
        (entries, indexByText, indexByShape) = (heaviest(Self.countMax / 2), [:], [:])
        for (place, entry) in entries.enumerated() { indexByText[entry.text] = place }
    }

    private func heaviest(_ count: Int) -> [Entry] { Array(entries.sorted { $0.tally.durations.totalUs > $1.tally.durations.totalUs }.prefix(count)) }

    /// Returns one row, with the fields in `columnNames`, for each of the `most` digests with the greatest total time.
    package func rows(most: Int) -> [[String?]] {
        heaviest(most).map { entry in
            let (tally, times) = (entry.tally, entry.tally.durations)
            var row: [String?] = [Self.digest(of: entry.text), "\(times.count)", "\(tally.errors)", "\(tally.rows)"]
            for time in [times.totalUs, times.percentile(50), times.percentile(95), times.percentile(99), times.longestUs] {
                row.append(time?.inThousands)
            }
            return row + ["\(times.count - tally.forwarded)", "\(tally.forwarded)", entry.text]
        }
    }

    /// Returns the FNV-1a hash of the text in 16 hex digits, which is the same on every node.
    package static func digest(of text: String) -> String {
        let hash = text.utf8.reduce(UInt64(0xcbf2_9ce4_8422_2325)) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
        return String(hash | 1 << 63, radix: 16)
    }
}
