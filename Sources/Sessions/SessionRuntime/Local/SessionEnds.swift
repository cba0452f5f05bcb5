import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeCore
import StatementGate
import TextProtocol

/// How a session begins anew, and ends.
extension LocalSession {
    /// A driver names a database as it connects: where others are in it, there is nothing to ask. True where that was all.
    func begins(by statement: LocalStatement) -> Bool {
        guard keepsConnection, !hasRun, statement.onlyEntersDatabase, along == nil, let name = statement.what.database,
            service.pool.wasLately(in: name, login)
        else { return false }
        database = name
        replies.ended(ResultEnd())
        statement.done(true)
        return true
    }

    func adopt(_ connection: MariaDBConnection) {
        (isBoundToLogin, pinned) = (true, connection)
        hold.insert(.login)
    }

    /// The client is to say who it is.
    func leaveLogin() {
        isBoundToLogin = false
        reset()
    }

    /// Rolls back and drops all state, as a new session has none.
    func reset() {
        precondition(running == nil, "a session is reset between statements")
        options.sqlMode = nil
        if let pinned, isBoundToLogin {
            service.pool.renew(pinned) { [weak self] in if case .failure = $0 { self?.forget(pinned) } }
        } else if let pinned {
            forget(pinned)
        }
        closeOffices()
        (hold, lost) = (isBoundToLogin ? .login : [], [])
        (stuck, doubtful, marks, along) = (nil, nil, [], nil)
        prepared = PreparedStatements()
        database = nil
        (lastInsertID, lastGTID) = (0, nil)
        (hasRun, hasWritten) = (false, false)
        service.pool.renewIdle(leftBy: number)
        recent = nil
        (lastShared, lastRead) = (nil, nil)
        asksAfterwards = false
    }

    /// The client is gone: what it runs is ended in the database, too.
    func abandon() {
        if let ticket { service.pool.cancel(ticket) }
        ticket = nil
        job?.abandon()
        job = nil
        unsent = []
        nextRead = nil
        commitWatch.map(service.loop.cancel)
        service.applied.cancel(heldWait)
        if let running {
            let mayCommit = !running.isReadingFile && !isHarmlessToBreak && (service.commitsWait || running.transaction != nil)
            // A write goes on, as for MariaDB; a commit may be a part of it.
            if !mayCommit || stream?.isQuery ?? false { service.pool.kill(running.connectionID) }
            if mayCommit { leave(running) } else { forget(running) }
        } else if let pinned {
            forget(pinned)
        }
        closeOffices()
        service.pool.renewIdle(leftBy: number)
    }

    /// Its commit goes on without the session, which is as new.
    func leave(_ connection: MariaDBConnection) {
        running = nil
        pinned = nil
        lost.formUnion(hold)
        hold = []
        hasWritten = false
        stream?.abandon()
        stream = nil
        prepared = PreparedStatements()
        // Its statement may be through, and wait for the others' copies alone; else what it still gives back is dropped as it comes.
        if connection.inFlight == 0 { return service.pool.discard(connection) }
        service.leftCommits.add(connection)
        connection.resume()
    }

    func forget(_ connection: MariaDBConnection) {
        (hasWritten, hasUserVariables) = (false, false)
        stream = nil
        running = nil
        pinned = nil
        lost.formUnion(hold)
        hold = []
        prepared = PreparedStatements()
        service.pool.discard(connection)
    }

    /// What the session lost since this was asked for last.
    func takeLost() -> SessionHold {
        defer { lost = [] }
        return lost
    }
}
