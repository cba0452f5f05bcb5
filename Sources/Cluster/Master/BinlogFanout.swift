package import ClusterModel
package import EventLoop
import LocalDatabase
package import NodeCore
import NodeLogging
package import Replication
import ReplicationLog
import SchemaCatalog

/// Reads the end of the master's binlog once and shares it among all slaves that are caught up. It also reports DDL to
/// the `SchemaReader`, so it reads even without a slave.
@LoopActor package final class BinlogFanout {
    private static let ringBytesMax = 4 << 20

    private let context: NodeContext
    private let scope: RoleScope
    private var stream: BinlogStream?
    private var eventRing = EventRing(after: .start, bytesMax: 0)
    private var feeds: [SlaveFeed] = []
    private var isPaused = false
    /// Whether commits, or the replies to them, wait for acknowledgements.
    private var isGating: Bool = false
    /// The position up to which earlier streams have reported DDL.
    private var examinedPosition: Position?
    private var delaysCommits = false
    /// A description of a GTID gap that no other node accepts, which blocks commits permanently. Nil if there is no
    /// gap.
    package private(set) var gtidGapDescription: String?
    /// Returns whether the database is configured, so that reading may begin.
    private var mayStartReading: @LoopActor () -> Bool = { true }
    /// Called with the position up to which the master's binlog has been read, and is therefore durable.
    package var onDurablePosition: (@LoopActor (Position) -> Void)?

    package init(_ context: NodeContext, _ scope: RoleScope) {
        self.context = context
        self.scope = scope
    }

    /// Receives the size and the end of each frame. Returns whether spare slaves may receive it later.
    var defersFrame: @LoopActor (Int, Position) -> Bool = { _, _ in false }

    /// Makes commits after `position` wait for `releaseCommits(upTo:)`. If `holds` is false, they are read from the
    /// binlog but not delayed.
    func delayCommits(after position: Position, holds: Bool, mayBegin: @escaping @LoopActor () -> Bool) {
        guard !isGating || delaysCommits != holds else { return }
        endStreamAndDetachFeeds()
        isGating = true
        delaysCommits = holds
        self.mayStartReading = mayBegin
        openStream(after: position)
    }

    /// Reopens the binlog stream. Call when the database may have stopped sending events or accepting acknowledgements
    /// on the old connection.
    func reopenStream() {
        guard stream != nil else { return }
        endStreamAndDetachFeeds()
        openStream(after: context.appliedPosition.value)
    }

    package func releaseCommits(upTo position: Position) { stream?.releaseCommits(upTo: position) }

    /// Releases the waiting commits and stops blocking new ones.
    func releaseAllCommits() {
        guard isGating, let stream else { return }
        stream.releaseCommits(upTo: stream.lastTransaction)
        let position = stream.lastTransaction
        endStreamAndDetachFeeds()
        isGating = false
        delaysCommits = false
        mayStartReading = { true }
        openStream(after: position)
    }

    /// Begins to read for a master whose commits wait for no other node.
    func follow(after position: Position) { if stream == nil { openStream(after: position) } }

    /// Ends the shared stream. Each slave uses its own reader until it reaches the next shared stream.
    private func endStreamAndDetachFeeds() {
        closeStream()
        for feed in feeds { feed.leaveFanoutIfBehind() }
    }

    // MARK: Slaves

    /// Registers a slave, which joins the shared stream now or once it has caught up.
    package func add(_ feed: SlaveFeed, after position: Position) {
        feeds.append(feed)
        // Just after startup the applied position may trail the binlog, so the slave's position can be the later one.
        // Delayed commits must be read even if the slave has them, so in that mode the stream starts at the applied
        // position.
        if stream == nil {
            openStream(
                after: delaysCommits ? context.appliedPosition.value : max(position, context.appliedPosition.value)
            )
        }
    }

    package func remove(_ feed: SlaveFeed) {
        feeds.removeAll { $0 === feed }
        dropConsumedBatches()
    }

    /// Returns the batch at which a slave at `position` joins, or nil if the slave must read the binlog itself for now.
    package func firstBatchNumber(of position: Position) -> Int? {
        stream == nil ? nil : eventRing.batchNumberAfter(of: position)
    }

    package func batch(_ number: Int) -> EventRing.Batch? { eventRing.batch(number) }

    /// Whether batch `number` is no longer buffered. A slave that needs it must read the binlog itself.
    func hasDroppedBatch(_ number: Int) -> Bool { stream == nil || number < eventRing.firstBatchNumber }

    /// The format description event that a slave needs before any other event. Empty if the stream has not delivered it
    /// yet.
    package var formatDescription: [UInt8] { stream?.formatDescriptionFrame ?? [] }

    /// Called when a slave has consumed batches.
    package func feedAdvanced() { dropConsumedBatches() }

    // MARK: The stream

    private func openStream(after position: Position) {
        guard !scope.hasEnded else { return }
        if let examinedPosition, examinedPosition < position {
            context.database.schema.invalidate(SchemaScope.everything)
            context.database.schema.shared.definitionChanges.record(DefinitionScope.everything)
        }
        eventRing = EventRing(after: position, bytesMax: Self.ringBytesMax)
        isPaused = false
        gtidGapDescription = nil
        var reader = BinlogStream.Consumer(
            take: { [weak self] in self?.distributeFrame($0, $1, $2) ?? false },
            gone: { [weak self] in self?.streamFailed($0) }
        )
        reader.delaysCommits = delaysCommits
        reader.readsAhead = { [weak self] in self?.sendsBeforeLocalSync ?? false }
        reader.reportsDDL = true
        reader.onSynced = { [weak self] in
            self?.context.database.schema.logWasRead(upTo: $0)
            self?.onDurablePosition?($0)
        }
        reader.onSequenceGap = { [weak self] in self?.gtidGapDescription = $0 }
        reader.isDatabaseReady = mayStartReading
        // Use this node's ID as the reader's server ID. It differs from every slave's, so a slave's own reader cannot
        // displace this one.
        stream = BinlogStream(
            context.replicationLog,
            after: position,
            serverID: context.id.rawValue,
            gathers: !delaysCommits,
            reader
        )
        if let limit = context.appliedPosition.quorumLimit { stream?.releaseCommits(upTo: limit) }
    }

    /// Whether slaves may receive a transaction before it is durable here. This is safe with automatic elections: after
    /// a power failure here, a node that has the transaction is elected.
    private var sendsBeforeLocalSync: Bool { delaysCommits && context.hasAutomaticFailover }

    private func distributeFrame(_ frame: [UInt8], _ last: Position, _ isOpen: Bool) -> Bool {
        eventRing.append(frame, last: last, isOpen: isOpen)
        let defers = defersFrame(frame.count, last)
        for feed in feeds where !defers || !feed.isSpare() { feed.sendFanoutBatches() }
        dropConsumedBatches()
        return !isPaused
    }

    /// Sends the slaves the batches that were deferred.
    func sendDeferredBatches() { for feed in feeds { feed.sendFanoutBatches() } }

    /// Drops batches that the fastest slave has consumed. Slower slaves fall back to their own binlog reader.
    private func dropConsumedBatches() {
        let fastest = feeds.compactMap(\.nextFanoutBatch).max() ?? eventRing.nextBatchNumber
        var hasDropped = false
        while eventRing.isOverfull, eventRing.firstBatchNumber < fastest {
            eventRing.dropFirst()
            hasDropped = true
        }
        if hasDropped { for feed in feeds { feed.leaveFanoutIfBehind() } }
        let wasPaused = isPaused
        isPaused = eventRing.isOverfull
        if wasPaused, !isPaused { stream?.resume() }
    }

    private func streamFailed(_ why: String) {
        context.log.warning("the end of the binlog can't be read", ["why": why])
        endStreamAndDetachFeeds()
        scope.after(milliseconds: 1000) { [weak self] in
            guard let self, self.stream == nil else { return }
            self.openStream(after: self.context.appliedPosition.value)
        }
    }

    private func closeStream() {
        examinedPosition = stream?.lastSent ?? examinedPosition
        stream?.close()
        stream = nil
        eventRing = EventRing(after: .start, bytesMax: 0)
    }

    /// Call this once the scope has ended, so that no other stream is opened.
    package func close() { closeStream() }
}
