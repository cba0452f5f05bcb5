/// Groups the values of `@@character_set_client` by how the lexer must treat bytes above 127.
///
/// A test checks each character set against a real server.
package enum ClientCharset: UInt8, Hashable, Sendable, CaseIterable {
    /// utf8mb4, utf8mb3
    case utf8 = 0
    /// Bytes above 127 occur only in identifiers and strings: alone, or followed by other such bytes or by letters.
    case plain = 1
    /// Like `plain`, but 0xA0 is whitespace.
    case blankA0 = 2
    /// Like `plain`, but 0xFF is whitespace.
    case blankFF = 3
    /// In gbk, big5 and sjis the second byte of a character can be a backslash or a backtick.
    case gbk = 4
    case big5 = 5
    case sjis = 6
    /// An unknown character set, or swe7, which encodes letters as ASCII punctuation.
    case unreadable = 7

    /// Returns nil for an unknown name.
    package init?(name: String) {
        guard let charset = Self.charsetsByName[name.lowercased()] else { return nil }
        self = charset
    }

    package static let charsetsByName: [String: ClientCharset] = {
        let lists: [(ClientCharset, String)] = [
            (.utf8, "utf8mb4 utf8mb3 utf8"),
            (
                .plain,
                """
                ascii binary cp1251 cp1256 cp1257 cp850 hp8 koi8r koi8u macce macroman tis620 euckr gb2312 eucjpms ujis
                """
            ),
            (.blankA0, "armscii8 cp1250 dec8 geostd8 greek hebrew latin1 latin2 latin5 latin7"),
            (.blankFF, "cp852 cp866 keybcs2"),
            (.gbk, "gbk"), (.big5, "big5"), (.sjis, "sjis cp932"), (.unreadable, "swe7"),
        ]
        return Dictionary(
            uniqueKeysWithValues: lists.flatMap { list in list.1.split(separator: " ").map { (String($0), list.0) } }
        )
    }()

    /// The byte above 127 that counts as whitespace, or a space if there is none.
    package var extraWhitespaceByte: UInt8 {
        switch self {
        case .blankA0: 0xA0
        case .blankFF: 0xFF
        case .utf8, .plain, .gbk, .big5, .sjis, .unreadable: 0x20
        }
    }

    /// Whether the second byte of a character can be ASCII punctuation.
    var hasASCIITrailBytes: Bool { self == .gbk || self == .big5 || self == .sjis }

    /// Whether the two bytes form one character in gbk, big5 or sjis.
    package func isDoubleByteCharacter(_ first: UInt8, _ second: UInt8) -> Bool {
        switch self {
        case .gbk: 0x81...0xFE ~= first && (0x40...0x7E ~= second || 0x80...0xFE ~= second)
        case .big5: 0xA1...0xF9 ~= first && (0x40...0x7E ~= second || 0xA1...0xFE ~= second)
        case .sjis: (0x81...0x9F ~= first || 0xE0...0xFC ~= first) && (0x40...0x7E ~= second || 0x80...0xFC ~= second)
        case .utf8, .plain, .blankA0, .blankFF, .unreadable: false
        }
    }
}

extension ClientCharset {
    /// The character set in which the gate parses SQL. An unsupported one gives UTF-8, because the node resets such a
    /// session to UTF-8.
    package init(parsing name: String?) {
        let charset: ClientCharset = name.map { ClientCharset(name: $0) ?? .unreadable } ?? .utf8
        self = charset == .unreadable ? .utf8 : charset
    }
}
