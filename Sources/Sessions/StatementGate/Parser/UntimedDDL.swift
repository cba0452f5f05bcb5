/// DDL with the server's own timeout switched off, for a node that keeps the time itself.
///
/// It only adds an assignment to a `SET STATEMENT`, or puts one before the statement. The server runs the assignments
/// from left to right.
package struct UntimedDDL: Equatable, Sendable {
    private static let assignment: String = "max_statement_time=0"
    private static let verbs: Set<String> = ["alter", "create", "drop", "rename", "truncate", "execute"]

    package let sql: [UInt8]
    /// The limit that the statement has set for itself, which replaces the session's. As there, 0 means none.
    package let ownLimitMs: Int?
    /// Whether the statement is an `EXECUTE`, whose text does not show its tables.
    package let isDynamic: Bool

    /// Returns nil unless the server of this version reads one of `verbs`, after at most one `SET STATEMENT` whose
    /// limit is a number.
    package init?(_ original: [UInt8], mode: LexicalMode, serverVersion: String) {
        guard
            let tokens = TokenBuffer(
                original,
                mode: mode,
                assumedVersion: RequestSplitter.number(ofVersion: serverVersion)
            )
        else { return nil }
        let hasSettings: Bool = tokens.hasWords("set", "statement", at: 0)
        let end: Int? = hasSettings ? tokens.topLevelIndices(tokens.indices).first { tokens.word($0) == "for" } : nil
        let verb: String = tokens.word(end.map { $0 + 1 } ?? 0)
        guard Self.verbs.contains(verb) else { return nil }
        isDynamic = verb == "execute"
        guard let end else {
            sql = Array("SET STATEMENT \(Self.assignment) FOR ".utf8) + original
            ownLimitMs = nil
            return
        }
        let assignments: [Range<Int>] = tokens.splitAtCommas(in: 2..<end)
        guard !assignments.isEmpty, assignments.allSatisfy({ $0.count >= 3 }) else { return nil }
        let limit: Range<Int>? = assignments.last { tokens.name($0.lowerBound) == "max_statement_time" }
        let seconds: Double? = limit.flatMap { Self.seconds(assignedIn: $0, of: tokens) }
        guard limit == nil || seconds != nil else { return nil }
        ownLimitMs = seconds.map { Int(($0 * 1000).rounded(.up)) }
        let offset: Int = tokens.nameOffset(end)
        sql = original[..<offset] + Array(", \(Self.assignment) ".utf8) + original[offset...]
    }

    private static func seconds(assignedIn assignment: Range<Int>, of tokens: TokenBuffer) -> Double? {
        let value: TokenBuffer.BufferedToken = tokens.elements[assignment.upperBound - 1]
        let isDecimal: Bool = value.kind == .number && value.content.allSatisfy { "0123456789.".utf8.contains($0) }
        // The server accepts at most a year.
        guard assignment.count == 3, isDecimal, let seconds = Double(String(decoding: value.content, as: UTF8.self)),
            seconds <= 31_536_000
        else {
            return nil
        }
        return seconds
    }
}
