/// A field of the `OK` reply to a command.
package enum ReplyField: Equatable, Codable, Sendable {
    /// A key without a value.
    case bareKey(String)
    case text(_ name: String, _ text: String)
    case number(_ name: String, _ number: UInt64)

    private enum TextCodingKeys: String, CodingKey { case _0 = "name", _1 = "value" }
    private enum NumberCodingKeys: String, CodingKey { case _0 = "name", _1 = "value" }
}
