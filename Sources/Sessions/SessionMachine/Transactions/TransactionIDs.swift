package import ClusterModel

/// The IDs that a client has given to its transactions with `.id`.
package struct TransactionIDs {
    /// The ID for the next statement's transaction.
    package var next: TransactionID?
    /// The ID that should have been stored in an open transaction but was not. While this is set, only ROLLBACK may run.
    private(set) var missing: TransactionID?
    /// The ID of the transaction that is open on the master.
    private(set) var onMaster: TransactionID?

    mutating func takeNext() -> TransactionID? { next.take() }

    /// Called before a statement stores the ID in a multi-statement transaction.
    mutating func expect(_ id: TransactionID) { missing = id }

    /// Called when the transaction has stored its ID, has ended, or will begin on another node.
    mutating func transactionMoved() { missing = nil }

    mutating func masterReplied(id: TransactionID?, isTransactionOpen: Bool) {
        missing = nil
        onMaster = isTransactionOpen ? id ?? onMaster : nil
    }

    mutating func masterLost(endsTransaction: Bool) {
        if !endsTransaction { missing = missing ?? onMaster }
        onMaster = nil
    }
}
