import MariaDBConnector
import NodeCore
import StatementGate
import TextProtocol

extension Classification {
    /// GRANT and the like; FLUSH PRIVILEGES is the server's administration.
    var mayChangeRights: Bool { classes.contains(.accounts) || classes.contains(.serverAdministration) }
}

/// What a statement's facts mean for the connection that its session shares with others.
extension SessionFacts {
    /// What it leaves in the connection, which the session then keeps.
    static let holds: [(SessionFacts, SessionHold)] = [
        ([.setsSessionVariable, .setsUserVariable], .variables),
        // A procedure may assign any user variable.
        ([.assignsUserVariable, .callsRoutine], .assignedVariables),
        (.temporaryTable, .temporaryTables),
        (.prepares, .prepared),
        (.locksTables, .tableLocks),
        (.advisoryLock, .advisoryLocks),
        (.opensHandler, .handlers),
        (.beginsBackup, .backupStage),
        (.locksForBackup, .backupLock),
        // Who asked for the GTID of a write asks again, and it can't be carried to another connection.
        ([.advancesSequence, .readsLastGTID], .lastValues),
    ]

    /// What ends what it keeps.
    static let ends: [(SessionFacts, SessionHold)] = [
        (.unlocksTables, .tableLocks), (.endsBackup, .backupStage), (.unlocksForBackup, .backupLock),
    ]

    /// Where another session ran the statement before: a first statement may ask about that, and so may routines and functions, which may set
    /// variables, too.
    static let findsLeftovers: SessionFacts = [.readsDiagnostics, .readsUserVariable, .callsRoutine, .callsFunction, .executesPrepared]

    /// Where another session ran any statement before: column defaults, triggers and functions advance sequences, too, and later statements leave that be.
    static let findsOldLeftovers: SessionFacts = [.readsLastValue, .advancesSequence]
}

extension LocalSession {
    /// What a statement that failed has done all the same; the session held `before` when it began.
    func note(_ error: DatabaseError, of what: Classification, _ connection: MariaDBConnection, _ before: SessionHold) {
        // What it committed before it failed, nobody was told.
        if what.isWrite { connection.isTainted = true }
        guard what.facts.contains(.locksTables) else { return }
        // LOCK TABLES lets go of the locks that there were before it takes others; what could not be parsed (1064) did nothing.
        if error.number != 1064 || !before.contains(.tableLocks) { hold.remove(.tableLocks) }
    }
}
