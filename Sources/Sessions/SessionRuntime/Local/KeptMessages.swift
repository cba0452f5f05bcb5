import MariaDBConnector
import NodeCore
import StatementGate

/// A session keeps the connection where its last statement left warnings or an error, as long as nobody needs it: the client may ask for them next.
extension LocalSession {
    /// Gives a connection back that the session needs no more, unless it has messages.
    func giveBackUnlessAsked(_ connection: MariaDBConnection) {
        if leftMessages { withMessages = connection } else { service.pool.release(connection) }
    }

    /// Its counts may be wanted, as ROW_COUNT(); of writes that is rare, and no reason to have others wait.
    func mayBeAskedAbout(_ what: Classification) -> Bool {
        let limits = service.pool.limits
        return !what.facts.isDisjoint(with: [.readsDiagnostics, .countsFoundRows]) || what.isWrite && service.pool.inUse < limits.connectionsMax / 2
    }

    func letGoOfMessages() {
        guard let connection = withMessages else { return }
        withMessages = nil
        service.pool.release(connection)
    }

    /// The connection that the statement asks about; nil: there is none, or it may not be used for that any more.
    func takeAsked(by statement: LocalStatement) -> MariaDBConnection? {
        let needsNoPrivilege = withMessages != nil && (statement.asksForMessagesAlone || statement.asksForCountAlone)
        guard let connection = withMessages, connection.isOpen, needsNoPrivilege || service.pool.isCurrent(connection) else {
            letGoOfMessages()
            return nil
        }
        withMessages = nil
        return connection
    }
}

extension LocalStatement {
    /// It reads one count of the statement before, and no table.
    fileprivate var asksForCountAlone: Bool {
        guard sql.count < 40 else { return false }
        let words = String(decoding: sql, as: UTF8.self).uppercased().split { $0.isWhitespace || $0 == ";" }
        return words.count == 2 && words[0] == "SELECT" && ["ROW_COUNT()", "FOUND_ROWS()", "@@WARNING_COUNT", "@@ERROR_COUNT"].contains(words[1])
    }
    /// It tells nothing but what the one before left.
    var asksForMessagesAlone: Bool {
        what.statementCount == 1 && ["SHOW WARNINGS", "SHOW ERRORS", "SHOW COUNT"].contains(SQLText.firstWords(2, of: sql))
    }
}
