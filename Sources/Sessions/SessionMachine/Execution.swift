package import ClusterModel

/// A statement to run, and where and how to run it. The session passes this to its local or its forwarding executor.
package struct Execution {
    package enum Location: Sendable { case local, master }

    package let statement: Statement
    package let location: Location
    /// For local execution: how to store the transaction ID that the client gave.
    package var transactionIDPlan: TransactionIDPlan?
    /// For local execution: the error that replaces the server's "unknown table" error.
    package var unknownTableError: ReplyError?
    /// For execution on the master: the requests to send before the statement, such as its transaction ID.
    var precedingSteps: [ForwardingStep] = []
    /// Whether the node keeps the result's first row for itself. The client receives only an error.
    package var capturesResult = false
    package var options = RunOptions()
    /// For a COMMIT on the master: the ID that the transaction already has.
    var commitID: TransactionID?
    /// For execution on the master: whether the statement may be sent again if its reply is lost.
    var isIdempotent = false
    /// For execution on the master: whether the client gives up its only named lock, so that it no longer depends on
    /// that lock.
    package internal(set) var releasesLastLock: Bool = false
    /// For execution on the master: whether the master announces the statement's `DDLMark` before it runs it.
    var isTracedDDL: Bool = false
    var consistency = ReadConsistency.session
}

package enum ExecutionOutcome: Equatable {
    /// The client has received a success reply. `fields` holds the values of that reply if the request was a dot
    /// command.
    case succeeded(insertID: UInt64 = 0, fields: [ReplyField] = [])
    /// The client has an error reply. A local executor gives no code if the database ran the statement and raised the
    /// error.
    case failed(ReplyError.Code?)
    /// The statement had no effect, and the client has no reply yet.
    case rejected(ReplyError)
    /// The statement never left this node, for the given reason.
    case masterUnreachable(String)
    /// The session's state on the master was lost before the statement, which did not run.
    case stateLost
    /// The connection broke after the statement was sent, so its effect is unknown. A local executor reports this only
    /// for a query.
    case connectionLost
    /// The connection broke after sending a COMMIT, an autocommit write or DDL that has a key. `lostOtherState`: more
    /// than the transaction was lost.
    indirect case commitInDoubt(CommitKey, lostOtherState: Bool, autocommit: LostWrite? = nil)

    /// The code with which the session refuses the rest of a transaction whose deferred BEGIN has had this outcome. The
    /// client may take the error for the end of the transaction, so its later writes must not join that.
    var refusalOfBegin: ReplyError.Code? {
        switch self {
        case .succeeded: nil
        case .failed(let code): code ?? .node(.connectionLost)
        case .rejected(let error): error.code
        case .masterUnreachable: .node(.masterUnreachable)
        case .stateLost, .connectionLost, .commitInDoubt: .node(.connectionLost)
        }
    }
}
