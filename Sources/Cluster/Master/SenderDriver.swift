package import ClusterModel
package import Consensus
import DataDirectory
package import Digests
package import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
package import Replication

/// The master's end of one slave's link: feeds events to the `SenderMachine` state machine and performs its actions.
@LoopActor package final class SenderDriver: ChannelHandler {
    /// The limit on bytes queued beyond the kernel's socket buffer. It is small because heartbeats must wait behind these bytes.
    private static let unsentBytesMax = 64 << 10

    /// A strong reference, because the channel can still deliver events after the node has dropped the master role.
    private let master: MasterRole
    private let channel: Channel
    private var link: SenderMachine
    private var frames = FrameReader()
    private lazy var flow = LogFlowControl(master.context, channel)
    private var news = CoalescedControlFrames()
    package private(set) var member: Member?
    /// The address that the peer advertised after it authenticated as a node of this cluster.
    private var told: String?
    private let host: PeerHost
    package private(set) var feed: SlaveFeed?
    /// Whether the peer is a witness, which receives heartbeats but no log.
    private var isAttending = false
    package private(set) var ack = Frame.Ack(received: .start, applied: .start, state: .joining, heartbeat: 0)
    /// The reason the log cannot be shipped to the slave, or nil if it can.
    package private(set) var gone: String?
    /// The reason this end closes the link, if known.
    private var reason: String?

    package init(_ master: MasterRole, _ channel: Channel) throws(Digests.NoRandomness) {
        self.master = master
        self.channel = channel
        host = PeerHost(of: channel.descriptor)
        let context = master.context
        link = SenderMachine(
            context.linkIdentity(over: channel), master: context.id, epoch: master.host.elections.epoch, nonce: try Digests.random(32),
            timeoutMs: context.settings.replication.peerTimeoutMs, nowMs: EventLoop.nowMs(), profile: NodeProfile(layout: context.layout))
        channel.highWater = Self.unsentBytesMax
    }

    package func begin(rest: [UInt8]) {
        perform(link.opening)
        rest.withUnsafeBytes { received($0) }
    }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        frames.append(bytes)
        do throws(LinkRefusal) {
            while channel.isOpen, let frame = try frames.next() { perform(link.received(frame, nowMs: EventLoop.nowMs())) }
        } catch {
            perform(link.refuse(error))
        }
    }

    private func perform(_ actions: [SenderMachine.Action]) {
        for action in actions {
            switch action {
            case .send(let frame): channel.write { frame.encode(into: &$0) }
            case .admit(let hello): admit(hello)
            case .resume(let ends): resume(ends)
            case .progressed(let ack):
                let before = self.ack
                self.ack = ack
                // The slave's database appears to have restarted, which empties its MEMORY tables.
                if before.isWithoutDatabase, !ack.isWithoutDatabase { master.host.replicateMemoryTables() }
                master.progressed(self, since: before)
                taken(ack.taken)
            case .readIndex(let number): confirm(number)
            case .close(let refusal):
                master.context.log.warning("link to a slave ended", ["slave": name, "why": refusal.explanation])
                reason = refusal.explanation
                if refusal.reason == .silent, let member { master.host.slaveFellSilent(member.id) }
                endFeeding()
                channel.closeWhenSent()
            case .peerRefused(let refusal):
                reason = refusal.explanation
                master.context.log.warning("a slave refused this master", ["slave": name, "why": refusal.explanation])
                channel.close()
            }
        }
    }

    private var name: String { member.map { "\($0.id)@\($0.address)" } ?? told.map { "unknown@\($0)" } ?? "unknown at \(host)" }

    private func admit(_ hello: Frame.Hello) {
        told = hello.address
        do throws(MembershipDriver.Problem) {
            let member = try master.admit(hello)
            self.member = member
            master.host.unauthenticated.leave(self)
            perform(link.admitted(member.id))
            master.context.log.notice(isWitness ? "witness joined" : "slave joined", ["slave": name])
        } catch {
            perform(link.refuse(error.told(to: hello)))
        }
    }

    /// Finds the resume position from the slave's log history: the last GTID of each writer.
    private func resume(_ ends: [GTID]) {
        guard !isWitness else { return attend() }
        guard let member else { return }
        let point = ResumePoint(context: master.context, history: master.history, isTakingOver: master.takeover != nil)
        point.find(for: ends, of: member) { [self] verdict in
            guard channel.isOpen else { return }
            switch verdict {
            case .needsSnapshot(let why): isGone(at: Position(ends.last), why)
            case .after(let common):
                channel.write { Frame.resumeAt(common).encode(into: &$0) }
                ship(after: common)
            }
        }
    }

    private func attend() {
        channel.write { Frame.resumeAt(.start).encode(into: &$0) }
        isAttending = true
        tell(members: master.context.membership.text)
        heartbeat(master.currentHeartbeat)
    }

    package var isWitness: Bool { member?.kind == .witness }

    private func isGone(at position: Position, _ explanation: String) {
        gone = explanation
        if let member { master.gate.resumed(by: member.id, at: .start) }
        master.context.log.error("the slave's position is not in this master's log", ["slave": name, "position": "\(position)", "why": explanation])
        channel.write { Frame.gone(explanation).encode(into: &$0) }
    }

    private func ship(after position: Position) {
        guard let member else { return }
        let context = master.context
        master.gate.resumed(by: member.id, at: position)
        ack.received = position
        let feed = SlaveFeed(
            context, master.fanout, flow, after: position, serverID: member.id.rawValue, journal: master.journal)
        feed.gone = { [weak self] explanation in self?.isGone(at: position, explanation) }
        feed.matched = { [weak self] in if let self { self.master.matched(self, member.id) } }
        self.feed = feed
        tell(members: context.membership.text)
        feed.begin()
        heartbeat(master.currentHeartbeat)
        context.log.notice("slave streaming", ["slave": name, "after": "\(position)"])
    }

    /// Whether the slave's log is known to be a prefix of this master's.
    var isMatched: Bool { isReceiving && (isAttending || feed?.hasFormat ?? false) }

    package var isReceiving: Bool { (feed != nil || isAttending) && gone == nil && channel.isOpen }

    package func tell(members text: String) {
        guard isReceiving else { return }
        news.members = text
        sendNews()
    }

    package func tell(_ commitment: CommitLimit) {
        guard isReceiving else { return }
        news.committed = commitment
        sendNews()
    }

    var version: ProtocolVersion { link.slaveVersion }

    /// The health problem that the slave reported about itself, or nil if it has none.
    var problem: String? { link.slaveProfile?.problem }

    func tell(_ profile: NodeProfile) { if channel.isOpen, !channel.isFull { perform(link.profileChanged(to: profile)) } }

    private func sendNews() {
        guard !channel.isFull else { return }
        for frame in news.take() { channel.write { frame.encode(into: &$0) } }
    }

    /// Records the total log bytes that the slave has consumed.
    private func taken(_ bytes: UInt64) {
        guard flow.taken(bytes) else { return perform(link.refuse(LinkRefusal(.badFrame, "the slave acknowledged more bytes than were sent"))) }
        if flow.goOn() { feed?.drained() }
    }

    private func endFeeding() { feed?.close() }

    private func confirm(_ number: UInt64) {
        master.confirmedPosition { [weak self] result in
            // Drop the response if the link is congested. The slave's request then times out.
            guard let self, self.isReceiving, !self.channel.isFull else { return }
            let answer: Frame =
                switch result {
                case .success(let position): .readAnswer(number, position, refusal: "")
                case .failure(let error): .readAnswer(number, .start, refusal: String(decoding: error.message, as: UTF8.self))
                }
            self.channel.write { answer.encode(into: &$0) }
        }
    }

    /// The reason the slave's database cannot apply the log, or nil if it reported none.
    package var applyTrouble: String? { ack.state == .applyFailed ? ack.cause ?? "its .status says why" : nil }

    package func refuse(_ explanation: String) { perform(link.refuse(LinkRefusal(.removed, explanation))) }

    package func heartbeat(_ heartbeat: Frame.Heartbeat) {
        perform(link.ticked(nowMs: EventLoop.nowMs()))
        guard member != nil, channel.isOpen else { return }
        news.heartbeat = heartbeat
        sendNews()
    }

    package func status(master position: Position, lag: inout LagTracker) -> NodeStatus? {
        guard let member else { return nil }
        let now = EventLoop.nowMs()
        let state = gone != nil ? .needsSnapshot : ack.state
        return NodeStatus(
            id: member.id, role: isWitness ? .witness : .slave, address: member.address.description, state: state, received: ack.received,
            applied: ack.applied, lagMs: isWitness ? nil : lag.lagMs(of: ack.applied, master: position, nowMs: now),
            lastSeenMs: lastSeenMs(nowMs: now))
    }

    package func lastSeenMs(nowMs: Int) -> Int { link.lastSeenMs(nowMs: nowMs) }

    package func drained() {
        sendNews()
        if flow.goOn() { feed?.drained() }
    }

    package func inputEnded() { close("the slave closed the link") }

    package func ended(_ end: ChannelEnd) {
        endFeeding()
        if member != nil { master.context.log.notice("slave left", ["slave": name, "why": reason ?? end.description]) }
        master.ended(self)
    }

    package func close(_ why: String) {
        reason = reason ?? why
        endFeeding()
        channel.close()
    }
}

extension Frame.Ack {
    /// Whether the slave's database is down, or not known to be up.
    fileprivate var isWithoutDatabase: Bool {
        [.joining, .rejoining, .takingSnapshot, .databaseDown, .databaseFailed].contains(state)
    }
}
