import MariaDBConnector
import MySQLProtocol
import StatementGate

/// Sorts a table without an ordering key by all of its columns, before DDL whose result depends on the row order. The sort is replicated as
/// a separate ALTER TABLE, so the order is the same on every node.
struct RowOrder {
    /// The server sorts by only the first 1,024 bytes of a value, and a character takes up to eight.
    private static let sortableCharactersMax = 100

    let quotedTableName: [UInt8]
    private let autoIncrementColumn: [UInt8]?
    /// The quoted column names. `isText` is true if the column has a collation.
    private let columns: [(name: [UInt8], isText: Bool)]

    /// Returns a query that lists the table's columns: the name in hexadecimal, and whether it is a text column.
    static func columnsQuery(_ look: TablePrecondition, _ charset: String) -> [UInt8] {
        let schema = look.database.map { SQLText.hexLiteral($0, in: charset) } ?? "DATABASE()"
        return Array(
            """
            SELECT HEX(CONVERT(COLUMN_NAME USING utf8mb4)) AS name, COLLATION_NAME IS NOT NULL AS is_text FROM information_schema.COLUMNS \
            WHERE TABLE_SCHEMA=\(schema) AND TABLE_NAME=\(SQLText.hexLiteral(look.table, in: charset)) ORDER BY ORDINAL_POSITION
            """.utf8)
    }

    /// Returns nil if `found` is not a valid list of columns. The AUTO_INCREMENT column `numbered` is sorted in descending order, because
    /// the server continues numbering after the greatest value it has seen.
    init?(_ table: [UInt8], numbered: [UInt8]?, _ found: SmallResult) {
        self.quotedTableName = table
        self.autoIncrementColumn = numbered
        var columns: [(name: [UInt8], isText: Bool)] = []
        for row in found.rows {
            guard row.count == 2, let name = row[0].flatMap(Self.bytes) else { return nil }
            columns.append((SQLText.quoted(name: name), row[1] == "1"))
        }
        guard !columns.isEmpty else { return nil }
        self.columns = columns
    }

    private static func bytes(ofHexadecimal text: String) -> [UInt8]? {
        let digits = text.utf8.compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
        guard digits.count == text.utf8.count, digits.count % 2 == 0 else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }

    /// A query that returns 1 if rows that sort as equal are identical, so that the order is deterministic. It names the table only once,
    /// because it may run under LOCK TABLES.
    var determinismCheckSQL: [UInt8] {
        var doubts = Array("FALSE".utf8)
        for column in columns where column.isText {
            doubts += Array(" OR COUNT(DISTINCT CAST(".utf8) + column.name + Array(" AS BINARY))>1".utf8)
            doubts += Array(" OR MAX(CHAR_LENGTH(".utf8) + column.name + Array("))>\(Self.sortableCharactersMax)".utf8)
        }
        return Array("SELECT NOT EXISTS (SELECT 1 FROM ".utf8) + quotedTableName + Array(" GROUP BY ".utf8) + columnListSQL + Array(" HAVING ".utf8)
            + doubts
            + Array(")".utf8)
    }

    private var columnListSQL: [UInt8] { Array(columns.map(\.name).joined(separator: [UInt8(ascii: ",")])) }

    var alterOrderBySQL: [UInt8] {
        Array("ALTER TABLE ".utf8) + quotedTableName + Array(" ORDER BY ".utf8)
            + (autoIncrementColumn.map { SQLText.quoted(name: $0) + Array(" DESC,".utf8) } ?? [])
            + columnListSQL
    }
}
