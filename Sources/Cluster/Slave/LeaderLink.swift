import BinlogFormat
package import ClusterModel
import Consensus
import DataDirectory
import Digests
package import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
package import Replication
import SystemIO

/// The consumer of a link to the leader: a slave's receiver or a witness.
@LoopActor package protocol Follower: AnyObject {
    var ack: Frame.Ack { get }
    /// Called when the leader has assigned a new node ID and it is stored. Call `done` once the follower uses that ID everywhere.
    func named(_ id: NodeID, _ done: @escaping @LoopActor () -> Void)
    /// Called when the leader has admitted this node. The follower must then call the link's `requestLog` or `enterHeartbeatOnlyMode`.
    func joined()
    /// Handles an action from the link, after the link's own handling of it.
    func perform(_ action: ReceiverMachine.Action)
    func hungUp()
}

/// A follower's link to its leader: connects, joins, reports the leader's liveness to the election, and reconnects when the link is lost.
@LoopActor package final class LeaderLink: ChannelHandler {
    private static let connectTimeoutMs = 3000
    /// The delay before a warning is logged about a connection attempt that has not completed.
    private static let patienceMs = 1500
    private static let retryFirstMs = 100
    private static let retryLastMs = 2000

    private enum Phase { case waiting, begun, stopped }

    private let context: NodeContext
    private unowned let host: any SlaveDelegate
    private unowned let follower: any Follower
    /// The leader's current or last known address, or nil if none is known yet.
    package private(set) var address: NodeAddress?
    /// The peer's node ID, once it has admitted this node.
    package private(set) var leader: NodeID?
    /// The leader's epoch.
    package private(set) var epoch = Epoch.first
    private var phase = Phase.waiting
    private var dialer: Dialer?
    /// The current connection. Its identity distinguishes this link from earlier ones.
    package private(set) var channel: Channel?
    private var link: ReceiverMachine?
    private var frames = FrameReader()
    private var retryMs = LeaderLink.retryFirstMs
    private var retry: TimerID?
    private var patience: TimerID?
    /// The reason for the last refusal, or nil if log events have been accepted since.
    private var lastRefusal: String?
    /// The link's state. The follower sets a failure state when it cannot process the stream, which lasts until a link is receiving again.
    package var state = State.connecting
    /// Whether backpressure is on: the leader must send no log data beyond what is already in flight.
    private(set) var isHeldBack = false
    /// The log frame bytes reported to the leader as consumed.
    private var taken: UInt64 = 0
    private(set) var lastHeartbeat: Frame.Heartbeat?
    private(set) var lastHeartbeatMs = 0
    /// Whether the last heartbeat arrived over the current link.
    private(set) var isHeard = false
    package var hearsMaster: Bool { isHeard && EventLoop.nowMs() - lastHeartbeatMs <= context.settings.failover.electionTimeoutMs }
    /// The bytes received over the current link.
    package private(set) var receivedBytes = 0

    package init(_ host: any SlaveDelegate, for follower: any Follower) {
        context = host.context
        self.host = host
        self.follower = follower
    }

    /// The phrase that `health` uses when there is no link.
    var unreachableDescription: String { address.map { "does not reach its master at \($0)" } ?? "knows no master yet" }

    /// The number of the last heartbeat received over the current link.
    var heardHeartbeat: UInt64 { isHeard ? lastHeartbeat?.number ?? 0 : 0 }
    package var isJoined: Bool { leader != nil }
    var isConnected: Bool { link != nil }
    package var masterProfile: NodeProfile? { link?.masterProfile }
    /// Whether the master refused this node for its server settings and has not admitted it since.
    private(set) var isIncompatible = false
    package var isReceiving: Bool { link?.isReceiving ?? false }

    // MARK: Connecting

    /// Starts connecting to the leader.
    package func begin() {
        guard phase == .waiting else { return }
        phase = .begun
        start()
    }

    /// Sets the leader's address and, if known, its node ID.
    package func follow(_ new: NodeAddress, _ id: NodeID? = nil) {
        let isAtIt = leader.map { $0 == id } ?? (new == address)
        address = new
        guard phase == .begun else { return }
        if channel != nil || dialer != nil {
            if isAtIt { return }
            hangUp("the master has changed")
        }
        retryMs = Self.retryFirstMs
        start()
    }

    /// Drops the link if it belongs to an epoch before `new`, so that nothing more is accepted from a deposed leader.
    ///
    /// A link of the same epoch stays open: its leader may only have been slow, or this node may not have been reading.
    package func began(_ new: Epoch) {
        guard epoch < new, channel != nil, leader != nil else { return }
        hangUp("another epoch has begun")
        retryLater()
    }

    private func start() {
        context.loop.cancel(retry)
        retry = nil
        guard phase == .begun, let address else { return }
        dialer?.cancel()
        context.loop.cancel(patience)
        patience = context.loop.after(milliseconds: Self.patienceMs) { [weak self] in
            guard let self, self.phase == .begun, !self.isJoined else { return }
            self.context.log.warning("no answer yet from the master", ["master": "\(address)"])
        }
        dialer = Dialer(context.loop, for: self, host: address.host, port: address.port, timeoutMs: Self.connectTimeoutMs) { this, result in
            this.dialer = nil
            do { try this.connected(try result.get(), at: address) } catch { this.lost("cannot reach the master at \(address): \(error)") }
        }
    }

    private func connected(_ descriptor: Int32, at address: NodeAddress) throws {
        link = ReceiverMachine(
            context.linkIdentity(to: address.description), hello: try context.hello(), members: context.membership.uuids, checksum: Digests.crc32,
            timeoutMs: context.settings.replication.peerTimeoutMs, nowMs: EventLoop.nowMs(), profile: host.profile)
        frames = FrameReader()
        (isHeldBack, taken) = (false, 0)
        // Heartbeats from an earlier leader, received while taking a snapshot, do not count for this link.
        isHeard = false
        receivedBytes = 0
        let channel = Channel(context.loop, descriptor)
        try channel.start(self)
        self.channel = channel
        context.secure(channel, to: address.description)
        channel.write(Array(".link 1\n".utf8))
    }

    /// Closes the link without reconnecting.
    private func hangUp(_ why: String) {
        dialer?.cancel()
        dialer = nil
        // Detach the channel before closing it. Otherwise it would call `ended`, which would open a second connection.
        let old = channel
        channel = nil
        link = nil
        leader = nil
        isHeard = false
        old?.handOver(to: ClosingHandler())
        old?.closeWhenSent()
        follower.hungUp()
        if state == .receiving { state = .away(why) }
    }

    /// Closes a broken or invalid link and schedules a reconnect.
    package func lost(_ why: String) {
        let (before, gone) = (state, leader)
        context.loop.cancel(patience)
        hangUp(why)
        guard phase != .stopped else { return }
        context.log.warning(before == .receiving ? "link to the master lost" : "no link to the master; trying again", ["why": why])
        switch state {
        case .away, .connecting, .receiving: state = .away(why)
        case .gone, .refused: break
        // A full disk needs an operator, so retry at the longest backoff.
        case .journalFailed: retryMs = Self.retryLastMs
        }
        retryLater()
        if let gone { host.elections.leaderGone(gone) }
    }

    private func retryLater() {
        context.loop.cancel(retry)
        retry = context.loop.after(milliseconds: retryMs) { [weak self] in self?.start() }
        retryMs = min(retryMs * 2, Self.retryLastMs)
    }

    /// Replaces the current link with a new one, to switch between receiving the log and receiving only heartbeats.
    func reopenLink() {
        hangUp("the link is switching modes")
        state = .connecting
        retryMs = Self.retryFirstMs
        start()
    }

    // MARK: Frames

    package func received(_ bytes: UnsafeRawBufferPointer) {
        // A large event takes time to arrive, so any bytes count as a sign of liveness.
        link?.resetIdleTimeout(nowMs: EventLoop.nowMs())
        heardLeader()
        receivedBytes += bytes.count
        frames.append(bytes)
        processFrames()
        makeRoom()
    }

    /// Reports the consumed bytes once enough have accumulated, which lets the leader send more of the log.
    private func makeRoom() {
        let waiting = frames.logBytes - taken
        if !isHeldBack, waiting >= FlowControlWindow.ackIntervalBytes { return tell() }
        // A correct leader never has this many bytes in flight.
        guard waiting > 2 * FlowControlWindow.bytesMax else { return }
        perform(link?.refuse(LinkRefusal(.badFrame, "the master sends more than this node has room for")) ?? [])
    }

    private func heardLeader() { if let leader { host.elections.heardLeader(leader, epoch: epoch) } }

    func processFrames() {
        do throws(LinkRefusal) {
            while link?.isCutting == false, channel?.isOpen == true, let frame = try frames.next() {
                perform(link?.received(try unpacked(frame), nowMs: EventLoop.nowMs()) ?? [])
            }
        } catch {
            perform(link?.refuse(error) ?? [])
        }
    }

    private func unpacked(_ frame: Frame) throws(LinkRefusal) -> Frame {
        guard case .packedEvents(let count, let isMore, let bytes) = frame else { return frame }
        guard let events = Compression.inflated(bytes, count: Int(count)) else { throw LinkRefusal(.badStream, "compressed events are damaged") }
        return isMore ? .moreEvents(events) : .events(events)
    }

    /// Pauses or resumes the log stream at the leader. All other frames keep arriving.
    func holdBack(_ isFull: Bool) {
        guard isFull != isHeldBack else { return }
        isHeldBack = isFull
        if !isFull { makeRoom() }
    }

    private func perform(_ actions: [ReceiverMachine.Action]) {
        for action in actions {
            switch action {
            case .send(let frame): channel?.write { frame.encode(into: &$0) }
            case .joined(let id, let master, let epoch): joined(id, master, epoch)
            case .members(let text):
                host.install(members: text, isFromMaster: true)
                tell()
            case .heard(let heartbeat):
                lastHeartbeat = heartbeat
                lastHeartbeatMs = EventLoop.nowMs()
                isHeard = true
                heardLeader()
                tell()
                follower.perform(action)
            case .close(let refusal): closed(refusal)
            case .append:
                lastRefusal = nil
                follower.perform(action)
            case .resumeAt, .format, .dropOpenGroup, .readAnswer, .committed, .gone: follower.perform(action)
            }
        }
    }

    private func closed(_ refusal: LinkRefusal) {
        switch refusal.reason {
        case .notMaster:
            lost(refusal.explanation)
            if let master = NodeAddress(refusal.master), master != address, master.description != context.address { follow(master) }
        case .silent, .shuttingDown, .notYet, .laterEpoch: lost(refusal.explanation)
        case .otherCluster, .badProof, .secretMissing, .idTaken, .badFrame, .badStream, .noSnapshot, .snapshotFailed, .removed, .incompatible:
            if refusal.reason == .incompatible { isIncompatible = true }
            // Use the longest backoff for a repeated refusal.
            if lastRefusal == refusal.explanation {
                retryMs = Self.retryLastMs
            } else {
                context.log.error("the link to the master was refused", ["why": refusal.explanation])
            }
            lastRefusal = refusal.explanation
            state = .refused(refusal.explanation)
            if refusal.reason == .removed { host.wasRemoved() }
            lost(refusal.explanation)
        }
    }

    // MARK: Joining

    private func joined(_ id: NodeID, _ master: NodeID, _ epoch: Epoch) {
        guard epoch >= host.elections.epoch, epoch <= WriterID.epochMax else {
            return perform(
                link?.refuse(LinkRefusal(.laterEpoch, "node \(master) leads epoch \(epoch), and epoch \(host.elections.epoch) has begun")) ?? [])
        }
        guard context.directory.state.id != id else { return admitted(master, epoch) }
        do throws(SystemError) { try context.directory.keep(id: id) } catch {
            context.log.error("the id given by the master could not be stored", ["error": "\(error)"])
            return lost("the id given by the master could not be stored")
        }
        context.log.record("joined the cluster", ["id": "\(id)"])
        host.elections.named()
        let current = channel
        follower.named(id) { [weak self] in
            guard let self, self.channel === current, current?.isOpen == true else { return }
            self.admitted(master, epoch)
        }
    }

    private func admitted(_ master: NodeID, _ epoch: Epoch) {
        // A new epoch may have begun while the database's server ID was being set.
        guard epoch >= host.elections.epoch else { return lost("epoch \(host.elections.epoch) has begun") }
        (leader, self.epoch, isIncompatible) = (master, epoch, false)
        host.isMemberAgain()
        let current = channel
        heardLeader()
        guard channel === current else { return }
        // Store the epoch before acknowledging anything. If a crash lost it, an earlier master could truncate acknowledged transactions.
        guard host.elections.ensureHardStateStored() else { return lost("the epoch can't be stored") }
        follower.joined()
    }

    /// Requests the log that follows this node's last transaction. `ends` holds the last GTID of each writer in its log, oldest first.
    package func resume(_ ends: [GTID]) { perform(link?.resume(ends) ?? []) }

    /// Exchanges only heartbeats and progress reports, without receiving the log.
    package func watch() {
        link?.watch()
        tell()
    }

    /// Starts accepting events. Call once this node's log ends at the last position it shares with the leader's.
    ///
    /// - Parameter isSound: false if a local problem is likely to drop the link again at once. The backoff is then not reset.
    package func matched(isSound: Bool = true) {
        link?.matched()
        host.logMatches()
        if isSound { retryMs = Self.retryFirstMs }
        state = .receiving
    }

    // MARK: Sending

    /// Reports this node's progress to the leader.
    package func tell() {
        // If the channel is full, the latest progress is sent when it drains.
        guard let link, let channel, !channel.isFull else { return }
        var ack = follower.ack
        if !isHeldBack { taken = frames.logBytes }
        ack.taken = taken
        perform(link.progressed(ack))
    }

    /// Requests the position that a linearizable read must see.
    package func ask(_ number: UInt64) { perform(link?.ask(number) ?? []) }

    /// Checks timeouts and reports profile changes. Call periodically.
    package func tick() {
        perform(link?.ticked(nowMs: EventLoop.nowMs()) ?? [])
        if channel?.isFull == false { perform(link?.profileChanged(to: host.profile) ?? []) }
    }

    package func drained() { tell() }
    package func inputEnded() { lost("the master closed the link") }
    package func ended(_ end: ChannelEnd) {
        guard channel != nil else { return }
        if case .insecure(let why) = end {
            closed(LinkRefusal(.badProof, "no TLS with the master's node: \(why)"))
        } else {
            lost("the link ended: \(end)")
        }
    }

    package func stop() {
        phase = .stopped
        context.loop.cancel(patience)
        dialer?.cancel()
        context.loop.cancel(retry)
        let channel = self.channel
        self.channel = nil
        channel?.close()
    }
}
