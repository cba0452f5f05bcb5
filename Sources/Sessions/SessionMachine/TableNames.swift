/// The tables in a digest's text, as `database.table`. It is a reading of the words, so it misses those behind views,
/// triggers and foreign keys.
package struct TableNames: Sendable {
    /// The tables that the statement wants for itself, as in `ALTER TABLE` and `LOCK TABLES`.
    package private(set) var claimed: Set<String> = []
    /// The names that stand where only a table can.
    package private(set) var used: Set<String> = []
    /// Every word, in lower case.
    package private(set) var possible: Set<String> = []

    package init(digests: [String], database: String) { for digest in digests { add(digest, database) } }

    private mutating func add(_ digest: String, _ database: String) {
        let words: [String] = digest.replacing(",", with: " , ").filter { $0 != "`" }.split {
            !$0.isLetter && !$0.isNumber && !"_$.,".contains($0)
        }
        .map(String.init).filter { !["if", "not", "exists"].contains($0.lowercased()) }
        let lower: [String] = words.map { $0.lowercased() }
        let claiming: [String] =
            switch lower.first {
            case "drop", "rename", "lock", "flush": ["table", "tables", "on", "view", "to", ","]
            case "alter", "create", "truncate", "optimize":
                ["table", "truncate", "view", "references"] + (lower.prefix(5).contains("table") ? [] : ["on"])
            default: []
            }
        for index in words.indices.dropFirst() where !["table", ","].contains(lower[index]) {
            let name: String = words[index].contains(".") ? words[index] : "\(database).\(words[index])"
            possible.insert(name.lowercased())
            if claiming.contains(lower[index - 1]) { claimed.insert(name) }
            if claiming.contains(lower[index - 1]) || ["from", "join", "into"].contains(lower[index - 1])
                || index == 1 && lower[0] == "update"
            {
                used.insert(name)
            }
        }
    }
}
