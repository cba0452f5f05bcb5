import ClusterModel
import MySQLProtocol
import StatementGate

/// A query that the node runs for itself, because a client's statement needs a value that exists somewhere else than
/// where it runs.
enum Evaluation {
    /// The counts of the previous statement, which ran on the slave.
    case counts
    /// The target of `KILL [QUERY] @variable` or `KILL [QUERY] ?`.
    case killTarget(isQuery: Bool)

    private static let countNames = ["row_count", "found_rows", "warning_count", "error_count"]

    /// An expression of several words is evaluated only if it has no other names, and so no effects.
    private static let killTargetWords: Set<String> = ["", "connection_id", "cast", "as", "signed", "unsigned"]

    static var countsQuery: Statement {
        query(
            "SELECT ROW_COUNT(), FOUND_ROWS(), @@warning_count, @@error_count LIMIT 1".utf8,
            .readsDiagnostics,
            form: .text
        )
    }

    /// Returns nil if the text after KILL does not name a session.
    static func killTarget(_ text: ArraySlice<UInt8>, form: StatementForm) -> (Evaluation, Statement)? {
        var words = text.split { $0 <= UInt8(ascii: " ") || $0 == UInt8(ascii: ";") }
        let first = SQLText.firstWords(1, of: Array(text))
        if first == "QUERY" || first == "CONNECTION" { words.removeFirst() }
        guard let start = words.first?.startIndex, let end = words.last?.endIndex, form.executesStatement,
            SessionFunctions.identifiers(in: Array(text[start..<end]), mode: .standard)?.isSubset(of: killTargetWords)
                == true || words.count == 1
        else { return nil }
        let sql: [UInt8] = Array("SELECT CONCAT(".utf8) + text[start..<end] + "\n) LIMIT 1".utf8
        return (
            .killTarget(isQuery: first == "QUERY"), query(sql, [.readsUserVariable, .readsConnectionID], form: form)
        )
    }

    private static func query(_ sql: some Sequence<UInt8>, _ facts: SessionFacts, form: StatementForm) -> Statement {
        var kind = Classification.withoutEffects
        kind.sessionFacts = facts
        return Statement(Array(sql), kind, form: form)
    }

    /// Returns the client's statement with the values of the query's row in it.
    func applied(_ row: [String?], to statement: Statement, mode: LexicalMode) -> (sql: [UInt8], form: StatementForm) {
        let numbers = row.map { $0.flatMap { Int64($0) } ?? 0 }
        switch self {
        case .killTarget(let isQuery):
            return (Array("KILL \(isQuery ? "QUERY " : "")\(max(0, numbers.first ?? 0))".utf8), .text)
        case .counts:
            var functions = SessionFunctions()
            functions.counts = Dictionary(uniqueKeysWithValues: zip(Self.countNames, numbers))
            return (
                functions.substituting(in: statement.sql, statement.classification, mode: mode) ?? statement.sql,
                statement.form
            )
        }
    }
}
