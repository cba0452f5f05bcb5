package import ClusterModel

/// What becomes of the last writes of a former master's database, when that is to start as a slave's.
package enum FormerWrites: Equatable, Sendable {
    /// The cluster has them, or there are none: the database starts as it is.
    case kept
    /// The cluster does not have them: the database rolls them back as it starts.
    case takenBack
    /// The node's log still has them, and it is not known whether enough other nodes do: the database does not start yet.
    case undecided

    /// - Parameters:
    ///   - unsettled: the last of them; nil: none are in question.
    ///   - history: the node's log, which is cut where the new master's differs.
    ///   - commitment: what enough nodes hold, as the new master told.
    package init(upTo unsettled: Position?, _ history: LogHistory, _ commitment: Commitment) {
        guard let unsettled else {
            self = .kept
            return
        }
        guard history.holds(unsettled) else {
            self = .takenBack
            return
        }
        let isCommitted = if case .upTo(let position) = commitment { unsettled <= position } else { true }
        self = isCommitted ? .kept : .undecided
    }
}
