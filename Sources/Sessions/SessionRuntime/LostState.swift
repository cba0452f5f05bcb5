import ClusterModel
import NodeCore
import StatementGate
import TextProtocol

/// What a session held in a database connection is gone, and its client may have sent more that counts on it.
///
/// A client may send a whole transaction at once. Where the connection breaks in the middle, the rest must not run by itself, each statement its own
/// transaction: it gets the same answer, until the client says that it knows.
struct LostState {
    enum Fate {
        case run
        /// In its place autocommit is switched off again, as the client believes it is.
        case switchAutocommitOff
        case refuse(ReplyError)
    }

    static let autocommitOff = Array("SET autocommit=0".utf8)

    /// A transaction was open or was to begin, or autocommit was off: it is over when the client says so.
    let awaitsRollback: Bool
    let wasAutocommitOff: Bool
    /// What the client was told.
    let code: ProtocolErrorCode
    /// A transaction, and nothing else that can't be had again.
    let wasTransactionAlone: Bool
    /// The client's turn in which it was told: what came in that turn was sent before.
    let turn: UInt64

    /// What becomes of a statement; nil: one that the gate can't read.
    func fate(of what: Classification?, inTurn now: UInt64) -> Fate {
        if let what, what.rollsBack { return wasAutocommitOff ? .switchAutocommitOff : .run }
        guard now > turn else { return .refuse(refusal) }
        guard awaitsRollback else { return .run }
        switch what?.transaction {
        case .begin(readOnly: false)?: return wasAutocommitOff ? .switchAutocommitOff : .run
        case .begin(readOnly: true)?, .xa?: return wasAutocommitOff ? .refuse(refusal) : .run
        case .setAutocommit?: return .run
        case .commit?, .rollback?, .savepoint?, .rollbackToSavepoint?, .releaseSavepoint?, .setCharacteristics?, nil: return .refuse(refusal)
        }
    }

    private var refusal: ReplyError {
        awaitsRollback
            ? ReplyError(
                code, "the transaction that this belongs to is lost or was never begun; this was not run: send ROLLBACK, then begin it again")
            : ReplyError(
                code,
                "this was sent before you were told that the session's state is lost, so it was not run; look at the replies before, then send it again"
            )
    }
}

extension ClientSession {
    /// Notes what a statement that failed leaves lost. `gone`: what the session held in the connection that broke; `refused`: why this node did not run it.
    func noteLoss(_ gone: SessionHold, under what: Classification, _ code: ReplyError.Code?, isOpen: Bool = false, isNotRun: Bool = false) {
        // What is forwarded comes one by one: the node that the client is connected to looks after it.
        guard !tellsHold else { return }
        let neverBegan = code != nil && !isOpen && what.opensTransaction
        var gone = gone
        if what.rollsBack { gone.remove(.transaction) }
        guard neverBegan || !gone.isEmpty else { return }
        let wasAutocommitOff = gone.contains(.autocommitOff) || neverBegan && what.transaction == .setAutocommit(false)
        let awaitsRollback = neverBegan || wasAutocommitOff || gone.contains(.transaction) && !what.endsTransaction
        var word = ProtocolErrorCode.connectionLost
        if case .node(let told)? = code { word = told }
        let mayHaveCommitted = !isNotRun && what.mayEndInCommit
        // With autocommit off the statement that was lost began one.
        let wasAlone = !gone.isDisjoint(with: [.transaction, .autocommitOff]) && gone.isSubset(of: Self.replaceable) && !mayHaveCommitted
        lost = LostState(awaitsRollback: awaitsRollback, wasAutocommitOff: wasAutocommitOff, code: word, wasTransactionAlone: wasAlone, turn: turn)
    }

    /// What a client can do without, or has again by itself.
    private static let replaceable: SessionHold = [.transaction, .autocommitOff, .variables, .lastValues, .cursors, .connectionID]

    /// A statement failed on this node's own database.
    func noteLocalLoss(under what: Classification) {
        let gone = local.takeLost()
        // The client is told that they are gone: they don't come back with a change of master.
        if gone.contains(.variables), service.role == .master { forwarded?.forget() }
        noteLoss(gone, under: what, local.refusal, isOpen: !local.hold.isDisjoint(with: [.transaction, .autocommitOff]))
    }

    /// A statement was to be forwarded, or was.
    func noteForwardedLoss(_ outcome: ForwardedOutcome, under what: Classification) {
        guard let forwarded else { return }
        let isOpen = !forwarded.hold.isDisjoint(with: [.transaction, .autocommitOff])
        switch outcome {
        case .replied(let reply):
            // MariaDB's own errors say themselves what they leave, and it is as on a connection of its own.
            guard case .node? = reply.error else { return }
            noteLoss(forwarded.takeGone(), under: what, reply.error, isOpen: isOpen)
        case .refused(let error): noteLoss([], under: what, error.code, isOpen: isOpen)
        case .unreachable: noteLoss([], under: what, .node(.masterUnreachable))
        case .lost, .commitLost: noteLoss(forwarded.takeGone(), under: what, .node(.connectionLost))
        case .stateLost: noteLoss(forwarded.takeGone(), under: what, .node(.connectionLost), isNotRun: true)
        }
    }

    /// Answers a statement that this node does not run.
    func refuse(_ what: Classification, _ error: ReplyError) {
        noteLoss([], under: what, error.code, isOpen: !local.hold.isDisjoint(with: [.transaction, .autocommitOff]))
        answer(error)
    }
}

extension Classification {
    /// It switches autocommit, and sets nothing else.
    func setsAutocommitAlone(in sql: [UInt8]) -> Bool {
        guard case .setAutocommit? = transaction else { return false }
        return statementCount == 1 && facts == .setsSessionVariable && !sql.contains(UInt8(ascii: ","))
    }

    /// Whether what follows is meant to run in a transaction that this begins.
    fileprivate var opensTransaction: Bool {
        switch transaction {
        case .begin?, .setAutocommit(false)?, .xa?, .commit(chain: true)?, .rollback(chain: true)?: true
        case .commit(chain: false)?, .rollback(chain: false)?, .savepoint?, .rollbackToSavepoint?, .releaseSavepoint?, .setAutocommit(true)?,
            .setCharacteristics?, nil:
            false
        }
    }
}
