/// What statements are counted by in metrics.
package enum StatementGroup: Int, CaseIterable, Sendable {
    case read, write, transaction, definition, session, administration
    /// The gate could not read it, or it was refused before that.
    case unknown

    package var word: String {
        switch self {
        case .read: "read"
        case .write: "write"
        case .transaction: "transaction"
        case .definition: "definition"
        case .session: "session"
        case .administration: "administration"
        case .unknown: "unknown"
        }
    }
}

/// What came of one statement, from its turn to its reply's end.
package struct StatementRun: Sendable {
    package var microseconds = 0
    /// Given back, or changed.
    package var rows = 0
    package var hasFailed = false
    /// A slave had the master run it.
    package var isForwarded = false

    package init() {}
}

/// What came of many.
package struct StatementCounters: Sendable {
    package private(set) var durations = LatencyHistogram()
    package private(set) var errors = 0
    package private(set) var rows = 0
    package private(set) var forwarded = 0

    package init() {}

    package mutating func add(_ run: StatementRun) {
        durations.add(microseconds: run.microseconds)
        rows &+= run.rows
        if run.hasFailed { errors += 1 }
        if run.isForwarded { forwarded += 1 }
    }

    package mutating func add(_ other: StatementCounters) {
        durations.add(other.durations)
        (errors, rows, forwarded) = (errors + other.errors, rows &+ other.rows, forwarded + other.forwarded)
    }
}
