import BinlogFormat
import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeLogging
import SessionMachine

/// Serves a client that has asked for the binlog, until its connection ends.
///
/// A session of a gateway, or of a slave's master port, reads the master's binlog. If it reads by GTID, it continues on
/// each new master.
final class BinlogFeed: DumpReceiver {
    private static let retryDelayMs: Int = 50
    /// ER_SERVER_SHUTDOWN, after which a replica reconnects.
    private static let shutdownNumber: UInt16 = 1053
    /// ER_SLAVE_SAME_ID. Two readers with one server ID would end each other's dumps forever.
    private static let replacedNumber: UInt16 = 4052

    private let scope: SessionScope
    private let executors: any SessionExecutors
    private let client: any ReplySink
    private var request: ReaderRequest
    private var localDump: LocalDump?
    /// It is nil unless the dump can continue on another node.
    private var transactions: WholeTransactions?
    /// The time since which no dump has delivered anything, or nil while one does.
    private var waitsSinceMs: Int? = EventLoop.nowMs()
    /// The position at which a database has last failed to go on.
    private var failedAfter: Position?
    /// It is nil once the feed has ended.
    private var onEnd: ((ReplyError?) -> Void)?

    /// - Parameter onEnd: must send the error, if there is one, and close the connection.
    init(
        _ scope: SessionScope,
        _ executors: any SessionExecutors,
        _ request: ReaderRequest,
        onEnd: @escaping (ReplyError?) -> Void
    ) {
        self.scope = scope
        self.executors = executors
        self.request = request
        self.onEnd = onEnd
        client = scope.replies.clientSink
    }

    private var environment: SessionEnvironment { scope.environment }
    private var isRemote: Bool { scope.state.isBoundToMaster && environment.role == .slave }

    func start() {
        guard isRemote else { return beginDump() }
        if let file = request.startFile, !BinlogNumbers.isUnique(file) {
            let advice: String = "read by GTID, or begin at a file that SHOW MASTER STATUS names now"
            return end(.dumpFailure("the file name '\(file.prefix(100))' does not identify one node's file; \(advice)"))
        }
        guard !scope.state.holdsLocks else {
            return end(.dumpFailure("end this session's transaction and release its locks before it reads the binlog"))
        }
        transactions = request.startPosition.map(WholeTransactions.init)
        beginDump()
    }

    /// Call this when the client has room for more.
    func resume() { localDump?.resume() }

    /// Ends the feed, because this process stops.
    func stop() { breakOff(because: "this server is stopping") }

    func close() {
        onEnd = nil
        localDump.take()?.close()
    }

    private func beginDump() {
        guard onEnd != nil else { return }
        guard isRemote else { return localDump = LocalDump(scope, request, for: self) }
        executors.ensureForwardingExecutor().dump(request, for: self)
    }

    func received(_ piece: PayloadChunk) -> Bool {
        guard onEnd != nil else { return false }
        waitsSinceMs = nil
        do throws(BinlogError) {
            // Without `transactions`, the piece goes straight to the client.
            var held: WholeTransactions? = transactions.take()
            defer { transactions = held }
            if try held?.add(piece, deliver: client.piece) == nil { client.piece(piece) }
        } catch {
            end(.dumpFailure("the master's binlog can't be read: \(error)"))
        }
        return !client.isFull
    }

    func dumpEnded(_ error: ReplyError?) {
        localDump.take()?.close()
        guard let sent = transactions, !sent.isFinished else { return end(error) }
        let hasDelivered: Bool = waitsSinceMs == nil
        if let error {
            // The next dump repeats an error that lasts, before it has delivered a transaction.
            let isRepeated: Bool = failedAfter == sent.position
            guard hasDelivered, !isRepeated, error.code != .database(Self.replacedNumber) else { return end(error) }
            if error.code == .database(ReplyError.dumpFailureNumber) { failedAfter = sent.position }
        }
        let sinceMs: Int = waitsSinceMs ?? EventLoop.nowMs()
        guard !sent.isWithinTransaction else { return breakOff(because: "the master's dump has ended") }
        guard EventLoop.nowMs() - sinceMs <= environment.masterWaitMs else {
            return breakOff(because: "no master has served the binlog for \(environment.masterWaitMs) ms")
        }
        waitsSinceMs = sinceMs
        if hasDelivered { request.resume(after: sent.position) }
        transactions = WholeTransactions(after: sent.position)
        environment.loop.after(milliseconds: Self.retryDelayMs) { [self] in beginDump() }
    }

    /// Some libraries answer a closed connection by starting again from their first GTID, so a reader by GTID gets an
    /// error. Within a transaction, a replica must not reconnect by itself, because it would then skip as many events
    /// as it has received, of a transaction that the next node may have logged differently.
    private func breakOff(because reason: String) {
        guard let sent = transactions, onEnd != nil else { return end(nil) }
        environment.log.warning(
            "a reader of the binlog was disconnected",
            ["why": reason, "after": "\(sent.position)"]
        )
        let advice: String = "connect again, and read after \(sent.position)"
        guard !sent.isWithinTransaction else {
            return end(.dumpFailure("\(reason) within a large transaction; discard that transaction, \(advice)"))
        }
        end(ReplyError(number: Self.shutdownNumber, state: "08S01", message: Array("\(reason); \(advice)".utf8)))
    }

    private func end(_ error: ReplyError?) {
        let report: ((ReplyError?) -> Void)? = onEnd
        close()
        report?(error)
    }
}

/// Takes the place of a client for one query of the node's own, and keeps its row.
final class CapturedRow: ReplySink {
    private let client: any ReplySink
    private var row: [String?] = []
    private var done: ((Result<[String?], ReplyError>) -> Void)?

    init(insteadOf client: any ReplySink, done: @escaping (Result<[String?], ReplyError>) -> Void) {
        self.client = client
        self.done = done
    }

    var isClientGone: Bool { client.isClientGone }
    var writtenBytes: UInt64 { client.writtenBytes }

    func row(_ row: borrowing ResultRow) {
        row.forEachField { field in self.row.append(field.map { String(decoding: $0, as: UTF8.self) }) }
    }
    func ended(_ end: ResultEnd) { done.take()?(.success(row)) }
    func failed(_ error: ReplyError) { done.take()?(.failure(error)) }
    func commandSucceeded(_ fields: [ReplyField]) { ended(ResultEnd()) }
}
