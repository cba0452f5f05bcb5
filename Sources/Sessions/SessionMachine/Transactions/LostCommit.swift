package import ClusterModel
import MySQLProtocol

/// Whether a transaction that has an ID was committed.
package enum TransactionOutcome: Equatable, Sendable {
    /// A quorum has stored the transaction. The GTID is nil for a moment after the commit.
    case committed(GTID?)
    /// The transaction is still open, or waits for a quorum.
    case open
    /// The transaction is not committed, and will not be unless the client sends it again.
    case notCommitted
    /// The master's log does not show what has become of the DDL.
    case untraceable

    /// Returns nil if the fields are not a reply to the `.outcome` command.
    package init?(_ fields: [ReplyField]) {
        if case .text("gtid", let gtid)? = fields.last, fields.first == .text("outcome", "committed") {
            self = .committed(GTID(gtid))
        } else if let outcome = [Self.open, .notCommitted, .untraceable].first(where: { $0.replyFields == fields }) {
            self = outcome
        } else {
            return nil
        }
    }

    /// The reply to the `.outcome` command.
    package var replyFields: [ReplyField] {
        switch self {
        case .committed(let gtid): [.text("outcome", "committed"), .text("gtid", Position(gtid).description)]
        case .open: [.text("outcome", "open")]
        case .notCommitted: [.text("outcome", "none")]
        case .untraceable: [.text("outcome", "unknown")]
        }
    }
}

/// The progress of an autocommit write at the time that its connection broke.
package struct LostWrite: Equatable {
    /// The result that the master announced before it committed.
    var result: ResultEnd?
    var hasReachedClient: Bool
    /// The user variables that the write has assigned, which the master announced too.
    var variables: SessionSetting?
}

/// An announced result carries the session's `LAST_INSERT_ID()` as a tracked variable, because its own insert ID may be
/// an explicit one.
extension ResultEnd {
    private static let insertIDVariable: String = "last_insert_id"

    package mutating func announce(lastInsertID: UInt64) {
        sessionTrackingData += SessionChange.stateInfo(variable: Self.insertIDVariable, "\(lastInsertID)")
    }

    /// Returns the reply that this write would have had under autocommit, with the status and the GTID of its commit.
    package func committed(by commit: ResultEnd) -> ResultEnd {
        var result: ResultEnd = self
        result.sessionTrackingData += commit.sessionTrackingData
        result.status = status.map { $0.subtracting(.inTransaction).union(commit.status ?? []) }
        result.position = commit.position ?? position
        return result
    }

    var announcedLastInsertID: UInt64? {
        sessionTrackingData.withUnsafeBytes { try? SessionChange(payload: $0) }?.variables[Self.insertIDVariable]
            .flatMap { UInt64($0) }
    }
}

/// Resolves a driver's COMMIT, autocommit write or DDL that was in flight when the connection to the master broke.
///
/// By the request's key, whichever node is master next knows whether it has committed.
struct LostCommit {
    enum Resolution: Equatable {
        case committed(GTID?)
        case rolledBack
        case askAgain(afterMs: Int)
        /// No node reported the outcome before the deadline.
        case unknown
    }

    private static let pollIntervalMs = 20

    let key: CommitKey
    let lostAtMs: Int
    /// Whether the session also lost state besides the transaction, which its next statement must report.
    let lostOtherState: Bool
    let deadlineMs: Int
    /// After this time the master may have deleted the ID, so its absence proves nothing.
    let expiresAtMs: Int
    let autocommit: LostWrite?

    func resolution(_ outcome: TransactionOutcome?, nowMs: Int, isStopping: Bool) -> Resolution {
        switch outcome {
        case .committed(let gtid)?: .committed(gtid)
        case .notCommitted?:
            if case .id(let id) = key, id.isAutomatic, nowMs >= expiresAtMs { .unknown } else { .rolledBack }
        // A master whose database has just failed may not know that yet.
        case .untraceable?:
            nowMs < lostAtMs + ReplayMachine.changeWaitMs ? .askAgain(afterMs: Self.pollIntervalMs) : .unknown
        case .open?, nil: nowMs < deadlineMs && !isStopping ? .askAgain(afterMs: Self.pollIntervalMs) : .unknown
        }
    }
}
