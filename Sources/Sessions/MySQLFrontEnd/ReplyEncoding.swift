import MySQLProtocol

/// How the reply to one request is written.
struct ReplyEncoding {
    enum Kind {
        /// The database's result, unchanged. For one of the node's own commands, the reply's fields are sent as one row.
        case result
        /// The request is an internal step of a client command, and a later step sends the reply.
        case nothing
        /// A plain OK packet, whatever the result contains.
        case done
        /// An EOF packet, whatever the result contains.
        case end
        case preparation(ClientStatement)
        /// Only column definitions, for COM_FIELD_LIST.
        case fields
        /// Only rows, for COM_STMT_FETCH.
        case fetched
        /// The first value as a bare string, for COM_STATISTICS.
        case text
    }

    let kind: Kind
    /// The sequence number of the reply's first packet.
    var sequence: UInt8 = 1
    /// The prepared statement that is executed, whose columns the client may have cached.
    var statement: ClientStatement?
    /// Whether the client requested a cursor. The server's status flag is not enough, because a routine's open cursor sets it too.
    var hasCursor = false
    /// Whether the statement is a CALL, in which every result set is followed by another result.
    var isCall = false
    /// Whether an error closes the connection, as it does after a failed login.
    var closesOnError = false
    /// The info field of the OK packet, if `kind` is `okPacket`.
    var info: [UInt8] = []

    func beginning(at sequence: UInt8) -> ReplyEncoding {
        var shape = self
        shape.sequence = sequence
        return shape
    }

    static func isCall(_ sql: [UInt8]) -> Bool { sql.prefix(4).elementsEqual([0x43, 0x41, 0x4c, 0x4c]) { $0 & 0xdf == $1 } }

    static var result: ReplyEncoding { ReplyEncoding(kind: .result) }
    static var nothing: ReplyEncoding { ReplyEncoding(kind: .nothing) }
    static var done: ReplyEncoding { ReplyEncoding(kind: .done) }
}
