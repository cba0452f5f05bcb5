/// The state that client sessions have left in a pooled connection, and that the server does not report.
package struct SessionResidue {
    /// The session that ran the last statement, whose diagnostics the connection still holds.
    package var lastSessionID: UInt64 = 0 {
        didSet { if oldValue != 0, oldValue != lastSessionID { servedSeveralSessions = true } }
    }
    /// Whether several sessions have run statements since the connection was opened or reset.
    package private(set) var servedSeveralSessions: Bool = false
    /// Whether the connection is reserved for the session that used it last. Other sessions get other connections while
    /// the pool has free slots.
    package var isReserved: Bool = false
    /// Whether a statement left warnings or an error. `SHOW WARNINGS` returns them to any session until a statement
    /// uses a table.
    package var hasDiagnostics: Bool = false
    /// Whether a session may have left untracked state. The next user must reset the connection.
    package var needsReset: Bool = false
    /// The session whose `LAST_INSERT_ID()` the connection holds, or nil if unknown.
    package private(set) var insertIDOwner: UInt64?
    /// The `LAST_INSERT_ID()` value of `insertIDOwner`.
    private var insertID: UInt64 = 0
    /// Whether `insertID` is known to equal the connection's `LAST_INSERT_ID()`, regardless of its owner.
    private var isInsertIDCertain: Bool = true

    /// Gives `LAST_INSERT_ID()` to a session whose value is `id`. Returns whether the caller must set that value.
    package mutating func claimInsertID(_ id: UInt64, for session: UInt64) -> Bool {
        let isRight: Bool = insertID == id && (insertIDOwner == session || isInsertIDCertain)
        insertIDOwner = session
        guard !isRight else { return false }
        insertID = id
        isInsertIDCertain = true
        return true
    }

    package mutating func insertIDReported(_ id: UInt64, to session: UInt64) {
        insertID = id
        insertIDOwner = session
    }

    package mutating func insertIDMayHaveChanged() { isInsertIDCertain = false }

    mutating func connectionWasReset() {
        self = SessionResidue(isReserved: isReserved)
        isInsertIDCertain = false
    }

    init(isReserved: Bool = false) { self.isReserved = isReserved }
}
