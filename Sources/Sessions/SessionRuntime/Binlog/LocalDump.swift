import AdminAPI
import Authentication
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeCore

/// Receives the packets of a binlog dump.
protocol DumpReceiver: AnyObject {
    /// Returns false to pause the dump.
    func received(_ piece: PayloadChunk) -> Bool
    /// The error is nil if the dump has merely broken off, or has sent its last packet.
    func dumpEnded(_ error: ReplyError?)
}

/// Dumps this node's binlog for a client. It never sends a transaction that a failover could roll back.
///
/// The database serves the dump, and checks the client's privileges. If its binlog begins too late, the node's own
/// files come first.
final class LocalDump: BinlogRelayOwner {
    private static let quorumWaitMs: Int = 3_600_000

    private let scope: SessionScope
    private var request: ReaderRequest
    private weak var receiver: (any DumpReceiver)?
    private var relay: BinlogRelay?
    private var retainedDump: RetainedDump?
    private var quorumWait: AppliedPosition.WaitHandle?
    private var hasRelayed: Bool = false

    init(_ scope: SessionScope, _ request: ReaderRequest, for receiver: any DumpReceiver) {
        self.scope = scope
        self.request = request
        self.receiver = receiver
        let replica: StockReplica = StockReplica(
            serverID: request.serverID,
            address: scope.identity.remoteAddress ?? "127.0.0.1"
        )
        environment.sharedState.replicas.register(scope.identity.clientNumber, replica)
        environment.callDelegate {
            $0.prepareBinlog($1)
        } done: { [weak self] (error: ReplyError?) in
            if error == nil { self?.startRelay() } else { self?.receiver?.dumpEnded(nil) }
        }
    }

    private var environment: SessionEnvironment { scope.environment }

    /// Call this when the receiver has room again.
    func resume() {
        // The relay would release the transaction that waits for the quorum.
        if quorumWait == nil { relay?.resume() }
        retainedDump?.resume()
    }

    func close() {
        receiver = nil
        relay.take()?.close()
        retainedDump = nil
        environment.appliedPosition.cancel(quorumWait.take())
        environment.sharedState.replicas.unregister(scope.identity.clientNumber)
    }

    // MARK: The database's binlog

    private func startRelay() {
        guard let receiver else { return }
        guard environment.node.dataRefusal == nil, var target = environment.database?.target else {
            return receiver.dumpEnded(nil)
        }
        target.account = scope.identity.account ?? target.account
        relay = BinlogRelay(environment.loop, target, request, for: self)
    }

    func mayBegin(_ transaction: GTID) -> Bool {
        let position: Position = Position(transaction)
        // A slave's database has only committed transactions.
        guard environment.role == .master, environment.commitsWaitForQuorum,
            environment.appliedPosition.value < position
        else {
            environment.sharedState.replicas.recordSentPosition(position, to: scope.identity.clientNumber)
            return true
        }
        quorumWait = environment.appliedPosition.wait(
            for: position,
            milliseconds: Self.quorumWaitMs,
            on: environment.loop
        ) { [weak self] isReached in self?.quorumWaitEnded(for: position, isReached: isReached) }
        return false
    }

    /// A former master also reaches that position, with another transaction if its own was rolled back.
    private func quorumWaitEnded(for position: Position, isReached: Bool) {
        environment.loop.after(milliseconds: 0) { [weak self] in
            guard let self, let receiver else { return }
            quorumWait = nil
            guard isReached, environment.role == .master else { return receiver.dumpEnded(nil) }
            environment.sharedState.replicas.recordSentPosition(position, to: scope.identity.clientNumber)
            relay?.resume()
        }
    }

    func receiveRelayedChunk(_ piece: PayloadChunk) -> Bool {
        if piece.isFirst, let error = ERRPacket(payload: piece.bytes) {
            relay.take()?.close()
            relayEnded(DatabaseError(error))
            return false
        }
        hasRelayed = true
        return receiver?.received(piece) ?? false
    }

    func relayEnded(_ error: DatabaseError?) {
        // A replica reconnects after a closed connection, whereas an error may stop it.
        guard let error, !error.lostConnection else { return receiver?.dumpEnded(nil) ?? () }
        guard error.number == ReplyError.dumpFailureNumber, !hasRelayed, let position = request.startPosition else {
            return receiver?.dumpEnded(error.reply) ?? ()
        }
        environment.callDelegate {
            $1($0.retainedEvents(after: position))
        } done: { [weak self] (events: RetainedEvents?) in
            if let events { self?.send(events) } else { self?.receiver?.dumpEnded(error.reply) }
        }
    }

    // MARK: The node's own files

    private func send(_ events: RetainedEvents) {
        guard receiver != nil else { return }
        retainedDump = RetainedDump(environment.loop, events, sendsAnnotations: request.wantsAnnotations) {
            [unowned self] payloads in
            payloads.map(deliver).last ?? true
        } ended: { [unowned self] result in
            retainedDump = nil
            if let problem = result.failure {
                return receiver?.dumpEnded(.dumpFailure("the node's log can't be read: \(problem)")) ?? ()
            }
            request.resume(after: events.end)
            startRelay()
        }
        retainedDump?.resume()
    }

    /// Returns whether the receiver has room for more.
    private func deliver(_ payload: [UInt8]) -> Bool {
        var hasRoom: Bool = false
        payload.withUnsafeBytes { PayloadChunk.split($0) { hasRoom = receiver?.received($0) ?? false } }
        return hasRoom
    }
}

extension ReplyError {
    /// ER_MASTER_FATAL_ERROR_READING_BINLOG, after which a replica does not reconnect by itself.
    static let dumpFailureNumber: UInt16 = 1236

    static func dumpFailure(_ text: String) -> ReplyError {
        ReplyError(number: dumpFailureNumber, state: "HY000", message: Array(text.utf8))
    }
}
