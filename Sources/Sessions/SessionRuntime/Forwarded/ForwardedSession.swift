import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
import StatementGate
import TextProtocol

/// A slave session's side on the master: one connection, over which what the session may not do here is forwarded, and the replies back.
final class ForwardedSession: ForwardedConnectionOwner {
    private static let connectTimeoutMs = 3000
    /// Set again on a new connection, at most so many; a session that sets more stays on the connection it has.
    private static let settingsMax = 256

    private let service: ClientService
    private let replies: any ReplySink
    private var dialer: Dialer?
    private var connectedTo: NodeAddress?
    private(set) var connection: ForwardedConnection?
    private var steps: [ForwardedStep] = []
    private var progress = ForwardedProgress()
    /// What came last of the reply to the step at hand; nil: nothing, or it goes on.
    private var end: ForwardedEnd?
    /// Why the step at hand failed.
    private var failure: ReplyError?
    /// The client has some of its own reply.
    private var hasPassed = false
    private var row = ForwardedRow()
    private var columns: [ColumnDefinition] = []
    private var columnCount = 0
    /// The rows of the reply at hand are text.
    private var isText = true
    private var done: ((ForwardedOutcome) -> Void)?
    private(set) var settings: [[UInt8]] = []

    /// What the session holds on the master, as it told after its last reply.
    private(set) var hold: SessionHold = []
    /// How the master reads the session's SQL, as it told after its last reply.
    private(set) var mode: LexicalMode?
    /// What was lost with a connection, or by the master itself, until that was noted.
    private var gone: SessionHold = []
    /// State was lost with the connection, and the client has not been told.
    private var lostState = false
    /// The session's last write there.
    private(set) var lastWrite = Position.start

    init(_ service: ClientService, _ replies: any ReplySink) {
        self.service = service
        self.replies = replies
    }

    /// What the session has prepared there.
    private(set) var prepared = PreparedStatements()
    /// The session set a variable or chose a database there that is not so here.
    private var differs = false
    /// The transaction that is open there may have changed something.
    private(set) var hasWrittenOpenly = false
    /// Of the transaction whose COMMIT is at hand.
    private var commitID: TransactionID?
    private var isRepeatable = false
    /// The session has switched autocommit off, by itself and not among other settings.
    var isAutocommitOff = false

    /// Whether reads, too, must go to the master: it has of the session what is not here. Last values count only for what asks for them.
    var holdsState: Bool { lostState || isAutocommitOff || !held.isEmpty }

    /// What is there and nowhere else.
    private var held: SessionHold { hold.subtracting([.variables, .lastValues]).union(differs ? .variables : []) }

    /// What can't be set again, so that it is lost with the connection. Between two transactions autocommit can be switched off again.
    private var bound: SessionHold { isAutocommitOff && held == .autocommitOff ? [] : held }

    /// What the session lost since this was asked for last.
    func takeGone() -> SessionHold {
        defer { gone = [] }
        return gone
    }

    /// The transaction is accounted for; the next statement is told of the rest.
    func misses(_ hadMore: Bool) { (gone, lostState) = ([], hadMore) }

    /// Closes the connection; gives what the session loses by that.
    func dropState() -> SessionHold {
        if !bound.isEmpty {
            gone.formUnion(held)
            isAutocommitOff = false
        }
        drop()
        return takeGone()
    }

    /// A statement was forwarded and succeeded.
    func ran(_ sql: [UInt8], _ what: Classification) {
        prepared.applied(what)
        hasWrittenOpenly = hold.contains(.transaction) && (hasWrittenOpenly || what.mayChangeData)
        if case .setAutocommit? = what.transaction {
            let isAlone = what.setsAutocommitAlone(in: sql)
            isAutocommitOff = hold.contains(.autocommitOff) && isAlone
            progress.isAutocommitOff = isAutocommitOff
            if isAlone { return }
        }
        let chooses = what.statementClass == .session && what.facts.isEmpty
        if chooses || !what.facts.isDisjoint(with: [.setsSessionVariable, .setsUserVariable]) { differs = true }
    }

    var canRemember: Bool { settings.count < Self.settingsMax }

    /// Remembers a `SET` that succeeded here, for the session's side on the master; `reading`: how texts are read with it, where it changed that.
    func remember(setting: [UInt8], reading: LexicalMode?) {
        settings.append(setting)
        if let reading { mode = mode.map { _ in reading } }
    }

    // MARK: Passing on

    func run(
        _ statement: ForwardedStatement, of session: LocalSession,
        done: @escaping (ForwardedOutcome) -> Void
    ) {
        self.done = done
        if lostState {
            lostState = false
            return finish(.stateLost)
        }
        var goal = ForwardedGoal(
            login: service.forwarded(session.account), options: session.options, isExact: session.keepsConnection, database: session.database,
            settings: settings,
            consistency: statement.consistency)
        goal.isAutocommitOff = isAutocommitOff
        (isText, isRepeatable) = (statement.form.isText, statement.isRepeatable)
        if case .present(let id) = statement.commit { commitID = id } else { commitID = nil }
        steps = progress.steps(to: goal, by: service.node.id) + statement.steps
        if connection == nil { connect() } else { next() }
    }

    /// What is under way there is broken off, and answered so; what waits for the connection to follow the session is never sent.
    func endStatement() {
        guard let first = steps.first?.purpose else { return }
        guard first.isOfStatement else { return steps.removeAll(where: \.purpose.isOfStatement) }
        let interruption = ForwardedStep.sql(ClientRequest.packedInterruption, for: .statement).request
        // The master has its id, which must not pass to the next statement.
        if first == .statement { connection?.write(interruption) } else { steps[steps.count - 1].request += interruption }
    }

    /// Asks the master what has nothing to do with what the session holds there.
    func ask(_ step: ForwardedStep, account: DatabaseAccount?, done: @escaping (ForwardedOutcome) -> Void) {
        self.done = done
        let made = Array(settings.prefix(progress.settings))
        let goal = ForwardedGoal(
            login: service.forwarded(account), options: progress.options, isExact: progress.isExact, database: nil, settings: made,
            consistency: progress.consistency)
        steps = progress.steps(to: goal, by: service.node.id) + [step]
        if connection == nil { connect() } else { next() }
    }

    private func connect() {
        guard let master = service.node.masterAddress else { return finish(.unreachable(service.node.noMasterWords)) }
        connectedTo = master
        dialer = Dialer(service.loop, for: self, host: master.host, port: master.port, timeoutMs: Self.connectTimeoutMs) { this, result in
            this.dialer = nil
            do {
                this.connection = try ForwardedConnection(this.service.loop, try result.get(), this.service.common.encryption, to: "\(master)", this)
                this.next()
            } catch {
                this.drop()
                this.finish(.unreachable("\(master): \(error)"))
            }
        }
    }

    private func next() {
        guard let connection else { return }
        guard let step = steps.first else { return finish(.refused(.interrupted)) }
        (end, failure, hasPassed, row) = (nil, nil, false, ForwardedRow())
        connection.write(step.request)
    }

    // MARK: Replies

    func greeted(_ line: [UInt8]) {
        guard let step = steps.first, step.purpose == .greeting else { return distrust() }
        if let error = ForwardedStep.error(in: line) { return refused(step, error) }
        guard line.starts(with: "OK".utf8) else { return lose("what answers at \(service.masterWords) is no node") }
        guard ForwardedProgress.isMember(line, of: service.node.configuration) else {
            let address = connectedTo?.description ?? "-"
            drop()
            return finish(.unreachable("what answers at \(address) is the master of another cluster"))
        }
        progress.succeeded(.greeting)
        steps.removeFirst()
        next()
    }

    func came(_ part: ForwardedReply) {
        guard let step = steps.first, step.purpose != .greeting else {
            // The master turns a session out that asked nothing for long.
            if steps.isEmpty, case .failed(let error) = part { return lose("the master ended it: \(error.words)") }
            return distrust()
        }
        switch part {
        case .settled(let hold, let lexicalBits): return settled(step, hold, lexicalBits)
        case .ended(let end):
            if !end.more { self.end = ForwardedEnd(position: end.position, insertID: end.insertID) }
        case .failed(let error):
            failure = error
            end = ForwardedEnd(error: error.code)
            // The client need not know that this was no master any more.
            if step.purpose == .statement, !hasPassed, error.code == .node(.notMaster) { return }
        case .done(let fields): end = ForwardedEnd(fields: fields)
        case .column, .row, .rowPiece, .prepared, .wantsFile, .progress: break
        }
        guard step.purpose == .statement else { return }
        hasPassed = true
        guard pass(part) else { return distrust() }
        if replies.isFull { connection?.pauseReading() }
    }

    /// Gives it to the client; false where it makes no sense here.
    private func pass(_ part: ForwardedReply) -> Bool {
        switch part {
        case .column(let column, let isLast):
            columns.append(column)
            guard isLast else { break }
            let all = columns
            (columns, columnCount) = ([], all.count)
            replies.columns(all)
        case .row(let payload):
            guard !isText || RowFields.isWhole(payload, count: columnCount) else { return false }
            replies.row(ResultRow(payload: payload))
        case .rowPiece(let piece):
            // The client may go while it is written to, and this connection with it.
            var row = row
            row.take(piece, into: replies)
            if connection != nil { self.row = row }
        case .prepared(let statement): replies.prepared(statement)
        case .wantsFile(let name): replies.wantsFile(name)
        case .progress(let report): replies.progress(report)
        case .ended(let end): replies.ended(end)
        case .failed(let error): replies.failed(error)
        case .done(let fields): replies.done(fields)
        case .settled: break
        }
        return true
    }

    /// The reply to the step at hand is through, and what the session holds there now is known.
    private func settled(_ step: ForwardedStep, _ hold: SessionHold, _ lexicalBits: UInt8) {
        guard let end else { return distrust() }
        // The master's node lives, but not the database connection that the session kept there.
        if case .node? = end.error { gone.formUnion(held.subtracting(hold)) }
        self.hold = hold
        mode = LexicalMode(bits: lexicalBits)
        if end.error == .node(.connectionLost), hold.isEmpty { forgetState() }
        steps.removeFirst()
        if case .mark(let id) = step.purpose { return marked(id) }
        guard step.purpose == .statement else {
            if let failure { return refused(step, failure) }
            if step.purpose == .question { return finish(.replied(end)) }
            progress.succeeded(step.purpose)
            return next()
        }
        guard hasPassed else {
            let hadState = lostState || !bound.isEmpty
            gone = dropState()
            return finish(hadState ? .stateLost : .unreachable("the node there is no longer master"))
        }
        if let position = end.position, lastWrite < position { lastWrite = position }
        finish(.replied(end))
    }

    /// Where the id can't be stored the transaction is committed without, unless that has ended it.
    private func marked(_ id: TransactionID) {
        if failure == nil { commitID = id }
        guard var error = failure, !hold.contains(.transaction) else { return next() }
        steps = []
        if error.code == .node(.connectionLost) { return finish(.stateLost) }
        (gone, error.isRolledBack) = ([], true)
        finish(.refused(error))
    }

    /// The master does not follow the session: told as the statement's own failure.
    private func refused(_ step: ForwardedStep, _ error: ReplyError) {
        steps = []
        // Who is no master any more says so to whatever is asked: nothing is wrong with that.
        switch error.code == .node(.notMaster) ? .greeting : step.purpose {
        case .greeting, .options, .autocommit, .consistency, .id, .statement:
            drop()
            finish(.unreachable("the master answered \(error.words)"))
        case .login:
            drop()
            let isAuth = error.code == .node(.auth)
            finish(.refused(isAuth ? ReplyError(.auth, "the master does not let this account in (\(error.text)); this was not run") : error))
        case .question, .mark: finish(.refused(error))
        case .database: finish(.refused(error.adding("the master's answer to this session's USE; this was not run")))
        case .setting: finish(.refused(forgetSetting(error)))
        }
    }

    /// Tried again with every statement, a setting that the master never takes would let none through.
    private func forgetSetting(_ error: ReplyError) -> ReplyError {
        let text = String(decoding: settings[progress.settings].prefix(80).filter { $0 >= 0x20 }, as: UTF8.self)
        guard error.isOfRequest else { return error.adding("the master's answer to this session's \(text); this was not run") }
        settings.remove(at: progress.settings)
        return error.adding("the master's answer to this session's \(text), which does not count there from now on; this was not run")
    }

    /// The client was told that its state on the master is gone; what it set here is set there again.
    private func forgetState() {
        progress.lostState()
        isAutocommitOff = false
        prepared = PreparedStatements()
        differs = false
    }

    // MARK: Ends

    func lost(isNonsense: Bool) { if isNonsense { distrust() } else { lose() } }

    /// The master is another one: what the session has at the old one is of no use.
    func masterChanged() {
        guard connection != nil || dialer != nil, connectedTo != service.node.masterAddress else { return }
        guard done != nil, steps.first?.purpose == .statement, let asked = connection else { return lose("the master is another node now") }
        // The old one may still tell what became of the statement.
        service.loop.after(milliseconds: service.settings.failover.electionTimeoutMs) { [weak self] in
            guard let self, self.connection === asked, self.connectedTo != self.service.node.masterAddress else { return }
            self.lose("the master is another node now")
        }
    }

    /// The client has read some: more may come.
    func resume() { connection?.resumeReading() }

    /// What the session holds there can't be known, so nothing more is asked over this connection.
    private func distrust() {
        let why = "what answers at \(service.masterWords) does not tell what the session holds, as a node of this version does"
        service.log.warning("a session's connection to the master was dropped", ["why": why])
        lose(why)
    }

    private func lose(_ reason: String = "the connection to it ended") {
        let sent = steps.first?.purpose == .statement
        let (reply, isNotRun) = (sent && hasPassed ? end : nil, sent && !hasPassed && (end != nil || isRepeatable))
        let hadAutocommitOff = isAutocommitOff
        // What was sent may have begun a transaction.
        if sent, !isNotRun { isAutocommitOff = false }
        let hadState = lostState || !bound.isEmpty
        let hadMore = !held.subtracting(hadAutocommitOff ? [.transaction, .autocommitOff] : .transaction).isEmpty
        let why = failure.map { "the master answered \($0.words)" } ?? reason
        gone = dropState()
        if let reply {
            gone.insert(.transaction)
            // Only what the session holds there since is not known.
            lostState = true
            finish(.replied(reply))
        } else if done == nil {
            lostState = hadState
        } else if sent, !isNotRun, let commitID {
            isAutocommitOff = hadAutocommitOff
            finish(.commitLost(commitID, hadMore: hadMore))
        } else {
            finish(sent && !isNotRun ? .lost : hadState ? .stateLost : .unreachable(why))
        }
    }

    /// Closes the connection; the session's state there is gone with it.
    func drop() {
        dialer?.cancel()
        dialer = nil
        connection?.close()
        connection = nil
        (steps, progress, end, failure) = ([], ForwardedProgress(), nil, nil)
        (row, columns) = (ForwardedRow(), [])
        (hold, prepared, differs, hasWrittenOpenly, mode, lostState) = ([], PreparedStatements(), false, false, nil, false)
    }

    /// Drops the connection and the settings: the session is as new.
    func reset() {
        forget()
        gone = []
        lastWrite = .start
    }

    /// As `reset`, but its reads still see its writes.
    func forget() {
        drop()
        (settings, isAutocommitOff) = ([], false)
    }

    private func finish(_ outcome: ForwardedOutcome) {
        let done = self.done
        self.done = nil
        done?(outcome)
    }
}
