/// A client-chosen idempotency key for a transaction. A retry of the transaction uses the same ID.
package struct TransactionID: Hashable, Sendable, CustomStringConvertible {
    package static let bytesMax = 64
    package static let automaticNamespace: String = "ddbnode:"
    package static let automaticLifetimeMs: Int = 600_000

    /// The ID itself: 1 to 64 characters from the set A-Z a-z 0-9 . _ : -
    package let description: String
    package let isAutomatic: Bool

    /// Returns nil if the text is not a valid ID.
    package init?(_ text: String) {
        guard (1...Self.bytesMax).contains(text.utf8.count), text.utf8.allSatisfy(Self.isAllowedByte) else {
            return nil
        }
        self.init(unchecked: text)
    }

    /// Makes the ID that a node gives to a driver's transaction. Such IDs sort by time, and expire after
    /// `automaticLifetimeMs`.
    package static func makeAutomatic(unixTimeMs: UInt64) -> TransactionID {
        TransactionID(
            unchecked: automaticPrefix(unixTimeMs: unixTimeMs) + String(UInt64.random(in: 0...UInt64.max), radix: 36)
        )
    }

    /// The text that the automatic IDs of this time begin with.
    package static func automaticPrefix(unixTimeMs: UInt64) -> String {
        "\(automaticNamespace)\(String(unixTimeMs | 1 << 48, radix: 16))-"
    }

    /// Whether this is an automatic ID that a master may have deleted by this time. Half of its lifetime allows for the
    /// difference between clocks.
    package func mayHaveExpired(unixTimeMs: UInt64) -> Bool {
        isAutomatic
            && description
                < Self.automaticPrefix(unixTimeMs: unixTimeMs - min(unixTimeMs, UInt64(Self.automaticLifetimeMs / 2)))
    }

    private init(unchecked text: String) {
        description = text
        isAutomatic = text.hasPrefix(Self.automaticNamespace)
    }

    private static func isAllowedByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "a")...UInt8(ascii: "z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"):
            true
        case UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: ":"), UInt8(ascii: "-"): true
        default: false
        }
    }
}
