package import ClusterModel
import MySQLProtocol
import StatementGate

/// Identifies a DDL statement in the log. It is the first statement that its connection has logged after a position.
package struct DDLMark: Equatable, Sendable {
    /// The server ID of the master that runs it.
    package let writer: UInt32
    package let threadID: UInt32
    package let after: Position
    /// The `LoggedStatement.title`, which the server keeps even if it logs another text.
    package let title: String

    package init(writer: UInt32, threadID: UInt32, after: Position, title: String) {
        self.writer = writer
        self.threadID = threadID
        self.after = after
        self.title = title
    }
}

/// The means by which the next master finds out whether a request has committed.
package enum CommitKey: Equatable, Sendable {
    case id(TransactionID)
    case ddl(DDLMark)
}

extension Statement {
    /// Whether the statement is DDL that is logged exactly if it succeeds, and leaves nothing in its session.
    func isTraceableDDL(mode: LexicalMode) -> Bool {
        let kind: Classification = classification
        guard kind.sessionFacts.contains(.implicitlyCommits), form.executesStatement, kind.adminScope == nil,
            kind.sessionFacts.isSubset(of: [.implicitlyCommits, .mayChangeSystemTable]), !kind.mayRunProgram
        else { return false }
        return LoggedStatement(sql, database: "", mode: mode).isLoggedOnlyIfSuccessful
    }
}
