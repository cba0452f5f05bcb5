import BinlogFormat
package import ClusterModel
package import EventLoop
import LocalDatabase
import MariaDBConnector

/// Reads committed transactions from the binlog, and pins what it has not read yet. See `ReplicationLog.committedTransactions`.
@LoopActor package final class CommittedLogReader {
    /// Receives one event of a transaction, valid only during the call. Returning false pauses the reader until `resume`.
    package typealias Consumer = @LoopActor (_ transaction: GTID, _ event: UnsafeRawBufferPointer, _ isLast: Bool) -> Bool

    /// The timeout of one wait for a commit. The reader then waits again.
    private static let waitMs = 10_000

    /// The last transaction that was delivered completely. After a failure, a new reader continues from here.
    package private(set) var position: Position
    private let loop: EventLoop
    private let applied: AppliedPosition
    /// The value of `AppliedPosition.term` at the start. If that changes, the database may have rolled back buffered transactions.
    private let term: Int
    private let consume: Consumer
    private var failed: (@LoopActor (String) -> Void)?
    private var binlog: BinlogReader?
    private var groups = GroupTracker()
    private var pin: RetentionPin?
    private var wait: AppliedPosition.Wait?

    init(_ log: ReplicationLog, after start: Position, readerID: UInt32, consume: @escaping Consumer, failed: @escaping @LoopActor (String) -> Void) {
        (position, loop, applied, term) = (start, log.loop, log.database.applied, log.database.applied.term)
        self.consume = consume
        self.failed = failed
        guard let target = log.database.administrator else {
            loop.after(milliseconds: 0) { [self] in fail("the database is down") }
            return
        }
        pin = log.pin { [self] in position }
        binlog = BinlogReader(loop, target, after: start, serverID: readerID, name: "ddbnode-log-\(readerID)") { [self] event, _ in
            received(event)
        } ended: { [self] end in
            switch end {
            case .lost(let reason), .positionGone(let reason), .refused(let reason): fail(reason)
            }
        }
    }

    package func resume() { if wait == nil { binlog?.resume() } }

    /// Releases the pin. No callback follows.
    package func close() {
        failed = nil
        applied.cancel(wait.take())
        binlog.take()?.close()
        pin.take()?.release()
    }

    private func received(_ event: UnsafeRawBufferPointer) -> Bool {
        let step: EventStep
        do throws(BinlogError) { step = try groups.received(event) } catch {
            fail(error.description)
            return false
        }
        switch step {
        case .ignored, .formatDescription: return true
        case .groupBegan(let gtid) where applied.value < Position(gtid):
            awaitCommit(of: gtid, firstEvent: Array(event))
            return false
        case .groupBegan, .groupContinued: return groups.openGroup.map { consume($0, event, false) } ?? true
        case .groupEnded(let gtid):
            position = Position(gtid)
            return consume(gtid, event, true)
        }
    }

    /// Delays a transaction until it is committed, because a master's binlog contains it before a quorum stores it.
    private func awaitCommit(of gtid: GTID, firstEvent: [UInt8]) {
        let pending = applied.wait(for: Position(gtid), milliseconds: Self.waitMs, on: loop) { [self] isCommitted in
            wait = nil
            guard applied.term == term else { return fail("this node is no longer master") }
            guard isCommitted else { return awaitCommit(of: gtid, firstEvent: firstEvent) }
            // Resume in a later loop turn, because the binlog reader may not have paused yet.
            if firstEvent.withUnsafeBytes({ consume(gtid, $0, false) }) { loop.after(milliseconds: 0) { [self] in resume() } }
        }
        if pending != nil { wait = pending }
    }

    private func fail(_ reason: String) {
        let failed = failed
        close()
        failed?(reason)
    }
}
