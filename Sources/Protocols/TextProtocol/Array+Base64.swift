extension [UInt8] {
    /// Appends the bytes as padded Base64, without line breaks. Source: RFC 4648, section 4.
    mutating func append(base64 bytes: UnsafeRawBufferPointer) {
        var offset = 0
        while bytes.count - offset >= 3 {
            appendBase64Digits(
                UInt32(bytes[offset]) << 16 | UInt32(bytes[offset + 1]) << 8 | UInt32(bytes[offset + 2]),
                count: 4
            )
            offset += 3
        }
        switch bytes.count - offset {
        case 1:
            appendBase64Digits(UInt32(bytes[offset]) << 16, count: 2)
            append(ascii: "==")
        case 2:
            appendBase64Digits(UInt32(bytes[offset]) << 16 | UInt32(bytes[offset + 1]) << 8, count: 3)
            append(ascii: "=")
        default: break
        }
    }

    /// Appends the first `count` of the four Base64 digits of a 24-bit group.
    private mutating func appendBase64Digits(_ group: UInt32, count: UInt32) {
        for index in 0..<count {
            let digit = UInt8(truncatingIfNeeded: group >> (18 - 6 * index)) & 0x3F
            append(Self.base64Digit(digit))
        }
    }

    private static func base64Digit(_ value: UInt8) -> UInt8 {
        switch value {
        case 0..<26: 0x41 + value
        case 26..<52: 0x61 + value - 26
        case 52..<62: 0x30 + value - 52
        case 62: 0x2B
        default: 0x2F
        }
    }
}
