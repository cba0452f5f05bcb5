/// Thins out the lines of a log that come again and again: the first one stands there at once, what repeats it at growing intervals, with a count.
///
/// So whatever is tried again may log each attempt: nothing is silent, and nothing floods.
package struct LogRepeats<Line> {
    static var firstGapMs: Int { 1000 }
    static var lastGapMs: Int { 600_000 }
    /// What did not come again for so long, and twice its interval, is news when it does.
    static var forgetMs: Int { 30_000 }
    private static var linesMax: Int { 1000 }

    private struct Known {
        var gapMs: Int
        /// When the next one is written.
        var dueMs: Int
        var lastMs: Int
        /// Not written, and how many.
        var newest: Line?
        var held = 0
    }

    private var known: [String: Known] = [:]

    /// What tells that a line is the same again: its words and values, but for the numbers that stand alone in them, such as times.
    package static func key(_ words: String, _ fields: some Sequence<(String, String)>) -> String {
        var key = words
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

    /// A line came. How many it stands for, where it is to be written now; nil: not now.
    package mutating func came(_ key: String, _ line: Line, nowMs: Int) -> Int? {
        guard var same = known[key], nowMs - same.lastMs < max(Self.forgetMs, 2 * same.gapMs) else {
            // Without room a line is written too often rather than not at all.
            if known.count < Self.linesMax { known[key] = Known(gapMs: Self.firstGapMs, dueMs: nowMs + Self.firstGapMs, lastMs: nowMs) }
            return 1
        }
        same.lastMs = nowMs
        same.held += 1
        same.newest = line
        let count = Self.take(&same, nowMs: nowMs)?.1
        known[key] = same
        return count
    }

    /// To be called from time to time: what was held and is due, each with how many it stands for, and how long ago the last one came: it may be over by now.
    package mutating func due(nowMs: Int) -> [(line: Line, count: Int, agoMs: Int)] {
        known = known.filter { $0.value.held > 0 || nowMs - $0.value.lastMs < max(Self.forgetMs, 2 * $0.value.gapMs) }
        var lines: [(Line, Int, Int)] = []
        for (key, var same) in known where same.held > 0 {
            guard let (line, count) = Self.take(&same, nowMs: nowMs) else { continue }
            known[key] = same
            lines.append((line, count, nowMs - same.lastMs))
        }
        return lines
    }

    private static func take(_ same: inout Known, nowMs: Int) -> (Line, Int)? {
        guard nowMs >= same.dueMs, let line = same.newest else { return nil }
        defer { (same.newest, same.held) = (nil, 0) }
        same.gapMs = min(2 * same.gapMs, lastGapMs)
        same.dueMs = nowMs + same.gapMs
        return (line, same.held)
    }
}
