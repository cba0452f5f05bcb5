package import ClusterModel
package import MySQLProtocol

/// The state of a connection's session that the server reports through session tracking.
///
/// This is a class, so that reading one value from another module does not copy the others.
package final class ReportedSession {
    package private(set) var sqlMode: String? { didSet { changeCount &+= 1 } }
    /// The tracked session variables other than `sql_mode`. A variable is missing until it has been set or read.
    package private(set) var variables: [String: String] = [:] {
        didSet {
            changeCount &+= 1
            clientCharset = variables["character_set_client"]
            isSQLAutoIsNullOn = ["ON", "1"].contains(variables["sql_auto_is_null"])
            tracksTransactionForClient = variables[TransactionTracker.variable] != nil
        }
    }
    // Every statement needs these three, so they are not looked up each time.
    package private(set) var clientCharset: String?
    package private(set) var isSQLAutoIsNullOn: Bool = false
    package private(set) var tracksTransactionForClient: Bool = false
    /// A number that changes whenever the server reports a variable or the database. `last_gtid` does not count.
    package private(set) var changeCount: UInt = 0
    /// The number of times that the collation may have changed. The server does not report it after SET NAMES.
    private(set) var collationChangeCount: UInt = 0
    package private(set) var database: [UInt8]? { didSet { changeCount &+= 1 } }
    /// The last `@@last_gtid`.
    package private(set) var lastGTID: GTID?
    /// The connection's `LAST_INSERT_ID()`, as the node has last read or set it.
    package var insertID: UInt64 = 0
    /// The value that the node has given to `CONNECTION_ID()`, or nil if the function returns the connection's own ID.
    package var pseudoThreadID: UInt?
    private var transactionTracker: TransactionTracker = TransactionTracker()

    package var transactionWrites: TransactionWrites { transactionTracker.writes }

    /// Records the value of a session variable whose last change the server has not reported.
    package func record(variable name: String, _ value: String?) {
        if name == "sql_mode" { sqlMode = value } else { variables[name] = value }
    }

    /// After a call to another database's routine, the server reports a change to the same schema. That report hides
    /// any other change of state.
    func isAmbiguous(_ change: SessionChange) -> Bool {
        let currentSchema: [UInt8] = database ?? []
        return change.schema == currentSchema
    }

    /// Whether the server reports the transaction's state only because the node has asked for it.
    func hidesTransaction(in change: SessionChange) -> Bool {
        change.transactionWrites != nil && !tracksTransactionForClient
    }

    /// Returns the GTID of what the statement committed, if anything.
    func statementEnded(with change: SessionChange, inTransaction: Bool) -> GTID? {
        apply(change)
        transactionTracker.replied(change, inTransaction: inTransaction)
        // MariaDB 11.8 repeats the last GTID when a statement sets a variable such as `timestamp`.
        guard let gtid = change.gtid, gtid != lastGTID else { return nil }
        lastGTID = gtid
        return gtid
    }

    func statementEndedWithoutChange(inTransaction: Bool) {
        transactionTracker.replied(reporting: nil, inTransaction: inTransaction)
    }
    func statementFailed() { transactionTracker.failed() }

    func connectionWasReset(keepsDatabase: Bool) {
        if !keepsDatabase { database = nil }
        insertID = 0
        pseudoThreadID = nil
        sqlMode = nil
        variables = [:]
        lastGTID = nil
    }

    private func apply(_ change: SessionChange) {
        if let mode = change.sqlMode { sqlMode = mode }
        for (name, value) in change.variables {
            variables[name] = value
            if name == "character_set_connection" || name == "collation_connection" { collationChangeCount += 1 }
        }
        if let schema = change.schema { database = schema.isEmpty ? nil : schema }
    }
}
