/// A client-chosen idempotency key for a transaction. A retry of the transaction uses the same ID.
package struct TransactionID: Hashable, Sendable, CustomStringConvertible {
    package static let bytesMax = 64

    /// The ID itself: 1 to 64 characters from the set A-Z a-z 0-9 . _ : -
    package let description: String

    /// Returns nil if the text is not a valid ID.
    package init?(_ text: String) {
        guard (1...Self.bytesMax).contains(text.utf8.count), text.utf8.allSatisfy(Self.isAllowedByte) else { return nil }
        description = text
    }

    package static func makeRandom(prefix: StaticString) -> TransactionID {
        let random = [UInt64.random(in: 0...UInt64.max), .random(in: 0...UInt64.max)].map { String($0, radix: 36) }
        return TransactionID(unchecked: "\(prefix)-\(random[0])-\(random[1])")
    }

    private init(unchecked text: String) { description = text }

    private static func isAllowedByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"): true
        case UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: ":"), UInt8(ascii: "-"): true
        default: false
        }
    }
}
