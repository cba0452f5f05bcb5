import MySQLProtocol
import StatementGate

extension Statement {
    /// Whether the statement commits the open transaction, and at most begins another or switches autocommit on.
    var onlyCommits: Bool {
        if case .commit? = classification.transactionVerb { return true }
        // A value in parentheses could call a function.
        return classification.transactionVerb == .setAutocommit(true) && setsOnlyAutocommit
            && !sql.contains(UInt8(ascii: "("))
    }
}

/// Recognizes a statement that ends one transaction and begins the next, such as `BEGIN` or `COMMIT AND CHAIN`.
///
/// The new transaction inherits the characteristics of the former. It equals one from `START TRANSACTION` only if that
/// had none of its own.
struct TransactionChain {
    private static let characteristicFacts: SessionFacts = [
        .setsNextTransaction, .setsSessionVariable, .setsReadWriteMode, .setsSQLMode, .setsCharset, .callsRoutine,
        .executesPrepared, .takesSnapshot,
    ]

    private var mayHaveCharacteristics: Bool = false
    /// Whether a transaction that is open after the current request has succeeded is new and plain.
    private(set) var isBeginningAnother: Bool = false

    mutating func requestBegan() { isBeginningAnother = false }

    mutating func classified(_ statement: Statement, isInTransaction: Bool) {
        isBeginningAnother = false
        let kind: Classification = statement.classification
        guard statement.form.executesStatement else { return }
        if !kind.sessionFacts.isDisjoint(with: Self.characteristicFacts) || kind.classes.contains(.opaque) {
            mayHaveCharacteristics = true
        }
        guard !mayHaveCharacteristics, kind.classes.contains(.transaction) else { return }
        guard !kind.hasCompoundStatement else { return mayHaveCharacteristics = true }
        switch kind.transactionVerb {
        case .commit?, .rollback?, .begin(readOnly: false)?: isBeginningAnother = isInTransaction
        case .savepoint?, .rollbackToSavepoint?, .releaseSavepoint?: break
        case .begin(readOnly: true)?, .setAutocommit?, .setCharacteristics?, .xa?, nil: mayHaveCharacteristics = true
        }
    }

    /// Call this after each reply.
    mutating func statementEnded(_ state: borrowing SessionState) {
        if mayHaveCharacteristics, !state.hasTransactionState { mayHaveCharacteristics = false }
    }
}
