package import ClusterModel

/// How far a follower's database may apply its journal.
package struct ApplyLimit: Equatable, Sendable {
    /// What leaders said last; nothing is known before one does.
    package private(set) var commitment = Commitment.upTo(.start)

    package init() {}

    /// A leader said how much is committed, over a link on which the logs are known to be one. False: no more than before.
    ///
    /// It is never less than before, whatever a leader says that does not know yet.
    package mutating func committed(_ new: Commitment, applied: Position) -> Bool {
        switch (commitment, new) {
        case (.upTo(let old), .upTo(let position)) where position <= old: return false
        case (.all, .upTo(let position)): commitment = .upTo(max(position, applied))
        case (.all, .all), (.upTo, _): commitment = new
        }
        return true
    }

    /// The leader is no longer heard. Its commits waited for nobody, but those of the next leader may wait.
    package mutating func linkEnded(written: Position) {
        if commitment == .all { commitment = .upTo(written) }
    }

    /// - Parameters:
    ///   - written: the journal's end.
    ///   - durable: how much of it a crash leaves.
    package func position(written: Position, durable: Position) -> Position {
        switch commitment {
        case .all: written
        // Not past what is durable, although what is committed may be applied: a database that is ahead of its journal leaves a gap in it.
        case .upTo(let position): min(position, durable)
        }
    }
}
