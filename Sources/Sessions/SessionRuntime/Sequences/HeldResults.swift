import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol

/// Keeps a statement's results from its client until the marks of its sequences are replicated. A driver may use a row before the reply has ended.
///
/// Most statements end first. The results of a long or large one leave in batches, each after marks that were read after its last row.
final class HeldResults: ReplySink {
    /// Replicates the marks. Its callback receives nil on success, and otherwise the reason.
    typealias Replication = (@escaping (String?) -> Void) -> Void

    private static let batchBytes: Int = 256 << 10
    private static let batchDelayMs: Int = 20

    private let client: any ReplySink
    private let loop: EventLoop
    private let lease: ConnectionLease
    /// Both are nil once the statement has ended.
    private var replicate: Replication?, onFailure: ((String) -> Void)?
    private var parts: [(any ReplySink) -> Void] = []
    private var heldBytes: Int = 0
    private var holdsFileRequest: Bool = false
    private var batchTimer: TimerID?
    private var isReplicating: Bool = false

    /// - Parameter onFailure: called if the statement cannot go on, because it waits for a batch whose marks could not be replicated.
    init(
        for client: any ReplySink, _ loop: EventLoop, _ lease: ConnectionLease, replicate: @escaping Replication,
        onFailure: @escaping (String) -> Void
    ) {
        (self.client, self.loop, self.lease) = (client, loop, lease)
        (self.replicate, self.onFailure) = (replicate, onFailure)
    }

    /// Stops sending batches. The caller then replicates the marks itself.
    func statementEnded() {
        (replicate, onFailure) = (nil, nil)
        loop.cancel(batchTimer.take())
    }

    func releaseAll() { release(count: parts.count, bytes: heldBytes) }

    private func release(count: Int, bytes: Int) {
        let batch: ArraySlice<(any ReplySink) -> Void> = parts[..<count]
        parts.removeFirst(count)
        heldBytes -= bytes
        if parts.isEmpty { holdsFileRequest = false }
        for part in batch { part(client) }
    }

    private func hold(bytes: Int = 0, _ part: @escaping (any ReplySink) -> Void) {
        parts.append(part)
        // Each part also takes memory of its own.
        heldBytes += bytes + 64
        if heldBytes >= Self.batchBytes { beginBatch() } else { scheduleBatch() }
    }

    private func scheduleBatch() {
        guard batchTimer == nil, !isReplicating, replicate != nil, !parts.isEmpty else { return }
        batchTimer = loop.after(milliseconds: Self.batchDelayMs) { [self] in beginBatch() }
    }

    private func beginBatch() {
        loop.cancel(batchTimer.take())
        guard !isReplicating, lease.isActive, let replicate else { return }
        isReplicating = true
        replicate { [self, count = parts.count, bytes = heldBytes] problem in
            isReplicating = false
            guard lease.isActive, let onFailure else { return }
            if let problem { return heldBytes >= Self.batchBytes || holdsFileRequest ? onFailure(problem) : scheduleBatch() }
            release(count: count, bytes: bytes)
            scheduleBatch()
            if lease.isActive, !isFull { lease.connection.resume() }
        }
    }

    // MARK: ReplySink

    func columns(_ columns: [ColumnDefinition]) { hold { $0.columns(columns) } }
    func ended(_ end: ResultEnd) { hold { $0.ended(end) } }
    func prepared(_ statement: PreparedStatement) { hold { $0.prepared(statement) } }
    func failed(_ error: ReplyError) { client.failed(error) }
    func commandSucceeded(_ fields: [ReplyField]) { client.commandSucceeded(fields) }
    func progress(_ report: [UInt8]) { if parts.isEmpty { client.progress(report) } }

    func row(_ row: borrowing ResultRow) {
        let copy: [UInt8] = Array(row.payload)
        hold(bytes: copy.count) { client in copy.withUnsafeBytes { client.row(ResultRow(payload: $0)) } }
    }

    func piece(_ piece: PayloadChunk) {
        let copy: [UInt8] = Array(piece.bytes)
        hold(bytes: copy.count) { [length = piece.packetBytes, isFirst = piece.isFirst, isLast = piece.isLast] client in
            copy.withUnsafeBytes { client.piece(PayloadChunk(bytes: $0, packetBytes: length, isFirst: isFirst, isLast: isLast)) }
        }
    }

    func wantsFile(_ name: [UInt8]) {
        guard !parts.isEmpty else { return client.wantsFile(name) }
        holdsFileRequest = true
        hold { $0.wantsFile(name) }
    }

    var isFull: Bool { heldBytes >= Self.batchBytes || client.isFull }
    var isClientGone: Bool { client.isClientGone }
    var writtenBytes: UInt64 { client.writtenBytes }
}
