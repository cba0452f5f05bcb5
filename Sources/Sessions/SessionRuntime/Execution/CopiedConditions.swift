import ClusterModel
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// The warnings and errors of a connection, which the node has read before they were replaced. No connection can be
/// given them, so the node answers the questions about them itself.
///
/// A warning of the node's own stands for them in the connection. A statement that would have replaced them replaces
/// that marker.
final class CopiedConditions: ResultSink {
    private static let bytesMax: Int = 64 << 10
    private static let errorLevel: [UInt8] = [5] + "Error".utf8
    private static let countNames: [String] = ["warning_count", "error_count"]
    private static let marker: String = "the node has the earlier warnings"

    /// Whether a statement may have run since the reading.
    private(set) var isMarked: Bool = false
    private(set) var hasFoundMarker: Bool = false
    private var columns: [ColumnDefinition] = []
    private var rows: [[UInt8]] = []
    private var byteCount: Int = 0
    private var isComplete: Bool = false
    private var counts: [String: Int64] = [:]

    /// The requests that are sent later run after the reading, which overwrites `ROW_COUNT()`.
    init(of connection: MariaDBConnection, earlier: CopiedConditions?) {
        connection.execute(Array("SHOW WARNINGS".utf8), self)
        connection.query(
            "VALUES (\(Self.countNames.map { "CAST(@@\($0) AS BINARY)" }.joined(separator: ", "))) LIMIT 1"
        ) { [self] result in
            if let earlier, rows.count == 1, rows[0].suffix(Self.marker.utf8.count).elementsEqual(Self.marker.utf8) {
                return adopt(earlier)
            }
            for (name, value) in zip(Self.countNames, (try? result.get())?.rows.first ?? []) {
                counts[name] = value.flatMap { Int64($0) }
            }
        }
    }

    private func adopt(_ earlier: CopiedConditions) {
        hasFoundMarker = true
        rows = earlier.rows
        isComplete = earlier.isComplete
        counts = earlier.counts
    }

    /// Call this before a statement. It sets `ROW_COUNT()` to 0.
    func mark(_ connection: MariaDBConnection) {
        guard !exchange(&isMarked, with: true) else { return }
        connection.query("SIGNAL SQLSTATE '01000' SET MESSAGE_TEXT = '\(Self.marker)'") { _ in }
    }

    /// Returns whether the statement lists the conditions, and has been answered.
    func answer(_ statement: LocalStatement, status: ServerStatus) -> Bool {
        let words: String = SQLText.firstWords(3, of: statement.statement.sql)
        guard isComplete, words == "SHOW WARNINGS" || words == "SHOW ERRORS" else { return false }
        statement.replies.columns(columns)
        for row in rows where words == "SHOW WARNINGS" || row.starts(with: Self.errorLevel) {
            let payload: [UInt8] = statement.statement.form.isText ? row : Self.binaryRow(row)
            payload.withUnsafeBytes { statement.replies.row(ResultRow(payload: $0)) }
        }
        var end: ResultEnd = ResultEnd()
        end.status = status
        statement.replies.ended(end)
        return true
    }

    /// The level and the code each have one byte for their length. The binary form has a header, a bitmap of NULLs, and
    /// four bytes for the code.
    private static func binaryRow(_ text: [UInt8]) -> [UInt8] {
        let level: ArraySlice<UInt8> = text.prefix(1 + Int(text.first ?? 0))
        let rest: ArraySlice<UInt8> = text.dropFirst(level.count)
        let digits: ArraySlice<UInt8> = rest.dropFirst().prefix(Int(rest.first ?? 0))
        let code: UInt32 = UInt32(String(decoding: digits, as: UTF8.self)) ?? 0
        return [0, 0] + level + withUnsafeBytes(of: code.littleEndian, Array.init) + rest.dropFirst(1 + digits.count)
    }

    /// Returns the statement with the numbers of conditions in its text, or nil if it needs more than those.
    func substituting(in statement: Statement, mode: LexicalMode) -> Statement? {
        if SQLText.firstWords(2, of: statement.sql) == "SHOW COUNT" {
            let name: String =
                SessionFunctions.identifiers(in: statement.sql, mode: mode)?.contains("errors") == true
                ? "error_count" : "warning_count"
            let query: String? = counts[name].map { "SELECT CAST(\($0) AS UNSIGNED) AS `@@session.\(name)`" }
            return query.map { Statement(Array($0.utf8), statement.classification, form: statement.form) }
        }
        var functions: SessionFunctions = SessionFunctions()
        functions.counts = counts
        let sql: [UInt8] =
            functions.substituting(in: statement.sql, statement.classification, mode: mode) ?? statement.sql
        let isAnswerable: Bool = !EarlierValues(sql, statement.classification, mode: mode).counts.contains(.conditions)
        return isAnswerable ? Statement(sql, statement.classification, form: statement.form) : nil
    }

    // MARK: Reading

    func columns(_ columns: [ColumnDefinition]) { self.columns = columns }

    func row(_ row: borrowing ResultRow) {
        byteCount += row.payload.count
        if byteCount <= Self.bytesMax { rows.append(Array(row.payload)) }
    }

    func ended(_ end: ResultEnd) { isComplete = byteCount <= Self.bytesMax }
    func failed(_ error: DatabaseError) {}
}
