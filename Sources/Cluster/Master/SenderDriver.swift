package import ClusterModel
package import Consensus
import DataDirectory
package import Digests
package import EventLoop
import LocalDatabase
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
package import Replication
import SystemIO

/// The master's end of one slave's link: feeds events to the `SenderMachine` state machine and performs its actions.
@LoopActor package final class SenderDriver: ChannelHandler, CommitListener {
    /// The limit on bytes queued beyond the kernel's socket buffer. It is small because heartbeats must wait behind
    /// these bytes.
    private static let unsentBytesMax = 64 << 10
    private static let contestMsMax: Int = 10_000

    /// A strong reference, because the channel can still deliver events after the node has dropped the master role.
    private let master: MasterRole
    private let channel: Channel
    private var machine: SenderMachine
    private var frameReader = FrameReader()
    private lazy var flowControl = LogFlowControl(master.context, channel)
    private var pendingControlFrames = CoalescedControlFrames()
    package private(set) var member: Member?
    /// The address that the peer advertised after it authenticated as a node of this cluster.
    private var advertisedAddress: String?
    private let peerHost: PeerHost
    package private(set) var feed: SlaveFeed?
    /// Whether the peer is a witness, which receives heartbeats but no log.
    private var isServingWitness = false
    private var sentCommitLimit: CommitLimit?
    package private(set) var lastAck = Frame.Ack(received: .start, applied: .start, state: .joining, heartbeat: 0)
    /// The reason the log cannot be shipped to the slave, or nil if it can.
    package private(set) var needsSnapshotReason: String?
    private var consumedBytesAtAck: UInt64 = 0
    private var hasClosedFeed: Bool = false
    /// The heartbeat that was current when another machine asked for this slave's place, and the time of that.
    private var contest: (heartbeat: UInt64, atMs: Int)?
    /// The reason this end closes the link, if known.
    private var closeReason: String?

    package init(_ master: MasterRole, _ channel: Channel) throws(Digests.RandomSourceError) {
        self.master = master
        self.channel = channel
        peerHost = PeerHost(of: channel.descriptor)
        let context = master.context
        var profile = NodeProfile(layout: context.clusterWideServerSettings)
        profile.rebuildTurn = .nobody
        profile.term = master.term
        profile.series = context.database.series
        profile.configurationFingerprint = context.configurationFingerprint
        machine = SenderMachine(
            context.linkIdentity(over: channel),
            master: context.id,
            epoch: master.delegate.elections.epoch,
            nonce: try Digests.randomBytes(32),
            timeoutMs: context.settings.replication.peerTimeoutMs,
            nowMs: EventLoop.nowMs(),
            profile: profile
        )
        channel.highWaterBytes = Self.unsentBytesMax
    }

    package func begin(rest: [UInt8]) {
        perform(machine.initialActions)
        rest.withUnsafeBytes { received($0) }
    }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        frameReader.append(bytes)
        do throws(LinkRefusal) {
            while channel.isOpen, let frame = try frameReader.next() {
                perform(machine.received(frame, nowMs: EventLoop.nowMs()))
            }
        } catch {
            perform(machine.refuse(error))
        }
    }

    private func perform(_ actions: [SenderMachine.Action]) {
        for action in actions {
            switch action {
            case .send(let frame): channel.write { frame.encode(into: &$0) }
            case .admit(let hello): admit(hello)
            case .resume(let ends): findResumePosition(ends)
            case .progressed(let ack):
                let before = self.lastAck
                self.lastAck = ack
                // The slave's database appears to have restarted, which empties its MEMORY tables.
                if before.isWithoutDatabase, !ack.isWithoutDatabase { master.delegate.replicateMemoryTables() }
                master.handleProgressReport(self, since: before)
                if ack.received != before.received { consumedBytesAtAck = before.consumedBytes }
                if ack.consumedBytes > before.consumedBytes {
                    master.recordShipping(to: self, bytes: ack.consumedBytes &- consumedBytesAtAck)
                }
                recordConsumedBytes(ack.consumedBytes)
            case .readIndex(let number): answerReadIndexRequest(number)
            case .close(let refusal):
                master.context.log.warning(
                    "link to a slave ended",
                    ["slave": slaveDescription, "why": refusal.explanation]
                )
                closeReason = refusal.explanation
                if refusal.reason == .silent, let member { master.delegate.closeForwardedSessions(member.id) }
                closeFeed()
                channel.closeWhenSent()
            case .peerRefused(let refusal):
                closeReason = refusal.explanation
                master.context.log.warning(
                    "a slave refused this master",
                    ["slave": slaveDescription, "why": refusal.explanation]
                )
                channel.close()
            }
        }
    }

    private var slaveDescription: String {
        member.map { "\($0.id)@\($0.address)" } ?? advertisedAddress.map { "unknown@\($0)" } ?? "unknown at \(peerHost)"
    }

    private func admit(_ hello: Frame.Hello) {
        advertisedAddress = hello.address
        if let refusal = master.slaves.lazy.compactMap({ $0.defendPlace(against: hello, at: self.peerHost) }).first {
            return perform(machine.refuse(refusal))
        }
        do throws(SystemError) { try master.revertGuard.willAdmit(hello) } catch {
            return close("the master can't write to its data directory: \(error)")
        }
        do throws(MembershipDriver.Problem) {
            let member = try master.admit(hello)
            self.member = member
            master.delegate.preAuthLimiter.unregister(self)
            perform(machine.admitted(member.id))
            master.context.log.notice(isWitness ? "witness joined" : "slave joined", ["slave": slaveDescription])
        } catch {
            perform(machine.refuse(error.linkRefusal(to: hello)))
        }
    }

    /// A node that has moved has left its old link. If that answers a later heartbeat, two machines run the same data
    /// directory.
    private func defendPlace(against hello: Frame.Hello, at host: PeerHost) -> LinkRefusal? {
        let nowMs: Int = EventLoop.nowMs()
        let timeoutMs: Int = master.context.settings.failover.electionTimeoutMs
        guard let member, member.uuid == hello.uuid, hello.address != advertisedAddress || host != peerHost,
            lastSeenMs(nowMs: nowMs) <= timeoutMs
        else { return nil }
        let isContestOpen: Bool = contest.map { nowMs - $0.atMs <= Self.contestMsMax } ?? false
        if !isContestOpen {
            contest = (master.readIndexRounds.currentRound, nowMs)
        }
        guard let contest, lastAck.lastHeartbeatNumber > contest.heartbeat else {
            return LinkRefusal(.notYet, "node \(member.id) still has another link")
        }
        master.context.log.logAndAudit(
            "a copy of a node runs elsewhere",
            ["node": "\(member.id)", "address": "\(hello.address) (\(host))"],
            as: .warning
        )
        return LinkRefusal(.copy, "node \(member.id) runs at \(member.address)")
    }

    /// Finds the resume position from the slave's log history: the last GTID of each writer.
    private func findResumePosition(_ ends: [GTID]) {
        guard !isWitness else { return startServingWitness() }
        guard let member else { return }
        do throws(SystemError) {
            let why: String? = try master.revertGuard.objection(
                to: member.id,
                ends: profile?.hasJournalFiles == true ? ends : []
            )
            if let why { return reportNeedsSnapshot(at: Position(ends.last), why) }
        } catch {
            return close("the master can't write to its data directory: \(error)")
        }
        let point = ResumePoint(
            context: master.context,
            history: master.logHistory,
            isTakingOver: master.takeover != nil,
            slaveSeries: profile?.series
        )
        point.find(for: ends, of: member) { [self] verdict in
            guard channel.isOpen else { return }
            switch verdict {
            case .needsSnapshot(let why): reportNeedsSnapshot(at: Position(ends.last), why)
            case .after(let common):
                channel.write { Frame.resumeAt(common).encode(into: &$0) }
                startStreaming(after: common)
            }
        }
    }

    private func startServingWitness() {
        channel.write { Frame.resumeAt(.start).encode(into: &$0) }
        isServingWitness = true
        sendUpdate(members: master.context.membership.text)
        sendHeartbeat(master.currentHeartbeat)
        master.inSyncTracker.witnessConnected()
    }

    package var isWitness: Bool { member?.kind == .witness }

    private func reportNeedsSnapshot(at position: Position, _ explanation: String) {
        needsSnapshotReason = explanation
        if let member { master.commitGate.recordResume(by: member.id, at: .start) }
        master.context.log.error(
            "the slave's position is not in this master's log",
            ["slave": slaveDescription, "position": "\(position)", "why": explanation]
        )
        channel.write { Frame.gone(explanation).encode(into: &$0) }
    }

    private func startStreaming(after position: Position) {
        guard let member else { return }
        let context = master.context
        master.commitGate.recordResume(by: member.id, at: position)
        lastAck.received = position
        let feed = SlaveFeed(
            context,
            master.scope,
            master.fanout,
            flowControl,
            after: position,
            serverID: member.id.rawValue,
            journal: master.journal
        )
        feed.onLogUnavailable = { [weak self] explanation in self?.reportNeedsSnapshot(at: position, explanation) }
        feed.onStartPositionFound = { [weak self] in if let self { self.master.countAcknowledgement(self, member.id) } }
        feed.isSpare = { [weak self] in self.map { $0.hasNoReaders && $0.master.isSpare(member.id) } ?? false }
        self.feed = feed
        sendUpdate(members: context.membership.text)
        feed.begin()
        sendHeartbeat(master.currentHeartbeat)
        context.log.notice("slave streaming", ["slave": slaveDescription, "after": "\(position)"])
    }

    /// Whether the slave's log is known to be a prefix of this master's.
    var hasMatchingLog: Bool { isReceiving && (isServingWitness || feed?.hasFoundStartPosition ?? false) }

    package var isReceiving: Bool { (feed != nil || isServingWitness) && needsSnapshotReason == nil && channel.isOpen }

    package func sendUpdate(members text: String) {
        guard isReceiving else { return }
        pendingControlFrames.memberListText = text
        flushControlFrames()
    }

    package func sendUpdate(_ commitment: CommitLimit) {
        guard isReceiving else { return }
        guard commitment != sentCommitLimit else { return }
        pendingControlFrames.commitLimit = commitment
        sentCommitLimit = commitment
        flushControlFrames()
    }

    /// Whether the slave reports that no client has read from it lately.
    var hasNoReaders: Bool { machine.slaveHasNoReaders }

    /// A slave must learn that there is a limit before it receives a transaction beyond it.
    var mayLearnCommitsLater: Bool { if case .upTo? = sentCommitLimit { hasNoReaders } else { false } }

    var slaveProtocolVersion: ProtocolVersion { machine.slaveVersion }

    var catchUpRounds: CatchUpRounds = CatchUpRounds()

    var profile: NodeProfile? { machine.slaveProfile }
    /// Whether the slave should vote. The cluster's configuration can change that, so it is nil while their copies
    /// differ.
    var wantsVote: Bool? {
        guard let profile, let fingerprint = profile.configurationFingerprint else { return true }
        return fingerprint == master.context.configurationFingerprint ? profile.wantsVote : nil
    }

    /// The health problem that the slave reported about itself, or nil if it has none.
    var reportedProblem: String? { machine.slaveProfile?.healthProblem }

    func sendUpdate(_ profile: NodeProfile) {
        if channel.isOpen, !channel.isOutputFull { perform(machine.profileChanged(to: profile)) }
    }

    private func flushControlFrames() {
        guard !channel.isOutputFull else { return }
        for frame in pendingControlFrames.takeFrames() { channel.write { frame.encode(into: &$0) } }
    }

    /// Records the total log bytes that the slave has consumed.
    private func recordConsumedBytes(_ bytes: UInt64) {
        guard flowControl.recordConsumedBytes(bytes) else {
            return perform(machine.refuse(LinkRefusal(.badFrame, "the slave acknowledged more bytes than were sent")))
        }
        if flowControl.resumeSending() { feed?.linkDrained() }
    }

    private func closeFeed() {
        guard let feed, let member, !hasClosedFeed else { return }
        hasClosedFeed = true
        master.revertGuard.feedEnded(
            of: member.id,
            last: feed.lastFanoutTransaction.flatMap { $0.writer?.epoch == master.epoch ? $0 : nil }
        )
        feed.close()
    }

    private func answerReadIndexRequest(_ number: UInt64) {
        master.confirmedPosition { [weak self] result in
            // Drop the response if the link is congested. The slave's request then times out.
            guard let self, self.isReceiving, !self.channel.isOutputFull else { return }
            let answer: Frame =
                switch result {
                case .success(let position): .readAnswer(number, position, refusal: "")
                case .failure(let error):
                    .readAnswer(number, .start, refusal: String(decoding: error.message, as: UTF8.self))
                }
            self.channel.write { answer.encode(into: &$0) }
        }
    }

    /// The reason the slave's database cannot apply the log, or nil if it reported none.
    package var applyFailureReason: String? {
        lastAck.state == .applyFailed ? lastAck.cause ?? "its .status says why" : nil
    }

    package func refuseAsRemoved(_ explanation: String) { perform(machine.refuse(LinkRefusal(.removed, explanation))) }

    package func sendHeartbeat(_ heartbeat: Frame.Heartbeat) {
        perform(machine.checkTimeout(nowMs: EventLoop.nowMs()))
        guard member != nil, channel.isOpen else { return }
        pendingControlFrames.heartbeat = heartbeat
        flushControlFrames()
    }

    package func status(master position: Position, lag: inout LagTracker) -> NodeStatus? {
        guard let member else { return nil }
        let now = EventLoop.nowMs()
        let state = needsSnapshotReason != nil ? .needsSnapshot : lastAck.state
        return NodeStatus(
            id: member.id,
            role: isWitness ? .witness : .slave,
            address: member.address.description,
            state: state,
            received: lastAck.received,
            applied: lastAck.applied,
            lagMs: isWitness ? nil : lag.lagMs(of: lastAck.applied, master: position, nowMs: now),
            lastSeenMs: lastSeenMs(nowMs: now)
        )
    }

    /// Nil until the slave is admitted.
    func summary(differing: Set<NodeID>) -> SlaveSummary? {
        guard let member else { return nil }
        return SlaveSummary(
            member: member,
            isWitness: isWitness,
            hasMatchingLog: hasMatchingLog,
            state: lastAck.state,
            received: lastAck.received,
            applied: lastAck.applied,
            hasManualFailover: profile?.hasManualFailover == true,
            applyFailureReason: applyFailureReason,
            reportedProblem: reportedProblem,
            hasPlannedLag: profile?.hasPlannedLag == true,
            isInPreferredSite: profile?.isInPreferredSite == true,
            series: profile?.series,
            isDifferent: differing.contains(member.id)
        )
    }

    package func lastSeenMs(nowMs: Int) -> Int { machine.msSinceLastFrame(nowMs: nowMs) }

    package func outputDrained() {
        flushControlFrames()
        if flowControl.resumeSending() { feed?.linkDrained() }
    }

    package func inputEnded() { close("the slave closed the link") }

    package func channelClosed(_ end: ChannelCloseReason) {
        closeFeed()
        if member != nil {
            master.context.log.notice("slave left", ["slave": slaveDescription, "why": closeReason ?? end.description])
        }
        master.slaveLinkEnded(self)
    }

    package func close(_ why: String) {
        closeReason = closeReason ?? why
        closeFeed()
        channel.close()
    }
}

extension [SenderDriver] {
    /// The profiles of the slaves that hold data.
    @LoopActor package var profiles: [NodeID: NodeProfile] {
        reduce(into: [:]) { all, slave in if let id = slave.member?.id, !slave.isWitness { all[id] = slave.profile } }
    }

    @LoopActor var rebuildRequests: [NodeID: RebuildTurns.Request] {
        reduce(into: [:]) { all, slave in
            if let id = slave.member?.id { all[id] = slave.profile?.rebuildRequest ?? .idle }
        }
    }
}

extension Frame.Ack {
    /// Whether the slave's database is down, or not known to be up.
    fileprivate var isWithoutDatabase: Bool {
        [.joining, .rejoining, .takingSnapshot, .databaseDown, .databaseFailed].contains(state)
    }
}
