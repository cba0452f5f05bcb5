/// Base64 with padding and without line breaks. Source: RFC 4648, section 4.
package enum Base64 {
    private static let padding: UInt8 = UInt8(ascii: "=")

    package static func encode(_ bytes: [UInt8]) -> String {
        var digits: [UInt8] = []
        digits.reserveCapacity((bytes.count + 2) / 3 * 4)
        bytes.withUnsafeBytes { append($0, to: &digits) }
        return String(decoding: digits, as: UTF8.self)
    }

    package static func append(_ bytes: UnsafeRawBufferPointer, to out: inout [UInt8]) {
        var offset: Int = 0
        while bytes.count - offset >= 3 {
            let group: UInt32 = UInt32(bytes[offset]) << 16 | UInt32(bytes[offset + 1]) << 8 | UInt32(bytes[offset + 2])
            appendDigits(of: group, count: 4, to: &out)
            offset += 3
        }
        switch bytes.count - offset {
        case 1:
            appendDigits(of: UInt32(bytes[offset]) << 16, count: 2, to: &out)
            out.append(padding)
            out.append(padding)
        case 2:
            appendDigits(of: UInt32(bytes[offset]) << 16 | UInt32(bytes[offset + 1]) << 8, count: 3, to: &out)
            out.append(padding)
        default: break
        }
    }

    /// Returns nil if a character is neither a digit nor padding. Padding is ignored, and so are the bits that remain
    /// after the last whole byte.
    package static func decode(_ text: some StringProtocol) -> [UInt8]? {
        var bytes: [UInt8] = []
        var bits: UInt32 = 0
        var bitCount: Int = 0
        for character in text.utf8 where character != padding {
            guard let value = value(ofDigit: character) else { return nil }
            bits = bits << 6 | UInt32(value)
            bitCount += 6
            guard bitCount >= 8 else { continue }
            bitCount -= 8
            bytes.append(UInt8(truncatingIfNeeded: bits >> bitCount))
        }
        return bytes
    }

    /// Appends the first `count` of the four digits of a 24-bit group.
    private static func appendDigits(of group: UInt32, count: UInt32, to out: inout [UInt8]) {
        for index in 0..<count { out.append(digit(UInt8(truncatingIfNeeded: group >> (18 - 6 * index)) & 0x3F)) }
    }

    private static func digit(_ value: UInt8) -> UInt8 {
        switch value {
        case 0..<26: UInt8(ascii: "A") + value
        case 26..<52: UInt8(ascii: "a") + value - 26
        case 52..<62: UInt8(ascii: "0") + value - 52
        case 62: UInt8(ascii: "+")
        default: UInt8(ascii: "/")
        }
    }

    private static func value(ofDigit digit: UInt8) -> UInt8? {
        switch digit {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"): digit - UInt8(ascii: "A")
        case UInt8(ascii: "a")...UInt8(ascii: "z"): digit - UInt8(ascii: "a") + 26
        case UInt8(ascii: "0")...UInt8(ascii: "9"): digit - UInt8(ascii: "0") + 52
        case UInt8(ascii: "+"): 62
        case UInt8(ascii: "/"): 63
        default: nil
        }
    }
}
