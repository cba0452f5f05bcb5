/// How a statement's text is run.
package enum StatementForm: Sendable, Equatable {
    /// As it is. Its results are text.
    case text
    /// Not at all: the server tells what it takes and gives.
    case preparation
    /// With values that come apart from it. Its results are binary.
    case execution(StatementValues)
    /// It is a table's name, a zero byte, and a pattern: what columns the table has is asked.
    case fieldList
    /// Not again: the next rows of its cursor are wanted.
    case fetch(StatementCursor)

    package var isText: Bool { self == .text }
    package var isPreparation: Bool { self == .preparation }
}

package struct StatementCursor: Sendable, Equatable {
    /// The client's number of the statement: a session has one cursor for each.
    package let statement: UInt32
    package let rows: UInt32

    package init(statement: UInt32, rows: UInt32) { (self.statement, self.rows) = (statement, rows) }
}

/// What a client sends with a statement that it has prepared, as it stands on the wire behind the statement's number.
///
/// Source: https://mariadb.com/kb/en/com_stmt_execute/
package struct StatementValues: Sendable, Equatable {
    /// COM_STMT_EXECUTE or COM_STMT_BULK_EXECUTE.
    package enum Kind: UInt8, Sendable { case one = 0x17, bulk = 0xfa }

    /// A value that came ahead, piece by piece.
    package struct Long: Sendable, Equatable {
        package let parameter: UInt16
        package var bytes: [UInt8]

        package init(parameter: UInt16, bytes: [UInt8]) { (self.parameter, self.bytes) = (parameter, bytes) }
    }

    package let kind: Kind
    package let payload: [UInt8]
    package let long: [Long]
    /// The database that the session was in when it prepared the statement: there its tables are; nil: the one that it is in now.
    package let database: [UInt8]?
    /// The client's number of the statement, where it wants a cursor for the rows.
    package let cursor: UInt32?

    package init(_ kind: Kind, payload: [UInt8], long: [Long] = [], database: [UInt8]? = nil, cursor: UInt32? = nil) {
        (self.kind, self.payload, self.long, self.database, self.cursor) = (kind, payload, long, database, cursor)
    }

    package var byteCount: Int { long.reduce(payload.count) { $0 + $1.bytes.count } }
}
