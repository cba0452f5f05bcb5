import ClusterModel
import MySQLProtocol

/// The small result set of an internal query, as text.
package struct SmallResult: Sendable {
    package enum ValueType: Sendable { case signed, unsigned, double, decimal, string, other }

    package var columns: [String] = []
    package var rows: [[String?]] = []
    fileprivate var columnTypes: [UInt8] = []
    fileprivate var unsignedColumns: [Bool] = []

    /// The first field of the first row, or nil if it is NULL or there are no rows.
    package var firstField: String? { rows.first?.first.flatMap { $0 } }

    /// The statement in the result of `SHOW CREATE` for a table, a view or a sequence.
    package var createStatement: String { field(1) ?? "" }

    package func isNumeric(_ column: Int) -> Bool { Self.numericColumnTypes.contains(columnTypes[column]) }

    /// It tells apart the types that a user variable can have.
    package func valueType(_ column: Int) -> ValueType {
        switch columnTypes[column] {
        case 3, 8: unsignedColumns[column] ? .unsigned : .signed
        case 5: .double
        case 246: .decimal
        // These are the four sizes of BLOB, and the two other strings.
        case 249...254: .string
        default: .other
        }
    }

    /// The named field of the first row.
    package subscript(name: String) -> String? {
        columns.firstIndex(of: name).flatMap(field)
    }

    private func field(_ index: Int) -> String? {
        guard let fields = rows.first else { return nil }
        var row: RowReader = RowReader(fields)
        row.skip(index)
        return row.optionalText()
    }

    /// The type codes MYSQL_TYPE_TINY to MYSQL_TYPE_DOUBLE, LONGLONG, INT24 and NEWDECIMAL.
    private static let numericColumnTypes: Set<UInt8> = [1, 2, 3, 4, 5, 8, 9, 246]

    /// Returns a field of the first row as an SQL literal. Numbers stay unquoted.
    package func sqlLiteral(_ index: Int) -> String {
        guard let text = field(index) else { return "NULL" }
        return Self.numericColumnTypes.contains(columnTypes[index]) ? text : SQLText.hexLiteral(Array(text.utf8))
    }
}

/// Collects a result set in memory, keeping the last one if there are several. A result over the size limit fails
/// instead of being truncated.
final class CollectedRows: ResultSink {
    /// Each row counts as its payload size plus `rowOverheadBytes`.
    static let bytesMax = 128 << 20
    private static let rowOverheadBytes = 64
    private static let unsignedFlag: UInt16 = 32
    /// Uses the code ER_OUT_OF_RESOURCES.
    private static let tooLargeError = DatabaseError(
        number: 1041,
        state: "HY000",
        message: Array("the result of one of the node's own queries is larger than \(bytesMax >> 20) MiB".utf8)
    )

    private var collectedBytes = 0
    private let done: (Result<SmallResult, DatabaseError>) -> Void
    private var result = SmallResult()

    init(_ done: @escaping (Result<SmallResult, DatabaseError>) -> Void) { self.done = done }

    func columns(_ columns: [ColumnDefinition]) {
        result = SmallResult(
            columns: columns.map { String(decoding: $0.name, as: UTF8.self) },
            columnTypes: columns.map(\.type),
            unsignedColumns: columns.map { $0.flags & Self.unsignedFlag != 0 }
        )
    }

    func row(_ row: borrowing ResultRow) {
        collectedBytes += row.payload.count + Self.rowOverheadBytes
        guard collectedBytes <= Self.bytesMax else { return }
        var fields: [String?] = []
        row.forEachField { fields.append($0.map { String(decoding: $0, as: UTF8.self) }) }
        result.rows.append(fields)
    }

    func ended(_ summary: ResultEnd) {
        if !summary.hasMoreResults {
            done(collectedBytes <= Self.bytesMax ? .success(result) : .failure(Self.tooLargeError))
        }
    }

    func failed(_ error: DatabaseError) { done(.failure(error)) }
}
