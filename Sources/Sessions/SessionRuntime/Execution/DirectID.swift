import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// The node's own statements around a direct statement that comes with an ID.
///
///     COMMIT:            INSERT id; COMMIT
///     autocommit write:  START TRANSACTION; INSERT id; write ─► COMMIT
///
/// The server stops a request at its first error, so nothing runs without its ID. A prepared or a long write cannot be
/// a part of that request, and waits for its reply.
final class DirectID {
    enum Stage {
        /// So many results of the node's own are yet to come.
        case storing(resultCount: Int)
        case running
        case answered
        case committing(written: ResultEnd)
        case committed
    }

    /// A longer request could exceed a `max_allowed_packet` that the statement alone meets.
    private static let joinedBytesMax: Int = 8 << 10

    let id: TransactionID
    let connection: MariaDBConnection
    let isAutocommit: Bool
    /// The write, if it is not a part of `request`.
    let heldStatement: Statement?
    let request: [UInt8]
    var stage: Stage

    /// Assigns the ID to the connection's transaction. Returns nil, and has then changed nothing, if the statement
    /// needs the general path.
    init?(_ statement: Statement, _ options: RunOptions, on connection: MariaDBConnection, _ outcomes: OutcomeRegistry)
    {
        let kind: Classification = statement.classification
        isAutocommit = options.commitID == nil
        let isSuitable: Bool =
            isAutocommit
            ? kind.rowChange != nil && connection.autocommit && !connection.inTransaction
            : kind.transactionVerb == .commit(chain: false) && connection.inTransaction
        guard isSuitable, let id = options.commitID ?? options.outcomeID, connection.allowsMultiStatements,
            let clock = outcomes.uptimeClock, outcomes.assignID(id, on: connection, obeysFence: true)
        else { return nil }
        self.id = id
        self.connection = connection
        let isJoined: Bool = !isAutocommit || statement.form.isText && statement.sql.count <= Self.joinedBytesMax
        heldStatement = isJoined ? nil : statement
        stage = .storing(resultCount: isAutocommit ? 2 : 1)
        var sql: [UInt8] = isAutocommit ? Statement.beginSQL + [UInt8(ascii: ";")] : []
        sql += OutcomeTable.insertSQL(id, nowMs: clock.uptimeMs(nowMs: EventLoop.nowMs())).utf8
        if isJoined { sql += [UInt8(ascii: ";")] + statement.sql }
        request = sql
    }

    /// Whether the node has begun a transaction, and has yet to send its COMMIT.
    var needsCommit: Bool {
        switch stage {
        case .storing, .running, .answered: isAutocommit
        case .committing, .committed: false
        }
    }

    /// Whether the server may have stopped the request between two statements. It does that after a KILL QUERY, and
    /// still announces another result. Only the rows of a later query, in the place of that result, show this.
    var mayBeCut: Bool {
        switch stage {
        case .storing: true
        case .running: heldStatement == nil
        case .answered, .committing, .committed: false
        }
    }
}
