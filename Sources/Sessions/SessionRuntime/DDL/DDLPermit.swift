import ClusterModel
import LocalDatabase
import MariaDBConnector
import PeerProtocol
import SessionMachine
import StatementGate

/// On the master: holds a forwarded DDL statement until its sender has the mark by which a later master can find it.
///
/// A sender without the mark therefore knows that the statement has not run.
struct DDLPermit {
    private(set) var isRequired: Bool = false
    private var waiter: (() -> Void)?

    /// Announces the statement, and calls `done` when the sender has answered, unless the lease has ended.
    static func request(
        for statement: Statement,
        _ scope: SessionScope,
        _ lease: ConnectionLease,
        mode: LexicalMode,
        done: @escaping () -> Void
    ) {
        let connection: MariaDBConnection = lease.connection
        let database: String = String(decoding: connection.session.database ?? [], as: UTF8.self)
        let mark: DDLMark = DDLMark(
            writer: scope.environment.lastTerm?.serverID ?? 0,
            threadID: UInt32(truncatingIfNeeded: connection.session.pseudoThreadID ?? connection.connectionID),
            after: scope.environment.appliedPosition.value,
            title: LoggedStatement(statement.sql, database: database, mode: mode).title
        )
        scope.ddlPermit = DDLPermit(isRequired: false) { if lease.isActive { done() } }
        (scope.replies.clientSink as? ForwardedReplies)?.send(.announcedDDL(mark))
    }

    mutating func require() { isRequired = true }
    mutating func takeWaiter() -> (() -> Void)? { waiter.take() }
    mutating func requestEnded() { if isRequired || waiter != nil { self = DDLPermit() } }
}
