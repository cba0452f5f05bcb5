package import ClusterModel
import Consensus
import DataDirectory
import Digests
package import EventLoop
package import MariaDBServer
import NodeConfig
package import NodeCore
import NodeLogging
import PeerTransport
import Replication
package import SlaveMachine

/// One attempt to fetch a snapshot from one donor: connects and streams the data into the restore until it completes or
/// fails.
@LoopActor package final class SnapshotFetch {
    package typealias ReceiverFactory = (_ onEvent: @escaping @Sendable (SnapshotRestore.Event) -> Void) ->
        any SnapshotReceiver

    package enum Phase: Equatable {
        case connecting
        case queued(ahead: Int)
        case receiving
        case preparing
    }

    package typealias Outcome = SnapshotMachine.FetchOutcome

    private static let connectTimeoutMs = 3000
    /// The limit on bytes queued for the disk before reading from the link pauses.
    private static let pendingBytesMax: UInt64 = 4 << 20
    /// A base backup outlasts the retries of its store, unless its donor is the master, whose commits could wait for
    /// it.
    private static let storeStallMsMax: Int = 400_000
    private static let progressLogIntervalMs = 10_000

    private let context: NodeContext
    private let donor: NodeStatus
    private let address: NodeAddress
    /// The kind of snapshot to request. It is logical if either database is external, because a node cannot copy an
    /// external server's files.
    private var kind: SnapshotKind
    /// The lowest usable snapshot position, given what this node already holds.
    private let lowestUsablePosition: Position
    private var onFinished: (@LoopActor (Outcome) -> Void)?
    /// Creates the receiver of a physical snapshot that is not for this node's own database.
    private let makeReceiver: ReceiverFactory?
    private var channel: PeerChannel?
    private var restore: (any SnapshotReceiver)?
    private var restoredBytes: UInt64 = 0
    private var lastProgressLogMs = EventLoop.nowMs()
    /// The last time reading was seen paused. The donor's silence during a pause does not count toward the timeout.
    private var lastPausedMs = 0
    private var lastRestoreProgressMs = EventLoop.nowMs()
    package private(set) var phase = Phase.connecting
    package private(set) var receivedBytes: UInt64 = 0

    /// Starts immediately. `over` is called once, unless `stop()` is called first.
    package init(
        _ context: NodeContext,
        from donor: NodeStatus,
        at address: NodeAddress,
        floor: Position,
        receiver: ReceiverFactory? = nil,
        over: @escaping @LoopActor (Outcome) -> Void
    ) {
        self.context = context
        self.donor = donor
        makeReceiver = receiver
        self.lowestUsablePosition = floor
        onFinished = over
        self.address = address
        kind = context.settings.database.mode == .private ? .physical : .logical
        dial()
    }

    private func dial() {
        do throws(Digests.RandomSourceError) {
            channel = try PeerChannel(context, donor.id, at: address, connectMs: Self.connectTimeoutMs) { [weak self] in
                self?.handleEvent($0)
            }
        } catch {
            // Fail asynchronously, because the caller of `init` does not hold this object yet.
            LoopActor.post { [weak self] in self?.fail("\(error)") }
        }
    }

    private var donorName: String { donor.donorDescription }

    /// A phrase describing the progress.
    package var progressDescription: String {
        switch phase {
        case .connecting: "connecting to \(donorName)"
        case .queued(let ahead): "waiting for its turn at \(donorName), \(ahead) other\(ahead == 1 ? "" : "s") first"
        case .receiving: "receiving from \(donorName), \(receivedBytes) bytes so far"
        case .preparing: "making what was received consistent, \(receivedBytes) bytes"
        }
    }

    // MARK: The link

    private func handleEvent(_ event: PeerChannel.Event) {
        switch event {
        case .ready: channel?.requestSnapshot(kind)
        case .snapshot(let step): handleSnapshotStep(step)
        // The master is the last donor tried, so fall back to a logical snapshot. That is the last resort because it
        // omits user accounts.
        case .ended(let refusal)
        where refusal.reason == .noSnapshot && kind == .physical && donor.role == .master && makeReceiver == nil:
            kind = .logical
            dial()
        case .ended(let refusal):
            if refusal.reason == .noSnapshot {
                finish(.refused(refusal.explanation))
            } else {
                fail(refusal.explanation)
            }
        case .answered: fail("it sent an unexpected response")
        }
    }

    private func handleSnapshotStep(_ step: RPCClientMachine.SnapshotStep) {
        switch step {
        case .queued(let ahead):
            guard restore == nil, ahead > 0, phase != .queued(ahead: ahead) else { return }
            phase = .queued(ahead: ahead)
            context.log.notice("waiting for a snapshot", ["from": donorName, "ahead": "\(ahead)"])
        case .piece(let piece):
            if restore == nil { beginRestore() }
            receivedBytes += UInt64(piece.count)
            restore?.receive(piece)
            updateBackpressure()
        case .done(let done):
            guard let restore else { return fail("the snapshot is empty") }
            guard done.position.sequence >= lowestUsablePosition.sequence else {
                return fail("its copy is at \(done.position), and this node holds \(lowestUsablePosition) already")
            }
            guard !context.splitSide.excludes(donor.id) else {
                return fail("it is on the other side of a forced promotion")
            }
            // A slave notices such a write only at its next check. It can apply nothing behind it, so its copy ends
            // with the write.
            let lastWriter: UInt32 = done.position.gtid?.serverID ?? 0
            guard donor.role == .master || lastWriter < WriterID.firstNonMasterServerID else {
                return fail("its copy ends with \(done.position), which somebody wrote past its node")
            }
            restore.finish(SnapshotSummary(bytes: done.bytes, digest: done.digest, position: done.position))
            // The remaining work does not need the donor.
            closeChannel()
        }
    }

    // MARK: The restore

    private func beginRestore() {
        phase = .receiving
        context.log.notice("receiving a snapshot", ["from": donorName])
        let directory = context.directory.path
        let heard: @Sendable (SnapshotRestore.Event) -> Void = { [weak self] event in
            LoopActor.post { self?.handleEvent(event) }
        }
        let restore: any SnapshotReceiver =
            switch kind {
            case .physical:
                makeReceiver?(heard)
                    ?? SnapshotRestore(
                        directory: directory,
                        programs: context.programs,
                        digest: StreamHash(),
                        onEvent: heard
                    )
            case .logical:
                SnapshotSpool(directory: directory, programs: context.programs, digest: StreamHash(), onEvent: heard)
            }
        self.restore = restore
        restore.start()
    }

    private func handleEvent(_ event: SnapshotRestore.Event) {
        guard onFinished != nil else { return }
        switch event {
        case .consumedBytes(let total):
            restoredBytes = total
            lastRestoreProgressMs = EventLoop.nowMs()
            updateBackpressure()
        case .preparing:
            phase = .preparing
            context.log.notice("snapshot received; making it consistent", ["bytes": "\(receivedBytes)"])
        case .ready(let position): finish(.ready(position, kind))
        case .failed(let problem): fail("\(problem)")
        }
    }

    /// Pauses the link while the disk is slower than the network.
    private func updateBackpressure() { channel?.isPaused = receivedBytes - restoredBytes > Self.pendingBytesMax }

    // MARK: Timeouts and completion

    /// Checks the timeouts and logs progress. Call periodically.
    package func tick() {
        let now = EventLoop.nowMs()
        let limit = context.settings.replication.peerTimeoutMs
        if let channel, channel.isPaused {
            // Nothing is read while paused, so neither the donor's silence nor its abort can be detected. Check the
            // restore's progress instead.
            lastPausedMs = now
            // Wait twice the timeout, so that a live donor aborts first and reports the reason.
            let stallMsMax: Int = makeReceiver != nil && donor.role == .slave ? Self.storeStallMsMax : 2 * limit
            guard now - lastRestoreProgressMs <= stallMsMax else {
                return fail("the restore made no progress for \(now - lastRestoreProgressMs) ms")
            }
        } else if let channel, channel.isConnected {
            let silentMs = now - max(channel.lastHeardMs, lastPausedMs)
            guard silentMs <= limit else { return fail("nothing was heard for \(silentMs) ms") }
        }
        guard phase == .receiving, now - lastProgressLogMs >= Self.progressLogIntervalMs else { return }
        lastProgressLogMs = now
        context.log.notice("receiving a snapshot", ["bytes": "\(receivedBytes)"])
    }

    private func fail(_ why: String) { finish(.failed(why)) }

    private func finish(_ how: Outcome) {
        guard let over = onFinished else { return }
        stop()
        over(how)
    }

    /// Cancels the fetch. The received data is removed unless it is complete.
    package func stop() {
        onFinished = nil
        restore?.cancel()
        restore = nil
        closeChannel()
    }

    private func closeChannel() {
        channel?.close()
        channel = nil
    }
}
