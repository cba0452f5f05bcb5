/// How much of what a slave has received it may apply and show.
package enum Commitment: Equatable, Sendable {
    /// All of it: the master's commits wait for nobody.
    case all
    /// What enough nodes hold.
    case upTo(Position)
}
