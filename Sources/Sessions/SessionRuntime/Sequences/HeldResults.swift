import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol

/// Keeps a statement's results from its client until the marks of its sequences are replicated. A driver may use a row
/// before the reply has ended.
///
/// Most statements end first. The results of a long or large one leave in batches, each after marks that were read
/// after its last row.
final class HeldResults: ReplySink {
    /// Replicates the marks.
    typealias Replication = (@escaping (StepResult) -> Void) -> Void

    private static let batchDelayMs: Int = 20

    private let client: any ReplySink
    private let loop: EventLoop
    private let lease: ConnectionLease
    /// Both are nil once the statement has ended.
    private var replicate: Replication?, onFailure: ((String) -> Void)?
    /// The results whose marks are being replicated, and those that have arrived since.
    private var batch: ResultBuffer = ResultBuffer(), later: ResultBuffer = ResultBuffer()
    private var holdsFileRequest: Bool = false
    private var batchTimer: TimerID?
    private var isReplicating: Bool = false

    /// - Parameter onFailure: called if the statement cannot go on, because it waits for a batch whose marks could not
    ///   be replicated.
    init(
        for client: any ReplySink,
        _ loop: EventLoop,
        _ lease: ConnectionLease,
        replicate: @escaping Replication,
        onFailure: @escaping (String) -> Void
    ) {
        self.client = client
        self.loop = loop
        self.lease = lease
        self.replicate = replicate
        self.onFailure = onFailure
    }

    /// Stops sending batches. The caller then replicates the marks itself.
    func statementEnded() {
        replicate = nil
        onFailure = nil
        loop.cancel(batchTimer.take())
    }

    func releaseAll() { for part in [batch, later] { part.release(to: client) } }

    private var isEmpty: Bool { batch.isEmpty && later.isEmpty }
    private var isBlocked: Bool { batch.isFull || later.isFull || holdsFileRequest }

    private func hold(_ store: (ResultBuffer) -> Void) {
        store(later)
        if later.isFull { beginBatch() } else { scheduleBatch() }
    }

    private func scheduleBatch() {
        guard batchTimer == nil, !isReplicating, replicate != nil, !isEmpty else { return }
        batchTimer = loop.after(milliseconds: Self.batchDelayMs) { [self] in beginBatch() }
    }

    private func beginBatch() {
        loop.cancel(batchTimer.take())
        guard !isReplicating, lease.isActive, let replicate else { return }
        isReplicating = true
        if batch.isEmpty { swap(&batch, &later) }
        replicate { [self] result in
            isReplicating = false
            guard lease.isActive, let onFailure else { return }
            if let failure = result.failure { return isBlocked ? onFailure(failure.description) : scheduleBatch() }
            batch.release(to: client)
            if isEmpty { holdsFileRequest = false }
            scheduleBatch()
            if lease.isActive, !isFull { lease.connection.resume() }
        }
    }

    // MARK: ReplySink

    func columns(_ columns: [ColumnDefinition]) { hold { $0.columns(columns) } }
    func row(_ row: borrowing ResultRow) { hold { [payload = row.payload] in $0.row(ResultRow(payload: payload)) } }
    func piece(_ piece: PayloadChunk) { hold { $0.piece(piece) } }
    func ended(_ end: ResultEnd) { hold { $0.ended(end) } }
    func prepared(_ statement: PreparedStatement) { hold { $0.prepared(statement) } }
    func failed(_ error: ReplyError) { client.failed(error) }
    func commandSucceeded(_ fields: [ReplyField]) { client.commandSucceeded(fields) }
    func progress(_ report: [UInt8]) { if isEmpty { client.progress(report) } }

    func wantsFile(_ name: [UInt8]) {
        guard !isEmpty else { return client.wantsFile(name) }
        holdsFileRequest = true
        hold { $0.wantsFile(name) }
    }

    var isFull: Bool { batch.isFull || later.isFull || client.isFull }
    var isClientGone: Bool { client.isClientGone }
    var writtenBytes: UInt64 { client.writtenBytes }
}
