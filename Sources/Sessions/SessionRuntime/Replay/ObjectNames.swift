/// The names through which a statement can reach something. It overestimates, because it ignores databases, case and context.
///
/// A statement reaches a table or a routine only by naming it, or by naming an object whose definition does. Functions, triggers and views
/// cannot run dynamic SQL.
struct ObjectNames {
    /// The longest ASCII word of each name. It is empty for a name without one, and then matches every text.
    private var keys: Set<String>

    var isEmpty: Bool { keys.isEmpty }

    /// - Parameter definitions: the text that runs when a statement names an object. A trigger is listed under its table.
    init(_ names: some Sequence<String>, definitions: [(name: String, body: String)] = []) {
        keys = Set(names.map(Self.key))
        var mentions: [String: [String]] = [:]
        for (name, body) in keys.isEmpty ? [] : definitions {
            for word in Set(Self.words(body) + [""]) { mentions[word, default: []].append(Self.key(name)) }
        }
        var pending = Array(keys)
        while let key = pending.popLast() { pending += mentions[key, default: []].filter { keys.insert($0).inserted } }
    }

    /// - Parameter identifiers: those of a statement, or nil if they are not known.
    func mayBeNamed(by identifiers: Set<String>?) -> Bool {
        guard !isEmpty else { return false }
        guard let identifiers, !keys.contains("") else { return true }
        // The server ignores accents in the names of routines.
        return identifiers.contains { !$0.utf8.allSatisfy { $0 < 0x80 } || !keys.isDisjoint(with: Self.words($0)) }
    }

    static func key(_ name: String) -> String { words(name).max { $0.utf8.count < $1.utf8.count } ?? "" }

    static func words(_ text: String) -> [String] {
        let isWordByte: (UInt8) -> Bool = { (0x61...0x7a).contains($0 | 0x20) || (0x30...0x39).contains($0) || $0 == 0x5f || $0 == 0x24 }
        // A version comment's number may adjoin a name.
        return text.utf8.split { !isWordByte($0) }.map { String(decoding: $0.drop { (0x30...0x39).contains($0) }, as: UTF8.self).lowercased() }
    }
}
