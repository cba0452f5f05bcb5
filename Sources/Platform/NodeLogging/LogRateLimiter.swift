import ClusterModel

/// Rate-limits repeated log lines. The first occurrence is written immediately, and repeats are summarized with a count
/// at growing intervals.
///
/// A retry loop can therefore log every attempt without flooding the log.
package struct LogRateLimiter<Line> {
    private static var intervals: Backoff { Backoff(initialMs: 1000, maxMs: 600_000) }
    /// A line is treated as new once it has not recurred for this long or for twice its current interval, whichever is
    /// longer.
    static var entryExpiryMs: Int { 30_000 }
    private static var trackedLinesMax: Int { 1000 }

    private struct Entry {
        var interval: Backoff = LogRateLimiter.intervals
        var nextWriteAtMs: Int
        var lastSeenAtMs: Int
        var lastSuppressedLine: Line?
        var suppressedCount = 0
    }

    private var entries: [String: Entry] = [:]

    /// Returns the deduplication key of a line: its message and fields, ignoring `_ms` values and standalone numbers
    /// within text.
    package static func deduplicationKey(_ explanation: String, _ fields: some Sequence<(String, String)>) -> String {
        var key = explanation
        for (name, value) in fields {
            key += "\n" + name + "="
            if name.hasSuffix("_ms") { continue }
            guard value.contains(" ") else {
                key += value
                continue
            }
            for word in value.split(separator: " ") {
                key += word.utf8.allSatisfy { (0x30...0x39).contains($0) } ? " #" : " " + word
            }
        }
        return key
    }

    /// Records an occurrence. If the line should be written now, returns the number of occurrences that it represents,
    /// and otherwise nil.
    package mutating func recordOccurrence(_ key: String, _ line: Line, nowMs: Int) -> Int? {
        guard var entry = entries[key],
            nowMs - entry.lastSeenAtMs < max(Self.entryExpiryMs, 2 * entry.interval.currentMs)
        else {
            // If the table is full, the line is not tracked, so every occurrence is written.
            if entries.count < Self.trackedLinesMax {
                entries[key] = Entry(nextWriteAtMs: nowMs + Self.intervals.initialMs, lastSeenAtMs: nowMs)
            }
            return 1
        }
        entry.lastSeenAtMs = nowMs
        entry.suppressedCount += 1
        entry.lastSuppressedLine = line
        let count = Self.releaseIfDue(&entry, nowMs: nowMs)?.1
        entries[key] = entry
        return count
    }

    /// Returns the suppressed lines that are due, each with its count and the age of its last occurrence. Call
    /// periodically.
    package mutating func popDueSummaries(nowMs: Int) -> [(line: Line, count: Int, agoMs: Int)] {
        entries = entries.filter {
            $0.value.suppressedCount > 0
                || nowMs - $0.value.lastSeenAtMs < max(Self.entryExpiryMs, 2 * $0.value.interval.currentMs)
        }
        var lines: [(Line, Int, Int)] = []
        for (key, var entry) in entries where entry.suppressedCount > 0 {
            guard let (line, count) = Self.releaseIfDue(&entry, nowMs: nowMs) else { continue }
            entries[key] = entry
            lines.append((line, count, nowMs - entry.lastSeenAtMs))
        }
        return lines
    }

    private static func releaseIfDue(_ entry: inout Entry, nowMs: Int) -> (Line, Int)? {
        guard nowMs >= entry.nextWriteAtMs, let line = entry.lastSuppressedLine else { return nil }
        defer {
            entry.lastSuppressedLine = nil
            entry.suppressedCount = 0
        }
        entry.interval.next()
        entry.nextWriteAtMs = nowMs + entry.interval.currentMs
        return (line, entry.suppressedCount)
    }
}
