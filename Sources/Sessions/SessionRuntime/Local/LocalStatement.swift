import EventLoop
import MariaDBConnector
import NodeCore
import StatementGate
import TextProtocol

/// One statement of a session on this node's own database, until its reply is written.
struct LocalStatement {
    private(set) var sql: [UInt8]
    private(set) var what: Classification
    var form = StatementForm.text
    let done: (Bool) -> Void
    /// Its transaction's id, and what that asks for next; nil: it has none, or nothing is to be done for it.
    var identity: Identity?
    var mayRetry: Bool
    /// Answers in place of the server's word that it does not know a table.
    var ofUnknownTable: ReplyError?
    /// Has it run by the node's role of then, since the role changed under it before anything was done; false: it can't.
    var again: (() -> Bool)?
    /// The clock, and the bytes of replies, when it was sent to the database.
    private(set) var beganAt: UInt64 = 0
    private(set) var beganAtByte: UInt64 = 0

    /// A SELECT that a driver's session may run on a shared connection: SHOW may tell what the connection has done.
    var isSharedSelect: Bool {
        switch form {
        case .text: break
        case .execution(let values): guard values.cursor == nil, values.long.isEmpty else { return false }
        case .preparation, .fieldList, .fetch: return false
        }
        return sql.prefix(3).elementsEqual([0x53, 0x45, 0x4c]) { $0 & 0xdf == $1 }
    }

    /// It is a USE and nothing else.
    var onlyEntersDatabase: Bool { what.database != nil && what.statementCount == 1 }

    mutating func began(_ replies: any ReplySink) {
        beganAt = EventLoop.now()
        beganAtByte = replies.writtenBytes
    }

    /// Names the engine that the session's CREATE TABLE is to have, for the other nodes.
    mutating func name(engine: String) {
        guard let place = what.repetition.engineAt else { return }
        sql.insert(contentsOf: Array(" ENGINE=".utf8) + SQLText.quoted(name: Array(engine.utf8)) + [UInt8(ascii: " ")], at: place)
    }

    /// Its dynamic SQL is written out.
    mutating func isWrittenOut(as text: [UInt8], _ read: Classification) { (sql, what) = (text, read) }

    init(_ sql: [UInt8], _ what: Classification, _ identity: Identity? = nil, done: @escaping (Bool) -> Void) {
        self.sql = sql
        self.what = what
        self.done = done
        self.identity = identity
        mayRetry = identity == nil && what.statementClass == .read && what.statementCount == 1
    }
}
