/// Rate-limits repeated log lines. The first occurrence is written immediately, and repeats are summarized with a count at growing intervals.
///
/// A retry loop can therefore log every attempt without flooding the log.
package struct LogRateLimiter<Line> {
    static var firstGapMs: Int { 1000 }
    static var lastGapMs: Int { 600_000 }
    /// A line is treated as new once it has not recurred for this long or for twice its current interval, whichever is longer.
    static var forgetMs: Int { 30_000 }
    private static var linesMax: Int { 1000 }

    private struct Entry {
        var gapMs: Int
        var dueMs: Int
        var lastMs: Int
        var newest: Line?
        var held = 0
    }

    private var entries: [String: Entry] = [:]

    /// Returns the deduplication key of a line: its message and fields, ignoring `_ms` values and standalone numbers within text.
    package static func key(_ explanation: String, _ fields: some Sequence<(String, String)>) -> String {
        var key = explanation
        for (name, value) in fields {
            key += "\n" + name + "="
            if name.hasSuffix("_ms") { continue }
            guard value.contains(" ") else {
                key += value
                continue
            }
            for word in value.split(separator: " ") { key += word.utf8.allSatisfy { (0x30...0x39).contains($0) } ? " #" : " " + word }
        }
        return key
    }

    /// Records an occurrence. If the line should be written now, returns the number of occurrences that it represents, and otherwise nil.
    package mutating func came(_ key: String, _ line: Line, nowMs: Int) -> Int? {
        guard var entry = entries[key], nowMs - entry.lastMs < max(Self.forgetMs, 2 * entry.gapMs) else {
            // If the table is full, the line is not tracked, so every occurrence is written.
            if entries.count < Self.linesMax { entries[key] = Entry(gapMs: Self.firstGapMs, dueMs: nowMs + Self.firstGapMs, lastMs: nowMs) }
            return 1
        }
        entry.lastMs = nowMs
        entry.held += 1
        entry.newest = line
        let count = Self.releaseIfDue(&entry, nowMs: nowMs)?.1
        entries[key] = entry
        return count
    }

    /// Returns the suppressed lines that are due, each with its count and the age of its last occurrence. Call periodically.
    package mutating func due(nowMs: Int) -> [(line: Line, count: Int, agoMs: Int)] {
        entries = entries.filter { $0.value.held > 0 || nowMs - $0.value.lastMs < max(Self.forgetMs, 2 * $0.value.gapMs) }
        var lines: [(Line, Int, Int)] = []
        for (key, var entry) in entries where entry.held > 0 {
            guard let (line, count) = Self.releaseIfDue(&entry, nowMs: nowMs) else { continue }
            entries[key] = entry
            lines.append((line, count, nowMs - entry.lastMs))
        }
        return lines
    }

    private static func releaseIfDue(_ entry: inout Entry, nowMs: Int) -> (Line, Int)? {
        guard nowMs >= entry.dueMs, let line = entry.newest else { return nil }
        defer { (entry.newest, entry.held) = (nil, 0) }
        entry.gapMs = min(2 * entry.gapMs, lastGapMs)
        entry.dueMs = nowMs + entry.gapMs
        return (line, entry.held)
    }
}
