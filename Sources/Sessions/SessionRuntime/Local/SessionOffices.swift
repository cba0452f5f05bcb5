import ClusterModel
import EventLoop
import MariaDBConnector
import NodeConfig
import NodeCore
import StatementGate
import TextProtocol

/// The connections that a session has besides its own.
///
/// Where all clients share one account, that account has no rights over the server or its accounts: a bare statement about those runs as an account of the
/// node's, on a connection that is new for it, while the session's own one waits.
struct SessionOffices {
    /// A connection, and what the session keeps there.
    struct Place {
        let connection: MariaDBConnection
        var hold: SessionHold
        var marks: TransactionMarks
        var hasWritten: Bool
    }

    /// The session's own connection while a statement runs elsewhere.
    fileprivate var own: Place?
    /// Has locks on the whole server, or on tables, that only an administrator can take.
    fileprivate(set) var locks: Place?
    /// The last statement ran elsewhere, so what it left to ask about is not on the session's own connection.
    fileprivate var ranLast = false
}

extension LocalSession {
    /// True where the statement is none for the session's own connection: then it runs, or is refused, here.
    func runsElsewhere(_ statement: LocalStatement) -> Bool {
        // An external database knows one account of the node's. What the session had set comes first, on a connection of its own.
        guard account == nil, along == nil, service.settings.database.mode == .private else { return false }
        let what = statement.what
        if what.facts.contains(.readsDiagnostics), offices.ranLast {
            if statement.asksForMessagesAlone, let asked = takeAsked(by: statement) {
                ask(statement, on: asked)
            } else {
                refuse(statement, .diagnosticsGone)
            }
            return true
        }
        offices.ranLast = false
        if offices.locks != nil, let answer = underLocks(what) {
            switch answer {
            case .onThem: runOnLocks(statement)
            case .refused(let error): refuse(statement, error)
            }
            return true
        }
        guard let office = what.office, let office = service.database?.account(for: office, isOperator: isOperator) else { return false }
        if what.facts.contains(.implicitlyCommits), hold.contains(.tableLocks), let pinned {
            lookForTableLocks(pinned) { [self] in
                if hold.contains(.tableLocks) { refuse(statement, .underTableLocks) } else { run(statement) }
            }
        } else if what.facts.contains(.implicitlyCommits), inTransaction, let pinned {
            commit(pinned, before: statement) { [self] in run(statement, as: office) }
        } else {
            run(statement, as: office)
        }
        return true
    }

    /// The last of them may have gone with its table.
    private func lookForTableLocks(_ own: MariaDBConnection, then next: @escaping () -> Void) {
        (running, isHarmlessToBreak) = (own, true)
        own.query("SELECT 1 FROM ddbnode.outcomes LIMIT 0") { [self] result in
            guard running === own else { return }
            running = nil
            // Under locks it fails: this table is not among them.
            if case .success = result { hold.remove(.tableLocks) }
            next()
        }
    }

    private enum UnderLocks {
        case onThem
        case refused(ReplyError)
    }

    /// Nil: what the session's own connection does as well.
    private func underLocks(_ what: Classification) -> UnderLocks? {
        if what.office == .server || what.facts.contains(.unlocksTables) { return .onThem }
        // It would wait for its own session's locks.
        let isBackup = offices.locks?.hold.contains(.backupStage) ?? false
        let writing: SessionFacts = [.locksForWriting, .callsRoutine, .callsFunction, .advancesSequence]
        let mayWrite = what.isWrite || what.transaction == .xa || !what.facts.isDisjoint(with: writing)
        guard mayWrite || isBackup && what.facts.contains(.locksTables) else { return nil }
        return .refused(isBackup ? .underBackup : .underReadLock)
    }

    // MARK: Going and coming back

    private func run(_ statement: LocalStatement, as office: DatabaseAccount) {
        let own = pinned
        let elsewhere = leaveOwn(for: statement)
        var answered = false
        let ticket = service.pool.acquire(account: office, database: database, preferred: nil) { [self] result in
            answered = true
            self.ticket = nil
            switch result {
            case .failure(let error): refuse(elsewhere, PoolWords.reply(error))
            case .success(let connection):
                running = connection
                // Nothing that another statement left may count for one with more rights.
                connection.renew { [self] in
                    guard running === connection else { return }
                    if case .failure(let error) = $0 { return cannotBegin(error, connection, elsewhere) }
                    bringSettings(to: connection, of: own, for: statement) { [self] error in
                        guard running === connection else { return }
                        if let error { return cannotBegin(error, connection, elsewhere) }
                        // What is there is the session's: it need not be cleared away.
                        connection.lastUser = number
                        prepare(connection, elsewhere)
                    }
                }
            }
        }
        if !answered { self.ticket = ticket }
    }

    private func runOnLocks(_ statement: LocalStatement) {
        guard let locks = offices.locks else { return }
        let elsewhere = leaveOwn(for: statement)
        if statement.what.facts.contains(.unlocksTables), let own = offices.own, own.hold.contains(.tableLocks) {
            own.connection.query("UNLOCK TABLES") { _ in }
            offices.own?.hold.remove(.tableLocks)
        }
        (pinned, hold) = (locks.connection, locks.hold)
        offices.locks = nil
        (running, isHarmlessToBreak) = (locks.connection, true)
        // They may have changed since the locks were taken.
        bringSettings(to: locks.connection, of: offices.own?.connection, for: statement) { [self] error in
            guard running === locks.connection else { return }
            running = nil
            guard let error else { return runAsSession(elsewhere) }
            refuse(elsewhere, error.lostConnection ? PoolWords.reply(.databaseDown(error)) : error.reply)
        }
    }

    /// About the statement before, where that ran elsewhere.
    private func ask(_ statement: LocalStatement, on connection: MariaDBConnection) { prepare(connection, leaveOwn(for: statement)) }

    /// Gives the statement as it runs elsewhere: its end brings the session back.
    private func leaveOwn(for statement: LocalStatement) -> LocalStatement {
        offices.own = pinned.map { SessionOffices.Place(connection: $0, hold: hold, marks: marks, hasWritten: hasWritten) }
        (pinned, hold, marks, hasWritten) = (nil, [], [], false)
        var elsewhere = LocalStatement(statement.sql, statement.what) { [self] success in
            comeBack()
            statement.done(success)
        }
        elsewhere.form = statement.form
        return elsewhere
    }

    private func comeBack() {
        if let pinned {
            // With `SET GLOBAL autocommit=0` each connection seems to hold something.
            if hold.isDisjoint(with: [.tableLocks, .backupStage, .backupLock]) {
                service.pool.discard(pinned)
            } else {
                offices.locks = SessionOffices.Place(connection: pinned, hold: hold, marks: [], hasWritten: false)
            }
        }
        let own = offices.own
        offices.own = nil
        (pinned, hold, marks, hasWritten) = (own?.connection, own?.hold ?? [], own?.marks ?? [], own?.hasWritten ?? false)
        offices.ranLast = true
    }

    private func cannotBegin(_ error: DatabaseError, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        running = nil
        service.pool.discard(connection)
        refuse(statement, error.lostConnection ? PoolWords.reply(.databaseDown(error)) : error.reply)
    }

    /// The statement's text must be read there as the gate has read it, by the session's settings; and the user variables in it must have their values.
    private func bringSettings(
        to connection: MariaDBConnection, of own: MariaDBConnection?, for statement: LocalStatement,
        done: @escaping (DatabaseError?) -> Void
    ) {
        guard let own else { return done(nil) }
        // In `u@host` about an account the server reads no variable.
        let names = statement.what.office == .server ? statement.what.userVariables.map { [UInt8(ascii: "@")] + SQLText.quoted(name: $0) } : []
        own.query(Self.lexicalSettings + names.flatMap { Array(", ".utf8) + $0 }) { [self] result in
            switch result {
            case .failure(let error): done(error)
            case .success(let found):
                // FLUSH TABLES would wait for the session's own handlers, which nobody closes meanwhile.
                let wait = offices.own?.hold.contains(.handlers) ?? false ? ", lock_wait_timeout=5" : ""
                let values = names.indices.flatMap { Array(", ".utf8) + names[$0] + Array("=\(found.literal($0 + 1))".utf8) }
                connection.query(Array("SET SESSION \(found.first ?? "")\(wait)".utf8) + values) { result in
                    if case .failure(let error) = result { done(error) } else { done(nil) }
                }
            }
        }
    }

    private static let lexicalSettings = Array(
        """
        SELECT CONCAT('sql_mode=''', @@sql_mode, ''', character_set_client=', @@character_set_client, \
        ', collation_connection=', @@collation_connection)
        """.utf8)

    // MARK: The transaction before

    /// As MariaDB does itself where such a statement comes within a transaction.
    private func commit(_ connection: MariaDBConnection, before statement: LocalStatement, then next: @escaping () -> Void) {
        running = connection
        isHarmlessToBreak = false
        // Takes nothing but what the client is told where the commit waits too long.
        let stream = ReplyStream(
            replies, ReplyStream.Kind(), applied: { [service] in service.applied.value }, inTransaction: { false }
        ) { _, _ in }
        self.stream = stream
        if service.commitsWait { watchCommit(connection, statement, stream) }
        connection.execute(
            Self.commit,
            CommitSink { [self] result in
                if case .success(let gtid) = result {
                    service.outcomes.ended(on: connection, gtid)
                    if let gtid { service.committed(gtid) }
                }
                guard running === connection else { return service.leftCommits.ended(connection) }
                stopWatching()
                self.stream = nil
                committed(result, connection, statement, next)
            })
    }

    private func committed(
        _ result: Result<GTID?, DatabaseError>, _ connection: MariaDBConnection, _ statement: LocalStatement, _ next: @escaping () -> Void
    ) {
        switch result {
        case .failure(let error) where error.lostConnection:
            forget(connection)
            refuse(statement, .lostLocally(error, hadState: true))
        case .failure(let error):
            settle(connection)
            refuse(statement, error.reply)
        case .success(let gtid):
            if let gtid { lastGTID = gtid }
            guard let gtid else {
                settle(connection)
                return next()
            }
            whenHeld(Position(gtid)) { [weak self] isHeld in
                guard let self, self.running === connection else { return self?.service.leftCommits.ended(connection) ?? () }
                self.settle(connection)
                if isHeld { next() } else { self.refuse(statement, .noQuorum(Position(gtid), self.service)) }
            }
        }
    }

    // MARK: The end

    /// What the session has besides its own connection goes.
    func closeOffices() {
        for place in [offices.own, offices.locks] { if let place { service.pool.discard(place.connection) } }
        offices = SessionOffices()
        letGoOfMessages()
    }
}

extension ReplyError {
    /// ER_CANT_UPDATE_WITH_READLOCK
    fileprivate static let underReadLock = ReplyError(
        number: 1223, state: "HY000", message: Array("Can't execute the query because you have a conflicting read lock".utf8))
    /// ER_BACKUP_LOCK_IS_ACTIVE
    fileprivate static let underBackup = ReplyError(
        number: 4145, state: "HY000", message: Array("Can't execute the command as you have a BACKUP STAGE active".utf8))
    /// ER_LOCK_OR_ACTIVE_TRANSACTION
    fileprivate static let underTableLocks = ReplyError(
        number: 1192, state: "HY000",
        message: Array("Can't execute the given command because you have active locked tables or an active transaction".utf8))
}
