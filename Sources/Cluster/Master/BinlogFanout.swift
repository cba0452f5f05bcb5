package import ClusterModel
package import EventLoop
import LocalDatabase
import MariaDBConnector
package import NodeCore
import NodeLogging
package import Replication
import ReplicationLog

/// Reads the end of the master's binlog once and shares it among all slaves that are caught up.
@LoopActor package final class BinlogFanout {
    private static let ringBytesMax = 4 << 20

    private let context: NodeContext
    private var stream: BinlogStream?
    private var ring = EventRing(after: .start, bytesMax: 0)
    private var followers: [SlaveFeed] = []
    private var isPaused = false
    /// Whether to keep reading without any slave, because commits wait for acknowledgements.
    private var readsAlways = false
    private var holdsCommits = false
    /// A description of a GTID gap that no other node accepts, which blocks commits permanently. Nil if there is no gap.
    package private(set) var gap: String?
    /// Returns whether the database is configured, so that reading may begin.
    private var mayBegin: @LoopActor () -> Bool = { true }
    /// Called with the position up to which the master's binlog has been read, and is therefore durable.
    package var reached: (@LoopActor (Position) -> Void)?

    package init(_ context: NodeContext) { self.context = context }

    /// Makes commits after `position` wait for `releaseCommits(upTo:)`. If `holds` is false, they are read from the binlog but not delayed.
    func holdCommits(after position: Position, holds: Bool, mayBegin: @escaping @LoopActor () -> Bool) {
        guard !readsAlways || holdsCommits != holds else { return }
        leaveAll()
        readsAlways = true
        holdsCommits = holds
        self.mayBegin = mayBegin
        begin(after: position)
    }

    /// Reopens the binlog stream. Call when the database may have stopped sending events or accepting acknowledgements on the old connection.
    func readAgain() {
        guard stream != nil else { return }
        leaveAll()
        begin(after: context.applied.value)
    }

    package func release(upTo position: Position) { stream?.release(upTo: position) }

    /// Releases the waiting commits and stops blocking new ones.
    func releaseAllCommits() {
        guard readsAlways, let stream else { return }
        stream.release(upTo: stream.last)
        let position = stream.last
        leaveAll()
        (readsAlways, holdsCommits, mayBegin) = (false, false, { true })
        if !followers.isEmpty { begin(after: position) }
    }

    /// Ends the shared stream. Each slave uses its own reader until it reaches the next shared stream.
    private func leaveAll() {
        end()
        for feed in followers { feed.leaveIfBehind() }
    }

    // MARK: Slaves

    /// Registers a slave, which joins the shared stream now or once it has caught up.
    package func add(_ feed: SlaveFeed, after position: Position) {
        followers.append(feed)
        // Just after startup the applied position may trail the binlog, so the slave's position can be the later one. Delayed commits
        // must be read even if the slave has them, so in that mode the stream starts at the applied position.
        if stream == nil { begin(after: holdsCommits ? context.applied.value : max(position, context.applied.value)) }
    }

    package func remove(_ feed: SlaveFeed) {
        followers.removeAll { $0 === feed }
        if followers.isEmpty, !readsAlways { end() } else { makeRoom() }
    }

    /// Returns the batch at which a slave at `position` joins, or nil if the slave must read the binlog itself for now.
    package func follower(of position: Position) -> Int? { stream == nil ? nil : ring.follower(of: position) }

    package func batch(_ number: Int) -> EventRing.Batch? { ring.batch(number) }

    /// Whether batch `number` is no longer buffered. A slave that needs it must read the binlog itself.
    func hasDropped(_ number: Int) -> Bool { stream == nil || number < ring.first }

    /// The format description event that a slave needs before any other event. Empty if the stream has not delivered it yet.
    package var format: [UInt8] { stream?.format ?? [] }

    /// Called when a slave has consumed batches.
    package func advanced() { makeRoom() }

    // MARK: The stream

    private func begin(after position: Position) {
        ring = EventRing(after: position, bytesMax: Self.ringBytesMax)
        (isPaused, gap) = (false, nil)
        var reader = BinlogStream.Reader(take: { [weak self] in self?.take($0, $1, $2) ?? false }, gone: { [weak self] in self?.gone($0) })
        reader.holdsCommits = holdsCommits
        reader.readsAhead = { [weak self] in self?.readsAhead ?? false }
        reader.synced = { [weak self] in self?.reached?($0) }
        reader.skipped = { [weak self] in self?.gap = $0 }
        reader.mayBegin = mayBegin
        // Use this node's ID as the reader's server ID. It differs from every slave's, so a slave's own reader cannot displace this one.
        stream = BinlogStream(context.replicationLog, after: position, serverID: context.id.rawValue, gathers: !holdsCommits, reader)
        if let limit = context.applied.limit { stream?.release(upTo: limit) }
    }

    /// Whether slaves may receive a transaction before it is durable here. This is safe with automatic elections: after a power failure
    /// here, a node that has the transaction is elected.
    private var readsAhead: Bool { holdsCommits && context.hasAutomaticFailover }

    private func take(_ frame: [UInt8], _ last: Position, _ isOpen: Bool) -> Bool {
        ring.append(frame, last: last, isOpen: isOpen)
        for feed in followers { feed.pump() }
        makeRoom()
        return !isPaused
    }

    /// Drops batches that the fastest slave has consumed. Slower slaves fall back to their own binlog reader.
    private func makeRoom() {
        let fastest = followers.compactMap(\.cursor).max() ?? ring.end
        var hasDropped = false
        while ring.isOverfull, ring.first < fastest {
            ring.dropFirst()
            hasDropped = true
        }
        if hasDropped { for feed in followers { feed.leaveIfBehind() } }
        let wasPaused = isPaused
        isPaused = ring.isOverfull
        if wasPaused, !isPaused { stream?.resume() }
    }

    private func gone(_ why: String) {
        context.log.warning("the end of the binlog can't be read", ["why": why])
        leaveAll()
        context.loop.after(milliseconds: 1000) { [weak self] in
            guard let self, self.stream == nil, self.readsAlways || !self.followers.isEmpty else { return }
            self.begin(after: self.context.applied.value)
        }
    }

    private func end() {
        stream?.close()
        stream = nil
        ring = EventRing(after: .start, bytesMax: 0)
    }

    package func close() { end() }
}
