/// A promise that the cluster broke.
package struct Violation: Equatable, Sendable {
    package enum Kind: String, Sendable {
        /// An acknowledged write is not there at the end.
        case lost
        /// A write is there more than once.
        case duplicate
        /// A write that was refused, or that nobody tried, is there.
        case unasked
        /// Nodes disagree whether a write is there, or on what it wrote.
        case disagreement
        /// A reader saw it, and it is not there at the end.
        case vanished
        /// A read missed what it was promised to see.
        case stale
        /// Money was made or lost.
        case wrongSum
        /// Two nodes were master in one epoch.
        case twoMasters
        /// The cluster did not come back in time.
        case notRecovered
        /// `health` said that all was well while it was not, or the other way round.
        case wrongHealth
        /// `.outcome` tells something else of a transaction than what became of it.
        case wrongOutcome
        /// Something that a fault must not do: it cost the master its office, kept others from writing, left
        /// connections open.
        case harm
        /// `ddbnode verify` found nodes that differ, or could not compare them.
        case notVerified
        /// A restore from the backup repository failed, or holds other writes than those up to its target.
        case wrongRestore
    }

    package let kind: Kind
    /// The write that it is about, if it is about one.
    package let value: Int?
    package let explanation: String

    package init(_ kind: Kind, _ value: Int? = nil, _ explanation: String) {
        self.kind = kind
        self.value = value
        self.explanation = explanation
    }
}
