import MariaDBConnector
import MySQLProtocol
import StatementGate
import TextProtocol

/// What the server itself says against a text that the gate can't read: applications know its words. The text is prepared, and never run.
extension ClientSession {
    func refuse(_ sql: [UInt8], _ error: ReplyError) {
        let isOfText = error.code == .node(.unknownStatement) || error.code == .node(.multiRefused)
        guard isOfText, local.keepsConnection, !takesSeveral || !sql.dropLast().contains(UInt8(ascii: ";")) else { return answer(error) }
        local.prepareUnheard(sql) { [self] said in
            guard isConnected else { return }
            noteLocalLoss(under: .effectless)
            let counts = [.database(Self.syntaxError), .database(Self.illegalNumber), .node(.connectionLost)].contains(said?.code)
            answer(counts ? said ?? error : error)
        }
    }

    /// ER_PARSE_ERROR
    private static let syntaxError: UInt16 = 1064
    /// ER_ILLEGAL_VALUE_FOR_TYPE
    private static let illegalNumber: UInt16 = 1367
}

extension LocalSession {
    /// `done` hears what the server said against it.
    fileprivate func prepareUnheard(_ sql: [UInt8], done: @escaping (ReplyError?) -> Void) {
        let (heard, unheard) = (replies, UnheardReplies())
        replies = unheard
        var statement = LocalStatement(sql, .effectless) { [self] _ in
            replies = heard
            done(unheard.error)
        }
        statement.form = .preparation
        run(statement)
    }
}

/// Replies to what a node runs for itself in a session.
final class UnheardReplies: ReplySink {
    private(set) var error: ReplyError?

    func columns(_ columns: [ColumnDefinition]) {}
    func row(_ row: borrowing ResultRow) {}
    func piece(_ piece: PayloadPiece) {}
    func ended(_ end: ResultEnd) {}
    func failed(_ error: ReplyError) { self.error = error }
    func done(_ fields: [ReplyField]) {}
    var isFull: Bool { false }
    var isOver: Bool { false }
    var writtenBytes: UInt64 { 0 }
}
