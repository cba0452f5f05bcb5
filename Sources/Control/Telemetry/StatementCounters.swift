package import ClusterModel

/// The classes by which metrics count statements.
package enum StatementGroup: Int, CaseIterable, Sendable {
    case read, write, transaction, definition, session, administration
    /// The statement could not be classified, or was refused before classification.
    case unknown

    package var metricLabel: String {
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
package struct StatementMeasurement: Sendable {
    package var durationUs = 0
    /// The rows returned or changed.
    package var rowCount = 0
    package var hasFailed = false
    /// Nil also if the client has left before the reply.
    package var error: ReplyError.Code?
    /// Whether a slave forwarded the statement to the master.
    package var isForwarded = false
    /// Whether a standing decision has routed the statement.
    package var isDirect: Bool = false
    /// Whether the server has reported that the statement used no index.
    package var isWithoutIndex: Bool = false
    /// The time for which samples have accounted while it ran.
    package var sampledUs: Int = 0

    package init() {}
}

/// The totals of many statements.
package struct StatementCounters: Sendable {
    package private(set) var durations = LatencyHistogram()
    package private(set) var errorCount = 0
    package private(set) var rowCount = 0
    package private(set) var forwardedCount = 0
    private(set) var withoutIndexCount: Int = 0, sampledUs: Int = 0

    package init() {}

    package mutating func add(_ run: StatementMeasurement) {
        durations.add(microseconds: run.durationUs)
        rowCount &+= run.rowCount
        if run.hasFailed { errorCount += 1 }
        if run.isForwarded { forwardedCount += 1 }
        if run.isWithoutIndex { withoutIndexCount += 1 }
        sampledUs &+= run.sampledUs
    }

    package mutating func add(_ other: StatementCounters) {
        durations.add(other.durations)
        errorCount = errorCount + other.errorCount
        rowCount = rowCount &+ other.rowCount
        forwardedCount = forwardedCount + other.forwardedCount
        withoutIndexCount += other.withoutIndexCount
        sampledUs &+= other.sampledUs
    }
}
