package import ClusterModel
import MySQLProtocol
package import StatementGate

/// A slave session's side of the forwarding protocol. It sends one step at a time, and decides what a broken connection means for the
/// statement in flight.
package struct ForwardingMachine {
    package enum Action {
        /// Dial the master, then call `connected` or `connectionLost`.
        case connect
        case send(ForwardingStep)
        /// Ask the master to kill the running statement.
        case sendInterrupt
        case disconnect
        case finish(ExecutionOutcome)
    }

    /// The last part of a reply.
    package enum ReplyEnd {
        case result(ResultEnd)
        case fields([ReplyField])
        case error(ReplyError)
    }

    package enum Disposition { case relay, discard, protocolViolation }

    /// The session's settings that its connection to the master must have too.
    package struct Client {
        let hasAccount: Bool
        let options: LoginOptions
        let isDriver: Bool
        let database: [UInt8]?

        package init(_ session: borrowing SessionState, hasAccount: Bool) {
            (self.hasAccount, options, isDriver, database) = (hasAccount, session.options, session.isDriver, session.local.database)
        }
    }

    private enum Link { case closed, connecting, open }

    /// One request of the session, with the steps that precede it.
    private struct Exchange {
        /// The steps that have not completed. The first one is in flight once the connection is open.
        var steps: [ForwardingStep]
        /// False for a request that does not depend on the session's transaction, such as `.outcome`.
        var isStatement = false
        var isIdempotent = false
        var commitID: TransactionID?
        var isInterrupted = false
        /// The end of the first step's reply, if it has arrived.
        var end: ReplyEnd?
        /// Whether the client has received part of the first step's reply.
        var hasRelayed = false

        var error: ReplyError? { if case .error(let error)? = end { error } else { nil } }
    }

    package private(set) var session = ForwardedState()
    private var link = Link.closed
    private var progress = ReplayProgress()
    private var exchange: Exchange?
    /// The session state that was lost with a connection, until `SessionState` records the loss.
    private var lost: PinReasons = []

    package var isIdle: Bool { exchange == nil }
    /// Whether the master may be running the client's request.
    package var isRequestInFlight: Bool { link == .open && exchange?.steps.first?.isRelayed == true }

    // MARK: Requests

    package mutating func execute(_ execution: Execution, for client: Client) -> [Action] {
        if session.isLossUnreported {
            session.isLossUnreported = false
            return [.finish(.stateLost)]
        }
        let replay = progress.openingSteps(hasAccount: client.hasAccount) + progress.steps(to: client, session, execution.consistency)
        let steps = replay + execution.prelude + [.statement(execution.statement)]
        return begin(Exchange(steps: steps, isStatement: true, isIdempotent: execution.isIdempotent, commitID: execution.commitID))
    }

    package mutating func request(_ step: ForwardingStep, hasAccount: Bool) -> [Action] {
        begin(Exchange(steps: progress.openingSteps(hasAccount: hasAccount) + [step]))
    }

    /// Kills the current request. A request that has not been sent yet is dropped.
    package mutating func interrupted() -> [Action] {
        guard let first = exchange?.steps.first else { return [] }
        if link == .open, first.isRelayed { return [.sendInterrupt] }
        // Once the master has the transaction ID, the statement must follow, or the next one would get that ID.
        if first.belongsToRequest { exchange?.isInterrupted = true } else { exchange?.steps.removeAll(where: \.belongsToRequest) }
        return []
    }

    private mutating func begin(_ new: Exchange) -> [Action] {
        exchange = new
        guard link == .closed else { return sendNext() }
        link = .connecting
        return [.connect]
    }

    private mutating func sendNext() -> [Action] {
        guard let step = exchange?.steps.first else { return finish(.rejected(.interrupted)) }
        exchange?.end = nil
        exchange?.hasRelayed = false
        return step.isRelayed && exchange?.isInterrupted == true ? [.send(step), .sendInterrupt] : [.send(step)]
    }

    private mutating func finish(_ outcome: ExecutionOutcome) -> [Action] {
        exchange = nil
        return [.finish(outcome)]
    }

    // MARK: Replies

    package mutating func connected() -> [Action] {
        link = .open
        return sendNext()
    }

    /// Returns nil if no greeting was sent, which is a protocol violation.
    package mutating func greeted() -> [Action]? {
        guard case .greeting? = exchange?.steps.first else { return nil }
        progress.succeeded(.greeting)
        exchange?.steps.removeFirst()
        return sendNext()
    }

    /// Decides what to do with one part of a reply. `end` is nil if more parts follow.
    package mutating func received(_ end: ReplyEnd?) -> Disposition {
        // This is the fast path for result rows.
        if end == nil, exchange?.hasRelayed == true { return .relay }
        guard let step = exchange?.steps.first else { return .protocolViolation }
        if case .greeting = step { return .protocolViolation }
        if let end { exchange?.end = end }
        // A `notMaster` error is hidden from the client, because the statement will be sent to the next master.
        guard step.isRelayed, exchange?.hasRelayed == true || exchange?.error?.code != .node(.notMaster) else { return .discard }
        exchange?.hasRelayed = true
        return .relay
    }

    /// Completes a step when the master reports the session's state, as it does after every reply. Returns nil if no reply came first.
    package mutating func settled(pins: PinReasons, mode: LexicalMode) -> [Action]? {
        guard let current = exchange, let step = current.steps.first, let end = current.end else { return nil }
        // An error from the master's node may mean that the session's database connection there was lost, although this connection is intact.
        if case .node? = current.error?.code { lost.formUnion(session.exclusivePins.subtracting(pins)) }
        (session.pins, session.mode) = (pins, mode)
        if current.error?.code == .node(.connectionLost), pins.isEmpty {
            progress.databaseStateLost()
            (session.isAutocommitOff, session.prepared, session.hasDiverged) = (false, PreparedStatements(), false)
        }
        exchange?.steps.removeFirst()
        if case .commitID(let id) = step { return commitIDStored(id, error: current.error) }
        if step.isRelayed {
            guard current.hasRelayed else { return abandon(reason: "the node there is no longer master") }
            if case .result(let result) = end, let position = result.position { session.lastWrite = max(session.lastWrite, position) }
            return finish(Self.outcome(end))
        }
        if let error = current.error { return rejected(step, error) }
        if case .outcome = step { return finish(Self.outcome(end)) }
        progress.succeeded(step)
        return sendNext()
    }

    private static func outcome(_ end: ReplyEnd) -> ExecutionOutcome {
        switch end {
        case .result(let result): .succeeded(insertID: result.insertID)
        case .fields(let fields): .succeeded(fields: fields)
        case .error(let error): .failed(error.code)
        }
    }

    /// If the ID could not be stored, the COMMIT goes ahead without it, unless the failure ended the transaction.
    private mutating func commitIDStored(_ id: TransactionID, error: ReplyError?) -> [Action] {
        if error == nil { exchange?.commitID = id }
        guard var error, !session.pins.contains(.transaction) else { return sendNext() }
        if error.code == .node(.connectionLost) { return finish(.stateLost) }
        (lost, error.isRolledBack) = ([], true)
        return finish(.rejected(error))
    }

    /// The master refused a step that precedes the request, which then fails with that error.
    private mutating func rejected(_ step: ForwardingStep, _ error: ReplyError) -> [Action] {
        switch error.code == .node(.notMaster) ? .greeting : step {
        case .greeting, .options, .autocommitOff, .consistency, .transactionID, .statement, .closeCursor:
            return abandon(reason: "the master answered \(error.explanation)")
        case .login:
            closeLink()
            let denied = ReplyError(.auth, "the master does not let this account in (\(error.text)); this was not run")
            return [.disconnect] + finish(.rejected(error.code == .node(.auth) ? denied : error))
        case .outcome, .commitID: return finish(.rejected(error))
        case .database: return finish(.rejected(error.adding("the master's answer to this session's USE; this was not run")))
        case .setting(let sql):
            let text = String(decoding: sql.prefix(80).filter { $0 >= 0x20 }, as: UTF8.self)
            guard error.isPermanent else { return finish(.rejected(error.adding("the master's answer to this session's \(text); this was not run"))) }
            // The refused setting is dropped. Otherwise it would be replayed before every later statement and make each one fail.
            session.settings.remove(at: progress.settingCount)
            let note = "the master's answer to this session's \(text), which does not count there from now on; this was not run"
            return finish(.rejected(error.adding(note)))
        }
    }

    // MARK: Loss of the connection

    /// Handles a connection that broke, could not be opened, or was abandoned.
    package mutating func connectionLost(reason: String) -> [Action] {
        guard let current = exchange, isRequestInFlight else {
            return abandon(reason: exchange?.error.map { "the master answered \($0.explanation)" } ?? reason)
        }
        if current.hasRelayed, let end = current.end {
            // The client has the whole reply, but the state that the request left is unknown, so a transaction counts as lost.
            let mayHaveState = current.isStatement || session.isLossUnreported || session.hasUnreplayableState
            if current.isStatement { session.isAutocommitOff = false }
            lost = abandonState().union(mayHaveState ? .transaction : [])
            session.isLossUnreported = mayHaveState
            return [.disconnect] + finish(Self.outcome(end))
        }
        // A complete reply that was not relayed is a `notMaster` error, so the statement did not run.
        let didNotRun = !current.hasRelayed && (current.end != nil || current.isIdempotent)
        guard current.isStatement, !didNotRun else { return abandon(reason: current.error.map { "the master answered \($0.explanation)" } ?? reason) }
        let wasAutocommitOff = session.isAutocommitOff
        let lostOtherState = !session.exclusivePins.subtracting(wasAutocommitOff ? [.transaction, .autocommitOff] : .transaction).isEmpty
        // With autocommit off, the statement may have begun a transaction.
        session.isAutocommitOff = false
        lost = abandonState()
        guard let id = current.commitID else { return [.disconnect] + finish(.connectionLost) }
        session.isAutocommitOff = wasAutocommitOff
        return [.disconnect] + finish(.commitInDoubt(id, lostOtherState: lostOtherState))
    }

    /// Closes the connection when no statement can have run. Lost state is reported to the current statement, or else to the next one.
    private mutating func abandon(reason: String) -> [Action] {
        let hadState = session.isLossUnreported || session.hasUnreplayableState
        lost = abandonState()
        session.isLossUnreported = hadState && exchange?.isStatement != true
        guard exchange != nil else { return [.disconnect] }
        return [.disconnect] + finish(hadState ? .stateLost : .masterUnreachable(reason))
    }

    private mutating func closeLink() {
        (link, progress) = (.closed, ReplayProgress())
        session.connectionClosed()
    }

    // MARK: Events from the session

    /// Gives up the connection, which the caller closes. Returns the state that the session loses with it.
    mutating func abandonState() -> PinReasons {
        if session.hasUnreplayableState {
            lost.formUnion(session.exclusivePins)
            session.isAutocommitOff = false
        }
        closeLink()
        session.isLossUnreported = false
        return takeLost()
    }

    mutating func takeLost() -> PinReasons {
        defer { lost = [] }
        return lost
    }

    /// Drops the connection and the recorded settings. The last write position is kept, so that the session's reads still see its writes.
    mutating func forgetSettings() {
        closeLink()
        (session.settings, session.isAutocommitOff, session.isLossUnreported) = ([], false, false)
    }

    /// Called when the outcome of a lost COMMIT is known. If other state was lost too, the next statement reports that.
    mutating func commitResolved(lostOtherState: Bool) { (lost, session.isLossUnreported) = ([], lostOtherState) }

    mutating func autocommitChanged(isOff: Bool) { session.isAutocommitOff = isOff }

    /// Records a SET that succeeded locally, for replay. `newMode` is the new lexical mode, or nil if the SET did not change it.
    mutating func settingMade(_ sql: [UInt8], newMode: LexicalMode?) {
        session.settings.append(sql)
        if let newMode, session.mode != nil { session.mode = newMode }
    }

    mutating func statementSucceeded(_ statement: Statement) {
        let kind = statement.kind
        session.prepared.applied(kind)
        session.hasWritten = session.pins.contains(.transaction) && (session.hasWritten || kind.mayChangeData)
        if case .setAutocommit? = kind.transaction {
            session.isAutocommitOff = session.pins.contains(.autocommitOff) && statement.setsOnlyAutocommit
            progress.isAutocommitOff = session.isAutocommitOff
            if statement.setsOnlyAutocommit { return }
        }
        let changesDatabase = kind.statementClass == .session && kind.facts.isEmpty
        if changesDatabase || !kind.facts.isDisjoint(with: [.setsSessionVariable, .setsUserVariable]) { session.hasDiverged = true }
    }
}
