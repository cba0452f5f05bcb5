/// A statement that is one call of `GET_LOCK()` or `RELEASE_LOCK()` with constant arguments. It reads no table, and has
/// no other effect.
package enum PlainLockCall: Equatable, Sendable {
    package enum Reply: Sendable {
        case nothing, result
        /// The reply is the time of the acquisition, or NULL if there was none.
        case time
    }

    /// `name` is nil for a parameter.
    case acquire(name: [UInt8]?, Reply)
    case release(name: [UInt8]?)

    private static let clockFunctions: Set<String> = ["unix_timestamp", "sysdate"]

    /// Recognizes `SELECT f(…)`, `DO f(…)` and `SELECT IF(GET_LOCK(…), <clock>, NULL)`, each with an optional alias.
    package init?(_ sql: [UInt8], _ kind: Classification, mode: LexicalMode) {
        guard kind.sessionFacts == .advisoryLock, let tokens = TokenBuffer(sql, mode: mode),
            ["select", "do"].contains(tokens.word(0)), tokens.isCharacter(2, "(")
        else { return nil }
        let end: Int = tokens.indexAfterParentheses(2, in: tokens.indices)
        guard tokens.indices.count - end <= (tokens.word(end) == "as" ? 2 : 1) else { return nil }
        let returnsTime: Bool = tokens.word(1) == "if"
        let call: Int = returnsTime ? 3 : 1
        let isAcquisition: Bool = tokens.isCall(call, of: "get_lock")
        guard isAcquisition || !returnsTime && tokens.isCall(call, of: "release_lock") else { return nil }
        let callEnd: Int = tokens.indexAfterParentheses(call + 1, in: tokens.indices)
        let argument: Int = call + 2
        guard argument < callEnd - 1, tokens.elements[argument].kind == .string || tokens.isCharacter(argument, "?"),
            (argument + 1..<callEnd - 1).allSatisfy({ tokens.isNumber($0, or: ",-?") })
        else { return nil }
        if returnsTime, !Self.isTimeOrNull(callEnd..<max(callEnd, end - 1), tokens) { return nil }
        let name: [UInt8]? = tokens.elements[argument].kind == .string ? tokens.elements[argument].content : nil
        let reply: Reply = tokens.word(0) == "do" ? .nothing : returnsTime ? .time : .result
        self = isAcquisition ? .acquire(name: name, reply) : .release(name: name)
    }

    /// Whether the tokens are `, <clock>, NULL`.
    private static func isTimeOrNull(_ range: Range<Int>, _ tokens: TokenBuffer) -> Bool {
        guard range.count > 3, tokens.isCharacter(range.lowerBound, ","), tokens.isCharacter(range.upperBound - 2, ",")
        else { return false }
        return tokens.word(range.upperBound - 1) == "null"
            && range.dropFirst().dropLast(2).allSatisfy {
                clockFunctions.contains(tokens.word($0)) || tokens.isNumber($0, or: "()")
            }
    }
}

extension TokenBuffer {
    fileprivate func isNumber(_ index: Int, or punctuation: String) -> Bool {
        elements[index].kind == .number || punctuation.unicodeScalars.contains { isCharacter(index, $0) }
    }
}
