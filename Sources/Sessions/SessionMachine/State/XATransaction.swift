import StatementGate

/// Follows a connection's XA transaction. After a deadlock the server reports no transaction, but refuses all work until `XA ROLLBACK`.
struct XATransaction {
    private enum Success {
        case xaStatement
        /// The server refuses these in an XA transaction that it has rolled back.
        case commitOrRollback
    }

    private(set) var isOpen: Bool = false
    private var lastSuccess: Success?

    mutating func statementSucceeded(_ kind: Classification, hasGTID: Bool) {
        lastSuccess = kind.transactionVerb == .xa ? .xaStatement : hasGTID || kind.endsTransaction ? .commitOrRollback : nil
    }

    mutating func serverReported(inTransaction: Bool, wasInTransaction: Bool) {
        guard let success = lastSuccess.take() else { return }
        if !inTransaction { isOpen = false } else if success == .xaStatement, !wasInTransaction { isOpen = true }
    }
}
