package import ClusterModel

/// Decides whether a slave that cannot apply a transaction is rebuilt from a snapshot: at most once per transaction, and with backoff.
package struct RebuildPolicy: Sendable {
    package enum GateDecision: Equatable, Sendable {
        case rebuild
        /// The backoff after the previous rebuild has not elapsed.
        case wait(milliseconds: Int)
        /// A rebuild for this transaction did not help.
        case spent
    }

    /// The backoff after the first rebuild of a series. It doubles after each further rebuild.
    package static let backoffInitialMs = 10_000
    package static let pauseMsMax = 3_600_000

    /// The number of snapshots that replaced the database because a transaction could not be applied.
    package private(set) var rebuilds = 0
    /// The position just before the transaction that caused the last rebuild.
    private var lastAfter: Position?
    private var endedMs = 0
    private var inARow = 0

    package init() {}

    package func verdict(_ trouble: ApplyFailure, nowMs: Int) -> GateDecision {
        guard let lastAfter else { return .rebuild }
        guard lastAfter < trouble.after else { return .spent }
        let left = endedMs + pauseMs - nowMs
        return left > 0 ? .wait(milliseconds: left) : .rebuild
    }

    private var pauseMs: Int { min(Self.backoffInitialMs << min(max(0, inARow - 1), 10), Self.pauseMsMax) }

    /// A snapshot replaced the database because the transaction after `after` failed. `isInUse` means that the database now runs on it.
    package mutating func rebuilt(after: Position, isInUse: Bool, nowMs: Int) {
        inARow = lastAfter != nil && nowMs - endedMs < 2 * Self.pauseMsMax ? inARow + 1 : 1
        (lastAfter, endedMs) = (after, nowMs)
        if isInUse { rebuilds += 1 }
    }

    /// Discards earlier attempts, at an operator's request.
    package mutating func forget() { lastAfter = nil }
}
