/// A field of the `OK` reply to a command.
package enum ReplyField: Equatable, Sendable {
    /// A key without a value.
    case bareKey(String)
    case text(String, String)
    case number(String, UInt64)
}
