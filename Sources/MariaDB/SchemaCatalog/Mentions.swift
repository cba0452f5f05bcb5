/// The names in a statement or a definition. It overestimates, because it ignores case and syntax.
///
/// A statement reaches an object only by naming it, or by naming an object whose definition does. Only a procedure can
/// run dynamic SQL.
package struct Mentions: Hashable, Sendable {
    /// A statement's other bytes are in an unknown character set, so this word stands for every name that is not ASCII.
    static let anyForeignName: String = "\u{1}"
    /// The server ignores accents in the names of routines, so this word stands for all of them.
    static let anyRoutine: String = "\u{2}"

    /// Nil if the text is not known.
    let words: Set<String>?
    /// The key of the database in which unqualified names are. Nil if they may be in any.
    let database: String?

    /// - Parameter identifiers: those of a statement, or nil if they are not known.
    package init(inAnyDatabase identifiers: Set<String>?) { self.init(identifiers, nil) }

    package init(_ identifiers: Set<String>?, in database: [UInt8]?) {
        self.init(identifiers, Self.key(String(decoding: database ?? [], as: UTF8.self)))
    }

    init(definition: String, in database: String) {
        words = Set(Self.words(definition) + [""])
        self.database = Self.key(database)
    }

    private init(_ identifiers: Set<String>?, _ database: String?) {
        self.database = database
        words = identifiers.flatMap { identifiers in
            // The names are then in a string.
            if identifiers.isSuperset(of: ["execute", "immediate"]) { return nil }
            var words: Set<String> = [""]
            for identifier in identifiers {
                words.formUnion(Self.words(identifier))
                guard !Self.isASCII(identifier) else { continue }
                words.insert(Self.anyForeignName)
                let mayHaveOnlyAccents: Bool = identifier.unicodeScalars.allSatisfy {
                    $0.value < 0x2000 || $0 == "\u{FFFD}"
                }
                if mayHaveOnlyAccents { words.insert(Self.anyRoutine) }
            }
            return words
        }
    }

    package func mayContain(_ word: String) -> Bool { words?.contains(word) ?? true }

    /// Returns the words by which a text can name something.
    static func keys(_ name: String) -> [String] { [key(name)] + (isASCII(name) ? [] : [anyForeignName]) }

    /// The longest word of a name. It is empty for a name without one, and then matches every text.
    static func key(_ name: String) -> String { words(name).max { $0.utf8.count < $1.utf8.count } ?? "" }

    private static func isASCII(_ text: String) -> Bool { text.utf8.allSatisfy { $0 < 0x80 } }

    private static func words(_ text: String) -> [String] {
        let isDigit: (UInt8) -> Bool = { $0 >= 0x30 && $0 <= 0x39 }
        let isWordByte: (UInt8) -> Bool = {
            $0 | 0x20 >= 0x61 && $0 | 0x20 <= 0x7a || isDigit($0) || $0 == 0x5f || $0 == 0x24 || $0 >= 0x80
        }
        let at: UInt8 = UInt8(ascii: "@")
        // A word that adjoins @ belongs to a variable or an account. A version comment's number may adjoin a name.
        return text.utf8.split { !isWordByte($0) && $0 != at }.filter { !$0.contains(at) }.map {
            String(decoding: $0.drop(while: isDigit), as: UTF8.self).lowercased()
        }
    }
}
