import BlockingClient

/// Reduces definitions to what MySQL and MariaDB print alike.
///
/// Each server has its own names for functions and its own parentheses, so only the names and the constants of an
/// expression count.
enum MySQLSpelling {
    private static let integerTypes: [String] = ["tinyint", "smallint", "mediumint", "int", "bigint", "year"]
    /// Each of these states a default.
    private static let optionalPhrases: [String] = [
        "default null", "on delete restrict", "on update restrict", "on delete no action", "on update no action",
    ]

    /// MariaDB stores a JSON column as text with a constraint.
    static func expandJSON(in column: inout [DDLToken]) {
        guard column[1].word == "json" else { return }
        column.replaceSubrange(1...1, with: DDLToken.split(" longtext COLLATE utf8mb4_bin"))
        column += DDLToken.split(" CHECK (json_valid(".utf8 + column[0].bytes + "))".utf8)
    }

    static func key(ofTablePart part: [DDLToken]) -> [UInt8] {
        var tokens: [DDLToken] = withoutDisplayWidths(part)
        for phrase in optionalPhrases { tokens.replace(phrase) }
        let defaultValue: Range<Int> = TableDefinition.defaultClause(of: tokens)?.dropFirst() ?? 0..<0
        let hasExpressions: Bool = tokens.first?.isName == true || tokens.has("check")
        let kept: [DDLToken] = tokens.enumerated().filter { index, token in
            let isInExpression: Bool = hasExpressions && token.depth > 0 || defaultValue.contains(index)
            guard isInExpression else { return token.word != "null" && token.word != "(" && token.word != ")" }
            return token.isName || token.isString || token.isNumber || token.word.hasPrefix("x'")
                || ["-", "."].contains(token.word)
        }.map(\.element)
        // MySQL quotes numbers, and MariaDB quotes more names.
        return kept.flatMap { ($0.isString ? $0.content : $0.content.lowercased()).utf8 }
    }

    /// The server rewrites a view, but keeps the body of any other program.
    static func key(ofProgram program: [DDLToken], isView: Bool) -> [UInt8] {
        var tokens: [DDLToken] = withoutDisplayWidths(program)
        guard !isView else {
            return Array(Set(tokens.filter { $0.isName || $0.isString }.map(\.word)).sorted().joined().utf8)
        }
        tokens.replace("json", with: " longtext")
        for phrase in ["charset _", "collate _"] { tokens.replace(phrase) }
        return tokens.flatMap(\.bytes)
    }

    private static func withoutDisplayWidths(_ tokens: [DDLToken]) -> [DDLToken] {
        integerTypes.reduce(into: tokens) { $0.replace("\($1) ( _ )", with: " " + $1) }
    }
}
