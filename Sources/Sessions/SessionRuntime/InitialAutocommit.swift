import MariaDBConnector
import StatementGate

/// Gives a driver's session the server's default `autocommit=0`, although pooled connections have autocommit on.
///
/// The switch is deferred to the first statement that could notice it. A login on a slave then needs no master, and a driver that
/// begins with `SET autocommit=1` keeps reading locally.
struct InitialAutocommit {
    /// The client has been told that autocommit is off, and no connection has that setting yet.
    var isPendingOff = false

    /// Whether autocommit must be switched off now, before this statement runs.
    mutating func switchesOff(before sql: [UInt8], _ what: Classification, _ form: StatementForm) -> Bool {
        guard isPendingOff, !form.isPreparation else { return false }
        let setsNames = SQLText.firstWords(2, of: sql) == "SET NAMES" && !sql.contains(UInt8(ascii: ","))
        if what.statementCount == 1, what.database != nil || setsNames { return false }
        isPendingOff = false
        let switchesOn = what.transaction == .setAutocommit(true) && what.setsAutocommitAlone(in: sql) && sql.count < 64
        return !switchesOn || String(decoding: sql, as: UTF8.self).uppercased().contains("DEFAULT")
    }
}
