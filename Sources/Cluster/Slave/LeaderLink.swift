import BinlogFormat
package import ClusterModel
import Consensus
import Digests
package import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
import PeerTransport
package import Replication
import SystemIO

/// What a link to the leader serves: a slave's receiving, or a witness.
@LoopActor package protocol Follower: AnyObject {
    /// How far this node is.
    var ack: Frame.Ack { get }
    /// The leader gave this node another number, which is kept; `done` is called once everything here goes by it.
    func named(_ id: NodeID, _ done: @escaping @LoopActor () -> Void)
    /// The leader let this node in: the link waits for `resume` or `watch`.
    func joined()
    /// What came over the link; the link has done what any link does.
    func perform(_ action: SlaveLink.Action)
    /// Nothing more comes over the link that was.
    func hungUp()
}

/// A follower's link to its leader: dials, joins, tells the election that the leader lives, and dials again when it is lost.
@LoopActor package final class LeaderLink: ChannelHandler {
    private static let connectTimeoutMs = 3000
    /// When the log is told of an attempt that has not come to anything yet.
    private static let patienceMs = 1500
    private static let retryFirstMs = 100
    private static let retryLastMs = 2000

    private enum Phase { case waiting, begun, stopped }

    private let context: NodeContext
    private unowned let host: any FollowingHost
    private unowned let follower: any Follower
    /// Where the leader is, or was last. Nil: nobody to dial yet.
    package private(set) var address: NodeAddress?
    /// Who is at the other end, once it let this node in.
    package private(set) var leader: NodeID?
    /// That it leads.
    package private(set) var epoch = Epoch.first
    private var phase = Phase.waiting
    private var dialer: Dialer?
    /// Identifies the link that stands now.
    package private(set) var channel: Channel?
    private var link: SlaveLink?
    private var frames = FrameReader()
    private var retryMs = LeaderLink.retryFirstMs
    private var retry: TimerID?
    private var patience: TimerID?
    /// Why what comes over the link was refused last, with nothing taken since.
    private var lastRefusal: String?
    /// The follower sets it where it can't go on with what comes; that lasts until a link is received over.
    package var state = State.connecting
    /// The leader is to send no more of the log for now than is on its way.
    private(set) var isHeldBack = false
    /// What the leader was told that this node has taken of the log, in bytes of frames.
    private var taken: UInt64 = 0
    private(set) var lastHeartbeat: Frame.Heartbeat?
    private(set) var lastHeartbeatMs = 0
    /// The last heartbeat came over the link that stands now.
    private(set) var isHeard = false
    package var hearsMaster: Bool { isHeard && EventLoop.nowMs() - lastHeartbeatMs <= context.settings.failover.electionTimeoutMs }
    /// Over the current link.
    package private(set) var receivedBytes = 0

    package init(_ host: any FollowingHost, for follower: any Follower) {
        context = host.context
        self.host = host
        self.follower = follower
    }

    /// For `health`, where there is no link.
    var unreachedWords: String { address.map { "does not reach its master at \($0)" } ?? "knows no master yet" }

    /// The number of the last heartbeat over the link that stands now.
    var heardHeartbeat: UInt64 { isHeard ? lastHeartbeat?.number ?? 0 : 0 }
    /// A leader let this node in.
    package var isJoined: Bool { leader != nil }
    var isConnected: Bool { link != nil }
    package var masterProfile: NodeProfile? { link?.masterProfile }
    /// The master refused this node for its server settings, and has not admitted it since.
    private(set) var isIncompatible = false
    package var isReceiving: Bool { link?.isReceiving ?? false }

    // MARK: Dialling

    /// From now on it dials.
    package func begin() {
        guard phase == .waiting else { return }
        phase = .begun
        start()
    }

    /// This is where the leader is; with a number, who it is.
    package func follow(_ new: NodeAddress, _ id: NodeID? = nil) {
        let isAtIt = leader.map { $0 == id } ?? (new == address)
        address = new
        guard phase == .begun else { return }
        if channel != nil || dialer != nil {
            if isAtIt { return }
            hangUp("the master is another one")
        }
        retryMs = Self.retryFirstMs
        start()
    }

    /// That epoch began: what still comes over a link of an earlier one is not taken any more.
    ///
    /// Within one epoch the link stays: its leader may only have been slow, or not been listened to.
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
        link = SlaveLink(
            context.linkIdentity(to: address.description), hello: try context.hello(), members: context.membership.uuids, checksum: Digests.crc32,
            timeoutMs: context.settings.replication.peerTimeoutMs, nowMs: EventLoop.nowMs(), profile: host.profile)
        frames = FrameReader()
        (isHeldBack, taken) = (false, 0)
        // Heartbeats of an earlier leader, heard over the link of a snapshot, are not this one's.
        isHeard = false
        receivedBytes = 0
        let channel = Channel(context.loop, descriptor)
        try channel.start(self)
        self.channel = channel
        context.secure(channel, to: address.description)
        channel.write(Array(".link 1\n".utf8))
    }

    /// Ends the link without another in its place.
    private func hangUp(_ why: String) {
        dialer?.cancel()
        dialer = nil
        // The channel must not tell of its end here again: a second link would be dialled.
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

    /// The link broke, or must not stand: it is dialled again.
    package func lost(_ why: String) {
        let (before, gone) = (state, leader)
        context.loop.cancel(patience)
        hangUp(why)
        guard phase != .stopped else { return }
        context.log.warning(before == .receiving ? "link to the master lost" : "no link to the master; trying again", ["why": why])
        switch state {
        case .away, .connecting, .receiving: state = .away(why)
        case .gone, .refused: break
        // It takes somebody who makes room.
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

    /// In place of the link that stands another is made, of another kind.
    func linkAnew() {
        hangUp("a link of another kind is made")
        state = .connecting
        retryMs = Self.retryFirstMs
        start()
    }

    // MARK: Frames

    package func received(_ bytes: UnsafeRawBufferPointer) {
        // A large event takes its time; its bytes are a sign of life all the same.
        link?.heardSomething(nowMs: EventLoop.nowMs())
        heardLeader()
        receivedBytes += bytes.count
        frames.append(bytes)
        takeFrames()
        makeRoom()
    }

    /// Has the leader send more of the log, once enough came to say so.
    private func makeRoom() {
        let waiting = frames.logBytes - taken
        if !isHeldBack, waiting >= FlightWindow.toldBytes { return tell() }
        // The leader never has so much on its way.
        guard waiting > 2 * FlightWindow.bytesMax else { return }
        perform(link?.refuse(LinkRefusal(.badFrame, "the master sends more than this node has room for")) ?? [])
    }

    private func heardLeader() { if let leader { host.elections.heardLeader(leader, epoch: epoch) } }

    /// Takes what was read already.
    func takeFrames() {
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

    /// The log waits with the leader, or goes on; everything else comes all the while.
    func holdBack(_ isFull: Bool) {
        guard isFull != isHeldBack else { return }
        isHeldBack = isFull
        if !isFull { makeRoom() }
    }

    private func perform(_ actions: [SlaveLink.Action]) {
        for action in actions {
            switch action {
            case .send(let frame): channel?.write { frame.encode(into: &$0) }
            case .joined(let id, let master, let epoch): joined(id, master, epoch)
            case .members(let text):
                host.install(members: text, isOfMaster: true)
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
            lost(refusal.words)
            if let master = NodeAddress(refusal.master), master != address, master.description != context.address { follow(master) }
        case .silent, .shuttingDown, .notYet, .laterEpoch: lost(refusal.words)
        case .otherCluster, .badProof, .secretMissing, .idTaken, .badFrame, .badStream, .noSnapshot, .snapshotFailed, .removed, .incompatible:
            if refusal.reason == .incompatible { isIncompatible = true }
            // What comes again and again is not tried ten times a second.
            if lastRefusal == refusal.words {
                retryMs = Self.retryLastMs
            } else {
                context.log.error("the link to the master was refused", ["why": refusal.words])
            }
            lastRefusal = refusal.words
            state = .refused(refusal.words)
            if refusal.reason == .removed { host.wasRemoved() }
            lost(refusal.words)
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
        // Another may have begun while the database took its number.
        guard epoch >= host.elections.epoch else { return lost("epoch \(host.elections.epoch) has begun") }
        (leader, self.epoch, isIncompatible) = (master, epoch, false)
        host.isMemberAgain()
        let current = channel
        heardLeader()
        guard channel === current else { return }
        // What is acknowledged in an epoch that a crash makes this node forget, an earlier master could have cut.
        guard host.elections.mayPromise() else { return lost("the epoch can't be stored") }
        follower.joined()
    }

    /// Asks for what comes next. `ends`: of each writer of this node's log the last transaction, oldest first.
    package func resume(_ ends: [GTID]) { perform(link?.resume(ends) ?? []) }

    /// Takes nothing: it only hears and tells how far everybody is.
    package func watch() {
        link?.watch()
        tell()
    }

    /// This node's log ends where the two logs part: what comes may be taken.
    ///
    /// - Parameter isSound: it will hardly be lost again at once for a reason of this node's own.
    package func matched(isSound: Bool = true) {
        link?.matched()
        host.logMatches()
        if isSound { retryMs = Self.retryFirstMs }
        state = .receiving
    }

    // MARK: Telling

    /// Tells the leader how far this node is.
    package func tell() {
        // While the system takes nothing, the newest word waits until it does.
        guard let link, let channel, !channel.isFull else { return }
        var ack = follower.ack
        if !isHeldBack { taken = frames.logBytes }
        ack.taken = taken
        perform(link.progressed(ack))
    }

    /// Asks the leader up to where a read must see.
    package func ask(_ number: UInt64) { perform(link?.ask(number) ?? []) }

    /// Called from time to time.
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
