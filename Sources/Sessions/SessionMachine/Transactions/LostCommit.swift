package import ClusterModel

/// The fate of a transaction that has an ID.
package enum TransactionOutcome: Equatable, Sendable {
    /// A quorum has it. Its GTID is unknown for a moment after the commit.
    case committed(GTID?)
    /// It is still open, or it waits for a quorum.
    case open
    /// It is not committed, and will not be unless it is sent again.
    case notCommitted

    /// The reply to `.outcome`.
    package var fields: [ReplyField] {
        switch self {
        case .committed(let gtid): [.text("outcome", "committed"), .text("gtid", Position(gtid).description)]
        case .open: [.text("outcome", "open")]
        case .notCommitted: [.text("outcome", "none")]
        }
    }
}

/// Resolves a driver's COMMIT that was in flight when the connection to the master broke.
///
/// The transaction stored an ID before the COMMIT, so whichever node is master next knows whether it committed.
struct LostCommit {
    enum Resolution: Equatable {
        case committed(GTID?)
        case rolledBack
        case askAgain(afterMs: Int)
        /// No node could say in time.
        case unknown
    }

    private static let pollMs = 50

    let id: TransactionID
    /// Whether the session also lost state besides the transaction, which its next statement must report.
    let lostOtherState: Bool
    let deadlineMs: Int

    func resolution(_ outcome: TransactionOutcome?, nowMs: Int, isStopping: Bool) -> Resolution {
        switch outcome {
        case .committed(let gtid)?: .committed(gtid)
        case .notCommitted?: .rolledBack
        case .open?, nil: nowMs < deadlineMs && !isStopping ? .askAgain(afterMs: Self.pollMs) : .unknown
        }
    }
}
