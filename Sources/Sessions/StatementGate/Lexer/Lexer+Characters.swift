/// Whether an unquoted identifier can contain the byte: a letter, digit, `_`, `$` or non-ASCII byte. Ignores
/// charset-specific whitespace.
@inline(__always)
func isWordByte(_ byte: UInt8) -> Bool {
    (byte | 0x20) &- 0x61 < 26 || byte &- 0x30 < 10 || byte == 0x5F || byte == 0x24 || byte >= 0x80
}

@inline(__always)
func isDigit(_ byte: UInt8) -> Bool { byte &- 0x30 < 10 }

@inline(__always)
func isHexDigit(_ byte: UInt8) -> Bool { isDigit(byte) || (byte | 0x20) &- 0x61 < 6 }

/// Space, tab, line feed, vertical tab, form feed, carriage return.
@inline(__always)
func isWhitespace(_ byte: UInt8) -> Bool { byte == 0x20 || byte &- 0x09 < 5 }

@inline(__always)
func isSpaceOrControl(_ byte: UInt8) -> Bool { byte <= 0x20 || byte == 0x7F }

extension Lexer {
    /// Skips the non-ASCII character at the current position of an unquoted identifier.
    mutating func readNonASCII() throws(ClassificationError.Reason) {
        switch mode.charset {
        case .utf8: if !isValidInIdentifier(try readUTF8Scalar()) { throw .strayCharacter }
        case .plain, .blankA0, .blankFF: position += 1
        case .gbk, .big5, .sjis: position += isAtDoubleByteCharacter ? 2 : 1
        case .unreadable: throw .characterSet
        }
    }

    /// Whether the current byte and the next form one two-byte character.
    var isAtDoubleByteCharacter: Bool { mode.charset.isDoubleByteCharacter(peek() ?? 0, peek(1) ?? 0) }

    /// Reads the UTF-8 sequence at the current position, which must hold a byte above 127.
    mutating func readUTF8Scalar() throws(ClassificationError.Reason) -> UInt32 {
        let first = peek() ?? 0
        let length = first >= 0xF0 ? 4 : first >= 0xE0 ? 3 : 2
        guard (0xC2...0xF4).contains(first), position + length <= text.count else { throw .invalidUTF8 }
        var scalar = UInt32(first) & (0x7F >> UInt32(length))
        for offset in 1..<length {
            let byte = text[position + offset]
            guard byte & 0xC0 == 0x80 else { throw .invalidUTF8 }
            scalar = scalar << 6 | UInt32(byte & 0x3F)
        }
        let least: UInt32 = length == 4 ? 0x10000 : length == 3 ? 0x800 : 0x80
        guard scalar >= least, Unicode.Scalar(scalar) != nil else { throw .invalidUTF8 }
        position += length
        return scalar
    }
}

/// Returns false for characters that look like whitespace, punctuation or ASCII letters: C1 controls, Unicode spaces
/// and punctuation, full-width forms. Also returns false beyond the Basic Multilingual Plane, because MariaDB rejects
/// those characters in unquoted identifiers.
func isValidInIdentifier(_ scalar: UInt32) -> Bool {
    switch scalar {
    case 0x80...0xA0, 0xAD, 0x1680, 0x180E, 0x2000...0x206F, 0x2E00...0x2E7F, 0x3000...0x3004, 0x3008...0x3020: false
    case 0xE000...0xF8FF, 0xFE00...0xFE6F, 0xFEFF, 0xFF00...0xFFFF: false
    default: scalar <= 0xFFFF
    }
}

extension UnsafeRawBufferPointer {
    /// Returns the offset of the first byte from `start` on that equals `one`, `two` or `three`, or else `count`.
    /// `foreign` also matches non-ASCII. Scans eight bytes at a time. Source:
    /// https://graphics.stanford.edu/~seander/bithacks.html#ZeroInWord
    @inline(__always)
    func offset(from start: Int, of one: UInt8, _ two: UInt8, _ three: UInt8, foreign: Bool = false) -> Int {
        let ones = UInt64(0x0101_0101_0101_0101)
        let tops = UInt64(0x8080_8080_8080_8080)
        func holdsZero(_ word: UInt64) -> UInt64 { (word &- ones) & ~word & tops }
        let first = ones &* UInt64(one)
        let second = ones &* UInt64(two)
        let third = ones &* UInt64(three)
        let alien = foreign ? tops : 0
        var offset = start
        while offset &+ 8 <= count {
            let word = loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            if holdsZero(word ^ first) | holdsZero(word ^ second) | holdsZero(word ^ third) | word & alien != 0 {
                break
            }
            offset &+= 8
        }
        while offset < count {
            let byte = self[offset]
            if byte == one || byte == two || byte == three || foreign && byte >= 0x80 { break }
            offset &+= 1
        }
        return offset
    }
}
