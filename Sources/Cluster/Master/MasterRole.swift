package import ClusterModel
package import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
package import NodeCore
import NodeLogging
import PeerTransport
package import Replication
package import ReplicationLog
package import Slave
import Snapshots
import SystemIO

/// The leader's role: admits slaves, ships the log and heartbeats to them, and serves clients once the database has applied the whole log.
@LoopActor package final class MasterRole: ActiveRole {
    private static let linksMax = 256
    private static let roundsMax = 256

    package unowned let host: any MasterDelegate
    package var context: NodeContext { host.context }
    package let epoch: Epoch
    package private(set) var slaves: [SenderDriver] = []
    let fanout: BinlogFanout
    package let gate: CommitGate
    let membershipDriver: MembershipDriver
    package let rounds: ReadIndexRounds
    package private(set) lazy var inSync = InSyncTracker(self)
    package private(set) var takeover: TakeoverDriver?
    var forcedLead = ForcedLeadership()
    /// The journal during a takeover, when it holds transactions that the database has yet to apply. Nil otherwise.
    package var journal: Journal? { takeover?.replica.journal }
    /// The journal after the takeover, kept while slow slaves still read it.
    private var oldJournal: Journal?
    /// Which server IDs wrote which ranges of this master's log, or nil until that is known.
    package private(set) var history: LogHistory?
    private lazy var news = CommitIndexBroadcaster(context.loop) { [unowned self] in broadcastCommitment() }
    /// The loop time at which each disconnected member was last heard from.
    private(set) var lastHeardMs: [NodeID: Int] = [:]
    package var lag = LagTracker()
    private let poll: PositionPoll
    private var timer: TimerID?
    private var isStopped = false
    /// The send times of recent heartbeats, by round number.
    private var sentMs: [UInt64: Int] = [:]
    private var lastHeartbeatPosition = Position.start
    /// Each member's last known received position.
    package var received: [NodeID: Position] = [:]

    /// - Parameter replica: the replica to take over if this node was elected, or nil if the database is already a master's.
    ///
    /// Returns nil if the epoch numbers are exhausted.
    package init?(_ host: any MasterDelegate, epoch: Epoch, takingOver replica: Replica?) {
        self.host = host
        let context = host.context
        self.epoch = epoch
        fanout = BinlogFanout(host.context)
        let begun = replica.flatMap { Takeover.begun(epoch, own: context.id, logEnd: $0.logEnd) }
        if replica != nil, begun == nil { return nil }
        gate = CommitGate(host, fanout, marker: begun?.0.marker)
        membershipDriver = MembershipDriver(host, gate)
        rounds = ReadIndexRounds(context.loop) { context.settings.replication.ackTimeoutMs }
        poll = PositionPoll(context.database, as: .master, idleMs: min(500, context.settings.replication.heartbeatMs))
        if let replica, let (machine, actions) = begun {
            takeover = TakeoverDriver(self, machine, actions, replica)
            history = replica.journal.history.led(by: machine.marker.server)
        }
        gate.moved = { [weak self] in self?.commitmentMoved() }
        gate.counted = { [weak self] in self?.takeover?.watermarkMoved() }
        membershipDriver.present = { [unowned self] in Set(slaves.filter(\.isReceiving).compactMap { $0.member?.id }) }
        membershipDriver.changed = { [weak self] in self?.membersChanged() }
        rounds.position = { [unowned self] in max(gate.watermark, context.applied.value) }
        rounds.answered = { [unowned self] in answeredRound }
        rounds.sendHeartbeat = { [unowned self] in sendHeartbeats() }
    }

    /// Starts the role. Call after the node has made it the active role.
    package func begin() {
        context.replicationLog.beginRetention { [weak self] in self?.lowestReceived ?? .start }
        // This runs in the same loop turn in which the node became leader, so no link can arrive in between.
        do throws(MembershipDriver.Problem) {
            try membershipDriver.begin(marker: takeover.map { Position($0.marker) } ?? .start)
        } catch {
            return host.cannotLead(self, error)
        }
        if let takeover { inSync.begin(marker: takeover.marker) }
        configureGate()
        takeover?.begin()
        heartbeat()
    }

    package var role: Role { takeover == nil ? .master : .slave }

    /// The replica of a takeover in progress, if the takeover has not reconfigured the database yet.
    package var untouchedReplica: Replica? { takeover.flatMap { $0.isStillSlave ? $0.replica : nil } }
    /// The replica of a takeover in progress, if the takeover has begun to reconfigure the database.
    package var touchedReplica: Replica? { takeover.flatMap { $0.isStillSlave ? nil : $0.replica } }

    /// The other members that hold the log or are about to.
    var dataNodes: [Member] { membershipDriver.others.filter { $0.kind != .witness } }

    private var lowestReceived: Position { dataNodes.map { received[$0.id] ?? .start }.min() ?? .start }

    func configureGate() {
        if let counted = inSync.counted {
            gate.configure(voters: Set(counted), copies: counted.count, always: true)
        } else {
            gate.configure(voters: Set(membershipDriver.configuration.holders).union([context.id]), copies: membershipDriver.copies)
        }
        // The new configuration may not need the unreachable nodes, in which case the quorum is no longer lost.
        if gate.isQuorumLost { countReachable() }
    }

    private func membersChanged() {
        inSync.membersChanged()
        configureGate()
        for slave in slaves { slave.tell(members: context.membership.text) }
    }

    // MARK: Taking over

    package func journalGrew() { for slave in slaves { slave.feed?.journalGrew() } }

    /// Completes the takeover. The database is open for writes, and its binlog is the log from now on.
    func tookOver() {
        oldJournal = takeover?.replica.journal
        takeover = nil
        context.replicationLog.leaveJournal()
        poll.start()
        for slave in slaves { slave.feed?.journalIsWhole() }
        host.becameMaster()
        host.transactionIDs.serve()
        commitmentMoved()
    }

    /// Deletes the journal's files once no slave reads them.
    private func retireJournal() {
        guard let journal = oldJournal, !slaves.contains(where: { $0.feed?.isInJournal ?? false }) else { return }
        oldJournal = nil
        journal.startOver(after: journal.written, history: journal.history) { [context] problem in
            if let problem { context.log.warning("the journal's old files could not be removed", ["error": "\(problem)"]) }
        }
    }

    // MARK: ActiveRole

    package func databaseIsUp(_ done: @escaping @LoopActor (String?) -> Void) {
        if let takeover { return takeover.replica.databaseIsUp(done) }
        do throws(SystemError) { try context.directory.storeWrote() } catch { return done("\(error)") }
        context.database.readPositions { [weak self] result in
            guard let self else { return }
            switch result {
            case .success(let found): self.databaseIsUp(at: found.binlog, found.lastByWriter, done)
            case .failure(let error): done("the database's position could not be read: \(error)")
            }
        }
    }

    private func databaseIsUp(at position: Position, _ lastByWriter: [GTID], _ done: @escaping @LoopActor (String?) -> Void) {
        history = LogHistory(state: lastByWriter.filter { $0.server < WriterID.idleFirst }).led(by: host.serverID)
        context.database.configureAsMaster(serverID: host.serverID) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success:
                self.poll.start()
                self.gate.written(position)
                self.configureGate()
                self.gate.databaseIsUp(binlog: position) { [host] problem in
                    if let problem { return done(problem) }
                    host.transactionIDs.readTime { problem in
                        if problem == nil { host.transactionIDs.serve() }
                        done(problem)
                    }
                }
            case .failure(let error): done("the database could not be configured as a master: \(error)")
            }
        }
    }

    package func databaseIsDown() {
        poll.stop()
        host.transactionIDs.rest()
        gate.databaseIsDown()
        takeover?.replica.databaseIsDown()
        // Resign if another node can take over, because failover is faster than crash recovery.
        if let takeover, !takeover.isStillSlave {
            takeover.databaseFailed()
        } else if context.hasAutomaticFailover {
            host.elections.resign(.databaseFailed)
        }
    }

    package func databaseFailed(_ why: String) -> Bool {
        guard context.hasAutomaticFailover else { return false }
        context.log.error("the database does not start", ["why": why])
        takeover?.databaseFailed(why)
        return true
    }
    package var notReady: ReplyError? { nil }

    package func linkArrived(_ channel: Channel, rest: [UInt8]) {
        guard context.admits(channel) else {
            let frame = Frame.refused(.plain)
            channel.write { frame.encode(into: &$0) }
            return channel.closeWhenSent()
        }
        guard slaves.count(where: { $0.member != nil }) < Self.linksMax else { return channel.close() }
        guard history != nil, membershipDriver.hasBegun else {
            let frame = Frame.refused(LinkRefusal(.notYet, "the master's database is starting"))
            channel.write { frame.encode(into: &$0) }
            return channel.closeWhenSent()
        }
        do {
            let slave = try SenderDriver(self, channel)
            slaves.append(slave)
            host.unauthenticated.enter(slave, of: PeerHost(of: channel.descriptor), slotsMax: PreAuthConnectionLimiter.unauthenticatedMax) {
                [weak slave] _ in
                slave?.close("it did not authenticate in time")
            }
            channel.handOver(to: slave)
            slave.begin(rest: rest)
        } catch {
            context.log.error("the handshake with a slave could not be started", ["error": "\(error)"])
            channel.close()
        }
    }

    package func admit(_ hello: Frame.Hello) throws(MembershipDriver.Problem) -> Member {
        let member = try membershipDriver.admit(hello)
        // A reconnecting node has abandoned its old link.
        for old in slaves where old.member?.uuid == hello.uuid { old.close("the slave reconnected over another link") }
        return member
    }

    /// Removes a member. Calls `done` when enough nodes have stored the change that any future master will have it.
    package func remove(_ id: NodeID, _ done: @escaping @LoopActor (Result<Member, ReplyError>) -> Void) {
        let found: Member
        do throws(ReplyError) { found = try membershipDriver.remove(id) } catch { return done(.failure(error)) }
        context.log.record("a node was removed from the cluster", ["node": "\(id)", "address": "\(found.address)"])
        for slave in slaves where slave.member?.id == id {
            slave.refuse("node \(id) was removed from this cluster; to join again it needs an empty data directory")
        }
        received[id] = nil
        membershipDriver.whenSettled { done($0 ? .success(found) : .failure(MembershipDriver.unsettled(id))) }
    }

    package func ended(_ slave: SenderDriver) {
        host.unauthenticated.leave(slave)
        slaves.removeAll { $0 === slave }
        let now = EventLoop.nowMs()
        if let member = slave.member { lastHeardMs[member.id] = max(lastHeardMs[member.id] ?? .min, now - slave.lastSeenMs(nowMs: now)) }
    }

    // MARK: Heartbeats

    private func heartbeatLater() {
        // Send often enough that one late heartbeat does not trigger an election.
        let milliseconds = min(context.settings.replication.heartbeatMs, context.settings.failover.electionTimeoutMs / 5)
        timer = context.loop.after(milliseconds: milliseconds) { [weak self] in self?.heartbeat() }
    }

    private func heartbeat() {
        // A former leader must not send heartbeats.
        guard !isStopped else { return }
        for commit in context.applied.takeCommits() { lag.passed(commit.position, nowMs: commit.atMs) }
        // Also sample the current position, because writes made directly on the database are missing from the commits above.
        lag.passed(position, nowMs: EventLoop.nowMs())
        // Discard old commit times only if all slaves are connected. An unreachable slave's lag is computed from them when it returns.
        if !nodes().contains(where: { $0.role == .slave && $0.state == .away }) {
            lag.applied(byAll: slaves.filter { !$0.isWitness }.map(\.ack.applied).min() ?? position)
        }
        countReachable()
        inSync.review()
        let profile = NodeProfile(layout: context.layout, problem: host.clusterProblem, clusterVersion: clusterVersion)
        for slave in slaves { slave.tell(profile) }
        sendHeartbeats()
        checkAbsentMembers()
        host.snapshots.tick()
        if role == .master { context.replicationLog.purge.tick() }
        retireJournal()
        heartbeatLater()
    }

    private func sendHeartbeats() {
        rounds.began()
        sentMs[rounds.round] = EventLoop.nowMs()
        sentMs[rounds.round &- UInt64(Self.roundsMax)] = nil
        let heartbeat = currentHeartbeat
        lastHeartbeatPosition = heartbeat.position
        for slave in slaves { slave.heartbeat(heartbeat) }
    }

    /// The newest heartbeat that a majority, including this node, has responded to.
    private var answeredRound: UInt64 {
        membershipDriver.configuration.newestAnswered(to: context.id, sent: rounds.round) { voter in
            slaves.first { $0.member?.id == voter }?.ack.heartbeat ?? 0
        }
    }

    package func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        // Refuse during a takeover: the database may still lack writes that earlier masters acknowledged.
        guard takeover == nil else { return done(.failure(ReplyError(.masterUnreachable, "the new master takes over; try again shortly"))) }
        rounds.confirm(done)
    }

    package var stalenessMs: Int? { takeover == nil ? 0 : nil }

    /// Handles a slave's progress report. `before` is its previous report.
    package func progressed(_ slave: SenderDriver, since before: Frame.Ack) {
        guard let member = slave.member, context.membership.list.holds(member) else { return }
        // Count the heartbeat response even if the slave is taking a snapshot, because it still confirms this node's leadership.
        if slave.ack.heartbeat != before.heartbeat {
            if let sent = sentMs[slave.ack.heartbeat] { host.elections.heard(from: member.id, sentMs: sent) }
            rounds.check()
        }
        if slave.ack.members != before.members {
            if membershipDriver.installed(by: member.id, slave.ack.members) { configureGate() }
            inSync.membersChanged()
        }
        if slave.isMatched { matched(slave, member.id) }
    }

    private func countReachable() {
        gate.look(
            reachable: inSync.mayShrink ? Set(membershipDriver.configuration.holders) : Set(slaves.filter(\.isMatched).compactMap { $0.member?.id }))
    }

    /// Counts the acknowledgement of a slave whose log is known to be a prefix of this master's.
    package func matched(_ slave: SenderDriver, _ id: NodeID) {
        received[id] = slave.ack.received
        // This slave may restore the quorum. Recount now instead of refusing writes until the next heartbeat.
        if gate.isQuorumLost { countReachable() }
        gate.acked(by: id, to: slave.ack.received)
        membershipDriver.promote(id, keepsUp: slave.ack.received >= lastHeartbeatPosition)
    }

    private func commitmentMoved() { news.moved(to: gate.commitment) }

    private func broadcastCommitment() {
        for slave in slaves where !slave.isWitness { slave.tell(gate.commitment) }
    }

    package var writeRefusal: ReplyError? { gate.lossError }

    var currentHeartbeat: Frame.Heartbeat {
        Frame.Heartbeat(position: position, committed: gate.commitment, number: rounds.round, clockMs: WallClock.milliseconds(), nodes: nodes())
    }

    // MARK: Positions

    /// The end of the log that the slaves should have.
    package var position: Position { takeover.map { Position($0.marker) } ?? context.applied.value }
    /// Whether no commit is still waiting for other nodes, so that `logEnd` covers every write.
    var isAllKnown: Bool { !gate.isWanted || gate.trackedWatermark >= logEnd }
    /// The end of this node's log, which a successor must reach.
    package var logEnd: Position { max(gate.ownDurable, position) }

    package func stop() {
        isStopped = true
        membershipDriver.end()
        context.loop.cancel(timer)
        poll.stop()
        rounds.close()
        takeover?.end()
        gate.close()
        host.transactionIDs.rest()
        host.snapshots.close("the donor is no longer master")
        for slave in slaves { slave.close(context.isStopping ? "this node is stopping" : "this node is no longer master") }
        fanout.close()
    }
}
