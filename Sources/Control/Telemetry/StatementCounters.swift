/// The classes by which metrics count statements.
package enum StatementGroup: Int, CaseIterable, Sendable {
    case read, write, transaction, definition, session, administration
    /// The statement could not be classified, or was refused before classification.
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

/// The measurements of one statement, from the start of its processing to the end of its reply.
package struct StatementRun: Sendable {
    package var microseconds = 0
    /// The rows returned or changed.
    package var rows = 0
    package var hasFailed = false
    /// Whether a slave forwarded the statement to the master.
    package var isForwarded = false

    package init() {}
}

/// The totals of many statements.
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
