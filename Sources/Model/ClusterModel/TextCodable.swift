/// A value that a control message has as one text, so that its parser validates what arrives.
package protocol TextCodable: Codable {
    init?(wireText: String)
    var wireText: String { get }
}

extension TextCodable {
    package init(from decoder: any Decoder) throws {
        let container: any SingleValueDecodingContainer = try decoder.singleValueContainer()
        guard let value = Self(wireText: try container.decode(String.self)) else {
            throw DecodingError.dataCorruptedError(in: container, debugDescription: "not a valid \(Self.self)")
        }
        self = value
    }

    package func encode(to encoder: any Encoder) throws { try wireText.encode(to: encoder) }
}

extension TextCodable where Self: CustomStringConvertible {
    package var wireText: String { description }
}

extension NodeAddress: TextCodable { package init?(wireText: String) { self.init(wireText) } }
extension GTID: TextCodable { package init?(wireText: String) { self.init(wireText) } }
extension MemberState: TextCodable { package init?(wireText: String) { self.init(name: wireText) } }

extension WriterID: TextCodable {
    package init?(wireText: String) {
        if let server = UInt32(wireText) { self.init(server: server) } else { return nil }
    }
    package var wireText: String { "\(serverID)" }
}

extension Moment: TextCodable {
    /// Accepts only the form of `text`, in the years 1000 to 9999, whose texts sort as their moments do.
    package init?(wireText: String) {
        var low: Int = -30_610_224_000
        var high: Int = 253_402_300_799
        while low < high {
            let middle: Int = low + (high - low) / 2
            if Moment(seconds: middle).text < wireText { low = middle + 1 } else { high = middle }
        }
        self.init(seconds: low)
        if text != wireText { return nil }
    }

    package var wireText: String { text }
}
