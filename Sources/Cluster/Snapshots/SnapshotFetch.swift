import ClusterModel
import DataDirectory
import Digests
import EventLoop
import MariaDBServer
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import Replication

/// One attempt to fetch a snapshot from one donor: connects and streams the data into the restore until it completes or fails.
@LoopActor final class SnapshotFetch {
    package enum Phase: Equatable {
        case connecting
        case queued(ahead: Int)
        case receiving
        case preparing
    }

    package enum End {
        /// The snapshot is complete and on disk, alongside the existing database.
        case ready(Position, SnapshotKind)
        /// Another attempt may succeed.
        case failed(String)
        /// The donor cannot provide a snapshot, now or later.
        case refused(String)
    }

    private static let connectTimeoutMs = 3000
    /// The limit on bytes queued for the disk before reading from the link pauses.
    private static let pendingBytesMax: UInt64 = 4 << 20
    private static let logEveryMs = 10_000

    private let context: NodeContext
    private let donor: NodeStatus
    private let address: NodeAddress
    /// The kind of snapshot to request. It is logical if either database is external, because a node cannot copy an external server's files.
    private var kind: SnapshotKind
    /// The lowest usable snapshot position, given what this node already holds.
    private let floor: Position
    private var whenOver: (@LoopActor (End) -> Void)?
    private var channel: PeerChannel?
    private var restore: (any SnapshotReceiver)?
    private var taken: UInt64 = 0
    private var lastLogMs = EventLoop.nowMs()
    /// The last time reading was seen paused. The donor's silence during a pause does not count toward the timeout.
    private var pausedMs = 0
    private var lastTakenMs = EventLoop.nowMs()
    package private(set) var phase = Phase.connecting
    package private(set) var bytes: UInt64 = 0

    /// Starts immediately. `over` is called once, unless `stop()` is called first.
    package init(_ context: NodeContext, from donor: NodeStatus, at address: NodeAddress, floor: Position, over: @escaping @LoopActor (End) -> Void) {
        self.context = context
        self.donor = donor
        self.floor = floor
        whenOver = over
        self.address = address
        kind = context.settings.database.mode == .private ? .physical : .logical
        dial()
    }

    private func dial() {
        do throws(Digests.NoRandomness) {
            channel = try PeerChannel(context, donor.id, at: address, connectMs: Self.connectTimeoutMs) { [weak self] in self?.heard($0) }
        } catch {
            // Fail asynchronously, because the caller of `init` does not hold this object yet.
            context.loop.after(milliseconds: 0) { [weak self] in self?.fail("\(error)") }
        }
    }

    private var donorName: String { donor.donorDescription }

    /// A phrase describing the progress.
    package var explanation: String {
        switch phase {
        case .connecting: "connecting to \(donorName)"
        case .queued(let ahead): "waiting for its turn at \(donorName), \(ahead) other\(ahead == 1 ? "" : "s") first"
        case .receiving: "receiving from \(donorName), \(bytes) bytes so far"
        case .preparing: "making what was received consistent, \(bytes) bytes"
        }
    }

    // MARK: The link

    private func heard(_ event: PeerChannel.Event) {
        switch event {
        case .ready: channel?.requestSnapshot(kind)
        case .snapshot(let step): took(step)
        // The master is the last donor tried, so fall back to a logical snapshot. That is the last resort because it omits user accounts.
        case .ended(let refusal) where refusal.reason == .noSnapshot && kind == .physical && donor.role == .master:
            kind = .logical
            dial()
        case .ended(let refusal): if refusal.reason == .noSnapshot { end(.refused(refusal.explanation)) } else { fail(refusal.explanation) }
        case .answered: fail("it sent an unexpected response")
        }
    }

    private func took(_ step: RPCClientMachine.SnapshotStep) {
        switch step {
        case .queued(let ahead):
            guard restore == nil, ahead > 0, phase != .queued(ahead: ahead) else { return }
            phase = .queued(ahead: ahead)
            context.log.notice("waiting for a snapshot", ["from": donorName, "ahead": "\(ahead)"])
        case .piece(let piece):
            if restore == nil { beginRestore() }
            bytes += UInt64(piece.count)
            restore?.give(piece)
            checkPressure()
        case .done(let done):
            guard let restore else { return fail("the snapshot is empty") }
            guard done.position.sequence >= floor.sequence else {
                return fail("its copy is at \(done.position), and this node holds \(floor) already")
            }
            restore.finish(SnapshotSummary(bytes: done.bytes, digest: done.digest, position: done.position))
            // The remaining work does not need the donor.
            hangUp()
        }
    }

    // MARK: The restore

    private func beginRestore() {
        phase = .receiving
        context.log.notice("receiving a snapshot", ["from": donorName])
        let directory = context.directory.path
        let heard: @Sendable (SnapshotRestore.Event) -> Void = { [weak self] event in LoopActor.post { self?.heard(event) } }
        let restore: any SnapshotReceiver =
            switch kind {
            case .physical: SnapshotRestore(directory: directory, digest: StreamHash(), onEvent: heard)
            case .logical: SnapshotSpool(directory: directory, digest: StreamHash(), onEvent: heard)
            }
        self.restore = restore
        restore.start()
    }

    private func heard(_ event: SnapshotRestore.Event) {
        guard whenOver != nil else { return }
        switch event {
        case .taken(let total):
            taken = total
            lastTakenMs = EventLoop.nowMs()
            checkPressure()
        case .preparing:
            phase = .preparing
            context.log.notice("snapshot received; making it consistent", ["bytes": "\(bytes)"])
        case .ready(let position): end(.ready(position, kind))
        case .failed(let problem): fail("\(problem)")
        }
    }

    /// Pauses the link while the disk is slower than the network.
    private func checkPressure() { channel?.isPaused = bytes - taken > Self.pendingBytesMax }

    // MARK: Timeouts and completion

    /// Checks the timeouts and logs progress. Call periodically.
    package func tick() {
        let now = EventLoop.nowMs()
        let limit = context.settings.replication.peerTimeoutMs
        if let channel, channel.isPaused {
            // Nothing is read while paused, so neither the donor's silence nor its abort can be detected. Check the restore's progress instead.
            pausedMs = now
            // Wait twice the timeout, so that a live donor aborts first and reports the reason.
            guard now - lastTakenMs <= 2 * limit else { return fail("the restore made no progress for \(now - lastTakenMs) ms") }
        } else if let channel, channel.isConnected {
            let silentMs = now - max(channel.lastHeardMs, pausedMs)
            guard silentMs <= limit else { return fail("nothing was heard for \(silentMs) ms") }
        }
        guard phase == .receiving, now - lastLogMs >= Self.logEveryMs else { return }
        lastLogMs = now
        context.log.notice("receiving a snapshot", ["bytes": "\(bytes)"])
    }

    private func fail(_ why: String) { end(.failed(why)) }

    private func end(_ how: End) {
        guard let over = whenOver else { return }
        stop()
        over(how)
    }

    /// Cancels the fetch. The received data is removed unless it is complete.
    package func stop() {
        whenOver = nil
        restore?.cancel()
        restore = nil
        hangUp()
    }

    private func hangUp() {
        channel?.close()
        channel = nil
    }
}

extension NodeStatus {
    /// A phrase naming this node as a snapshot donor.
    var donorDescription: String { role == .master ? "the master, node \(id) at \(address)" : "node \(id) at \(address)" }
}
