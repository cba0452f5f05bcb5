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
    var progressReport: Frame.Ack { get }
    /// Called when the leader has assigned a new node ID and it is stored. Call `done` once the follower uses that ID
    /// everywhere.
    func adoptNodeID(_ id: NodeID, _ done: @escaping @LoopActor () -> Void)
    /// Called when the leader has admitted this node. The follower must then call the link's `requestLog` or
    /// `enterHeartbeatOnlyMode`.
    func leaderAdmittedNode()
    /// Handles an action from the link, after the link's own handling of it.
    func perform(_ action: ReceiverMachine.Action)
    func linkEnded()
}

/// A follower's link to its leader: connects, joins, reports the leader's liveness to the election, and reconnects when
/// the link is lost.
@LoopActor package final class LeaderLink: ChannelHandler {
    private static let connectTimeoutMs = 3000
    /// The delay before a warning is logged about a connection attempt that has not completed.
    private static let slowConnectWarningMs = 1500

    private let context: NodeContext
    private let scope: RoleScope
    private unowned let delegate: any SlaveDelegate
    private unowned let follower: any Follower
    /// The leader's current or last known address, or nil if none is known yet.
    package private(set) var leaderAddress: NodeAddress?
    /// The peer's node ID, once it has admitted this node.
    package private(set) var leader: NodeID?
    /// The leader's epoch.
    package private(set) var epoch = Epoch.first
    private var hasBegun: Bool = false
    private var dialer: Dialer?
    /// The current connection. Its identity distinguishes this link from earlier ones.
    package private(set) var channel: Channel?
    private var machine: ReceiverMachine?
    private var frameReader = FrameReader()
    private var backoff: Backoff = Backoff(initialMs: 100, maxMs: 2000)
    private var reconnectTimer: RoleScope.Timer?
    private var slowConnectTimer: RoleScope.Timer?
    /// The reason for the last refusal, or nil if log events have been accepted since.
    private var lastRefusal: String?
    /// The link's state. The follower sets a failure state when it cannot process the stream, which lasts until a link
    /// is receiving again.
    package var state = State.connecting
    /// Whether backpressure is on: the leader must send no log data beyond what is already in flight.
    private(set) var isLogStreamPaused = false
    /// The log frame bytes reported to the leader as consumed.
    private var consumedLogBytes: UInt64 = 0
    private(set) var lastHeartbeat: Frame.Heartbeat?
    private(set) var lastHeartbeatMs = 0
    /// Whether the last heartbeat arrived over the current link.
    private(set) var hasHeartbeatOnLink = false
    package var hasRecentHeartbeat: Bool {
        hasHeartbeatOnLink && EventLoop.nowMs() - lastHeartbeatMs <= context.settings.failover.electionTimeoutMs
    }
    /// The bytes received over the current link.
    package private(set) var receivedBytes = 0

    init(_ host: any SlaveDelegate, _ scope: RoleScope, for follower: any Follower) {
        context = host.context
        self.scope = scope
        self.delegate = host
        self.follower = follower
    }

    /// The phrase that `health` uses when there is no link.
    var unreachableDescription: String {
        leaderAddress.map { "does not reach its master at \($0)" } ?? "knows no master yet"
    }

    /// The number of the last heartbeat received over the current link.
    var lastHeartbeatNumber: UInt64 { hasHeartbeatOnLink ? lastHeartbeat?.number ?? 0 : 0 }
    package var isJoined: Bool { leader != nil }
    var isConnected: Bool { machine != nil }
    package var masterProfile: NodeProfile? { machine?.masterProfile }
    /// Whether the master refused this node for its server settings and has not admitted it since.
    private(set) var hasIncompatibleSettings = false
    package var isReceiving: Bool { machine?.isReceiving ?? false }

    // MARK: Connecting

    /// Starts connecting to the leader.
    package func begin() {
        guard !hasBegun else { return }
        hasBegun = true
        connectToLeader()
    }

    /// Sets the leader's address and, if known, its node ID.
    package func follow(_ new: NodeAddress, _ id: NodeID? = nil) {
        let isAtIt = leader.map { $0 == id } ?? (new == leaderAddress)
        leaderAddress = new
        guard hasBegun, !scope.hasEnded else { return }
        if channel != nil || dialer != nil {
            if isAtIt { return }
            disconnect("the master has changed")
        }
        backoff.reset()
        connectToLeader()
    }

    /// Drops the link if it belongs to an epoch before `new`, so that nothing more is accepted from a deposed leader.
    ///
    /// A link of the same epoch stays open: its leader may only have been slow, or this node may not have been reading.
    package func epochBegan(_ new: Epoch) {
        guard epoch < new, channel != nil, leader != nil else { return }
        disconnect("another epoch has begun")
        scheduleReconnect()
    }

    private func connectToLeader() {
        scope.cancel(reconnectTimer)
        reconnectTimer = nil
        guard hasBegun, !scope.hasEnded, let leaderAddress else { return }
        dialer?.cancel()
        scope.cancel(slowConnectTimer)
        slowConnectTimer = scope.after(milliseconds: Self.slowConnectWarningMs) { [weak self] in
            guard let self, !self.isJoined else { return }
            self.context.log.warning("no answer yet from the master", ["master": "\(leaderAddress)"])
        }
        dialer = Dialer(
            context.loop,
            for: self,
            host: leaderAddress.host,
            port: leaderAddress.port,
            timeoutMs: Self.connectTimeoutMs
        ) {
            this,
            result in
            this.dialer = nil
            do { try this.connected(try result.get(), at: leaderAddress) } catch {
                this.dropAndReconnect("cannot reach the master at \(leaderAddress): \(error)")
            }
        }
    }

    private func connected(_ descriptor: Int32, at address: NodeAddress) throws {
        machine = ReceiverMachine(
            context.linkIdentity(to: address.description),
            hello: try context.makeHelloFrame(),
            members: context.membership.memberUUIDs,
            checksum: Digests.crc32,
            timeoutMs: context.settings.replication.peerTimeoutMs,
            nowMs: EventLoop.nowMs(),
            profile: delegate.nodeProfile
        )
        frameReader = FrameReader()
        isLogStreamPaused = false
        consumedLogBytes = 0
        // Heartbeats from an earlier leader, received while taking a snapshot, do not count for this link.
        hasHeartbeatOnLink = false
        receivedBytes = 0
        let channel = Channel(context.loop, descriptor)
        try channel.start(self)
        self.channel = channel
        context.startEncryption(channel, to: address.description)
        channel.write(Array(".link 1\n".utf8))
    }

    /// Closes the link without reconnecting.
    private func disconnect(_ why: String) {
        dialer?.cancel()
        dialer = nil
        // Detach the channel before closing it. Otherwise it would call `ended`, which would open a second connection.
        let old = channel
        channel = nil
        machine = nil
        leader = nil
        hasHeartbeatOnLink = false
        old?.replaceHandler(to: ClosingHandler())
        old?.closeWhenSent()
        follower.linkEnded()
        if state == .receiving { state = .away(why) }
    }

    /// Closes a broken or invalid link and schedules a reconnect.
    package func dropAndReconnect(_ why: String) {
        let before = state
        let gone = leader
        scope.cancel(slowConnectTimer)
        disconnect(why)
        guard !scope.hasEnded else { return }
        context.log.warning(
            before == .receiving ? "link to the master lost" : "no link to the master; trying again",
            ["why": why]
        )
        switch state {
        case .away, .connecting, .receiving: state = .away(why)
        case .gone, .refused: break
        // A full disk needs an operator, so retry at the longest backoff.
        case .journalFailed: backoff.saturate()
        }
        scheduleReconnect()
        if let gone { delegate.elections.leaderLinkLost(gone) }
    }

    private func scheduleReconnect() {
        scope.cancel(reconnectTimer)
        reconnectTimer = scope.after(milliseconds: backoff.next()) { [weak self] in self?.connectToLeader() }
    }

    /// Replaces the current link with a new one, to switch between receiving the log and receiving only heartbeats.
    func reopenLink() {
        disconnect("the link is switching modes")
        state = .connecting
        backoff.reset()
        connectToLeader()
    }

    // MARK: Frames

    package func received(_ bytes: UnsafeRawBufferPointer) {
        // A large event takes time to arrive, so any bytes count as a sign of liveness.
        machine?.resetIdleTimeout(nowMs: EventLoop.nowMs())
        reportLeaderAlive()
        receivedBytes += bytes.count
        frameReader.append(bytes)
        processFrames()
        acknowledgeConsumedBytes()
    }

    /// Reports the consumed bytes once enough have accumulated, which lets the leader send more of the log.
    private func acknowledgeConsumedBytes() {
        let waiting = frameReader.logBytesRead - consumedLogBytes
        if !isLogStreamPaused, waiting >= FlowControlWindow.ackIntervalBytes { return reportProgress() }
        // A correct leader never has this many bytes in flight.
        guard waiting > 2 * FlowControlWindow.bytesMax else { return }
        perform(machine?.refuse(LinkRefusal(.badFrame, "the master sends more than this node has room for")) ?? [])
    }

    private func reportLeaderAlive() { if let leader { delegate.elections.recordLeaderContact(leader, epoch: epoch) } }

    func processFrames() {
        do throws(LinkRefusal) {
            while machine?.isTruncatingJournal == false, channel?.isOpen == true, let frame = try frameReader.next() {
                perform(machine?.received(try decompressed(frame), nowMs: EventLoop.nowMs()) ?? [])
            }
        } catch {
            perform(machine?.refuse(error) ?? [])
        }
    }

    private func decompressed(_ frame: Frame) throws(LinkRefusal) -> Frame {
        guard case .packedEvents(let count, let isMore, let bytes) = frame else { return frame }
        guard let events = Compression.inflated(bytes, count: Int(count)) else {
            throw LinkRefusal(.badStream, "compressed events are damaged")
        }
        return isMore ? .moreEvents(events) : .events(events)
    }

    /// Pauses or resumes the log stream at the leader. All other frames keep arriving.
    func setLogStreamPaused(_ isFull: Bool) {
        guard isFull != isLogStreamPaused else { return }
        isLogStreamPaused = isFull
        if !isFull { acknowledgeConsumedBytes() }
    }

    private func perform(_ actions: [ReceiverMachine.Action]) {
        for action in actions {
            switch action {
            case .send(let frame): channel?.write { frame.encode(into: &$0) }
            case .joined(let id, let master, let epoch): handleJoinReply(id, master, epoch)
            case .storeMemberList(let text):
                delegate.install(members: text, isFromMaster: true)
                reportProgress()
            case .heartbeatReceived(let heartbeat):
                lastHeartbeat = heartbeat
                lastHeartbeatMs = EventLoop.nowMs()
                hasHeartbeatOnLink = true
                delegate.elections.lastHeardTerm = masterProfile?.term
                reportLeaderAlive()
                reportProgress()
                follower.perform(action)
            case .close(let refusal): handleRefusal(refusal)
            case .append:
                lastRefusal = nil
                follower.perform(action)
            case .resumeAt, .format, .dropOpenGroup, .readAnswer, .committed, .binlogMissing: follower.perform(action)
            }
        }
    }

    private func handleRefusal(_ received: LinkRefusal) {
        // A master sends its profile to every node whose protocol it speaks.
        let refusal: LinkRefusal = received.reason == .incompatible && masterProfile == nil ? .earlyRelease : received
        switch refusal.reason {
        case .notMaster:
            dropAndReconnect(refusal.explanation)
            if let master = NodeAddress(refusal.masterAddress), master != leaderAddress,
                master.description != context.advertisedAddress
            {
                follow(master)
            }
        case .silent, .shuttingDown, .notYet, .laterEpoch: dropAndReconnect(refusal.explanation)
        case .otherCluster, .badProof, .secretMissing, .idTaken, .badFrame, .badStream, .noSnapshot, .snapshotFailed,
            .removed, .incompatible, .copy:
            if refusal.reason == .incompatible { hasIncompatibleSettings = true }
            // Use the longest backoff for a repeated refusal.
            if lastRefusal == refusal.explanation {
                backoff.saturate()
            } else {
                context.log.error("the link to the master was refused", ["why": refusal.explanation])
            }
            lastRefusal = refusal.explanation
            state = .refused(refusal.explanation)
            if refusal.reason == .removed { delegate.removedFromCluster() }
            // Only TLS authenticates a refusal.
            if refusal.reason == .copy, !context.hasClusterSecret || channel?.transport != nil {
                delegate.refusedAsCopy(refusal.explanation)
            }
            dropAndReconnect(refusal.explanation)
        }
    }

    // MARK: Joining

    private func handleJoinReply(_ id: NodeID, _ master: NodeID, _ epoch: Epoch) {
        guard !context.splitSide.excludes(master) else {
            return dropAndReconnect("a forced promotion has excluded node \(master)")
        }
        guard epoch >= delegate.elections.epoch, epoch <= WriterID.epochMax else {
            return perform(
                machine?.refuse(
                    LinkRefusal(
                        .laterEpoch,
                        "node \(master) leads epoch \(epoch), and epoch \(delegate.elections.epoch) has begun"
                    )
                )
                    ?? []
            )
        }
        guard context.directory.state.id != id else { return completeAdmission(master, epoch) }
        do throws(SystemError) { try context.directory.store(id: id) } catch {
            context.log.error("the id given by the master could not be stored", ["error": "\(error)"])
            return dropAndReconnect("the id given by the master could not be stored")
        }
        context.log.logAndAudit("joined the cluster", ["id": "\(id)"])
        delegate.elections.adoptNodeID()
        let current = channel
        follower.adoptNodeID(id) { [weak self] in
            guard let self, self.channel === current, current?.isOpen == true else { return }
            self.completeAdmission(master, epoch)
        }
    }

    private func completeAdmission(_ master: NodeID, _ epoch: Epoch) {
        // A new epoch may have begun while the database's server ID was being set.
        guard epoch >= delegate.elections.epoch else {
            return dropAndReconnect("epoch \(delegate.elections.epoch) has begun")
        }
        leader = master
        self.epoch = epoch
        hasIncompatibleSettings = false
        delegate.admittedToCluster()
        let current = channel
        reportLeaderAlive()
        guard channel === current else { return }
        // Store the epoch before acknowledging anything. If a crash lost it, an earlier master could truncate
        // acknowledged transactions.
        guard delegate.elections.ensureHardStateStored() else { return dropAndReconnect("the epoch can't be stored") }
        follower.leaderAdmittedNode()
    }

    /// Requests the log that follows this node's last transaction. `ends` holds the last GTID of each writer in its
    /// log, oldest first.
    package func requestLog(_ ends: [GTID]) { perform(machine?.resume(ends) ?? []) }

    /// Exchanges only heartbeats and progress reports, without receiving the log.
    package func enterHeartbeatOnlyMode() {
        machine?.useForHeartbeatsOnly()
        reportProgress()
    }

    /// Starts accepting events. Call once this node's log ends at the last position it shares with the leader's.
    ///
    /// - Parameter isSound: false if a local problem is likely to drop the link again at once. The backoff is then not
    ///   reset.
    package func startAcceptingEvents(isSound: Bool = true) {
        machine?.logsMatched()
        if isSound { backoff.reset() }
        state = .receiving
    }

    // MARK: Sending

    /// Reports this node's progress to the leader.
    package func reportProgress() {
        // If the channel is full, the latest progress is sent when it drains.
        guard let machine, let channel, !channel.isOutputFull else { return }
        var ack = follower.progressReport
        if !isLogStreamPaused { consumedLogBytes = frameReader.logBytesRead }
        ack.consumedBytes = consumedLogBytes
        perform(machine.reportProgress(ack))
    }

    /// Requests the position that a linearizable read must see.
    package func requestReadIndex(_ number: UInt64) { perform(machine?.requestReadIndex(number) ?? []) }

    /// Checks timeouts and reports profile changes. Call periodically.
    package func tick() {
        perform(machine?.checkTimeout(nowMs: EventLoop.nowMs()) ?? [])
        if channel?.isOutputFull == false { perform(machine?.profileChanged(to: delegate.nodeProfile) ?? []) }
    }

    package func outputDrained() { reportProgress() }
    package func inputEnded() { dropAndReconnect("the master closed the link") }
    package func channelClosed(_ end: ChannelCloseReason) {
        guard channel != nil else { return }
        if case .tlsFailed(let why) = end {
            handleRefusal(LinkRefusal(.badProof, "no TLS with the master's node: \(why)"))
        } else {
            dropAndReconnect("the link ended: \(end)")
        }
    }

    /// Call this once the scope has ended, so that the link is not opened again.
    func stop() {
        dialer?.cancel()
        let channel = self.channel
        self.channel = nil
        channel?.replaceHandler(to: ClosingHandler())
        channel?.close()
    }
}
