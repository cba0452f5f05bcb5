package import ClusterModel

/// The result of comparing a follower's log with its leader's.
package enum LogMatch: Equatable, Sendable {
    /// The follower's log is a prefix of the leader's.
    case same
    /// Durably truncate the journal after this position before appending any of the leader's entries.
    case cut(to: Position)
    /// The follower's database has applied transactions that are not in the leader's log. Truncation cannot repair
    /// that.
    case diverged(common: Position, applied: Position)

    /// - Parameters:
    ///   - common: The last entry that both logs have, as determined by the leader.
    ///   - logEnd: The end of the follower's log.
    package init(common: Position, logEnd: Position, applied: Position) {
        // Failover Rule 3: a follower applies only committed entries, so every later leader's log must contain them.
        if common < applied {
            self = .diverged(common: common, applied: applied)
        } else {
            // Failover Rule 3: a journal that extends past the common prefix is truncated there.
            self = common == logEnd ? .same : .cut(to: common)
        }
    }
}
