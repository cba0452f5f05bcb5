package import ClusterModel

/// What happens to a former master's last, possibly uncommitted writes when its database restarts as a slave.
package enum InDoubtWrites: Equatable, Sendable {
    /// The cluster has the writes, or there are none: the database starts unchanged.
    case kept
    /// The cluster does not have the writes: the database rolls them back at startup.
    case rolledBack
    /// The node's log still has the writes, but it is unknown whether a quorum does: the database does not start yet.
    case undecided

    /// - Parameters:
    ///   - unsettled: The last write in doubt, or nil if there is none.
    ///   - history: The node's log, truncated where the new master's log differs.
    ///   - commitment: The commit position reported by the new master.
    package init(upTo unsettled: Position?, _ history: LogHistory, _ commitment: CommitLimit) {
        guard let unsettled else {
            self = .kept
            return
        }
        guard history.contains(unsettled) else {
            self = .rolledBack
            return
        }
        let isCommitted = if case .upTo(let position) = commitment { unsettled <= position } else { true }
        self = isCommitted ? .kept : .undecided
    }
}
