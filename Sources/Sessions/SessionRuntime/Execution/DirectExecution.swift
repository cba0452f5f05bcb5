import Authentication
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeCore
import NodeLogging
import SchemaCatalog
import SessionMachine
import StatementGate

/// Runs plain statements by a `StandingDecision`, on the connection that the session holds.
///
/// It concludes only a success that changes nothing but the transaction. For any other reply, and for any event that
/// needs to know about the running statement, `handOver` builds the state that the general path would have by then. The
/// object then only relays the reply.
final class DirectExecution: ResultSink {
    /// These are classes, because the compiler copies an optional struct to test it.
    private final class Run {
        let statement: Statement
        let number: UInt64
        let options: RunOptions
        let connection: MariaDBConnection
        let probe: InsertIDProbe?
        let variablesBefore: [String: String]
        let sqlModeBefore: String?
        let changeCountBefore: UInt

        init(
            _ statement: Statement,
            number: UInt64,
            _ options: RunOptions,
            on connection: MariaDBConnection,
            probe: InsertIDProbe?
        ) {
            self.statement = statement
            self.number = number
            self.options = options
            self.connection = connection
            self.probe = probe
            variablesBefore = connection.session.variables
            sqlModeBefore = connection.session.sqlMode
            changeCountBefore = connection.session.changeCount
        }
    }

    private final class GeneralPath {
        let statement: LocalStatement
        let lease: ConnectionLease
        let stream: ReplyStream

        init(statement: LocalStatement, lease: ConnectionLease, stream: ReplyStream) {
            self.statement = statement
            self.lease = lease
            self.stream = stream
        }
    }

    let acceptsPieces: Bool = true
    private let scope: SessionScope
    private let replies: MeasuredReplies
    private let connections: SessionConnection
    private let driver: StatementDriver
    private var run: Run?
    private var generalPath: GeneralPath?
    private var isInResultSet: Bool = false
    /// These two outlast a handover.
    private var directID: DirectID?
    private var unsentProbe: InsertIDProbe?
    /// One timer serves many statements, because a statement rarely lives to see it.
    private var commitCheckTimer: TimerID?

    /// The driver must call `close`, which breaks the reference cycle.
    init(_ scope: SessionScope, _ driver: StatementDriver) {
        self.scope = scope
        self.driver = driver
        replies = scope.replies
        connections = driver.localExecutor.connection
    }

    var runningConnection: MariaDBConnection? { run?.connection }

    private var environment: SessionEnvironment { scope.environment }
    private var beganNs: UInt64 { replies.currentStatement?.beganNs ?? EventLoop.nowNanoseconds() }

    // MARK: Beginning

    /// Sends the statement. Returns false, and has then changed nothing, if the statement needs the general path.
    func begin(_ statement: Statement, _ route: StandingDecision.Route, number: UInt64, _ options: RunOptions) -> Bool {
        guard let connection = driver.localExecutor.readyConnection, let reach = connections.reach(of: statement),
            reach.isSubset(of: .sequence), mayBegin(statement, route, options)
        else { return false }
        let hasID: Bool = options.commitID != nil || options.outcomeID != nil
        directID = hasID ? DirectID(statement, options, on: connection, environment.outcomes) : nil
        guard !hasID || directID != nil else { return false }
        driver.executionWillBegin(statement)
        connections.beginUse()
        connections.recordPossibleWrite(statement.classification, on: connection)
        driver.localExecutor.parking.statementWillRun()
        if !reach.isEmpty, environment.role == .master {
            scope.localState.sequenceValues.recordPossibleDraw(at: connection.sequencePlace)
        }
        recordBeginning(on: connection)
        let probe: InsertIDProbe? = connections.makeInsertIDProbe(for: statement)
        run = Run(statement, number: number, options, on: connection, probe: probe)
        isInResultSet = false
        if commitCheckTimer == nil, statement.classification.mayCommit { scheduleCommitCheck() }
        connections.restoreInsertID(on: connection)
        if options.commitID == nil {
            connections.markCopiedConditions(in: connection)
        } else {
            connections.copyConditions(of: connection)
        }
        if let directID {
            connection.execute(directID.request, self)
        } else {
            connection.execute(statement.sql, as: statement.form, self)
        }
        if directID?.heldStatement == nil { probe?.send(on: connection) } else { unsentProbe = probe }
        return true
    }

    /// Checks the conditions that change too often for a standing decision.
    private func mayBegin(_ statement: Statement, _ route: StandingDecision.Route, _ options: RunOptions) -> Bool {
        let shared: SharedClientState = environment.sharedState
        guard environment.hasNoCountReaders || !CallersCountCheck.mayMissCounts(options, scope) else { return false }
        if case .localRead(let lastWrite) = route {
            return max(lastWrite, shared.sessions.acknowledgedPosition) <= shared.appliedPosition.value
        }
        guard !environment.lacksLease, !shared.gracePeriod.isOpen, options.pinnedValues == nil, !options.isRepetition,
            options.outcomeID == nil || environment.hasNoCountReaders,
            !options.followsSlaveRead || shared.appliedPosition.releasedPosition <= shared.appliedPosition.value
        else { return false }
        return !statement.classification.isWrite || !shared.writeGate.isThrottling
    }

    private func recordBeginning(on connection: MariaDBConnection) {
        let role: Role = environment.role
        let pinsTime: Bool =
            role == .master && environment.conditions.replaysTransactions
            && (connection.inTransaction || !connection.autocommit)
        let values: PinnedValues =
            pinsTime ? PinnedValues(unixTimeMicroseconds: WallClock.unixTimeMicroseconds()) : PinnedValues()
        if role == .slave { environment.sharedState.hasRecentReaders.set(true) }
        scope.state.plainStatementBegan(with: values)
    }

    private func scheduleCommitCheck() {
        commitCheckTimer = environment.loop.after(milliseconds: ConnectionLease.commitCheckIntervalMs(environment)) {
            [self] in
            commitCheckTimer = nil
            if run?.statement.classification.mayCommit == true { handOver() }
        }
    }

    // MARK: Leaving

    /// Gives the running statement, if there is one, to the general path.
    func handOver() {
        guard let run = run.take() else { return }
        driver.directExecutionWasHandedOver()
        environment.loop.cancel(commitCheckTimer.take())
        let beganMs: Int = Int(beganNs / 1_000_000)
        scope.machine.takeOver(
            run.statement,
            number: run.number,
            run.options,
            receivedAtMs: beganMs,
            environment.conditions
        )
        var statement: LocalStatement = LocalStatement(run.statement, replies: replies, done: driver.executionEnded)
        statement.options = run.options
        // A second attempt would commit without the ID.
        statement.mayBeRerouted = run.options.commitID == nil
        if let directID, directID.needsCommit {
            statement.transactionIDPlan = TransactionIDPlan(committing: directID.id)
        }
        let lease: ConnectionLease = connections.beginLease(on: run.connection)
        lease.mayCommit = run.statement.classification.mayCommit
        lease.variablesBefore = run.variablesBefore
        lease.sqlModeBefore = run.sqlModeBefore
        let stream: ReplyStream = driver.localExecutor.runner.awaitReply(
            to: statement,
            lease,
            run.probe,
            elapsedMs: EventLoop.nowMs() - beganMs
        )
        stream.takeOver(beganNs: beganNs, isInResultSet: isInResultSet)
        generalPath = GeneralPath(statement: statement, lease: lease, stream: stream)
        guard let directID, directID.mayBeCut else { return }
        if run.probe == nil || unsentProbe != nil { run.connection.query("VALUES (1) LIMIT 1") { _ in } }
        guard !directID.isAutocommit else { return }
        scope.localState.saveRowCount(0)
        recorder(for: lease).cancelInsertIfBlocked()
    }

    private func recorder(for lease: ConnectionLease) -> TransactionIDRecorder {
        TransactionIDRecorder(scope: scope, connections: connections, lease: lease)
    }

    func close() {
        handOver()
        environment.loop.cancel(commitCheckTimer.take())
    }

    private var streamAfterHandOver: ReplyStream? {
        handOver()
        return generalPath?.stream
    }

    // MARK: The reply

    var isFull: Bool { generalPath?.stream.isFull ?? (replies.isFull && streamAfterHandOver != nil) }

    func columns(_ columns: [ColumnDefinition]) {
        if let directID, directID.mayBeCut { return directID.connection.fail() }
        // The general path holds back rows that may have a sequence's values.
        if let run, connections.sequenceUse(by: run.statement, beganNs: beganNs) != nil { handOver() }
        if let generalPath { return generalPath.stream.columns(columns) }
        isInResultSet = true
        replies.columns(columns)
    }

    func row(_ row: borrowing ResultRow) {
        if let generalPath { generalPath.stream.row(row) } else { replies.row(row) }
    }
    func rows(_ rows: RowPackets) { if let generalPath { generalPath.stream.rows(rows) } else { replies.rows(rows) } }
    func piece(_ piece: PayloadChunk) { streamAfterHandOver?.piece(piece) }
    func wantsFile(_ name: [UInt8]) { streamAfterHandOver?.wantsFile(name) }
    func progress(_ report: [UInt8]) { streamAfterHandOver?.progress(report) }

    func failed(_ error: DatabaseError) {
        let stage: DirectID.Stage? = directID?.stage
        if directID?.mayBeCut == true { directID?.stage = .answered }
        handOver()
        guard let path = generalPath else { return }
        unsentProbe.take()?.send(on: path.lease.connection)
        let report: () -> Void = { path.stream.failed(error) }
        guard let directID, !error.lostConnection else { return report() }
        switch stage {
        case .storing? where directID.isAutocommit:
            guard path.lease.isActive else { return report() }
            recorder(for: path.lease).refuseWrite(path.statement, lacking: directID.id, error)
        case .storing?: recorder(for: path.lease).refuseCommit(path.statement, lacking: directID.id, otherwise: report)
        case .committing?: recorder(for: path.lease).rollBack(then: report)
        case .running?, .answered?, .committed?, nil: report()
        }
    }

    func ended(_ end: ResultEnd) {
        switch directID?.stage {
        case .storing(1)?: return idWasStored()
        case .storing(let count)?:
            directID?.stage = .storing(resultCount: count - 1)
            return
        case .running?: directID?.stage = .answered
        case .committing(let written)?:
            directID?.stage = .committed
            return finish(written.committed(by: end))
        case .answered?, .committed?, nil: break
        }
        guard let probe = run?.probe, !end.hasMoreResults else { return finish(end) }
        probe.whenAnswered { [self] in finish(end) }
    }

    private func idWasStored() {
        directID?.stage = .running
        guard let directID, let statement = directID.heldStatement else { return }
        if let lease = generalPath?.lease, !lease.isActive || lease.wasInterrupted { return failed(.interrupted) }
        directID.connection.execute(statement.sql, as: statement.form, self)
        unsentProbe.take()?.send(on: directID.connection)
    }

    /// The sender gets the result first, in case this node fails between the commit and the reply.
    private func commit(_ written: ResultEnd, _ directID: DirectID) {
        guard written.position == nil, directID.connection.inTransaction else {
            return streamAfterHandOver?.ended(written) ?? ()
        }
        directID.stage = .committing(written: written)
        TransactionIDRecorder.announce(written, scope)
        scope.localState.saveRowCount(Int64(clamping: written.affectedRows))
        directID.connection.execute(ConnectionLease.commitSQL, self)
    }

    private func finish(_ end: ResultEnd) {
        guard let run, canConclude(run, end) else { return streamAfterHandOver?.ended(end) ?? () }
        if let directID, directID.needsCommit { return commit(end, directID) }
        directID = nil
        self.run = nil
        recordSuccess(of: run.statement, on: run.connection, gtid: end.position?.gtid)
        var end: ResultEnd = end
        // As in `ReplyStream`, a read gives the last position that it may have seen, and an uncommitted write gives
        // none.
        if end.position == nil, scope.state.isForwarded,
            !(run.statement.classification.isWrite && run.connection.inTransaction)
        {
            end.position = environment.appliedPosition.releasedPosition
        }
        connections.recordStatus(of: run.connection)
        replies.ended(end)
        driver.directExecutionSucceeded()
    }

    /// Whether the reply is a success that leaves nothing to ask or to wait for. The general path may repeat whatever
    /// this records.
    private func canConclude(_ run: Run, _ end: ResultEnd) -> Bool {
        let connection: MariaDBConnection = run.connection
        guard !end.hasMoreResults, end.warningCount == 0, !end.hasSessionChanged, connection.isOpen,
            connection.session.changeCount == run.changeCountBefore, run.probe?.gtid == nil,
            connections.sequenceUse(by: run.statement, beganNs: beganNs) == nil,
            !scope.mayHaveLockOfFormerHolder(connection)
        else { return false }
        connections.recordInsertID(end.insertID, of: run.statement)
        if let probe = run.probe {
            guard probe.record(affectedRows: end.affectedRows, in: scope, connection) else { return false }
        } else if end.insertID != 0 || run.statement.classification.isWrite,
            StateReader.mayHaveChangedInsertID(
                run.statement,
                reported: end.insertID,
                from: scope.localState.lastInsertID
            )
        {
            return false
        }
        guard let position = end.position, let gtid = position.gtid else {
            return connection.inTransaction || !scope.mustQueryReadPosition
        }
        environment.recordCommit(gtid)
        return position <= environment.appliedPosition.value
    }

    private func recordSuccess(of statement: Statement, on connection: MariaDBConnection, gtid: GTID?) {
        if connection.transaction != nil { environment.outcomes.transactionEnded(on: connection, gtid) }
        scope.state.plainStatementSucceeded(statement, gtid: gtid, hasResultSet: isInResultSet)
    }
}
