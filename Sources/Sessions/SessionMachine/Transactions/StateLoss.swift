import ClusterModel
import StatementGate

/// The session lost state that it held in a database connection, and the client may have sent statements that depend on
/// it.
///
/// A client may pipeline a whole transaction. If the connection breaks in the middle, the remaining statements must not
/// run under autocommit. They are refused until the client shows that it knows of the loss.
struct StateLoss {
    enum Decision: Equatable {
        case run
        /// `SET autocommit=0` runs instead of the statement, because the client believes that autocommit is still off.
        case switchAutocommitOff
        case refuse(ReplyError)
    }

    /// The kinds of state that a client can do without, or restores by itself.
    static let replaceablePins: PinReasons = [
        .transaction, .autocommitOff, .lastValues, .cursors, .nextTransaction,
    ]

    /// Whether a transaction was open or about to begin, so that the client must end it.
    private(set) var awaitsRollback: Bool
    private(set) var wasAutocommitOff: Bool
    /// The code of the error that reported the loss.
    private let errorCode: ProtocolErrorCode
    /// The client turn (see `SessionState.clientTurnCount`) in which the loss was reported. Its requests were sent
    /// before the client knew.
    private var reportedInTurn: UInt64
    /// The error for the next statement, if the client has not been told of the loss yet.
    private var unreportedError: ReplyError?
    /// Whether a transaction was certainly rolled back and nothing irreplaceable was lost, so that the client may
    /// simply retry it.
    let isCleanRollback: Bool
    private(set) var lostPins: PinReasons = []
    /// Whether the statement that met the loss may have reached the database.
    let mayHaveRun: Bool
    /// Whether the session can go on once its transaction has ended.
    let isReplaceable: Bool
    /// Whether the client has no transaction in mind, because its BEGIN has failed or it has gone on without a
    /// ROLLBACK.
    private(set) var isIgnoredByClient: Bool = false

    /// Returns nil if the failed statement leaves nothing that later statements could depend on.
    ///
    /// - Parameters:
    ///   - lost: the state that was in the broken connection.
    ///   - refusal: the reason why the node did not run the statement, if it did not.
    ///   - isTransactionOpen: whether the session still has a transaction.
    init?(
        _ lost: PinReasons,
        during kind: Classification,
        refusal: ReplyError.Code?,
        isTransactionOpen: Bool,
        mayHaveRun: Bool,
        turn: UInt64
    ) {
        let neverBegan = refusal != nil && !isTransactionOpen && kind.opensTransaction
        let lost = kind.rollsBack ? lost.subtracting(.transaction) : lost
        guard neverBegan || !lost.isEmpty else { return nil }
        wasAutocommitOff = lost.contains(.autocommitOff) || neverBegan && kind.transactionVerb == .setAutocommit(false)
        awaitsRollback = neverBegan || wasAutocommitOff || lost.contains(.transaction) && !kind.endsTransaction
        errorCode = if case .node(let code)? = refusal { code } else { .connectionLost }
        isCleanRollback =
            lost.mayHaveTransaction && lost.isSubset(of: Self.replaceablePins)
            && !(mayHaveRun && kind.mayCommitTransaction)
        self.mayHaveRun = mayHaveRun
        lostPins = lost
        isReplaceable = lost.isSubset(of: Self.replaceablePins)
        isIgnoredByClient = neverBegan
        self.reportedInTurn = turn
    }

    /// The loss of only a transaction, whose replay failed.
    init(unreported error: ReplyError) {
        awaitsRollback = true
        wasAutocommitOff = false
        errorCode = .connectionLost
        reportedInTurn = 0
        isCleanRollback = true
        mayHaveRun = false
        isReplaceable = true
        unreportedError = error
    }

    /// Returns the error that tells the client of the loss, unless it knows already or rolls back anyway.
    mutating func report(to kind: @autoclosure () -> Classification?, inTurn current: UInt64) -> ReplyError? {
        guard let error = unreportedError.take(), kind()?.rollsBack != true else { return nil }
        reportedInTurn = current
        awaitsRollback = kind()?.endsTransaction != true
        return error
    }

    /// - Parameter kind: the next statement's classification, or nil if the gate cannot classify it.
    func decision(of kind: Classification?, inTurn current: UInt64) -> Decision {
        if let kind, kind.rollsBack { return wasAutocommitOff ? .switchAutocommitOff : .run }
        guard current > reportedInTurn else { return .refuse(refusalError) }
        guard awaitsRollback else { return .run }
        return switch kind?.transactionVerb {
        case .begin(readOnly: false)?: wasAutocommitOff ? .switchAutocommitOff : .run
        case .begin(readOnly: true)?, .xa?: wasAutocommitOff ? .refuse(refusalError) : .run
        case .setAutocommit?: .run
        case .commit?, .rollback?, .savepoint?, .rollbackToSavepoint?, .releaseSavepoint?, .setCharacteristics?, nil:
            .refuse(refusalError)
        }
    }

    /// Records a refused statement. If it was a BEGIN, the statements after it must be refused too, or they would run
    /// under autocommit.
    mutating func recordRefusal(_ kind: Classification?) {
        defer { isIgnoredByClient = awaitsRollback }
        guard let kind, kind.opensTransaction else { return }
        awaitsRollback = true
        if kind.transactionVerb == .setAutocommit(false) { wasAutocommitOff = true }
    }

    private var refusalError: ReplyError {
        let message =
            awaitsRollback
            ? """
            the transaction that this belongs to is lost or was never begun; this was not run: send ROLLBACK, then \
            begin it again
            """
            : """
            this was sent before you were told that the session's state is lost, so it was not run; check the earlier \
            replies, then send it again
            """
        return ReplyError(errorCode, message)
    }
}
