import ByteCoding

/// Encodes arbitrary bytes as valid JSON strings and numbers. Source: RFC 8259.
extension JSON {
    /// Appends a quoted string. Invalid UTF-8 is replaced by U+FFFD.
    package static func append(string bytes: UnsafeRawBufferPointer, to out: inout [UInt8]) {
        out.append(UInt8(ascii: "\""))
        append(within: bytes, to: &out)
        out.append(UInt8(ascii: "\""))
    }

    /// Appends the escaped contents of a string, without the quotes.
    package static func append(within bytes: UnsafeRawBufferPointer, to out: inout [UInt8]) {
        var special: UInt8 = 0
        for byte in bytes {
            special |= byte < 0x20 || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") || byte >= 0x80 ? 1 : 0
        }
        if special == 0 { out.append(contentsOf: bytes) } else { appendEscaped(bytes, to: &out) }
    }

    /// Returns the length of `bytes`, excluding an incomplete UTF-8 sequence at the end.
    package static func completeUTF8Length(of bytes: UnsafeRawBufferPointer) -> Int {
        for back in 1...3 where back <= bytes.count {
            let byte = bytes[bytes.count - back]
            // Skip continuation bytes.
            if byte & 0xC0 == 0x80 { continue }
            let length = byte >= 0xF0 ? 4 : byte >= 0xE0 ? 3 : byte >= 0xC0 ? 2 : 1
            return length > back ? bytes.count - back : bytes.count
        }
        return bytes.count
    }

    private static func appendEscaped(_ bytes: UnsafeRawBufferPointer, to out: inout [UInt8]) {
        var offset = 0
        while offset < bytes.count {
            let byte = bytes[offset]
            guard byte >= 0x80 else {
                appendEscaped(byte, to: &out)
                offset += 1
                continue
            }
            let length = utf8Length(bytes, at: offset)
            if length > 0 {
                out.append(contentsOf: bytes[offset..<offset + length])
            } else {
                out += "\u{FFFD}".utf8
            }
            offset += max(length, 1)
        }
    }

    /// `byte` must be ASCII.
    private static func appendEscaped(_ byte: UInt8, to out: inout [UInt8]) {
        switch byte {
        case UInt8(ascii: "\""): out += #"\""#.utf8
        case UInt8(ascii: "\\"): out += #"\\"#.utf8
        case UInt8(ascii: "\n"): out += #"\n"#.utf8
        case UInt8(ascii: "\r"): out += #"\r"#.utf8
        case UInt8(ascii: "\t"): out += #"\t"#.utf8
        case 0..<0x20:
            out += #"\u00"#.utf8
            Hex.append(byte, to: &out)
        default: out.append(byte)
        }
    }

    /// Returns the length of the multi-byte sequence at `offset`, or 0 if it is invalid UTF-8. Source: Unicode 16,
    /// table 3-7.
    private static func utf8Length(_ bytes: UnsafeRawBufferPointer, at offset: Int) -> Int {
        let second: ClosedRange<UInt8>
        let length: Int
        switch bytes[offset] {
        case 0xC2...0xDF:
            second = 0x80...0xBF
            length = 2
        case 0xE0:
            second = 0xA0...0xBF
            length = 3
        case 0xE1...0xEC, 0xEE...0xEF:
            second = 0x80...0xBF
            length = 3
        case 0xED:
            second = 0x80...0x9F
            length = 3
        case 0xF0:
            second = 0x90...0xBF
            length = 4
        case 0xF1...0xF3:
            second = 0x80...0xBF
            length = 4
        case 0xF4:
            second = 0x80...0x8F
            length = 4
        default: return 0
        }
        guard bytes.count - offset >= length, second.contains(bytes[offset + 1]) else { return 0 }
        return bytes[(offset + 2)..<(offset + length)].allSatisfy { 0x80...0xBF ~= $0 } ? length : 0
    }

    /// Appends a number with all its digits except leading zeros, which JSON forbids. Anything that is not a number is
    /// appended as a string.
    package static func append(number bytes: UnsafeRawBufferPointer, to out: inout [UInt8]) {
        guard let start = firstSignificantDigit(ofNumber: bytes) else { return append(string: bytes, to: &out) }
        if bytes[0] == 0x2D { out.append(0x2D) }
        out.append(contentsOf: bytes[start...])
    }

    /// Returns the offset after the sign and leading zeros, or nil if `bytes` is not a number.
    private static func firstSignificantDigit(ofNumber bytes: UnsafeRawBufferPointer) -> Int? {
        func digits(from offset: Int) -> Int {
            var end = offset
            while end < bytes.count, (0x30...0x39).contains(bytes[end]) { end += 1 }
            return end
        }
        var start = bytes.first == 0x2D ? 1 : 0
        var end = digits(from: start)
        guard end > start else { return nil }
        while bytes[start] == 0x30, start + 1 < end { start += 1 }
        if end < bytes.count, bytes[end] == UInt8(ascii: ".") {
            let fraction = end + 1
            end = digits(from: fraction)
            guard end > fraction else { return nil }
        }
        if end < bytes.count, bytes[end] | 0x20 == 0x65 {
            var exponent = end + 1
            if exponent < bytes.count, bytes[exponent] == 0x2B || bytes[exponent] == 0x2D { exponent += 1 }
            end = digits(from: exponent)
            guard end > exponent else { return nil }
        }
        return end == bytes.count ? start : nil
    }
}
