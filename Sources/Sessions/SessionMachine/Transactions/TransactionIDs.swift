package import ClusterModel

/// The IDs that a client has given to its transactions with `.id`.
package struct TransactionIDs {
    /// The ID for the next statement's transaction.
    package var next: TransactionID?
    /// The ID that an open transaction was to get and does not have. Nothing but ROLLBACK runs while it is set.
    private(set) var missing: TransactionID?
    /// The ID of the transaction that is open on the master.
    private(set) var onMaster: TransactionID?

    mutating func takeNext() -> TransactionID? { next.take() }

    /// A statement is about to store the ID in a transaction of several statements.
    mutating func expect(_ id: TransactionID) { missing = id }

    /// The transaction has its ID, has ended, or will begin on another node.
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
