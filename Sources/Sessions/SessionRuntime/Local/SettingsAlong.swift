import EventLoop
import MariaDBConnector
import NodeCore
import StatementGate
import TextProtocol

/// What a session set before its connection went with the master's change: set again where it runs next.
struct SettingsAlong {
    var statements: [[UInt8]]
    /// How its texts are read with them, and what they mean for definitions: as it was, until they are set.
    let mode: LexicalMode
    let shape: SessionShape

    var switchesAutocommitOff: Bool { statements.contains(LostState.autocommitOff) }
}

extension LocalSession {
    /// True where all that the session keeps in its connection are settings that can be made again.
    var keepsSettingsAlone: Bool { !hold.isEmpty && hold.isSubset(of: [.variables, .autocommitOff]) && !hasUserVariables && offices.locks == nil }

    /// The connection that it has, if any, is of no use any more; the session goes on with these settings on another.
    func leave(with settings: [[UInt8]]) {
        let along = SettingsAlong(statements: settings, mode: mode, shape: shape)
        if let pinned {
            forget(pinned)
            _ = takeLost()
        }
        self.along = settings.isEmpty ? nil : along
    }

    /// The session's next statement runs with autocommit off. `settings` are those that it has made so far.
    func switchAutocommitOff(after settings: [[UInt8]]) {
        guard let pinned else { return leave(with: settings + [LostState.autocommitOff]) }
        pinned.query(LostState.autocommitOff) { _ in }
        hold.insert(.autocommitOff)
    }

    /// The server has ended the connection while the session was idle, by `wait_timeout` for one: settings alone can be made again.
    var hasLostSettingsAlone: Bool { pinned?.isOpen == false && running == nil && keepsSettingsAlone && !isBoundToLogin }

    func surviveConnection(with settings: [[UInt8]]) {
        guard hasLostSettingsAlone else { return }
        leave(with: settings + (hold.contains(.autocommitOff) ? [LostState.autocommitOff] : []))
    }

    /// Brings a connection to where the session is, and keeps it; the statement waits for it.
    func setAgain(_ along: SettingsAlong, on connection: MariaDBConnection, _ statement: LocalStatement, then next: @escaping () -> Void) {
        connection.renew { [self] result in
            guard running === connection else { return }
            if case .failure(let error) = result { return cannotSet(error, connection, statement) }
            setNext(along.statements[...], on: connection, statement) { [self] in
                self.along = nil
                hold.insert(.variables)
                pinned = connection
                // By a value of the server's own a setting may have come out otherwise.
                guard mode == along.mode else {
                    forget(connection)
                    return refuse(statement, ClientSession.stateOfRoleLost)
                }
                overrule(connection)
                closeForWriting(connection)
                running = nil
                next()
            }
        }
    }

    private func setNext(
        _ settings: ArraySlice<[UInt8]>, on connection: MariaDBConnection, _ statement: LocalStatement, then next: @escaping () -> Void
    ) {
        guard let first = settings.first else { return next() }
        connection.query(first) { [self] result in
            guard running === connection else { return }
            if case .failure(let error) = result {
                // It fails the next time as well; the client is told once.
                if !error.lostConnection { along?.statements.removeAll { $0 == first } }
                return cannotSet(error, connection, statement)
            }
            setNext(settings.dropFirst(), on: connection, statement, then: next)
        }
    }

    private func cannotSet(_ error: DatabaseError, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        running = nil
        service.pool.discard(connection)
        refuse(
            statement,
            error.lostConnection ? PoolWords.reply(.databaseDown(error)) : error.reply.adding("a setting of this session's; this was not run"))
    }
}
