/// A part of the `OK` that answers a command.
package enum ReplyField: Equatable, Sendable {
    /// A word without a value.
    case word(String)
    case text(String, String)
    case number(String, UInt64)
}
