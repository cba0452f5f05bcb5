/// Finds the users and roles that an account statement may change.
package enum AccountNames {
    /// A password or its hash follows one of these.
    private static let wordsBeforeSecrets: Set<String> = ["by", "password", "old_password", "using", "as"]

    /// Returns every word and string that could be such a name, in the statement's character set. Most of them name no
    /// account.
    package static func candidates(in sql: [UInt8], mode: LexicalMode) -> Set<[UInt8]> {
        guard let tokens = TokenBuffer(sql, mode: mode) else { return [] }
        let names: [Int] = tokens.indices.filter { index in
            guard tokens.elements[index].kind == .string else { return tokens.elements[index].isName }
            let followsOperator: Bool =
                index > 0 && (tokens.isCharacter(index - 1, "(") || tokens.isCharacter(index - 1, "="))
            return !followsOperator && !wordsBeforeSecrets.contains(tokens.word(index - 1))
        }
        return Set(names.map { tokens.elements[$0].content })
    }
}
