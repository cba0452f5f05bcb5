/// The ID of a node within its cluster. Every GTID that the node writes contains it; see `WriterID`.
///
/// IDs range from 1 to 254. The value 255 denotes a node that has no ID yet.
package struct NodeID: RawRepresentable, Hashable, Codable, Sendable, Comparable, CustomStringConvertible {
    package let rawValue: UInt32

    /// The highest ID that can be assigned to a node.
    package static let max = NodeID(254)
    package static let unassigned = NodeID(255)

    /// Returns nil if the value is outside 1...255.
    package init?(rawValue: UInt32) {
        guard (1...255).contains(rawValue) else { return nil }
        self.rawValue = rawValue
    }

    private init(_ rawValue: UInt32) { self.rawValue = rawValue }

    /// Returns nil unless `text` is a decimal number in 1...255.
    package init?(_ text: some StringProtocol) {
        guard let value = UInt32(text) else { return nil }
        self.init(rawValue: value)
    }

    package var description: String { String(rawValue) }

    package static func < (a: NodeID, b: NodeID) -> Bool { a.rawValue < b.rawValue }
}
