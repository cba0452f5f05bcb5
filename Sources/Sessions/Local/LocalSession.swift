import ClusterModel
import EventLoop
import LineProtocol
package import MariaDBConnector
import NodeCore
import StatementGate

/// A session's side in this node's own database: which connection it uses, and what it keeps there.
///
/// Without state of its own a session takes any connection for each statement; with state it keeps one until the state is gone.
package final class LocalSession {
    let service: ClientService
    let number: UInt64
    var replies: any ReplySink
    /// Nil: the node's account for clients.
    var account: DatabaseAccount?
    /// Its client takes it for a connection to a database server, and may ask at any time what the last statement left behind.
    package var keepsConnection = false
    /// Its login can't be repeated: without its connection the session is over.
    var isBoundToLogin = false
    /// What the client chose for its connections.
    var options = LoginOptions()
    /// As whom its connections log in, and how.
    var login: DatabaseAccount? { options.isUsual ? account : (account ?? service.clientAccount)?.with(options) }
    var hold: SessionHold = []
    var prepared = PreparedStatements()
    var database: [UInt8]?
    package var pinned: MariaDBConnection?
    /// Connections that the session has besides, for what only the node's own accounts may do.
    var offices = SessionOffices()
    /// The connection that ran the last statement, by the server's number.
    var recent: UInt?
    var hasRun = false
    /// What LAST_INSERT_ID() is to give wherever the session runs something.
    var lastInsertID: UInt64 = 0
    /// Of the session's last commit.
    var lastGTID: GTID?
    package var running: MariaDBConnection?
    private var ranWrite = false
    /// Takes what comes of the statement under way.
    var stream: ReplyStream?
    var commitWatch: TimerID?
    var heldWait: AppliedPosition.Wait?
    /// The statement under way, when broken off, leaves nothing that commits.
    var isHarmlessToBreak = true
    /// The open transaction has changed something.
    var hasWritten = false
    /// Settings of the session that no connection has now.
    var along: SettingsAlong?
    /// It has set what can't be set again: user variables, or more than is remembered.
    var hasUserVariables = false
    /// What connections held that the session lost, until that was noted.
    var lost: SessionHold = []
    /// Why the last statement failed, where that was not the database's word on it.
    var refusal: ReplyError.Code?
    /// Why nothing but ROLLBACK is run: the id of the open transaction could not be stored in it.
    var stuck: ReplyError?
    /// Its transaction may be rolled back by the error before.
    var doubtful: TransactionID?
    var marks: TransactionMarks = []
    var ticket: PoolTicket?
    /// What runs on a shared connection.
    var job: LaneJob?
    var unsent: [LocalStatement] = []
    /// Takes the next request off the client's queue, if it is a read that is welcome.
    var nextRead: ((_ isWelcome: (Classification) -> Bool) -> LocalStatement?)?
    /// The last statement, where that ran on a shared connection: what it left to ask about is gone.
    var lastShared: LocalStatement?
    /// A text session's last statement, if it was a plain read. It can run again if the client asks about it after the connection is gone.
    var lastRead: LocalStatement?
    /// Where the last statement left warnings or an error.
    var withMessages: MariaDBConnection? {
        didSet { service.common.count(retainedConnections: (withMessages == nil ? 0 : 1) - (oldValue == nil ? 0 : 1)) }
    }
    var leftMessages = false
    /// The session asks about the statement before: it shares no connections.
    var asksAfterwards = false
    /// It came by the data folder's socket.
    var isOperator = false
    /// How often the node's role had changed when the session last ran something.
    var roleChanges: Int

    init(_ service: ClientService, number: UInt64, _ replies: any ReplySink) {
        self.service = service
        self.number = number
        self.replies = replies
        roleChanges = service.node.roleChanges
    }

    /// How the session's SQL is to be read.
    var mode: LexicalMode { pinned.map { reading.mode(on: $0, else: usualMode) } ?? along?.mode ?? usualMode }
    private var usualMode: LexicalMode {
        var mode = options.sqlMode.map { LexicalMode(sqlMode: $0) } ?? service.lexicalMode
        if let charset = options.charset { mode.charset = Charsets.reading(charset) }
        return mode
    }
    private var reading = ConnectionReading()

    var inTransaction: Bool { hold.contains(.transaction) }

    /// libmariadb's CR_SERVER_GONE_ERROR: the server had closed the connection before the statement was sent.
    static let neverSent = 2006

    // MARK: One statement

    /// Runs one statement and writes its reply; its `done` hears when the reply is written, and whether it succeeded.
    func run(_ statement: LocalStatement) {
        refusal = nil
        if !statement.what.facts.contains(.readsDiagnostics) { letGoOfMessages() }
        if runsElsewhere(statement) { return }
        if let asked = takeAsked(by: statement) { return prepare(asked, statement) }
        runAsSession(statement)
    }

    func runAsSession(_ statement: LocalStatement) {
        if !statement.what.facts.contains(.readsDiagnostics) {
            lastRead = pinned == nil && !keepsConnection && statement.what.isPlainRead ? statement.detached : nil
        }
        if let pinned { return prepare(pinned, statement) }
        if isBoundToLogin { return refuse(statement, .loginLost) }
        if begins(by: statement) { return }
        if statement.what.facts.contains(.readsDiagnostics) {
            asksAfterwards = true
            if let lastShared { return repeatShared(lastShared, then: statement) }
        }
        if mayShare(statement) { return share(statement) }
        lastShared = nil
        var answered = false
        // Whoever enters a database may come from any other.
        let entered = database ?? (statement.onlyEntersDatabase && along == nil ? [] : nil)
        let ticket = service.pool.acquire(account: login, database: entered, preferred: recent) { [self] result in
            answered = true
            self.ticket = nil
            switch result {
            case .success(let connection): prepare(connection, statement)
            case .failure(let error): refuse(statement, PoolWords.reply(error))
            }
        }
        if !answered { self.ticket = ticket }
    }

    func refuse(_ statement: LocalStatement, _ error: ReplyError) {
        refusal = error.code
        replies.failed(error)
        statement.done(false)
    }

    /// Brings the connection to where the session is, then runs the statement.
    func prepare(_ connection: MariaDBConnection, _ statement: LocalStatement) {
        (running, isHarmlessToBreak) = (connection, true)
        if let along { return setAgain(along, on: connection, statement) { [self] in run(statement) } }
        let facts = statement.what.facts
        let isOthers = pinned == nil && connection.lastUser != number
        if isOthers || pinned == nil && connection.connectionID != recent, facts.contains(.readsDiagnostics), hasRun {
            giveBack(connection)
            return lastRead.map { repeatShared($0, then: statement) } ?? refuse(statement, .diagnosticsGone)
        }
        if facts.contains(.readsDiagnostics) { lastRead = nil }
        guard pinned == nil, mustBeNew(connection, for: facts, isOthers: isOthers) else { return enterDatabase(connection, statement) }
        connection.renew { [weak self] result in
            self?.stepped(result, connection, statement) { self?.enterDatabase(connection, statement) }
        }
    }

    /// What another session left must not be found.
    private func mustBeNew(_ connection: MariaDBConnection, for facts: SessionFacts, isOthers: Bool) -> Bool {
        if isOthers, connection.isTainted || connection.hasMessages || !facts.isDisjoint(with: .findsLeftovers) || service.common.views.mayExist {
            return true
        }
        if isOthers || connection.isMixed, !facts.isDisjoint(with: .findsOldLeftovers) { return true }
        return facts.contains(.readsLastGTID) && connection.lastGTID != lastGTID
    }

    /// The statement must not run in another database, so this is waited for.
    private func enterDatabase(_ connection: MariaDBConnection, _ statement: LocalStatement) {
        guard connection.database != database, let database, !statement.onlyEntersDatabase else { return lookThenExecute(connection, statement) }
        connection.query(SQLText.use(database)) { [weak self] result in
            self?.stepped(result, connection, statement) { self?.lookThenExecute(connection, statement) }
        }
    }

    private func stepped(
        _ result: Result<SmallResult, DatabaseError>, _ connection: MariaDBConnection, _ statement: LocalStatement, next: () -> Void
    ) {
        guard running === connection else { return }
        switch result {
        case .success: next()
        case .failure(let error):
            giveBack(connection)
            // It was dropped: as in MariaDB, the session is in none then.
            if error.number == Self.unknownDatabase { database = nil }
            // The statement itself was not sent.
            refuse(statement, error.lostConnection ? PoolWords.reply(.databaseDown(error)) : error.reply)
        }
    }

    /// ER_BAD_DB_ERROR
    private static let unknownDatabase = 1049

    func execute(_ connection: MariaDBConnection, _ statement: LocalStatement) {
        if isHeldUp(connection, statement) { return }
        let what = statement.what
        guard connection.lastGTID == lastGTID || !what.facts.contains(.readsLastGTID) else {
            // It asks for it, so its next writes stay where it can be read.
            note(what, connection)
            settle(connection)
            return refuse(statement, .lastGTIDElsewhere(lastGTID))
        }
        let waits = mayCommit(what) && service.commitsWait
        var statement = statement
        statement.began(replies)
        if !what.facts.contains(.readsDiagnostics) { bringInsertID(to: connection) }
        let stream = ReplyStream(
            replies, ReplyStream.Kind(what, isExact: keepsConnection),
            applied: { [service] in service.applied.value }, inTransaction: { [unowned connection] in connection.inTransaction }
        ) { [self, statement] stream, end in ended(end, stream, connection, statement) }
        self.stream = stream
        connection.execute(statement.sql, as: statement.form, stream)
        if waits { watchCommit(connection, statement, stream) }
    }

    func ended(_ end: ReplyStream.End, _ stream: ReplyStream, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        guard settleID(end, stream, connection, statement) else { return }
        if let gtid = stream.gtid { service.committed(gtid) }
        guard running === connection else { return service.leftCommits.ended(connection) }
        self.stream = nil
        stopWatching()
        lastGTID = stream.gtid ?? lastGTID
        if case .done = end, refusesCharset(connection, statement, stream) { return }
        let unreported = statement.what.facts.contains(.setsSessionVariable) ? TrackingSettings.untrackedVariables(in: statement.sql) : []
        guard !unreported.isEmpty else { return renewDefaults(end, stream, connection, statement) }
        connection.read(variables: unreported) { [self] in if running === connection { renewDefaults(end, stream, connection, statement) } }
    }

    private func renewDefaults(_ end: ReplyStream.End, _ stream: ReplyStream, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        // SET GLOBAL may be among them, and have been done before another one failed.
        guard statement.what.classes.contains(.serverAdministration) else { return conclude(end, stream, connection, statement) }
        service.ask {
            $0.renewDefaults($1)
        } done: { [weak self] _ in
            if let self, self.running === connection { self.conclude(end, stream, connection, statement) }
        }
    }

    private func conclude(_ end: ReplyStream.End, _ stream: ReplyStream, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        switch end {
        case .failed(let error): failed(error, stream, connection, statement)
        case .done(let summary): complete(summary, stream, connection, statement)
        }
    }

    private func complete(_ summary: ResultSummary, _ stream: ReplyStream, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        guard let gtid = stream.gtid else { return conclude(summary, stream, connection, statement) }
        whenHeld(Position(gtid)) { [weak self] isHeld in
            guard let self, self.running === connection else { return self?.service.leftCommits.ended(connection) ?? () }
            if isHeld { return self.conclude(summary, stream, connection, statement) }
            stream.fail(.noQuorum(Position(gtid), self.service))
            self.note(statement.what, connection)
            self.settle(connection)
            statement.done(false)
        }
    }

    private func conclude(_ summary: ResultSummary, _ stream: ReplyStream, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        stream.close(summary)
        leftMessages = summary.warnings > 0 || mayBeAskedAbout(statement.what)
        if summary.warnings > 0 { connection.hasMessages = true }
        learn(statement, stream, .done(summary))
        if stream.insertID != 0 {
            lastInsertID = stream.insertID
            connection.insertIDOwner = number
            connection.insertID = lastInsertID
        }
        note(statement.what, connection)
        if stream.changedSession { changedBehind(statement.what, connection) }
        if statement.what.facts.contains(.opensForWriting) { closeForWriting(connection) }
        prepared.applied(statement.what)
        if statement.what.facts.contains(.deallocates), prepared.isEmpty { hold.remove(.prepared) }
        settle(connection)
        statement.done(true)
    }

    private func failed(_ error: DatabaseError, _ stream: ReplyStream, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        if error.refusesWrites(isClients: inTransaction || service.role == .master && pinned != nil) {
            return refusedForRole(stream, connection, statement)
        }
        service.common.noteError(error)
        guard error.lostConnection else {
            stream.fail(error.number == DatabaseError.unknownTable ? statement.ofUnknownTable ?? error.reply : error.reply)
            let (held, before) = (hold, database)
            (connection.hasMessages, leftMessages) = (true, true)
            note(statement.what, connection)
            note(error, of: statement.what, connection, held)
            settle(connection)
            // The connection may be where another session was: this one was not brought along first, and now goes nowhere.
            if pinned == nil, statement.onlyEntersDatabase { database = before }
            return statement.done(false)
        }
        let hadState = !hold.isEmpty
        let isRolledBack = hold == .transaction && !statement.what.mayEndInCommit
        forget(connection)
        // A statement that was sent may have done something, by a function it calls, or was ended on purpose.
        if statement.mayRetry, !hadState, !stream.hasWritten, error.number == Self.neverSent || mayRepeat(statement.what) {
            var again = statement
            again.mayRetry = false
            return run(again)
        }
        refusal = .node(.connectionLost)
        // It was its own.
        let isWanted = statement.what.isKill
        stream.fail(isWanted ? error.reply : .lostLocally(error, hadState: hadState, isRolledBack: isRolledBack))
        statement.done(false)
    }

    // MARK: State

    func note(_ what: Classification, _ connection: MariaDBConnection) {
        // An insert that failed, or one within a routine, may leave an id that nobody was told.
        connection.isInsertIDCertain = connection.isInsertIDCertain && what.isPlainRead
        if what.classes.contains(.tableDefinition) { service.common.views.ask() }
        ranWrite = what.isWrite
        if what.mayChangeRights { service.pool.rightsChanged() }
        if what.classes.contains(.drop), what.droppedTables == nil { service.pool.databaseDropped() }
        marks.ran(what)
        let facts = what.facts
        if keepsConnection, facts.contains(.readsConnectionID) { hold.insert(.connectionID) }
        hasUserVariables = hasUserVariables || facts.contains(.setsUserVariable)
        for (fact, held) in SessionFacts.holds where !facts.isDisjoint(with: fact) { hold.insert(held) }
        if what.transaction == .setCharacteristics { hold.insert(.variables) }
        for (fact, held) in SessionFacts.ends where facts.contains(fact) { hold.remove(held) }
        // It may have taken a lock, or anything else that the server does not tell of.
        if facts.contains(.callsFunction) { connection.isTainted = true }
    }

    /// The server says that a read or a write changed the session, so a routine in it did, or SET STATEMENT, which cleans up after itself.
    private func changedBehind(_ what: Classification, _ connection: MariaDBConnection) {
        let all = what.classes
        guard all.isSubset(of: [StatementClasses(.read), StatementClasses(.lockingRead), StatementClasses(.write)]), hold.isSubset(of: .lastValues)
        else { return }
        if what.facts.contains(.setsForStatement) { connection.isTainted = true } else { hold.insert(.assignedVariables) }
    }

    /// Keeps the connection while it holds state, else gives it back.
    func settle(_ connection: MariaDBConnection) {
        defer { leftMessages = false }
        running = nil
        overrule(connection)
        hasRun = true
        connection.lastUser = number
        database = connection.database
        guard connection.isOpen else {
            // What it held is missed by the next statement, which is told so.
            if hold.isEmpty { forget(connection) } else { pinned = connection }
            return
        }
        if connection.inTransaction { hold.insert(.transaction) } else { (_, marks) = (hold.remove(.transaction), []) }
        hasWritten = connection.inTransaction && (hasWritten || ranWrite || connection.transaction?.id != nil)
        if connection.autocommit { hold.remove(.autocommitOff) } else { hold.insert(.autocommitOff) }
        if connection.hasOpenCursors { hold.insert(.cursors) } else { hold.remove(.cursors) }
        if hold.isEmpty {
            pinned = nil
            connection.closeCursors()
            recent = connection.connectionID
            connection.isReserved = keepsConnection || asksAfterwards
            giveBackUnlessAsked(connection)
        } else {
            pinned = connection
        }
    }

    /// Gives back a connection that the statement never reached.
    private func giveBack(_ connection: MariaDBConnection) {
        running = nil
        guard pinned !== connection else { return }
        service.pool.release(connection)
    }

    /// Goes on with rows after the client has read some.
    func resume() {
        running?.resume()
        job?.resume()
    }
}
