/// The reason why a SQL text cannot be classified. Both master and slave refuse such a text.
package struct ClassificationError: Error, Equatable, Sendable {
    /// The start of the text, at most 60 characters. Bytes other than printable ASCII appear as `?`.
    package let firstWords: String
    package let reason: Reason

    package init(firstWords: String, reason: Reason) {
        self.firstWords = firstWords
        self.reason = reason
    }

    package enum Reason: Error, Equatable, Sendable, CaseIterable {
        case empty
        case unknownVerb
        case unexpectedWord
        case unterminatedQuote
        case unterminatedComment
        case unbalancedParentheses
        case strayCharacter
        case nulByte
        case invalidUTF8
        case characterSet
        case charsetInSameText
        case sqlModeInSameText
        case delimiter
        case dynamicText
        case functionGivesText
        case versionDependent
        case tooDeep
        case tooManyPreparations
        case untrackedVariable
        case severalStatements

        /// Whether the server will most likely find a syntax error in the text's first statement.
        package var suggestsSyntaxError: Bool {
            switch self {
            case .unknownVerb, .unexpectedWord, .unterminatedQuote, .unterminatedComment, .unbalancedParentheses,
                .strayCharacter, .severalStatements:
                true
            case .empty, .nulByte, .invalidUTF8, .characterSet, .charsetInSameText, .sqlModeInSameText, .delimiter,
                .dynamicText, .functionGivesText, .versionDependent, .tooDeep, .tooManyPreparations, .untrackedVariable:
                false
            }
        }

        /// Says what is wrong and what to do. The refusal message appends this to its prefix.
        package var explanation: String {
            switch self {
            case .empty: "there is nothing to run; send a statement"
            case .unknownVerb: "its first word does not start a MariaDB statement; check its spelling"
            case .unexpectedWord:
                "it does not match MariaDB's grammar; check its spelling, and quote names that are keywords"
            case .unterminatedQuote: "a quote is not closed; close it"
            case .unterminatedComment: "a comment is not closed; close it with */"
            case .unbalancedParentheses: "its parentheses don't match; close each one"
            case .strayCharacter:
                "it contains a character that is not allowed outside quotes; use plain ASCII there, or quote the name"
            case .nulByte: "there is a NUL byte outside its strings; remove it"
            case .invalidUTF8:
                """
                it is not valid UTF-8 outside its strings and quoted names; send UTF-8, or declare the character set \
                with SET NAMES
                """
            case .characterSet:
                """
                this character set uses ASCII punctuation as letters, so the node can't tell where names end; use \
                utf8mb4
                """
            case .charsetInSameText:
                """
                it changes the client's character set in a request that also contains non-ASCII text; set it in a \
                separate request
                """
            case .sqlModeInSameText:
                "it changes sql_mode in a request that also contains other SQL; set sql_mode in a separate request"
            case .delimiter:
                """
                DELIMITER is a command of the mariadb client, not of the server; send a whole compound statement as \
                one request
                """
            case .dynamicText: "the text it prepares must be exactly one statement; send the statements one by one"
            case .functionGivesText:
                "a stored function can't supply the text of dynamic SQL; assign it to a variable first"
            case .versionDependent: "it does different things on different server versions; remove its version comments"
            case .tooDeep: "it is nested too deeply; send simpler statements"
            case .untrackedVariable: "in dynamic SQL, write @@SESSION.name or SESSION name instead of @@name in SET"
            case .severalStatements:
                "it is unclear where it ends; remove empty statements, and semicolons in version comments"
            case .tooManyPreparations:
                """
                it has too many PREPARE and DEALLOCATE statements; send at most \(PreparedStatements.countMax) of \
                these in a request
                """
            }
        }
    }
}
