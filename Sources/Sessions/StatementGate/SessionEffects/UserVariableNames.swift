/// The names of the user variables that some texts may assign. It may have too many, but lacks none.
package struct UserVariableNames: Equatable, Sendable {
    package static let unknown: UserVariableNames = UserVariableNames(known: nil)

    private static let countMax: Int = 1000
    private static let lengthMax: Int = 63
    private static let quotes: [UInt8] = Array("`'\"".utf8)
    private static let marker: UInt8 = UInt8(ascii: "@")

    /// It is nil if a name is not known, or could mean another variable in another character set.
    package private(set) var known: Set<String>?

    package init(known: Set<String>? = []) { self.known = known }

    package init(statement sql: [UInt8], mode: LexicalMode) {
        self.init()
        sql.withUnsafeBytes { text in
            var lexer: Lexer = Lexer(text, mode: mode, assumedVersion: nil)
            while let token = try? lexer.next() {
                if token.kind == .end { return }
                guard token.kind == .userVariable else { continue }
                // The name may go on in a way that depends on the character set.
                let isFollowed: Bool = text.dropFirst(token.range.upperBound).first.map { $0 >= 0x80 } == true
                if isFollowed || token.range.isEmpty { known = nil } else { add(Array(text[token.range])) }
            }
            known = nil
        }
    }

    /// The character set and the mode of a stored text are uncertain, so this reads its strings and comments too.
    package init(definition: String) {
        self.init()
        let text: [UInt8] = Array(definition.utf8)
        for index in text.indices.dropLast() where text[index] == Self.marker {
            let previous: UInt8? = index > 0 ? text[index - 1] : nil
            let next: UInt8 = text[index + 1]
            let isQuoted: Bool = Self.quotes.contains(next)
            // These are a system variable and the string '@'.
            if previous == Self.marker || isQuoted && previous == next { continue }
            guard isQuoted else {
                add(Array(text[(index + 1)...].prefix(while: Self.isNameByte)))
                continue
            }
            let name: ArraySlice<UInt8> = text[(index + 2)...].prefix { $0 != next }
            let isQuoteDoubled: Bool = text[name.endIndex...].starts(with: [next, next])
            if isQuoteDoubled || name.isEmpty { known = nil } else { add(Array(name)) }
        }
    }

    package var isEmpty: Bool { known?.isEmpty == true }

    package mutating func formUnion(_ other: UserVariableNames) {
        guard let names = other.known else { return known = nil }
        known?.formUnion(names)
        if let count = known?.count, count > Self.countMax { known = nil }
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        let character: Character = Character(Unicode.Scalar(byte))
        return byte >= 0x80 || character.isLetter || character.isNumber || "_$.".contains(character)
    }

    private mutating func add(_ name: [UInt8]) {
        guard !name.isEmpty else { return }
        let isPlain: Bool = name.allSatisfy { (0x20..<0x7f).contains($0) && !"`'\"\\,".utf8.contains($0) }
        guard isPlain, name.count <= Self.lengthMax else { return known = nil }
        formUnion(UserVariableNames(known: [String(decoding: name, as: UTF8.self)]))
    }
}
