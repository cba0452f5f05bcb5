package import ClusterModel
import StatementGate

/// How to store a transaction ID. The transaction itself inserts the ID as a row, so the row exists if and only if the
/// transaction commits.
package struct TransactionIDPlan: Equatable {
    package enum Step {
        /// The statement is a transaction of its own: begin one and store the ID. The next step is `commit`.
        case begin
        /// Store the ID before the statement, in the open transaction.
        case storeBefore
        /// Store the ID after the statement, which begins the transaction.
        case storeAfter
        /// Commit the transaction that was begun for the statement.
        case commit
    }

    package let id: TransactionID
    package var step: Step

    /// The plan of an autocommit write whose transaction and ID have been sent.
    package init(committing id: TransactionID) {
        self.id = id
        step = .commit
    }

    /// Returns nil if the ID has no effect, as on a read. Throws if the statement cannot have an ID.
    init?(_ id: TransactionID, _ kind: Classification, pins: PinReasons, features: TransactionFeatures)
        throws(ReplyError)
    {
        let begins = kind.beginsWriteTransaction
        if let reason = Self.refusalReason(kind, pins, begins ? features.subtracting(.savepoint) : features) {
            throw Self.refusal(of: id, because: reason)
        }
        self.id = id
        if begins {
            step = .storeAfter
        } else if kind.endsWithoutCommit {
            return nil
        } else if pins.contains(.transaction)
            || pins.contains(.autocommitOff) && kind.transactionVerb == nil && kind.statementClass != .session
        {
            step = .storeBefore
        } else if kind.mayChangeData {
            step = .begin
        } else {
            return nil
        }
    }

    static func refusal(of id: TransactionID, because reason: String) -> ReplyError {
        ReplyError(.badRequest, "\(reason), so it can't have the id \(id); it was not run, send it without .id")
    }

    private static func refusalReason(_ kind: Classification, _ pins: PinReasons, _ features: TransactionFeatures)
        -> String?
    {
        if kind.transactionVerb == .xa || features.contains(.xa) { return "an XA transaction has an id of its own" }
        if kind.sessionFacts.contains(.implicitlyCommits) || kind.classes.contains(.serverAdministration) {
            return "this statement commits by itself"
        }
        if kind.classes.contains(.transaction), kind.transactionVerb == nil {
            return "this statement ends transactions itself"
        }
        if kind.classes.contains(.opaque) { return "the node can't tell what this statement does" }
        if kind.sessionFacts.contains(.readsDiagnostics) { return "this statement asks about the one before it" }
        if pins.contains(.tableLocks) { return "this statement runs under LOCK TABLES" }
        if pins.contains(.transaction), features.contains(.savepoint) {
            return "a SAVEPOINT came first in this transaction"
        }
        return nil
    }
}

/// The features that an open transaction has used and that prevent giving it an ID.
struct TransactionFeatures: OptionSet {
    let rawValue: UInt8

    /// A rollback to the savepoint would remove the ID and keep the earlier changes.
    static let savepoint = TransactionFeatures(rawValue: 1)
    static let xa = TransactionFeatures(rawValue: 2)

    mutating func recordExecution(_ kind: Classification) {
        switch kind.transactionVerb {
        case .savepoint?: insert(.savepoint)
        case .xa?: insert(.xa)
        case .begin?, .commit?, .rollback?: remove(.savepoint)
        case .rollbackToSavepoint?, .releaseSavepoint?, .setAutocommit?, .setCharacteristics?, nil: break
        }
    }
}
