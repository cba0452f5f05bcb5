package import ClusterModel

/// What becomes of a follower's log, which has so much in common with its leader's.
package enum LogMatch: Equatable, Sendable {
    /// It is the start of the leader's.
    case same
    /// Drop what the journal holds behind this, durably, before anything of the leader's is appended.
    case cut(to: Position)
    /// The leader's log does not hold what this database has applied: no cut mends that.
    case diverged(common: Position, applied: Position)

    /// - Parameters:
    ///   - common: the last entry that both logs have, as the leader found it.
    ///   - logEnd: of the follower.
    package init(common: Position, logEnd: Position, applied: Position) {
        // Rule 3: what was applied was below the watermark, and that is in every later leader's log.
        if common < applied {
            self = .diverged(common: common, applied: applied)
        } else {
            // Rule 3: a journal that runs past the common prefix is cut there.
            self = common == logEnd ? .same : .cut(to: common)
        }
    }
}
