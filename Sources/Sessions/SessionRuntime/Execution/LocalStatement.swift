import ClusterModel
import LocalDatabase
import MariaDBConnector
import NodeConfig
import SchemaCatalog
import SessionMachine
import StatementGate

/// A statement that runs on this node's own database, with the destination of its reply and its completion handler.
struct LocalStatement {
    var statement: Statement
    let replies: any ReplySink
    let onOutcome: (ExecutionOutcome) -> Void
    var transactionIDPlan: TransactionIDPlan? { didSet { if transactionIDPlan != nil { mayRetry = false } } }
    /// Whether the statement may run again on another connection if its connection turns out to be closed.
    var mayRetry: Bool
    /// Whether the session may route the statement again if the database refuses it because of a role change.
    var mayBeRerouted = false
    var unknownTableError: ReplyError?
    var options = RunOptions()
    /// Whether an `UNLOCK TABLES` is sent right behind the statement.
    var runsUnderLock: Bool = false
    var hasPassedFailoverChecks: Bool = false
    /// Whether `DDLRecorder` has examined the statement, what it has found, and the record that it has made, if any.
    var isCheckedForDDL: Bool = false
    var mayDefine: Bool = false
    var pendingDDL: PendingDDL.Entry?
    /// The accounts that the statement may change, as they were before it.
    var accounts: AccountChanges?
    /// It is nil until `CallersCountCheck` has run.
    var countsReadByRoutines: EarlierCounts?
    /// The SET that undoes the statement's pinned values.
    var unpinSQL: String?
    /// Whether it is a CALL of a routine that can leave no state without the server reporting it.
    var leavesNoState = false
    /// What the statement's functions, triggers and views do with the session. It is nil until the schema has been
    /// asked.
    var reach: SchemaTraits?

    init(_ statement: Statement, replies: any ReplySink, done: @escaping (ExecutionOutcome) -> Void) {
        self.statement = statement
        self.replies = replies
        self.onOutcome = done
        mayRetry = statement.classification.statementClass == .read
    }

    var classification: Classification { _read { yield statement.classification } }

    /// Answers with an error in place of running the statement.
    func refuse(_ error: ReplyError) {
        replies.failed(error)
        onOutcome(.failed(error.code))
    }

    /// Like `refuse`, for a statement that has had no effect. If the database is going away, the session waits for the
    /// next one instead.
    func refuseOrWait(_ error: ReplyError, _ environment: SessionEnvironment) {
        // A database refuses connections before the node learns of its exit.
        let isGoingAway: Bool =
            environment.isLosingDatabase
            || error.code == .node(.databaseDown) && environment.settings.database.mode == .private
        if mayBeRerouted, isGoingAway { onOutcome(.rejected(error)) } else { refuse(error) }
    }

    /// Returns a copy that runs `first` before it reports its outcome.
    func withCompletionStep(by first: @escaping () -> Void) -> LocalStatement {
        LocalStatement(statement, replies: replies) { [onOutcome] in
            first()
            onOutcome($0)
        }
    }
}

extension ReplyError {
    static let diagnosticsGone = ReplyError(
        .diagnosticsGone,
        """
        the last statement's warnings and counts are gone: it has another database connection now; run both statements \
        in one transaction
        """
    )

    static func notRepeated(_ reason: String) -> ReplyError {
        ReplyError(
            .connectionLost,
            "the master was lost, and this was not run again because \(reason): check whether it took effect"
        )
    }

    /// The connection to the local database broke during a statement.
    static func localConnectionLost(_ error: DatabaseError, hadState: Bool, isRolledBack: Bool = false) -> ReplyError {
        let state = hadState ? " the session's transaction and settings are gone," : ""
        let effect = " whether this statement took effect is not known: check before you send it again"
        var reply = ReplyError(
            .connectionLost,
            "the connection to this node's database broke (\(error.messageText)):\(state)\(effect)"
        )
        reply.isRolledBack = isRolledBack
        return reply
    }
}
