import BlockingClient

/// The cluster's names for a source's character sets and collations.
enum CollationNames {
    /// MySQL's 0900 collations do not pad, and implement an earlier version of the same algorithm. Older servers call
    /// utf8mb3 utf8.
    static func present(_ name: String) -> String {
        if name == "utf8mb4_0900_bin" { return "utf8mb4_nopad_bin" }
        if name == "utf8" || name.hasPrefix("utf8_") { return "utf8mb3" + name.dropFirst(4) }
        guard name.contains("0900") else { return name }
        return name.wholeMatch(of: /utf8mb4_(?:[a-z]+_){0,2}0900_(a[is]_c[is])(?:_ks)?/).map {
            "utf8mb4_uca1400_nopad_\($0.1)"
        } ?? name
    }

    /// Replaces the former name of utf8mb3 wherever a server prints it, for a comparison.
    static func normalized(_ printed: [DDLToken]) -> [DDLToken] {
        var tokens: [DDLToken] = printed
        rename(in: &tokens)
        for index in tokens.indices.dropFirst() {
            if tokens[index].word == "_utf8" { tokens[index].bytes = Array("_utf8mb3".utf8) }
            if tokens[index].word == "utf8", tokens[index - 1].word == "using" { tokens[index].bytes += "mb3".utf8 }
        }
        return tokens
    }

    static func rename(in tokens: inout [DDLToken]) {
        for index in tokens.indices.dropFirst()
        where tokens[index].bytes.starts(with: "utf8".utf8)
            && ["collate", "set", "charset", "="].contains(tokens[index - 1].word)
        {
            tokens[index].bytes = Array(present(tokens[index].word).utf8)
        }
    }
}
