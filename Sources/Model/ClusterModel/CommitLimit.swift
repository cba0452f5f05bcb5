/// The limit up to which a slave may apply received transactions and make them visible.
package enum CommitLimit: Equatable, Sendable {
    /// No limit, because the master commits without waiting for acknowledgements.
    case all
    /// Up to the position that a quorum of nodes has stored.
    case upTo(Position)
}
