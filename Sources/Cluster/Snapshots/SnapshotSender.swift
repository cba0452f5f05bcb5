package import ClusterModel
import Consensus
import DataDirectory
package import Digests
import Dispatch
package import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
import Telemetry

extension StreamHash: StreamDigest {}

/// Streams a snapshot of this node's database to one joiner, as fast as the channel accepts it.
@LoopActor package final class SnapshotSender {
    package typealias Outcome = Result<Frame.SnapshotDone, LinkRefusal>

    private static let messageLengthMax = 1000
    private static let sizeEstimateQueue = DispatchQueue(label: "ddbnode.snapshot-size")

    private let context: NodeContext
    private unowned let server: SnapshotServer
    private let channel: Channel
    package let kind: SnapshotKind
    /// The name of the node that receives the snapshot.
    package let joinerName: String
    private let joinerID: NodeID?
    private let onFinished: @LoopActor (Outcome) -> Void
    private var source: SnapshotSource?
    /// The replica being copied, if this node is a slave.
    private var replica: (any CopiedReplica)?
    /// The schema fingerprint at the start of a logical copy.
    private var initialSchemaFingerprint: String?
    /// The number of outstanding read requests. The next pieces are read while one is being sent.
    private var pendingReadCount = 0
    private static let pendingReadsMax = 4
    private var isClosed = false
    private var sentBytes: UInt64 = 0
    private var expectedBytes: UInt64?
    /// The bytes that the receiving node had consumed at `lastProgressMs`.
    private var consumedBytes: UInt64 = 0
    private var lastProgressMs = 0
    private var beganMs = 0

    /// `over` is called on completion or failure, unless `close()` is called first.
    package init(
        _ context: NodeContext,
        _ server: SnapshotServer,
        _ channel: Channel,
        _ kind: SnapshotKind,
        joiner: String,
        joinerID: NodeID?,
        over: @escaping @LoopActor (Outcome) -> Void
    ) {
        self.context = context
        self.server = server
        self.channel = channel
        self.kind = kind
        self.joinerName = joiner
        self.joinerID = joinerID
        self.onFinished = over
    }

    var progressDescription: String {
        "\(sentBytes) bytes to \(joinerName)" + (expectedBytes.map { ", of about \(max($0, sentBytes)) bytes" } ?? "")
    }

    func sendQueuePosition(behind count: Int) {
        if !channel.isOutputFull { send(.snapshotQueued(ahead: UInt32(clamping: count))) }
    }

    /// Starts the copy once this sender is first in the queue.
    package func begin() {
        guard let donor = server.donor.replicaToCopy, server.refusal(kind) == nil else { return startCopy() }
        donor.completeBinlog { [weak self] result in
            guard let self, !self.isClosed else { return }
            let hasIndex = self.context.database.mayHaveTemporaryIndex.isSet
            let problem: StepFailure? =
                result.failure ?? (hasIndex ? "a reader keeps it from dropping a temporary index" : nil)
            if let problem { self.fail("the donor can't be copied now: \(problem)") } else { self.startCopy() }
        }
    }

    /// This node may change sides while the request waits or runs.
    var splitRefusal: LinkRefusal? {
        guard let joinerID, context.splitSide.excludes(joinerID) else { return nil }
        return LinkRefusal(.snapshotFailed, "node \(context.id) is on the other side of a forced promotion")
    }

    private func startCopy() {
        guard let target = context.adminTarget else { return fail("the donor's database is down") }
        if let refusal = server.refusal(kind) ?? splitRefusal { return fail(refusal.explanation) }
        context.log.notice("giving a snapshot", ["to": joinerName, "kind": "\(kind)"])
        beganMs = EventLoop.nowMs()
        replica = server.donor.replicaToCopy
        replica?.isBeingCopied = true
        var options = SnapshotSourceOptions(directory: context.directory.path, login: ServerLogin(target))
        options.programs = context.programs
        switch kind {
        case .physical:
            options.isReplica = replica != nil
            guard replica != nil, !server.hasJournalOverflowed else { return startSource(options) }
            // mariadb-backup stops a slave only for its last phase.
            context.database.quiesceReplica { [weak self] result in
                if case .failure(let error) = result {
                    self?.fail("the donor's SQL thread can't be stopped: \(error)")
                } else {
                    self?.startSource(options)
                }
            }
        case .logical:
            options.kind = .logical
            guardAgainstDDL { [weak self] in self?.startSource(options) }
        }
    }

    /// Keeps DDL from invalidating a logical copy. A DDL statement that ran during the copy could be in it already, and
    /// would fail when replayed. A slave therefore stops its SQL thread, and a master compares its schema fingerprint
    /// afterwards.
    private func guardAgainstDDL(_ done: @escaping @LoopActor () -> Void) {
        if replica != nil {
            return context.database.replica.stopApplying { [weak self] result in
                if case .failure(let error) = result {
                    self?.fail("the donor's SQL thread can't be stopped: \(error)")
                } else {
                    done()
                }
            }
        }
        context.database.contents.readSchemaFingerprint { [weak self] result in
            switch result {
            case .success(let mark):
                self?.initialSchemaFingerprint = mark
                done()
            case .failure(let error): self?.fail("the donor's schema can't be read: \(error)")
            }
        }
    }

    private func startSource(_ options: SnapshotSourceOptions) {
        guard !isClosed else { return }
        let source = SnapshotSource(options, digest: StreamHash()) { [weak self] event in
            LoopActor.post { self?.handleSourceEvent(event) }
        }
        self.source = source
        lastProgressMs = EventLoop.nowMs()
        source.start()
        context.loop.run(on: Self.sizeEstimateQueue) {
            SnapshotSource.expectedBytes(options)
        } done: { [weak self] in
            self?.expectedBytes = $0
        }
        requestMorePieces()
    }

    private func handleSourceEvent(_ event: SnapshotSource.Event) {
        guard !isClosed else { return }
        switch event {
        case .piece(let piece):
            // Decrement before the write, which may re-enter through `drained()`.
            pendingReadCount -= 1
            sentBytes += UInt64(piece.count)
            send(.snapshotData(piece))
            if !channel.isOutputFull { requestMorePieces() }
        case .finished(let summary):
            guard let initialSchemaFingerprint else { return finish(summary) }
            self.initialSchemaFingerprint = nil
            context.database.contents.readSchemaFingerprint { [weak self] result in
                guard let self, !self.isClosed else { return }
                switch result {
                case .success(initialSchemaFingerprint): self.finish(summary)
                case .success: self.fail("the schema changed while the master's database was being copied")
                case .failure(let error): self.fail("the donor's schema can't be read: \(error)")
                }
            }
        case .failed(let problem): fail("\(problem)")
        }
    }

    private func finish(_ summary: SnapshotSummary) {
        if let splitRefusal { return fail(splitRefusal.explanation) }
        context.counters.snapshotSendTimes.add(microseconds: (EventLoop.nowMs() - beganMs) * 1000)
        context.log.notice(
            "snapshot given",
            ["to": joinerName, "bytes": "\(sentBytes)", "position": "\(summary.position)"]
        )
        close()
        onFinished(
            .success(Frame.SnapshotDone(bytes: summary.bytes, digest: summary.digest, position: summary.position))
        )
    }

    private func requestMorePieces() {
        guard !isClosed, let source else { return }
        while pendingReadCount < Self.pendingReadsMax {
            pendingReadCount += 1
            source.requestNextPiece()
        }
    }

    /// Called when the channel has room again.
    package func drained() { requestMorePieces() }

    /// Aborts the transfer if the receiving node has stalled, because the last phase of a copy blocks this database's
    /// commits until that node has read the data. Call periodically.
    package func tick() {
        guard source != nil || replica != nil else { return }
        if let replica, replica.journalBytes > context.settings.replication.journalBytesMax {
            server.hasJournalOverflowed = true
            return fail("the donor's journal is full, and must be applied first")
        }
        // The backup tool may produce no output for a long time, so send a keepalive.
        sendQueuePosition(behind: 0)
        guard source != nil else { return }
        let now = EventLoop.nowMs()
        if consumedBytes != channel.totalBytesSent || !channel.isOutputFull {
            consumedBytes = channel.totalBytesSent
            lastProgressMs = now
        }
        // A master fetches a base backup, and ends the transfer itself if its store stays down. No commit waits for a
        // slave's copy.
        if let joinerID, server.donor.liveMaster == joinerID { return }
        guard now - lastProgressMs > context.settings.replication.peerTimeoutMs else { return }
        fail("the joiner read nothing for \(now - lastProgressMs) ms")
    }

    private func send(_ frame: Frame) { channel.write { frame.encode(into: &$0) } }

    package func fail(_ why: String) {
        guard !isClosed else { return }
        context.counters.failedSnapshotCount += 1
        context.log.error("a snapshot could not be given", ["to": joinerName, "why": why])
        close()
        refuse(LinkRefusal(.snapshotFailed, String(why.prefix(Self.messageLengthMax))))
    }

    package func refuse(_ refusal: LinkRefusal) { onFinished(.failure(refusal)) }

    /// Cancels the copy if one is in progress.
    package func close() {
        guard !isClosed else { return }
        isClosed = true
        source?.cancel()
        source = nil
        replica?.isBeingCopied = false
        replica = nil
        server.removeSender(self)
    }
}
