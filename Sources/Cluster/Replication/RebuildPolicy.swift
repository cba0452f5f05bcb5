package import ClusterModel

/// Decides whether a slave that cannot apply a transaction is rebuilt from a snapshot: at most once per transaction,
/// and with backoff.
package struct RebuildPolicy: Sendable {
    package enum Decision: Equatable, Sendable {
        case rebuild
        /// The backoff after the previous rebuild has not elapsed.
        case wait(milliseconds: Int)
        /// A rebuild for this transaction did not help.
        case alreadyTried
    }

    /// The pauses between the rebuilds of a series.
    package static let backoff: Backoff = Backoff(initialMs: 10_000, maxMs: 3_600_000)

    /// The number of snapshots that replaced the database because a transaction could not be applied.
    package private(set) var rebuildCount = 0
    /// The position just before the transaction that caused the last rebuild.
    private var lastFailurePosition: Position?
    private var lastRebuildEndedMs = 0
    private var consecutiveRebuilds = 0

    package init() {}

    package func decide(_ trouble: ApplyFailure, nowMs: Int) -> Decision {
        guard let lastFailurePosition else { return .rebuild }
        guard lastFailurePosition < trouble.lastApplied else { return .alreadyTried }
        let left = lastRebuildEndedMs + backoffMs - nowMs
        return left > 0 ? .wait(milliseconds: left) : .rebuild
    }

    private var backoffMs: Int { Self.backoff.delayMs(afterFailures: consecutiveRebuilds) }

    /// A snapshot replaced the database because the transaction after `after` failed. `isInUse` means that the database
    /// now runs on it.
    package mutating func recordRebuild(after: Position, isInUse: Bool, nowMs: Int) {
        consecutiveRebuilds =
            lastFailurePosition != nil && nowMs - lastRebuildEndedMs < 2 * Self.backoff.maxMs
            ? consecutiveRebuilds + 1 : 1
        lastFailurePosition = after
        lastRebuildEndedMs = nowMs
        if isInUse { rebuildCount += 1 }
    }

    /// Discards earlier attempts, at an operator's request.
    package mutating func forgetAttempts() { lastFailurePosition = nil }
}
