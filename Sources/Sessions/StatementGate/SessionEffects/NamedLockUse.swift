/// A statement's effect on the locks of `GET_LOCK()`, as far as its text shows.
package enum NamedLockUse: Equatable, Sendable {
    /// The statement is one call. `name` is its argument if that is a literal. If `returnsResult`, the reply is the
    /// call's result.
    case acquire(name: [UInt8]?, returnsResult: Bool)
    case release(name: [UInt8]?, returnsResult: Bool)
    case releaseAll
    /// The statement acquires at most this many locks.
    case acquireAtMost(Int)
    case unknown

    package init(_ sql: [UInt8], _ kind: Classification, mode: LexicalMode) {
        // With a FROM clause, a call runs once for each row.
        guard let tokens = TokenBuffer(sql, mode: mode), ["select", "do", "set"].contains(tokens.word(0)),
            !tokens.indices.contains(where: { ["from", "benchmark"].contains(tokens.word($0)) })
        else {
            self = .unknown
            return
        }
        let acquisitions = tokens.indices.count { tokens.name($0) == "get_lock" }
        self = Self.soleCall(tokens, acquisitions: acquisitions) ?? .acquireAtMost(acquisitions)
    }

    /// Recognizes `SELECT f(…) [[AS] alias]` and `DO f(…)`.
    private static func soleCall(_ tokens: TokenBuffer, acquisitions: Int) -> NamedLockUse? {
        guard tokens.word(0) != "set", tokens.isCharacter(2, "(") else { return nil }
        let end = tokens.indexAfterParentheses(2, in: tokens.indices)
        guard tokens.indices.count - end <= (tokens.word(end) == "as" ? 2 : 1) else { return nil }
        let isLiteral =
            end > 4 && tokens.elements[3].kind == .string && (tokens.isCharacter(4, ",") || tokens.isCharacter(4, ")"))
        let name = isLiteral ? tokens.elements[3].content : nil
        let returnsResult = tokens.word(0) == "select"
        switch (tokens.word(1), acquisitions) {
        case ("get_lock", 1): return .acquire(name: name, returnsResult: returnsResult)
        case ("release_lock", 0): return .release(name: name, returnsResult: returnsResult)
        case ("release_all_locks", 0): return .releaseAll
        default: return nil
        }
    }
}
