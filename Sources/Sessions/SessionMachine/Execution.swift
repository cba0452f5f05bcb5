package import ClusterModel

/// An order to run a statement, which the session gives to one of its two executors.
package struct Execution {
    package enum Location: Sendable { case local, master }

    package let statement: Statement
    package let location: Location
    /// Local only: how the client's transaction ID is stored.
    package var idPlan: TransactionIDPlan?
    /// Local only: the error that replaces the server's "unknown table".
    package var unknownTableError: ReplyError?
    /// Master only: the requests that must precede the statement, such as its transaction ID.
    var prelude: [ForwardingStep] = []
    /// Master only: the ID that the transaction has already, if the statement is its COMMIT.
    var commitID: TransactionID?
    /// Master only: whether the statement may be sent again if its reply is lost.
    var isIdempotent = false
    var consistency = ReadConsistency.session
}

/// How an execution ended.
package enum ExecutionOutcome: Equatable {
    /// The client has the reply. `fields` are those of a command's reply.
    case succeeded(insertID: UInt64 = 0, fields: [ReplyField] = [])
    /// The client has an error reply. A local executor gives no code if the database ran the statement and raised the error.
    case failed(ReplyError.Code?)
    /// The statement had no effect, and the client has no reply yet.
    case rejected(ReplyError)
    /// The statement never left this node, for the given reason.
    case masterUnreachable(String)
    /// The session's state on the master was lost before the statement, which did not run.
    case stateLost
    /// The connection to the master broke after the statement was sent, so its effect is unknown.
    case connectionLost
    /// The same for a COMMIT whose transaction has an ID. `lostOtherState` is true if the session held more than the transaction.
    case commitInDoubt(TransactionID, lostOtherState: Bool)
}
