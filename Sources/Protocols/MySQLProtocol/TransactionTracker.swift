/// The kinds of table that the open transaction has written to. The raw values are part of the forwarding protocol.
@usableFromInline package struct TransactionWrites: OptionSet, Sendable {
    @usableFromInline package let rawValue: UInt8

    @inlinable package init(rawValue: UInt8) { self.rawValue = rawValue }

    package static let transactional: TransactionWrites = TransactionWrites(rawValue: 1)
    /// A rollback does not undo these writes, and they are replicated before the commit.
    package static let nonTransactional: TransactionWrites = TransactionWrites(rawValue: 2)
    /// The server's last report may not cover the latest statements.
    package static let unreported: TransactionWrites = TransactionWrites(rawValue: 4)
    /// It accompanies `nonTransactional` if the transaction has neither read nor written a transactional table.
    package static let lastingOnly: TransactionWrites = TransactionWrites(rawValue: 8)
}

/// Follows a connection's `session_track_transaction_info` reports, which include writes through views, functions and
/// triggers.
///
/// Source: https://mariadb.com/kb/en/server-system-variables/#session_track_transaction_info
package struct TransactionTracker: Sendable {
    package static let variable: String = "session_track_transaction_info"

    package private(set) var writes: TransactionWrites = []
    private var isOpen: Bool = false
    /// Whether the client has changed the variable during this transaction, which discards the server's record of it.
    private var isDisturbed: Bool = false

    package init() {}

    package mutating func replied(_ change: SessionChange, inTransaction: Bool) {
        if inTransaction, !change.variables.isEmpty, change.variables[Self.variable] != nil { isDisturbed = true }
        replied(reporting: change.transactionWrites, inTransaction: inTransaction)
    }

    package mutating func replied(reporting reported: TransactionWrites?, inTransaction: Bool) {
        guard inTransaction else { return self = TransactionTracker() }
        if let reported, !isDisturbed {
            writes = reported
        } else if !isOpen || isDisturbed {
            writes.insert(.unreported)
        }
        isOpen = true
    }

    /// An error carries no report, although its statement may have written before it failed.
    package mutating func failed() { writes.insert(.unreported) }
}
