import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Runs a session's short reads on a lane, which is a connection that pipelines the reads of many sessions. See `StatementLanes`.
final class SharedReads {
    private static let readsPerBatchMax = 16
    /// If a lane stalls, its running read is disqualified only if it took longer than this. On a busy machine, even a fast read can stall.
    private static let slowReadNanoseconds: UInt64 = 200_000_000

    /// The session's last statement, if it ran on a lane. Its diagnostics are gone.
    var lastSharedStatement: Statement?
    /// Takes the client's next request off its queue, if that is a suitable read.
    var takeNextRead: (_ isSuitable: (Classification) -> Bool) -> LocalStatement? = { _ in nil }
    var runOnOwnConnection: (LocalStatement) -> Void = { _ in }
    private let scope: SessionScope
    private var runningJob: LaneJob?
    /// The reads of the last job whose lane closed before they ran.
    private var readsToRetry: [(read: LocalStatement, error: DatabaseError)] = []

    init(_ scope: SessionScope) { self.scope = scope }

    private var environment: SessionEnvironment { scope.environment }
    var isRunning: Bool { runningJob != nil }

    var runningConnectionID: UInt? { runningJob?.connectionID }

    /// Runs the read on a lane, in one batch with the suitable reads queued behind it. Returns false if the read cannot use a lane.
    func runOnLaneIfSuitable(_ first: LocalStatement, login: @autoclosure () -> DatabaseAccount?) -> Bool {
        guard first.mayRetry, scope.localState.settingsToReplay == nil, !environment.sharedState.schema.mayHaveSessionView,
            !scope.mustQueryReadPosition, isFastPlainRead(first.classification),
            scope.state.isDriverClient ? isPlainSelect(first.statement) : first.statement.form.isText
        else { return false }
        let login = login()
        let database = scope.localState.database
        guard environment.sharedReadLanes.isLaneAvailable(account: login, database: database) else { return false }
        var batch = [first]
        while batch.count < Self.readsPerBatchMax, let next = takeNextRead(isFastPlainRead) { batch.append(next) }
        let reads = batch.enumerated().map { index, read in
            LaneJob.Statement(read.statement.sql, as: read.statement.form, makeReplyStream(read, index: index, isLast: index == batch.count - 1))
        }
        let started = LaneJob(reads) { [self, batch] error in
            guard runningJob.take() != nil else { return }
            guard batch.count > 1 else { return first.refuseOrWait(error.reply, environment) }
            for read in batch { read.refuse(error.reply) }
        }
        runningJob = started
        lastSharedStatement = batch.last?.statement
        scope.localState.statementEnded()
        environment.sharedReadLanes.run(started, account: login, database: database)
        return true
    }

    /// Records whether reads of this shape are fast and harmless enough for a lane.
    func recordReadSpeed(from read: LocalStatement, _ stream: ReplyStream, _ end: ResultEnd) {
        guard read.classification.isPlainRead, !read.statement.form.isPreparation else { return }
        let shape = read.classification.shapeHash
        guard end.warningCount == 0, stream.gtid == nil, !stream.changedSession else { return environment.fastReadTracker.disqualify(shape) }
        environment.fastReadTracker.recordRun(
            shape, nanoseconds: EventLoop.nowNanoseconds() - stream.beganNs, neighbours: environment.pool.inUseCount, replyBytes: stream.writtenBytes)
    }

    func resume() { runningJob?.resume() }

    func close() {
        runningJob.take()?.abandon()
        readsToRetry = []
        takeNextRead = { _ in nil }
    }

    private func isFastPlainRead(_ kind: Classification) -> Bool {
        kind.isPlainRead && !kind.readsMetadata && environment.fastReadTracker.isFast(kind.shapeHash)
    }

    /// A driver's read may use a lane only if it is a SELECT, because SHOW may reveal other sessions' activity on the connection.
    private func isPlainSelect(_ statement: Statement) -> Bool {
        switch statement.form {
        case .text: break
        case .execution(let values): guard values.cursorStatementID == nil, values.longData.isEmpty else { return false }
        case .preparation, .fieldList, .fetch: return false
        }
        return statement.sql.prefix(3).elementsEqual("SEL".utf8) { $0 & 0xdf == $1 }
    }

    private func makeReplyStream(_ read: LocalStatement, index: Int, isLast: Bool) -> ReplyStream {
        ReplyStream(read, isDriver: true, applied: environment.appliedPosition, connection: nil) { [self] stream, end in
            guard let runningJob else { return }
            if isLast { self.runningJob = nil }
            if runningJob.stalledStatementIndex == index, EventLoop.nowNanoseconds() - stream.beganNs > Self.slowReadNanoseconds {
                environment.fastReadTracker.disqualify(read.classification.shapeHash)
            } else if index == 0, runningJob.startedOnIdleLane, runningJob.stalledStatementIndex == nil, case .success(let result) = end {
                recordReadSpeed(from: read, stream, result)
            }
            finish(read, stream, end)
            if isLast { retryNextRead() }
        }
    }

    private func finish(_ read: LocalStatement, _ stream: ReplyStream, _ end: ReplyStream.End) {
        switch end {
        case .success(let result):
            if let gtid = stream.gtid {
                environment.recordCommit(gtid)
                scope.localState.committed(gtid)
            }
            stream.sendFinalEnd(result)
            read.onOutcome(.succeeded())
        case .failure(let error) where error.lostConnection && !stream.hasSentToClient: readsToRetry.append((read, error))
        case .failure(let error):
            environment.sharedState.recordIfTableDamage(error)
            stream.sendError(error.lostConnection ? .localConnectionLost(error, hadState: false) : error.reply)
            read.onOutcome(.failed(nil))
        }
    }

    private func retryNextRead() {
        guard let (read, error) = readsToRetry.first else { return }
        guard !environment.mayRetryRead(read.classification, after: error) else { return retry(readsToRetry.removeFirst().read) }
        environment.checkWhetherDatabaseIsLost { [self] isLost in
            guard !readsToRetry.isEmpty else { return }
            readsToRetry.removeFirst()
            guard !isLost else { return retry(read) }
            read.replies.failed(.localConnectionLost(error, hadState: false))
            read.onOutcome(.failed(nil))
            retryNextRead()
        }
    }

    private func retry(_ read: LocalStatement) {
        var again = LocalStatement(read.statement, replies: read.replies) { [self] outcome in
            read.onOutcome(outcome)
            retryNextRead()
        }
        again.mayRetry = false
        // A read that waits for the next database would be overtaken by the others of its batch.
        again.mayBeRerouted = read.mayBeRerouted && readsToRetry.isEmpty
        runOnOwnConnection(again)
    }
}
