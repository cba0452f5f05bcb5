/// What a connection's reads promise.
package enum ReadConsistency: String, CaseIterable, Sendable {
    /// Whatever is applied on the node.
    case local
    /// At least what the connection itself wrote and read.
    case session
    /// Everything that anybody was told is written before the read came.
    case linearizable
}
