import BinlogFormat
package import ClusterModel
import DataDirectory
package import EventLoop
import LocalDatabase
import MariaDBConnector

/// Reads committed transactions from the binlog, and pins what it has not read yet. See
/// `ReplicationLog.committedTransactions`.
@LoopActor package final class CommittedLogReader {
    /// Receives one event of a transaction, valid only during the call. Returning false pauses the reader until
    /// `resume`.
    package typealias Consumer =
        @LoopActor (_ transaction: GTID, _ event: UnsafeRawBufferPointer, _ isLast: Bool) -> Bool

    /// The timeout of one wait for a commit. The reader then waits again.
    private static let commitWaitMs = 10_000
    /// This outlasts the retries of a request to a backup store, which pause the archiver.
    private static let pauseSecondsMax: Int = 900

    /// The last transaction that was delivered completely. After a failure, a new reader continues from here.
    package private(set) var position: Position
    /// Whether the reader has failed because the binlog no longer reaches back to its position.
    package private(set) var isPositionGone: Bool = false
    private let loop: EventLoop
    private let appliedPosition: AppliedPosition
    /// The value of `AppliedPosition.generation` at the start. If that changes, the database may have rolled back
    /// buffered transactions.
    private let term: Int
    private let consume: Consumer
    private var onFailure: (@LoopActor (String) -> Void)?
    private var binlogReader: BinlogReader?
    private var groupTracker = GroupTracker()
    private var retentionPin: RetentionPin?
    private var commitWait: AppliedPosition.WaitHandle?

    init(
        _ log: ReplicationLog,
        after start: Position,
        readerID: UInt32,
        consume: @escaping Consumer,
        failed: @escaping @LoopActor (String) -> Void
    ) {
        position = start
        loop = log.loop
        appliedPosition = log.database.appliedPosition
        term = log.database.appliedPosition.generation
        self.consume = consume
        self.onFailure = failed
        let isPartial = log.directory.state.hasPartialBinlog
        guard let target = log.database.administratorTarget, !isPartial else {
            loop.after(milliseconds: 0) { [self] in
                fail(isPartial ? "the database's binlog is partial" : "the database is down")
            }
            return
        }
        retentionPin = log.retainLog { [self] in position }
        binlogReader = BinlogReader(
            loop,
            target,
            after: start,
            serverID: readerID,
            pauseSecondsMax: Self.pauseSecondsMax
        ) { [self] event, _ in
            log.recordBinlogUse()
            return received(event)
        } ended: { [self] end in
            switch end {
            case .lost(let reason), .refused(let reason): fail(reason)
            case .positionGone(let reason):
                isPositionGone = true
                fail(reason)
            }
        }
    }

    package func resume() { if commitWait == nil { binlogReader?.resume() } }

    /// Releases the pin. No callback follows.
    package func close() {
        onFailure = nil
        appliedPosition.cancel(commitWait.take())
        binlogReader.take()?.close()
        retentionPin.take()?.release()
    }

    private func received(_ event: UnsafeRawBufferPointer) -> Bool {
        let step: EventStep
        do throws(BinlogError) { step = try groupTracker.received(event) } catch {
            fail(error.description)
            return false
        }
        switch step {
        case .ignored, .formatDescription: return true
        case .groupBegan(let gtid) where appliedPosition.value < Position(gtid):
            awaitCommit(of: gtid, firstEvent: Array(event))
            return false
        case .groupBegan, .groupContinued: return groupTracker.openGroup.map { consume($0, event, false) } ?? true
        case .groupEnded(let gtid):
            position = Position(gtid)
            return consume(gtid, event, true)
        }
    }

    /// Delays a transaction until it is committed, because a master's binlog contains it before a quorum stores it.
    private func awaitCommit(of gtid: GTID, firstEvent: [UInt8]) {
        let pending = appliedPosition.wait(for: Position(gtid), milliseconds: Self.commitWaitMs, on: loop) {
            [self] isCommitted in
            commitWait = nil
            guard appliedPosition.generation == term else { return fail("this node is no longer master") }
            guard isCommitted else { return awaitCommit(of: gtid, firstEvent: firstEvent) }
            // Resume in a later loop turn, because the binlog reader may not have paused yet.
            if firstEvent.withUnsafeBytes({ consume(gtid, $0, false) }) {
                loop.after(milliseconds: 0) { [self] in resume() }
            }
        }
        if pending != nil { commitWait = pending }
    }

    private func fail(_ reason: String) {
        let failed = onFailure
        close()
        failed?(reason)
    }
}
