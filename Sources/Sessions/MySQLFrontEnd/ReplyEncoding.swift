import MySQLProtocol

/// How the reply to one request is written.
struct ReplyEncoding {
    enum Kind {
        /// As the database gives it; a command's fields become a row.
        case result
        /// The request is a part of another's, which answers: only its failure is told.
        case nothing
        /// Whatever comes of it, it is done.
        case done
        /// Likewise, as the end of a result set.
        case end
        case preparation(ClientStatement)
        /// The columns alone.
        case fields
        /// Rows alone.
        case fetched
        /// The first value, bare.
        case text
    }

    let kind: Kind
    /// Of the reply's first packet.
    var sequence: UInt8 = 1
    /// What is executed: its client knows what the columns were.
    var statement: ClientStatement?
    /// Its client fetches the rows by and by. The server says the same of a cursor that a routine has open.
    var hasCursor = false
    /// Behind each of its result sets comes more.
    var isCall = false
    /// Who can't log in is not served.
    var endsWithFailure = false
    /// Told with `done`.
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
