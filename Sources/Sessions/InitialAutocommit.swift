import ClusterModel
import LineProtocol
import MariaDBConnector
package import MySQLProtocol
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

extension ClientSession {
    /// Called when the session begins or is reset. A slave sends the state of the sessions that it forwards, so they have no default.
    func beginWithServerAutocommit() { initialAutocommit.isPendingOff = local.keepsConnection && !tellsHold && !service.defaults.autocommit }

    func switchAutocommitOff() {
        switch service.role {
        case .master: local.switchAutocommitOff(after: forwarded?.settings ?? [])
        case .slave: forwardedSession().isAutocommitOff = true
        }
    }

    /// The status flags for a reply.
    ///
    /// - Parameter reported: the flags that a database sent with it; nil if the node made the reply itself.
    package func status(reported: ServerStatus?) -> ServerStatus {
        if let reported { return initialAutocommit.isPendingOff ? reported.subtracting(.autocommit) : reported }
        let hold = local.hold.union(forwarded?.hold ?? [])
        let isOff =
            initialAutocommit.isPendingOff || hold.contains(.autocommitOff) || forwarded?.isAutocommitOff == true
            || local.along?.switchesAutocommitOff == true
        return lexicalMode.status.union(isOff ? [] : .autocommit).union(hold.contains(.transaction) ? .inTransaction : [])
    }
}
