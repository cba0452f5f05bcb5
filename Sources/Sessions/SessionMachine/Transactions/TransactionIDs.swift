package import ClusterModel

/// The IDs that a client has given to its transactions with `.id`.
package struct TransactionIDs {
    /// The ID for the next statement's transaction.
    package internal(set) var nextID: TransactionID?
    /// The ID that should have been stored in an open transaction but was not. While this is set, only ROLLBACK may
    /// run.
    private(set) var missingID: TransactionID?
    /// The ID of the transaction that is open on the master.
    private(set) var openOnMasterID: TransactionID?

    mutating func takeNextID() -> TransactionID? { nextID.take() }

    /// Called before a statement stores the ID in a multi-statement transaction.
    mutating func markMissingUntilStored(_ id: TransactionID) { missingID = id }

    /// Called when the transaction has stored its ID, has ended, or will begin on another node.
    mutating func clearMissingID() { missingID = nil }

    mutating func masterReplied(id: TransactionID?, isTransactionOpen: Bool) {
        missingID = nil
        openOnMasterID = isTransactionOpen ? id ?? openOnMasterID : nil
    }

    mutating func masterLost(statementEndsTransaction: Bool) {
        if !statementEndsTransaction { missingID = missingID ?? openOnMasterID }
        openOnMasterID = nil
    }
}
