/// What a session can lose with its master. The names are labels of a metric, so they must not change.
package enum StateKind: String, CaseIterable, Sendable {
    /// User variables, settings that cannot be copied, and whatever a routine has left.
    case variables
    case temporaryTables = "temporary-tables"
    case preparedStatements = "prepared-statements"
    case tableLocks = "table-locks"
    case namedLocks = "named-locks"
    case handlers
    case backupLocks = "backup-locks"
    /// A login that only the client could repeat.
    case login
    /// The outcome of a statement that was running.
    case statement
    /// The session has lost nothing, but has found no master in time.
    case master
}
