/// How the reply to one request is written.
struct ReplyEncoding {
    enum Kind {
        /// The database's result, unchanged. For one of the node's own commands, the reply's fields are sent as one
        /// row.
        case result
        /// The request is an internal step of a client command, and a later step sends the reply.
        case noReply
        /// A plain OK packet, whatever the result contains.
        case okPacket
        /// An EOF packet, whatever the result contains.
        case eofPacket
        case preparation(ClientStatement)
        /// Only column definitions, for COM_FIELD_LIST.
        case fieldList
        /// Only rows, for COM_STMT_FETCH.
        case fetchedRows
        /// The first value as a bare string, for COM_STATISTICS.
        case bareString
    }

    let kind: Kind
    /// The sequence number of the reply's first packet.
    var firstSequence: UInt8 = 1
    /// The prepared statement that is executed, whose columns the client may have cached.
    var statement: ClientStatement?
    /// Whether the client requested a cursor. The server's status flag is not enough, because a routine's open cursor
    /// sets it too.
    var hasCursor = false
    /// Whether the statement is a CALL, in which every result set is followed by another result.
    var isCall = false
    /// Whether the request is one of the node's own commands, whose errors an operator must be able to read.
    var isCommand: Bool = false
    /// Whether an error closes the connection, as it does after a failed login.
    var closesOnError = false
    /// The info field of the OK packet, if `kind` is `okPacket`.
    var okPacketInfo: [UInt8] = []

    func withFirstSequence(at sequence: UInt8) -> ReplyEncoding {
        var shape = self
        shape.firstSequence = sequence
        return shape
    }

    static func isCall(_ sql: [UInt8]) -> Bool {
        sql.prefix(4).elementsEqual([0x43, 0x41, 0x4c, 0x4c]) { $0 & 0xdf == $1 }
    }

    static var result: ReplyEncoding { ReplyEncoding(kind: .result) }
    static var noReply: ReplyEncoding { ReplyEncoding(kind: .noReply) }
    static var okPacket: ReplyEncoding { ReplyEncoding(kind: .okPacket) }
}
