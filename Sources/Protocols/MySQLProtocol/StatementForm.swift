/// The protocol command with which a statement is sent.
package enum StatementForm: Sendable, Equatable {
    /// COM_QUERY: runs the text and returns rows in text format.
    case text
    /// COM_STMT_PREPARE: describes the parameters and columns without running the statement.
    case preparation
    /// Executes a prepared statement with bound values and returns rows in binary format.
    case execution(StatementValues)
    /// COM_FIELD_LIST: lists a table's columns. The text is the table name, a NUL byte and a pattern.
    case fieldList
    /// COM_STMT_FETCH: returns the next rows of the statement's cursor.
    case fetch(StatementCursor)

    package var isText: Bool { if case .text = self { true } else { false } }
    /// Whether the request runs its SQL text, as opposed to describing it or fetching rows.
    package var executesStatement: Bool {
        switch self {
        case .text, .execution: true
        case .preparation, .fieldList, .fetch: false
        }
    }
    package var isPreparation: Bool { if case .preparation = self { true } else { false } }
}

package struct StatementCursor: Sendable, Equatable {
    /// The client's statement ID. A session has at most one cursor per statement.
    package let statementID: UInt32
    package let rowsToFetch: UInt32

    package init(statement: UInt32, rows: UInt32) {
        self.statementID = statement
        self.rowsToFetch = rows
    }
}

/// The parameters of a prepared statement, in the wire format that follows the statement ID.
///
/// Source: https://mariadb.com/kb/en/com_stmt_execute/
package final class StatementValues: Sendable, Equatable {
    /// COM_STMT_EXECUTE or COM_STMT_BULK_EXECUTE.
    package enum Kind: UInt8, Sendable { case one = 0x17, bulk = 0xfa }

    /// A value that was sent beforehand with COM_STMT_SEND_LONG_DATA.
    package struct LongData: Sendable, Equatable {
        package let parameter: UInt16
        package var bytes: [UInt8]

        package init(parameter: UInt16, bytes: [UInt8]) {
            self.parameter = parameter
            self.bytes = bytes
        }
    }

    package let kind: Kind
    package let payload: [UInt8]
    package let longData: [LongData]
    /// The session's default database when it prepared the statement, which resolves the table names. Nil for the
    /// current database.
    package let database: [UInt8]?
    /// The client's statement ID, if the client requested a cursor.
    package let cursorStatementID: UInt32?
    /// See `PreparedStatement.parsingSettings`.
    package let parsingSettings: ParsingSettings?

    /// MYSQL_TYPE_VARCHAR, VAR_STRING and STRING.
    private static let stringTypes: Set<UInt8> = [0x0f, 0xfd, 0xfe]

    /// Returns the first value, if the payload shows that it is a string.
    package func firstString(parameterCount: Int) -> [UInt8]? {
        guard kind == .one, longData.isEmpty, (1...8).contains(parameterCount) else { return nil }
        return try? payload.withUnsafeBytes { bytes in
            var reader: PayloadReader = PayloadReader(bytes)
            // These are the flags and the number of iterations.
            _ = (try reader.integer(UInt8.self), try reader.integer(UInt32.self))
            let isNull: Bool = try reader.integer(UInt8.self) & 1 != 0
            guard !isNull, try reader.integer(UInt8.self) == 1 else { return nil }
            let types: [UInt16] = try (0..<parameterCount).map { _ in try reader.integer(UInt16.self) }
            guard Self.stringTypes.contains(UInt8(truncatingIfNeeded: types[0])) else { return nil }
            return [UInt8](try reader.lengthEncodedString())
        }
    }

    package init(
        _ kind: Kind,
        payload: [UInt8],
        long: [LongData] = [],
        database: [UInt8]? = nil,
        cursor: UInt32? = nil,
        parsingSettings: ParsingSettings? = nil
    ) {
        self.parsingSettings = parsingSettings
        self.kind = kind
        self.payload = payload
        self.longData = long
        self.database = database
        self.cursorStatementID = cursor
    }

    package static func == (one: StatementValues, other: StatementValues) -> Bool {
        one.kind == other.kind && one.payload == other.payload && one.longData == other.longData
            && one.database == other.database && one.cursorStatementID == other.cursorStatementID
            && one.parsingSettings == other.parsingSettings
    }

    package var byteCount: Int {
        longData.isEmpty ? payload.count : longData.reduce(payload.count) { $0 + $1.bytes.count }
    }
}
