/// The last verification of all tables, and the progress of the scheduled one. Every node stores the master's record,
/// so the schedule survives restarts and changes of master. Times are Unix times in milliseconds.
package struct VerifyRecord: Equatable, Sendable {
    /// The first verification begins after this time, if the interval is longer.
    private static let firstDelayMs: Int = 3_600_000
    private static let summaryCharactersMax: Int = 300

    /// When the last verification ended or, before the first, when the schedule began. It is 0 until a master has set
    /// it.
    package private(set) var sinceMs: Int = 0
    /// The result of the last verification, or nil before the first.
    package private(set) var summary: String?
    /// Whether the last verification compared every table on every node.
    package private(set) var wasComplete: Bool = true
    /// The first table that an interrupted verification has not finished.
    package private(set) var resumesAt: TableName?
    /// Whether the interrupted verification has left a table or node uncompared.
    package private(set) var hasGaps: Bool = false

    package init() {}

    /// Starts the schedule. A time in the future comes from a wrong clock, and must not postpone verifications.
    package mutating func ticked(nowMs: Int) {
        if sinceMs == 0 || sinceMs > nowMs + Self.firstDelayMs { sinceMs = nowMs }
    }

    /// An incomplete verification is repeated after a quarter of the interval.
    package func dueAtMs(intervalMs: Int) -> Int {
        sinceMs + (summary == nil ? min(intervalMs, Self.firstDelayMs) : wasComplete ? intervalMs : intervalMs / 4)
    }

    package func isOverdue(intervalMs: Int, nowMs: Int) -> Bool {
        sinceMs > 0 && nowMs > dueAtMs(intervalMs: intervalMs) + intervalMs
    }

    package mutating func progressed(to table: TableName, hasGaps: Bool) {
        resumesAt = table
        self.hasGaps = self.hasGaps || hasGaps
    }

    package mutating func ended(summary: String, isComplete: Bool, nowMs: Int) {
        sinceMs = nowMs
        self.summary = String(summary.prefix(Self.summaryCharactersMax))
        wasComplete = isComplete
        resumesAt = nil
        hasGaps = false
    }

    /// The fields, separated by NUL, which no name can contain.
    package var text: String {
        [
            "\(sinceMs)", summary ?? "", wasComplete ? "complete" : "", resumesAt?.database ?? "",
            resumesAt?.table ?? "", hasGaps ? "gaps" : "",
        ]
        .joined(separator: "\0")
    }

    /// Returns nil if the text is malformed. Further fields are ignored.
    package init?(text: String) {
        let fields: [String] = text.split(separator: "\0", omittingEmptySubsequences: false).map(String.init)
        guard fields.count >= 6, let since = Int(fields[0]), (0..<1 << 52).contains(since) else { return nil }
        sinceMs = since
        summary = fields[1].isEmpty ? nil : fields[1]
        wasComplete = !fields[2].isEmpty
        hasGaps = !fields[5].isEmpty
        resumesAt = fields[3].isEmpty ? nil : TableName(database: fields[3], table: fields[4].isEmpty ? nil : fields[4])
    }
}
