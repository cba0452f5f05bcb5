import ClusterModel
import Consensus
import ConsistencyCheck
import Digests
package import EventLoop
import Glibc
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeCore
import NodeStorage
package import StatementGate
package import TextProtocol

/// One client's session, whatever protocol it speaks: takes its requests and has them answered, in order.
package final class ClientSession: TurnEndWork {
    let service: ClientService
    let number: UInt64
    /// Nil once it is gone.
    private(set) var client: (any FrontEnd)?
    /// Where the client is, as found when it came: a broken connection has no address.
    let host: PeerHost, remoteAddress: String?
    let connectedMs = EventLoop.nowMs()
    let replies: MeasuredReplies
    package let local: LocalSession
    /// Made when something is forwarded for the first time.
    var forwarded: ForwardedSession?
    /// The last statement ran on the master: what it left to ask about is there.
    var lastWasForwarded = false
    /// Another node passes its client's session on through this one, and is told what it holds here.
    private var toSlave: ForwardedReplies?
    var tellsHold: Bool { toSlave != nil }
    /// The slave that passes it on, where that said so.
    var slave: NodeID?
    /// How long the statement at hand may wait for a master, by the loop's clock.
    var waitsUntilMs = 0
    /// The number of the last request that was killed: where that has not run yet, it never does.
    private var killedRequest: UInt64?
    var queue = RequestQueue()
    /// What it holds of requests, as counted among all clients'.
    var countedBytes = 0
    private var isBusy = false
    /// The statement at hand may write, here.
    private var runsWrite = false
    /// What it does here would be broken off by a change of master.
    var isOpen: Bool { runsWrite || local.inLiveTransaction }
    /// Requests that run together with the one at hand.
    private var together = 0
    private var inputIsOver = false
    /// How often the client sent something after it had all answers to what it sent before.
    private(set) var turn: UInt64 = 0
    var lost: LostState?
    private(set) var isReadingPaused = false
    /// A login is under way: what comes behind it is read by what comes of it.
    private var awaitsLogin = false
    var isAuthenticated = false { didSet { if oldValue { unprovenSinceMs = EventLoop.nowMs() } } }
    /// When it connected, or gave its last login up.
    private(set) var unprovenSinceMs = EventLoop.nowMs()
    /// Whose session it is still, should its client fail to log in as another one.
    var former: DatabaseAccount?
    package var standing = ClientStanding.client { didSet { local.isOperator = isOperator } }
    /// It tried a wrong password.
    var hasGuessed = false
    var appliedWait: AppliedPosition.Wait?
    var consistency = ReadConsistency.session
    var confirmation: ReadConfirmation?
    var maxStalenessMs: Int?
    /// Its driver has asked for several statements in one request.
    package var takesSeveral = true
    var initialAutocommit = InitialAutocommit()
    /// How the statement at hand is to be run.
    var form = StatementForm.text
    /// Of the next statement's transaction, and of the one at hand.
    var nextID, id: TransactionID?
    /// Of a transaction of several statements that has ids: the one that is to get it, and the one that has it on the master.
    var awaited, carried: TransactionID?
    /// The statement at hand may drop temporary tables alone: what is said of others.
    var ownTablesOnly: ReplyError?
    /// It reads the binlog, and asks nothing more.
    var isReplica = false
    /// What it has the node do for it.
    var isVerifying = false
    var isLoggingIn = false
    private(set) var lastActiveMs = EventLoop.nowMs()

    init(_ service: ClientService, number: UInt64, _ client: any FrontEnd, _ replies: any ReplySink) {
        (self.service, self.number, self.client, self.replies) = (service, number, client, MeasuredReplies(replies))
        (host, remoteAddress) = (client.host, client.remoteAddress)
        local = LocalSession(service, number: number, self.replies)
        local.nextRead = { [unowned self] in nextRead($0) }
    }

    package var isLoggedIn: Bool { isAuthenticated }
    /// What the database holds of the password that the client showed; nil where that is not known.
    package var provenHash: [UInt8]? { local.account?.passwordHash.map(Digests.sha1) ?? local.pinned?.provenHash }
    /// The database that it is in here.
    package var database: [UInt8]? { local.database }
    /// How its texts are read.
    package var lexicalMode: LexicalMode { modes.0 }

    // MARK: The client

    /// Its connection is there.
    var isConnected: Bool { client != nil }

    /// Something came from it; `isInStep`: it had all replies by then, and had sent nothing of another request.
    package func received(isInStep: Bool) {
        lastActiveMs = EventLoop.nowMs()
        if isIdle, isInStep { turn += 1 }
        gather()
        proceed()
    }

    /// It will send no more.
    package func inputEnded() {
        gather()
        inputIsOver = true
        proceed()
    }

    /// It has read what it had been given, or enough of it.
    package func drained() {
        local.resume()
        forwarded?.resume()
        proceed()
    }

    /// Its connection is closed.
    package func ended() {
        let isServed = isConnected
        leave()
        if isServed { service.ended(self) }
    }

    /// It is no client any more: what it did as one is over.
    func leave() {
        client = nil
        measure(isAnswered: false)
        local.abandon()
        forwarded?.reset()
        service.applied.cancel(appliedWait)
        let number = number
        if isReplica { service.common.replicas.leave(number) }
        if isVerifying { service.tell { $0.cancelVerify(for: number) } }
        if isLoggingIn { service.tell { $0.logins.leave(number) } }
        dropRequests()
    }

    /// Replies go to that node in the form of nodes.
    package func tellSlave(over channel: Channel) {
        let new = ForwardedReplies(channel)
        (toSlave, replies.client) = (new, new)
    }

    private static let lineBytesMaxBeforeLogin = 4096

    /// Takes requests off the client, as many as may wait; with more at hand it is not read any further.
    private func gather() {
        let limits = service.settings.limits
        // Who has not said who it is need not say much.
        let bytesMax = !isAllowed ? min(limits.lineBytes, Self.lineBytesMaxBeforeLogin) : tellsHold ? service.forwardedBytesMax : limits.lineBytes
        var isDry = false
        while !awaitsLogin, !queue.isFull(requestsMax: limits.pipelinedRequests) {
            guard let request = client?.nextRequest(bytesMax: bytesMax) else {
                isDry = true
                break
            }
            queue.append(fits(request) ? request : refusedForMemory())
            if request.isLogin { awaitsLogin = true }
        }
        countRequests()
        if isDry, countedBytes > 0, service.common.requestBytes > service.requestMemoryBytes, client?.dropUnfinished() ?? false {
            queue.append(refusedForMemory())
            countRequests()
        }
        let isFull = awaitsLogin || queue.isFull(requestsMax: limits.pipelinedRequests)
        if isFull != isReadingPaused {
            isReadingPaused = isFull
            if isFull { client?.pauseReading() } else { client?.resumeReading() }
        }
    }

    /// Begins the next request when the one before is answered and the client reads its replies.
    private func proceed() {
        while !isBusy, isConnected, !replies.isOver, !replies.isFull {
            if queue.isEmpty { gather() }
            if queue.isEmpty, inputIsOver, let last = client?.lastRequest() { queue.append(last) }
            guard let request = queue.beginNext() else { break }
            isBusy = true
            perform(request)
        }
        guard !isBusy, queue.isEmpty, inputIsOver || service.isStopping else { return }
        client?.closeWhenSent()
    }

    /// The request at hand is answered.
    package func finishRequest() {
        measure(isAnswered: true)
        replies.endpoints = nil
        toSlave?.settled(isStuck ? local.hold.union(.transaction) : local.hold, lexicalBits: local.mode.bits)
        guard together == 0 else { return together -= 1 }
        isBusy = false
        queue.settled()
        if countedBytes > 0 { countRequests() }
        if queue.isEmpty { awaitsLogin = false }
        runsWrite = false
        lastActiveMs = EventLoop.nowMs()
        // Not from within the answer of the one before: many cheap requests would nest.
        service.loop.atTurnEnd(self)
    }

    package func turnEnded() { proceed() }

    /// Takes the next request, where it is a read that may run together with the one at hand: it goes where that one went.
    private func nextRead(_ isWelcome: (Classification) -> Bool) -> LocalStatement? {
        guard mayJoinNext, let sql = queue.nextStatement, !service.isStopping, case (let mode, nil) = modes else { return nil }
        let read = read(sql, mode)
        guard refusal(of: read) == nil, let what = try? read.get(), isWelcome(what) else { return nil }
        _ = queue.beginNext()
        together += 1
        var measured = MeasuredStatement(sql)
        measured.isRead(as: what, in: mode)
        replies.following.append(measured)
        return LocalStatement(sql, what) { [self] _ in finishRequest() }
    }

    var isIdle: Bool { !isBusy && queue.isEmpty }

    // MARK: Ending

    /// The node stops: what runs may finish, what waits is refused.
    func drain() {
        if isIdle { client?.closeWhenSent() }
    }

    // MARK: Requests

    private func perform(_ request: ClientRequest) {
        switch request {
        case .statement(let sql, let form): perform(sql, form)
        case .command(let command): perform(command)
        case .begin(let options, let isExact):
            (local.options, local.keepsConnection) = (options, isExact)
            beginWithServerAutocommit()
            answer([])
        case .closeCursor(let statement): closeCursor(statement)
        case .filePart, .interruption: answer(ReplyError(.badRequest, "this belongs to a statement under way"))
        case .logIn(let login): logIn(login)
        case .mark(let id): mark(id)
        case .logInAgain:
            former = isAuthenticated && !local.isBoundToLogin ? local.account : nil
            forget()
            client?.logInAgain()
        case .malformed(let error): answer(error)
        case .fatal(let error):
            answer(error)
            client?.closeWhenSent()
        }
    }

    package func answer(_ error: ReplyError) {
        var error = error
        if error.code == .node(.connectionLost), lost?.wasTransactionAlone ?? false { error.isRolledBack = true }
        replies.failed(error)
        finishRequest()
    }

    package func answer(_ fields: [ReplyField]) {
        replies.done(fields)
        finishRequest()
    }

    func answerTable(_ columns: [String], _ rows: [[String?]]) {
        replies.table(columns, rows)
        finishRequest()
    }

    // MARK: Statements

    private func perform(_ sql: [UInt8], _ form: StatementForm) {
        guard isAllowed else { return answer(authRequired) }
        self.form = form
        if case .fetch(let cursor) = form { return fetch(cursor) }
        if case .fieldList = form {
            if let refusal = service.node.dataRefusal { return answer(refusal) }
            return livesOnMaster ? forward(sql, .effectless) : readHere(sql, .effectless)
        }
        if !form.isPreparation { (id, nextID, replies.statement) = (nextID, nil, MeasuredStatement(sql)) }
        waitsUntilMs = EventLoop.nowMs() + service.settings.failover.clientWaitMs
        attempt(sql, isFirst: true)
    }

    /// Tries again in a moment what was not run for want of a master; false when that was tried for long enough.
    func attemptAgain(_ sql: [UInt8], isRefusedHere: Bool = false) -> Bool {
        guard EventLoop.nowMs() < waitsUntilMs, !service.isStopping, service.node.wasReady, !tellsHold || service.node.holdsWrites || isRefusedHere
        else { return false }
        service.loop.after(milliseconds: Self.attemptMs) { [weak self] in
            guard let self, self.isConnected else { return }
            self.attempt(sql)
        }
        return true
    }

    private static let attemptMs = 20

    /// A slave forwards one statement at a time, and its kill may be read before that was begun.
    func noteKill() { killedRequest = tellsHold ? queue.received : queue.begun }

    /// What begins or ends a transaction only ceases to wait: what follows it goes by its fate.
    func isKilled(_ what: Classification) -> Bool { killedRequest == queue.begun && what.transaction == nil }

    func attempt(_ sql: [UInt8], isFirst: Bool = false) {
        guard isAllowed else { return answer(authRequired) }
        if let refusal = service.node.dataRefusal { return answer(refusal) }
        if service.isStopping { return answer(ReplyError(.shuttingDown, "this node is stopping; connect to another one")) }
        let (mode, other) = modes
        let first = read(sql, mode)
        if case .success(let what) = first, let changed = what.tellingOfAll(sql) ?? service.node.endpoints.substituted(in: sql, what) {
            return attempt(changed, isFirst: isFirst)
        }
        if isFirst, replies.statement?.shape == 0, case .success(let what) = first { replies.statement?.isRead(as: what, in: mode) }
        if killedRequest == queue.begun { waitsUntilMs = 0 }
        if isFirst, let lost {
            switch lost.fate(of: try? first.get(), inTurn: turn) {
            case .refuse(let error): return answer(local.stuck ?? awaited.map { .idGone($0) } ?? error)
            case .run: self.lost = nil
            case .switchAutocommitOff:
                (self.lost, local.stuck, awaited) = (nil, nil, nil)
                return attempt(LostState.autocommitOff, isFirst: true)
            }
        }
        if losesState(under: (try? first.get()) ?? Classification()) { return answer(Self.stateOfRoleLost) }
        if tellsHold, local.keepsConnection, local.hasLostSettingsAlone { return answer(Self.settingsWanted) }
        if dropsOwnTables(sql, first) { return }
        if let error = refusal(of: first) {
            // Nobody is master now: this node may be in a moment, and else knows whom to name.
            if service.role == .slave, service.node.masterAddress == nil, refusal(of: first, as: .master) == nil, attemptAgain(sql) { return }
            return refuse(sql, error)
        }
        var what = try? first.get()
        // Where it may run under either of two modes, the stricter reading counts.
        if let other {
            let second = read(sql, other)
            if let error = refusal(of: second) { return answer(error) }
            if let second = try? second.get(), second.isWrite { what = second }
        }
        guard let what else { return }
        if what.facts.contains(.readsLastGTID), tellsLastGTID(sql) { return }
        if tellsEncryption(sql) { return }
        if isFirst, let error = obstacle(what) { return answer(error) }
        // Not before: the rest of a transaction must not run without the id that this one had.
        if isKilled(what) { return answer(.interrupted) }
        if initialAutocommit.switchesOff(before: sql, what, form) { switchAutocommitOff() }
        if what.facts.contains(.listsVariables) {
            replies.endpoints = EndpointFilter(service.node.endpoints, database: service.database?.target?.endpoint, isBinary: !form.isText)
        }
        if let target = what.killTarget {
            // What else than a number it names the session may know alone. It is soft there, too.
            return target.isEmpty ? runHere(Array("KILL SOFT ".utf8) + sql[target.lowerBound...], what) : kill(sql[target])
        }
        switch service.role {
        case .master:
            if let forwarded, forwarded.holdsState {
                noteLoss(forwarded.dropState(), under: what, nil, isNotRun: true)
                return answer(Self.stateLost)
            }
            if service.node.holdsWrites, !local.inTransaction, what.isWrite || what.transaction != nil {
                if !attemptAgain(sql) { refuse(what, ReplyError(.notReady, "the master is being changed; try again shortly")) }
                return
            }
            if let error = service.node.writeRefusal,
                what.isWrite || (what.transaction?.commits == true || what.facts.contains(.implicitlyCommits)) && local.hasWritten
            {
                return answer(error)
            }
            if form.isText, what.statementCount == 1, let position = PositionWait(sql) { return wait(position, what) }
            runsWrite = what.isWrite || what.transaction != nil
            if consistency == .linearizable, what.mayShowData || local.hold.contains(.handlers) { readHere(sql, what) } else { runHere(sql, what) }
        case .slave:
            if tellsHold {
                // The transaction that this was to begin begins elsewhere.
                awaited = nil
                return answer(ReplyError(.notMaster, "this node is no longer master; this was not run"))
            }
            route(sql, what)
        }
    }

    static let stateLost = ReplyError(
        .connectionLost, "the connection to the master broke and the session's transaction and settings there are gone; this was not run, begin again"
    )

    /// The master is another one from now on.
    func masterChanged() { forwarded?.masterChanged() }
}
