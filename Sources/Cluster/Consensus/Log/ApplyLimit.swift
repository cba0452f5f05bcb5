package import ClusterModel

/// The position up to which a follower's database may apply its journal.
package struct ApplyLimit: Equatable, Sendable {
    /// The commit position last reported by a leader. Nothing counts as committed before the first report.
    package private(set) var commitLimit = CommitLimit.upTo(.start)

    package init() {}

    /// Records the commit position that a leader reported over a link whose logs were matched. Returns false if it did
    /// not advance.
    ///
    /// The limit never decreases, even if a leader that does not know the commit position yet reports a lower one.
    package mutating func raiseCommitLimit(_ new: CommitLimit, applied: Position) -> Bool {
        switch (commitLimit, new) {
        case (.upTo(let old), .upTo(let position)) where position <= old: return false
        case (.all, .upTo(let position)): commitLimit = .upTo(max(position, applied))
        case (.all, .all), (.upTo, _): commitLimit = new
        }
        return true
    }

    /// Forgets a commit position beyond `position`, because it belonged to a history that the node has given up.
    package mutating func historyReplaced(after position: Position) {
        if case .upTo(let old) = commitLimit, old >= position { commitLimit = .upTo(position) }
    }

    /// Limits applying to what is already written, because a leader's word covers only its own entries. The next leader
    /// may wait for acks where this one did not, and after a split it has other entries at the same positions.
    package mutating func linkEnded(written: Position) {
        if commitLimit == .all { commitLimit = .upTo(written) }
        historyReplaced(after: written)
    }

    /// - Parameters:
    ///   - written: The end of the journal.
    ///   - durable: The end of the part of the journal that survives a crash.
    package func lastApplicablePosition(written: Position, durable: Position) -> Position {
        switch commitLimit {
        case .all: written
        // Apply only durable entries, even if more are committed: a database that is ahead of its journal leaves a gap
        // in the journal.
        case .upTo(let position): min(position, durable)
        }
    }
}
