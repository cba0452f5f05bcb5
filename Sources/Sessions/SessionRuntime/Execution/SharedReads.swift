import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Runs a session's short reads on a lane, which is a connection that pipelines the reads of many sessions. See `StatementLanes`.
final class SharedReads {
    private static let batchMax = 16
    /// If a lane stalls, its running read is disqualified only if it took longer than this. On a busy machine, even a fast read can stall.
    private static let slowNanoseconds: UInt64 = 200_000_000

    /// The session's last statement, if it ran on a lane. Its diagnostics are gone.
    var last: Statement?
    /// Takes the client's next request off its queue, if that is a suitable read.
    var takeNextRead: (_ isSuitable: (Classification) -> Bool) -> LocalStatement? = { _ in nil }
    var runAlone: (LocalStatement) -> Void = { _ in }
    private let scope: SessionScope
    private var job: LaneJob?
    /// The reads of the last job whose lane closed before they ran.
    private var unsent: [LocalStatement] = []

    init(_ scope: SessionScope) { self.scope = scope }

    private var environment: SessionEnvironment { scope.environment }
    var isRunning: Bool { job != nil }

    /// Runs the read on a lane, in one batch with the suitable reads queued behind it. Returns false if the read cannot use a lane.
    func share(_ first: LocalStatement, login: @autoclosure () -> DatabaseAccount?) -> Bool {
        guard first.mayRetry, scope.local.settingsToReplay == nil, !environment.common.views.mayExist, isFast(first.kind),
            scope.state.isDriver ? isPlainSelect(first.statement) : first.statement.form.isText
        else { return false }
        let (login, database) = (login(), scope.local.database)
        guard environment.lanes.isOpen(account: login, database: database) else { return false }
        var batch = [first]
        while batch.count < Self.batchMax, let next = takeNextRead(isFast) { batch.append(next) }
        let reads = batch.enumerated().map { index, read in
            LaneJob.Statement(read.statement.sql, as: read.statement.form, stream(read, index: index, isLast: index == batch.count - 1))
        }
        let started = LaneJob(reads) { [self, batch] error in
            guard job.take() != nil else { return }
            for read in batch { read.refuse(error.reply) }
        }
        (job, last) = (started, batch.last?.statement)
        scope.local.statementEnded()
        environment.lanes.run(started, account: login, database: database)
        return true
    }

    /// Records whether reads of this shape are fast and harmless enough for a lane.
    func learn(from read: LocalStatement, _ stream: ReplyStream, _ end: ResultEnd) {
        guard read.kind.isPlainRead, !read.statement.form.isPreparation else { return }
        let shape = read.kind.shape
        guard end.warnings == 0, stream.gtid == nil, !stream.changedSession else { return environment.kinds.unfit(shape) }
        let wasFast = environment.kinds.isFast(shape)
        environment.kinds.ran(
            shape, nanoseconds: EventLoop.now() - stream.beganNs, neighbours: environment.pool.inUse, replyBytes: stream.writtenBytes)
        // The shape has just qualified. Check the views again, because the read may use a new view that reads session state.
        if !wasFast, environment.kinds.isFast(shape) { environment.common.views.ask() }
    }

    func resume() { job?.resume() }

    func close() {
        job.take()?.abandon()
        (unsent, takeNextRead) = ([], { _ in nil })
    }

    private func isFast(_ kind: Classification) -> Bool { kind.isPlainRead && environment.kinds.isFast(kind.shape) }

    /// A driver's read may use a lane only if it is a SELECT, because SHOW may reveal other sessions' activity on the connection.
    private func isPlainSelect(_ statement: Statement) -> Bool {
        switch statement.form {
        case .text: break
        case .execution(let values): guard values.cursor == nil, values.long.isEmpty else { return false }
        case .preparation, .fieldList, .fetch: return false
        }
        return statement.sql.prefix(3).elementsEqual("SEL".utf8) { $0 & 0xdf == $1 }
    }

    private func stream(_ read: LocalStatement, index: Int, isLast: Bool) -> ReplyStream {
        ReplyStream(read, isDriver: true, applied: environment.applied, connection: nil) { [self] stream, end in
            guard let job else { return }
            if isLast { self.job = nil }
            if job.stalled == index, EventLoop.now() - stream.beganNs > Self.slowNanoseconds {
                environment.kinds.unfit(read.kind.shape)
            } else if index == 0, job.startedOnIdleLane, job.stalled == nil, case .success(let result) = end {
                learn(from: read, stream, result)
            }
            finish(read, stream, end)
            if isLast { runUnsent() }
        }
    }

    private func finish(_ read: LocalStatement, _ stream: ReplyStream, _ end: ReplyStream.End) {
        switch end {
        case .success(let result):
            if let gtid = stream.gtid {
                environment.committed(gtid)
                scope.local.lastGTID = gtid
            }
            stream.close(result)
            read.done(.succeeded())
        case .failure(let error) where error.lostConnection && !stream.hasWritten && environment.mayRepeat(read.kind, after: error):
            unsent.append(read)
        case .failure(let error):
            environment.common.noteError(error)
            stream.fail(error.lostConnection ? .localConnectionLost(error, hadState: false) : error.reply)
            read.done(.failed(nil))
        }
    }

    private func runUnsent() {
        guard !unsent.isEmpty else { return }
        let read = unsent.removeFirst()
        var again = LocalStatement(read.statement, replies: read.replies) { [self] outcome in
            read.done(outcome)
            runUnsent()
        }
        again.mayRetry = false
        runAlone(again)
    }
}
