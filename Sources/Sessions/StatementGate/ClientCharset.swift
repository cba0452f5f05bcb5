/// How a client's text falls into characters, as `@@character_set_client` has it: where a byte above 127 stands, and whether it hides the ASCII one behind it.
///
/// A test holds each name to what a real server does with it.
package enum ClientCharset: UInt8, Hashable, Sendable, CaseIterable {
    /// utf8mb4, utf8mb3
    case utf8 = 0
    /// Bytes above 127 stand in names and strings alone, by themselves or with others above 127, or with letters.
    case plain = 1
    /// Likewise, but 0xA0 is a blank.
    case blankA0 = 2
    /// Likewise, but 0xFF is a blank.
    case blankFF = 3
    /// In these a character's second byte can be a backslash or a backquote.
    case gbk = 4
    case big5 = 5
    case sjis = 6
    /// swe7, whose ASCII signs are letters, and what is not known.
    case unreadable = 7

    /// Nil for a name that is not known.
    package init?(name: String) {
        guard let charset = Self.names[name.lowercased()] else { return nil }
        self = charset
    }

    package static let names: [String: ClientCharset] = {
        let lists: [(ClientCharset, String)] = [
            (.utf8, "utf8mb4 utf8mb3 utf8"),
            (
                .plain,
                "ascii binary cp1251 cp1256 cp1257 cp850 hp8 koi8r koi8u macce macroman tis620 euckr gb2312 eucjpms ujis"
            ),
            (.blankA0, "armscii8 cp1250 dec8 geostd8 greek hebrew latin1 latin2 latin5 latin7"),
            (.blankFF, "cp852 cp866 keybcs2"),
            (.gbk, "gbk"), (.big5, "big5"), (.sjis, "sjis cp932"), (.unreadable, "swe7"),
        ]
        return Dictionary(uniqueKeysWithValues: lists.flatMap { list in list.1.split(separator: " ").map { (String($0), list.0) } })
    }()

    /// The byte above 127 that is a blank; a space where there is none.
    package var blank: UInt8 {
        switch self {
        case .blankA0: 0xA0
        case .blankFF: 0xFF
        case .utf8, .plain, .gbk, .big5, .sjis, .unreadable: 0x20
        }
    }

    /// Whether a character's second byte can be a sign of ASCII.
    var hidesSigns: Bool { self == .gbk || self == .big5 || self == .sjis }

    /// Whether the two bytes are one character of a set that hides signs.
    package func isPair(_ first: UInt8, _ second: UInt8) -> Bool {
        switch self {
        case .gbk: 0x81...0xFE ~= first && (0x40...0x7E ~= second || 0x80...0xFE ~= second)
        case .big5: 0xA1...0xF9 ~= first && (0x40...0x7E ~= second || 0xA1...0xFE ~= second)
        case .sjis: (0x81...0x9F ~= first || 0xE0...0xFC ~= first) && (0x40...0x7E ~= second || 0x80...0xFC ~= second)
        case .utf8, .plain, .blankA0, .blankFF, .unreadable: false
        }
    }
}
