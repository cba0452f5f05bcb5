import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeCore
import StatementGate
import TextProtocol

/// Reads of a session that share a connection with others'.
extension LocalSession {
    func mayShare(_ statement: LocalStatement) -> Bool {
        statement.mayRetry && along == nil && !asksAfterwards && !service.common.views.mayExist && isFastRead(statement.what)
            && (keepsConnection ? statement.isSharedSelect : statement.form.isText) && service.lanes.isOpen(account: login, database: database)
    }

    /// What the session asks about ran on a shared connection, and changed nothing: it runs again on one of the session's, unheard, and then the question.
    func repeatShared(_ last: LocalStatement, then question: LocalStatement) {
        let heard = replies
        replies = UnheardReplies()
        var again = LocalStatement(last.sql, last.what) { [self] success in
            (replies, lastRead) = (heard, nil)
            // An error of the database's can be asked for, too.
            if success || refusal == nil { run(question) } else { refuse(question, .diagnosticsGone) }
        }
        again.form = last.form
        lastShared = nil
        runAsSession(again)
    }

    private func isFastRead(_ what: Classification) -> Bool { what.isPlainRead && service.kinds.isFast(what.shape) }

    /// Runs a short read together with others', and those that the client sent behind it: see `StatementLanes`.
    func share(_ first: LocalStatement) {
        var together = [first]
        while together.count < Self.togetherMax, let next = nextRead?({ [self] in isFastRead($0) }) { together.append(next) }
        let statements = together
        let started = LaneJob(statements.indices.map { LaneJob.Statement(statements[$0].sql, as: statements[$0].form, stream(statements, $0)) }) {
            [self] error in
            guard job != nil else { return }
            job = nil
            for statement in statements { refuse(statement, PoolWords.reply(error)) }
        }
        job = started
        lastShared = together.last?.detached
        hasRun = true
        service.lanes.run(started, account: login, database: database)
    }

    private static let togetherMax = 16

    private func stream(_ statements: [LocalStatement], _ index: Int) -> ReplyStream {
        var statement = statements[index]
        statement.began(replies)
        return ReplyStream(
            replies, ReplyStream.Kind(), applied: { [service] in service.applied.value }, inTransaction: { false }
        ) { [self] stream, end in
            guard let job else { return }
            let isLast = index == statements.count - 1
            if isLast { self.job = nil }
            // On a busy machine a lane may stall through no fault of the statement's; one that took long is at fault.
            if job.stalled == index, EventLoop.now() - statement.beganAt > Self.longNanoseconds {
                service.kinds.unfit(statement.what.shape)
            } else if index == 0, job.hadLaneAlone, job.stalled == nil {
                learn(statement, stream, end)
            }
            shared(end, stream, statement)
            if isLast { runAgain() }
        }
    }

    /// The database was ended, by a change of master or for a copy of another's, and not the statement, which did nothing.
    func mayRepeat(_ what: Classification) -> Bool { what.isPlainRead && (service.node.notReady != nil || !service.node.isDatabaseUp) }

    /// Those of the last job that are to be run again, in order.
    private func runAgain() {
        guard !unsent.isEmpty else { return }
        let statement = unsent.removeFirst()
        var again = LocalStatement(statement.sql, statement.what) { [self] success in
            statement.done(success)
            runAgain()
        }
        again.form = statement.form
        again.mayRetry = false
        run(again)
    }

    private static let longNanoseconds: UInt64 = 200_000_000

    /// Notes whether a read of this kind may run together with others'.
    func learn(_ statement: LocalStatement, _ stream: ReplyStream, _ end: ReplyStream.End) {
        guard case .done(let summary) = end, statement.what.isPlainRead, !statement.form.isPreparation else { return }
        guard summary.warnings == 0, stream.gtid == nil, !stream.changedSession else { return service.kinds.unfit(statement.what.shape) }
        let wasFast = service.kinds.isFast(statement.what.shape)
        service.kinds.ran(
            statement.what.shape, nanoseconds: EventLoop.now() - statement.beganAt, neighbours: service.pool.inUse,
            replyBytes: replies.writtenBytes - statement.beganAtByte)
        // It may read a view that was made just now.
        if !wasFast, service.kinds.isFast(statement.what.shape) { service.common.views.ask() }
    }

    private func shared(_ end: ReplyStream.End, _ stream: ReplyStream, _ statement: LocalStatement) {
        switch end {
        case .done(let summary):
            if let gtid = stream.gtid {
                service.committed(gtid)
                lastGTID = gtid
            }
            stream.close(summary)
            statement.done(true)
        case .failed(let error) where error.lostConnection && !stream.hasWritten && (error.number == Self.neverSent || mayRepeat(statement.what)):
            unsent.append(statement)
        case .failed(let error):
            service.common.noteError(error)
            stream.fail(error.lostConnection ? .lostLocally(error, hadState: false) : error.reply)
            statement.done(false)
        }
    }
}

extension LocalStatement {
    /// A copy that holds on to no caller.
    var detached: LocalStatement {
        var copy = LocalStatement(sql, what) { _ in }
        copy.form = form
        return copy
    }
}
