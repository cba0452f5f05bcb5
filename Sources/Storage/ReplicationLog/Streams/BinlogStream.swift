import BinlogFormat
package import ClusterModel
import DataDirectory
import Digests
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeLogging
import Replication
import SchemaCatalog
import SystemIO

/// Streams the master's binlog from a given position as link frames. A lost binlog reader is reopened at the same
/// position.
@LoopActor package final class BinlogStream: IterationEndWork {
    /// The consumer's callbacks and options.
    package struct Consumer {
        /// Returning false pauses the stream until `resume()`.
        package let consumeFrame: @LoopActor (_ frame: [UInt8], _ last: Position, _ isOpen: Bool) -> Bool
        /// Called after each complete transaction. Returning true ends the stream there.
        package var shouldStopAfter: @LoopActor (Position) -> Bool = { _ in false }
        /// Whether commits wait for `releaseCommits(upTo:)`.
        package var delaysCommits = false
        /// Returns whether to deliver transactions before the database has synced them.
        package var readsAhead: @LoopActor () -> Bool = { false }
        /// Called with the position up to which the binlog is durable.
        package var onSynced: @LoopActor (Position) -> Void = { _ in }
        /// Called when the database skipped sequence numbers before a waiting commit. No other node accepts that
        /// transaction.
        package var onSequenceGap: @LoopActor (String) -> Void = { _ in }
        /// Whether the stream tells the `SchemaReader` about DDL.
        package var reportsDDL: Bool = false
        package var isDatabaseReady: @LoopActor () -> Bool = { true }
        /// Called when the master's binlog lacks the next transaction or cannot be shipped.
        package let onBinlogUnavailable: @LoopActor (String) -> Void

        package init(
            take: @escaping @LoopActor ([UInt8], Position, Bool) -> Bool,
            gone: @escaping @LoopActor (String) -> Void
        ) {
            self.consumeFrame = take
            self.onBinlogUnavailable = gone
        }
    }

    private enum LargeEventHandling {
        case leftOut
        /// If `ends` is set, the last piece completes that transaction.
        case shipped(ends: GTID?, wantsAck: Bool)
    }

    private static let batchBytes = 64 << 10
    private static let retryMs = 250
    /// Above this transaction rate, pause after each batch so that the next is larger. Every node pays the per-batch
    /// overhead.
    private static let batchingRateThreshold = 1000
    private static let batchingPauseMs = 5

    private let replicationLog: ReplicationLog
    private let serverID: UInt32
    private var consumer: Consumer?
    private var binlogReader: BinlogReader?
    private var groupTracker = GroupTracker()
    /// What to do with the remaining pieces of a large event.
    private var largeEventHandling: LargeEventHandling?
    private var pendingAcks = PendingSemiSyncAcks()
    /// Commits up to this position have been allowed to complete.
    private var releasedPosition = Position.start
    private var batch = EventsFrameBuilder()
    private var isFlushScheduled = false
    private var consumerHasRoom = true
    private let batchesUnderLoad: Bool
    private var transactionRate = EventRate()
    private var isPausedForBatching = false
    private var retryTimer: TimerID?
    private let streamStart: Position
    /// The position at which the current binlog reader started.
    private var readerStart = Position.start
    /// The last complete transaction read.
    package private(set) var lastTransaction: Position
    private var readAheadTail: BinlogTail?
    private var mayReadAhead = true
    /// The last transaction that the database sent, and has therefore synced, and the last such position reported to
    /// the consumer.
    private var syncedPosition: Position = .start
    private var reportedSyncedPosition: Position = .start
    /// The database has sent everything up to here.
    package var lastSent: Position { max(syncedPosition, streamStart) }
    package private(set) var formatDescriptionFrame: [UInt8] = []

    /// `serverID` must differ from that of every other binlog reader. `gathers` enables batching under load, for a
    /// caught-up consumer.
    package init(_ owner: ReplicationLog, after position: Position, serverID: UInt32, gathers: Bool, _ reader: Consumer)
    {
        self.replicationLog = owner
        self.serverID = serverID
        self.batchesUnderLoad = gathers
        self.consumer = reader
        streamStart = position
        lastTransaction = position
        openReader()
    }

    private func openReader() {
        guard let consumer, let target = replicationLog.database.administratorTarget, consumer.isDatabaseReady() else {
            return scheduleReopen()
        }
        groupTracker.reset()
        largeEventHandling = nil
        pendingAcks.reset()
        readAheadTail?.closeFile()
        consumerHasRoom = true
        // Restart before any commits that still wait: the database requests their acks again only if the new reader
        // rereads them.
        readerStart =
            consumer.delaysCommits ? min(lastTransaction, max(releasedPosition, streamStart)) : lastTransaction
        binlogReader = BinlogReader(
            replicationLog.loop,
            target,
            after: readerStart,
            serverID: serverID,
            semiSync: consumer.delaysCommits
        ) { [weak self] event, wantsAck in
            self?.receiveEvent(event, wantsAck) ?? false
        } more: { [weak self] piece, isLast in
            self?.receivePiece(piece, isLast) ?? false
        } ended: { [weak self] end in
            self?.readerEnded(end)
        }
    }

    private func scheduleReopen() {
        guard consumer != nil else { return }
        retryTimer = replicationLog.loop.after(milliseconds: Self.retryMs) { [weak self] in self?.openReader() }
    }

    private func receiveEvent(_ event: UnsafeRawBufferPointer, _ wantsAck: Bool) -> Bool {
        pendingAcks.trackEvent(event)
        do throws(BinlogError) {
            return try processEvent(event, wantsAck)
        } catch .groupInterrupted {
            // The database crashed while writing the previous transaction, which the slave drops. Process this event
            // again.
            do throws(BinlogError) { return try processEvent(event, wantsAck) } catch { return endWithError(error) }
        } catch {
            return endWithError(error)
        }
    }

    private func processEvent(_ event: UnsafeRawBufferPointer, _ wantsAck: Bool) throws(BinlogError) -> Bool {
        let step = try groupTracker.received(event)
        let isWhole = EventHeader(event)?.eventBytes == event.count
        if !isWhole { largeEventHandling = .leftOut }
        if consumer?.reportsDDL == true, let statement = StatementEvent(event) {
            let scopes: [SchemaScope] = statement.schemaScopes
            if !scopes.isEmpty { replicationLog.database.schema.invalidate(scopes) }
            replicationLog.database.schema.shared.definitionChanges.record(statement.definitionScopes)
        }
        if let again = skipIfAlreadyRead(step, wantsAck) { return again }
        switch step {
        case .ignored: return true
        case .groupBegan(let gtid):
            try checkForGap(gtid)
            return append(event)
        case .groupContinued:
            if !isWhole { largeEventHandling = .shipped(ends: nil, wantsAck: false) }
            return append(event)
        case .formatDescription:
            var frame = EventsFrameBuilder()
            frame.append(event)
            formatDescriptionFrame = frame.finishFrame()
            return append(event)
        case .groupEnded(let gtid):
            guard !isWhole else { return completeTransaction(gtid, event, wantsAck) }
            largeEventHandling = .shipped(ends: gtid, wantsAck: wantsAck)
            return append(event)
        }
    }

    /// Handles a further piece of a large event.
    private func receivePiece(_ piece: UnsafeRawBufferPointer, _ isLast: Bool) -> Bool {
        let rest = largeEventHandling
        if isLast { self.largeEventHandling = nil }
        guard case .shipped(let ends, let wantsAck)? = rest else { return true }
        guard isLast, let ends else { return append(piece, isMore: true) }
        return completeTransaction(ends, piece, isMore: true, wantsAck)
    }

    /// `bytes` are the last bytes of the transaction.
    private func completeTransaction(
        _ gtid: GTID,
        _ bytes: UnsafeRawBufferPointer,
        isMore: Bool = false,
        _ wantsAck: Bool
    ) -> Bool {
        lastTransaction = Position(gtid)
        recordSynced(lastTransaction)
        if wantsAck { addWaitingCommit(lastTransaction) }
        transactionRate.record(nowMs: EventLoop.nowMs())
        let goesOn = append(bytes, isMore: isMore)
        guard consumer?.shouldStopAfter(lastTransaction) ?? true else { return goesOn }
        flush()
        close()
        return false
    }

    /// Sequence numbers are consecutive unless the database was told to skip some. The skipped ones are then in no
    /// binlog.
    private func checkForGap(_ gtid: GTID) throws(BinlogError) {
        // Transactions of other GTID domains are passed on. The slaves reject and report them.
        guard gtid.domain == 0, !lastTransaction.isFollowed(by: gtid) else { return }
        let gap = BinlogError.gap(gtid, after: lastTransaction)
        // If commits wait for this stream, it must keep running. The slaves detect the gap themselves and reject the
        // transaction.
        guard consumer?.delaysCommits ?? false else { throw gap }
        replicationLog.log.error("the binlog has a GTID gap, which no slave accepts", ["why": gap.description])
        consumer?.onSequenceGap(gap.description)
    }

    /// Skips an event that was already read, by an earlier binlog reader or by read-ahead. Returns nil if the event is
    /// new.
    private func skipIfAlreadyRead(_ step: EventStep, _ wantsAck: Bool) -> Bool? {
        let gtid: GTID? =
            switch step {
            case .groupEnded(let gtid): gtid
            case .groupBegan, .groupContinued: groupTracker.openGroup
            case .ignored, .formatDescription: nil
            }
        guard let gtid, gtid.sequence > readerStart.sequence, gtid.sequence <= lastTransaction.sequence else {
            return nil
        }
        if case .groupEnded = step {
            recordSynced(Position(gtid))
            if wantsAck { addWaitingCommit(Position(gtid)) }
        }
        return true
    }

    private func recordSynced(_ position: Position) {
        if consumer?.delaysCommits ?? false {
            let previous: Position = max(syncedPosition, streamStart)
            replicationLog.database.appliedPosition.recordPendingCommit(
                position,
                after: previous,
                endingAt: pendingAcks.coordinates
            )
        }
        syncedPosition = position
        if readAheadTail == nil, consumer?.readsAhead() ?? false { startReadAhead() }
        readAheadTail?.sent(upTo: pendingAcks.coordinates, isAll: position == lastTransaction)
        scheduleFlush()
    }

    private func startReadAhead() {
        guard mayReadAhead else { return }
        do throws(SystemError) {
            try replicationLog.directory.storeSentUnsyncedWrites()
            readAheadTail = try BinlogTail(replicationLog.loop, directory: replicationLog.binlogDirectory) {
                [weak self] in self?.readAhead()
            }
        } catch {
            mayReadAhead = false
            replicationLog.log.warning(
                "binlog read-ahead is disabled; slaves receive transactions only after this node has synced them",
                ["why": "\(error)"]
            )
        }
    }

    private var isMidTransaction: Bool {
        if case .shipped? = largeEventHandling { return true }
        return groupTracker.openGroup.map { $0.sequence > lastTransaction.sequence } ?? false
    }

    /// Reads transactions from the binlog file that the database has not sent yet.
    private func readAhead() {
        guard let readAheadTail, let consumer, consumerHasRoom, !isMidTransaction, consumer.readsAhead() else { return }
        readAheadTail.readNewTransactions { gtid, events in
            guard lastTransaction.isFollowed(by: gtid) else { return }
            lastTransaction = Position(gtid)
            _ = append(events)
        }
    }

    /// Records that the database's commit of this transaction waits for a semi-sync ack.
    private func addWaitingCommit(_ position: Position) {
        pendingAcks.addWaitingCommit(position)
        if position <= releasedPosition { releaseCommits(upTo: releasedPosition) }
    }

    /// Lets the waiting commits up to `position` complete, because a quorum has them.
    package func releaseCommits(upTo position: Position) {
        releasedPosition = max(releasedPosition, position)
        if let place = pendingAcks.release(upTo: releasedPosition) { binlogReader?.acknowledge(place) }
    }

    private func append(_ event: UnsafeRawBufferPointer, isMore: Bool = false) -> Bool {
        batch.append(event, isMore: isMore)
        if batch.eventBytes >= Self.batchBytes { flush() } else { scheduleFlush() }
        return consumerHasRoom
    }

    private func scheduleFlush() {
        guard !isFlushScheduled else { return }
        isFlushScheduled = true
        replicationLog.loop.runAtIterationEnd(self)
    }

    /// Ends the stream, because nothing after the error may reach a slave.
    private func endWithError(_ error: BinlogError) -> Bool {
        flush()
        let gone = consumer?.onBinlogUnavailable
        close()
        replicationLog.log.error("the binlog can't be shipped", ["error": error.description])
        gone?(error.description)
        return false
    }

    package func loopIterationEnded() {
        isFlushScheduled = false
        flush()
        if reportedSyncedPosition < syncedPosition {
            reportedSyncedPosition = syncedPosition
            consumer?.onSynced(syncedPosition)
        }
        guard batchesUnderLoad, !isPausedForBatching, transactionRate.perSecond >= Self.batchingRateThreshold else {
            return
        }
        isPausedForBatching = true
        binlogReader?.pause()
        replicationLog.loop.after(milliseconds: Self.batchingPauseMs) { [weak self] in
            self?.isPausedForBatching = false
            self?.resumeReaderIfReady()
        }
    }

    private func flush() {
        guard batch.eventBytes > 0, let consumer else { return }
        let compresses = replicationLog.settings.compressesEvents
        consumerHasRoom = consumer.consumeFrame(
            compresses ? batch.finishFrame(Compression.deflated) : batch.finishFrame(),
            lastTransaction,
            isMidTransaction
        )
    }

    private func readerEnded(_ end: BinlogReaderEnd) {
        binlogReader = nil
        switch end {
        case .positionGone(let explanation):
            let gone = consumer?.onBinlogUnavailable
            close()
            gone?(explanation)
        case .lost(let why), .refused(let why):
            replicationLog.log.warning(
                "the binlog reader was interrupted; restarting it",
                ["reader": "\(serverID)", "why": why]
            )
            scheduleReopen()
        }
    }

    /// Resumes the stream after `consumeFrame` returned false.
    package func resume() {
        consumerHasRoom = true
        resumeReaderIfReady()
    }

    private func resumeReaderIfReady() {
        if consumerHasRoom, !isPausedForBatching { binlogReader?.resume() }
    }

    package func close() {
        consumer = nil
        readAheadTail?.close()
        replicationLog.loop.cancel(retryTimer)
        binlogReader?.close()
        binlogReader = nil
    }
}
