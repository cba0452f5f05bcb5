package import AdminAPI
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

/// The leader's role: admits slaves, ships the log and heartbeats to them, and serves clients once the database has
/// applied the whole log.
@LoopActor package final class MasterRole: ActiveRole {
    private static let slaveLinksMax = 256

    package unowned let delegate: any MasterDelegate
    package var context: NodeContext { delegate.context }
    package let epoch: Epoch
    package private(set) var slaves: [SenderDriver] = []
    let fanout: BinlogFanout
    package let commitGate: CommitGate
    let membershipDriver: MembershipDriver
    package let readIndexRounds: ReadIndexRounds
    package let throttle: WriteThrottle
    let shipping: ShippingSchedule
    let revertGuard: RevertGuard
    /// The logs of the members that have answered at the start of a master without an election.
    package var peerLogEnds: [NodeID: LogEnd] = [:]
    package private(set) lazy var inSyncTracker = InSyncTracker(self)
    package private(set) var takeover: TakeoverDriver?
    /// The end of the log when this node began to lead, or nil until that is known.
    package private(set) var inheritedLogEnd: Position?
    /// The server ID of the last entry that this master has inherited, if it was elected.
    package private(set) var formerWriter: UInt32?
    package var term: MasterTerm { MasterTerm(serverID: delegate.serverID, run: databaseRun) }
    /// Nil unless the term has begun with a takeover.
    package internal(set) var termStart: TermStart?
    private var databaseRun: UInt32 = .random(in: 0 ... .max)
    private var rebuildTurns = RebuildTurns()
    /// The journal during a takeover, when it holds transactions that the database has yet to apply. Nil otherwise.
    package var journal: Journal? { takeover?.replica.journal }
    /// The journal after the takeover, kept while slow slaves still read it.
    private var journalAfterTakeover: Journal?
    /// Which server IDs wrote which ranges of this master's log, or nil until that is known.
    package private(set) var logHistory: LogHistory?

    private var progress: MemberProgress = MemberProgress()
    private var lagTracker = LagTracker()
    private let positionPoll: PositionPoll
    let scope: RoleScope

    /// - Parameter replica: the replica to take over if this node was elected, or nil if the database is already a
    ///   master's.
    ///
    /// Returns nil if the epoch numbers are exhausted.
    package init?(_ host: any MasterDelegate, epoch: Epoch, takingOver replica: Replica?) {
        self.delegate = host
        let context = host.context
        self.epoch = epoch
        scope = RoleScope(context.loop)
        fanout = BinlogFanout(context, scope)
        throttle = WriteThrottle(context, scope)
        revertGuard = RevertGuard(context)

        let begun = replica.flatMap { Takeover.start(epoch, own: context.id, logEnd: $0.logEnd) }
        if replica != nil, begun == nil { return nil }
        commitGate = CommitGate(host, scope, fanout, marker: begun?.0.epochMarker)
        membershipDriver = MembershipDriver(host, scope, commitGate)
        shipping = ShippingSchedule(context.loop, scope, fanout)
        readIndexRounds = ReadIndexRounds(context.loop, scope) { context.settings.replication.ackTimeoutMs }
        positionPoll = PositionPoll(
            context.database,
            as: .master,
            idleMs: min(500, context.settings.replication.heartbeatMs)
        )
        if let replica, let (machine, actions) = begun {
            takeover = TakeoverDriver(self, machine, actions, replica)
            inheritedLogEnd = Position(machine.epochMarker)
            formerWriter = replica.logEnd.gtid?.serverID
            logHistory = replica.journal.history.ledByWriter(by: machine.epochMarker.serverID)
        }
        commitGate.onCommitPositionMoved = { [weak self] in self?.commitLimitMoved() }
        commitGate.onWatermarkMoved = { [weak self] in self?.takeover?.watermarkMoved() }
        membershipDriver.connectedNodes = { [weak self] in
            Set(self?.slaves.filter(\.isReceiving).compactMap { $0.member?.id } ?? [])
        }
        membershipDriver.isWritable = { [weak self] in self?.takeover == nil }
        membershipDriver.onListChanged = { [weak self] in self?.membersChanged() }
        readIndexRounds.acknowledgedPosition = { [commitGate] in
            max(commitGate.commitPosition, context.appliedPosition.value)
        }
        readIndexRounds.newestConfirmedRound = { [weak self] in self?.newestConfirmedRound ?? 0 }
        readIndexRounds.sendHeartbeat = { [weak self] in self?.sendHeartbeats() }
        shipping.commitListeners = { [weak self] in self?.slaves.filter { !$0.isWitness } ?? [] }
        throttle.electableSlaves = { [weak self] in
            context.hasAutomaticFailover ? self?.candidates.electable ?? [:] : [:]
        }
    }

    /// Starts the role. Call after the node has made it the active role.
    package func begin() {
        context.replicationLog.beginRetention { [weak self] in self?.lowestReceivedPosition ?? .start }
        // This runs in the same loop turn in which the node became leader, so no link can arrive in between.
        do throws(MembershipDriver.Problem) {
            try membershipDriver.begin(marker: takeover.map { Position($0.epochMarker) } ?? .start)
        } catch {
            return delegate.failedToLead(self, error)
        }
        if let takeover { inSyncTracker.begin(marker: takeover.epochMarker) }
        configureGate()
        takeover?.begin()
        throttle.start()
        heartbeatTimerFired()
    }

    package var statementRole: Role { takeover == nil ? .master : .slave }

    /// The replica of a takeover in progress, if the takeover has not reconfigured the database yet.
    package var replicaStillSlave: Replica? { takeover.flatMap { $0.isStillSlave ? $0.replica : nil } }
    /// The replica of a takeover in progress, if the takeover has begun to reconfigure the database.
    package var replicaBeingPromoted: Replica? { takeover.flatMap { $0.isStillSlave ? nil : $0.replica } }

    /// The other members that hold the log or are about to.
    var otherDataNodes: [Member] { membershipDriver.otherMembers.filter { $0.kind != .witness } }

    private var lowestReceivedPosition: Position { otherDataNodes.map { progress.received(by: $0.id) }.min() ?? .start }

    func configureGate() {
        if let counted = inSyncTracker.requiredNodes {
            commitGate.configure(voters: Set(counted), copies: counted.count, always: true)
        } else {
            commitGate.configure(
                voters: Set(membershipDriver.memberSet.dataVoters).union([context.id]),
                copies: membershipDriver.requiredCopies
            )
        }
        // The new configuration may not need the unreachable nodes, in which case the quorum is no longer lost.
        if commitGate.isQuorumUnreachable { checkQuorumReachable() }
    }

    private func membersChanged() {
        inSyncTracker.membersChanged()
        configureGate()
        for member in membershipDriver.otherMembers where member.kind == .learner { shipping.pacer.remove(member.id) }
        for slave in slaves { slave.sendUpdate(members: context.membership.text) }
    }

    // MARK: Taking over

    package func journalGrew() { for slave in slaves { slave.feed?.journalGrew() } }

    /// Completes the takeover. The database is open for writes, and its binlog is the log from now on.
    func takeoverCompleted() {
        journalAfterTakeover = takeover?.replica.journal
        // The binlog may begin only here.
        context.replicationLog.retainJournalFiles(upTo: advertisedPosition, includingNewest: true)
        takeover = nil
        context.replicationLog.detachJournal()
        positionPoll.start()
        for slave in slaves { slave.feed?.journalCompleted() }
        delegate.becameMaster()
        delegate.transactionIDs.startMaintenance()
        commitLimitMoved()
    }

    /// Deletes the journal's files once no slave reads them.
    private func retireJournal() {
        guard let journal = journalAfterTakeover, !slaves.contains(where: { $0.feed?.usesJournal ?? false }) else {
            return
        }
        journalAfterTakeover = nil
        journal.startOver(after: journal.writtenPosition, history: journal.history) { [context] problem in
            if let problem {
                context.log.warning("the journal's old files could not be removed", ["error": "\(problem)"])
            }
        }
    }

    // MARK: ActiveRole

    package func databaseIsUp(_ done: @escaping @LoopActor (StepResult) -> Void) {
        if let takeover { return takeover.replica.databaseIsUp(done) }
        do throws(SystemError) { try context.directory.storeWasMaster() } catch { return done(.failure("\(error)")) }
        context.database.readPositions { [weak self] result in
            guard let self else { return }
            switch result {
            case .success(let found): self.databaseIsUp(at: found.binlogEnd, found.lastByWriter, done)
            case .failure(let error): done(.failure("the database's position could not be read: \(error)"))
            }
        }
    }

    private func databaseIsUp(
        at position: Position,
        _ lastByWriter: [GTID],
        _ done: @escaping @LoopActor (StepResult) -> Void
    ) {
        if inheritedLogEnd == nil, let writer = WriterID(epoch: epoch, node: context.id) {
            do throws(SystemError) {
                try revertGuard.resume(after: position, as: writer, peerLogEnds: peerLogEnds)
            } catch { return done(.failure("\(error)")) }
        }
        inheritedLogEnd = inheritedLogEnd ?? position
        logHistory = LogHistory(state: lastByWriter.filter { $0.serverID < WriterID.firstNonMasterServerID })
            .ledByWriter(by: delegate.serverID)
        context.database.configureAsMaster(serverID: delegate.serverID) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success:
                self.positionPoll.start()
                self.commitGate.recordLocallyDurable(position)
                self.configureGate()
                self.commitGate.databaseIsUp(binlog: position) { [delegate] result in
                    guard case .success = result else { return done(result) }
                    delegate.transactionIDs.loadClusterUptime { result in
                        if case .success = result { delegate.transactionIDs.startMaintenance() }
                        done(result)
                    }
                }
            case .failure(let error): done(.failure("the database could not be configured as a master: \(error)"))
            }
        }
    }

    package func databaseIsDown() {
        databaseRun &+= 1
        termStart = nil
        positionPoll.stop()
        delegate.transactionIDs.stopMaintenance()
        commitGate.databaseIsDown()
        takeover?.replica.databaseIsDown()
        // Resign if another node can take over, because failover is faster than crash recovery.
        if let takeover, !takeover.isStillSlave {
            takeover.databaseFailed()
        } else if context.hasAutomaticFailover {
            delegate.elections.resign(.databaseFailed)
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
        guard context.meetsTLSRequirement(channel) else {
            let frame = Frame.refused(.tlsRequired)
            channel.write { frame.encode(into: &$0) }
            return channel.closeWhenSent()
        }
        guard slaves.count(where: { $0.member != nil }) < Self.slaveLinksMax else { return channel.close() }
        guard logHistory != nil, membershipDriver.hasBegun else {
            let frame = Frame.refused(LinkRefusal(.notYet, "the master's database is starting"))
            channel.write { frame.encode(into: &$0) }
            return channel.closeWhenSent()
        }
        do {
            let slave = try SenderDriver(self, channel)
            slaves.append(slave)
            delegate.preAuthLimiter.register(
                slave,
                of: PeerHost(of: channel.descriptor),
                slotsMax: PreAuthConnectionLimiter.unauthenticatedLinksMax
            ) {
                [weak slave] _ in
                slave?.close("it did not authenticate in time")
            }
            channel.replaceHandler(to: slave)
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
        context.log.logAndAudit(
            "a node was removed from the cluster",
            ["node": "\(id)", "address": "\(found.address)"]
        )
        for slave in slaves where slave.member?.id == id {
            slave.refuseAsRemoved(
                "node \(id) was removed from this cluster; to join again it needs an empty data directory"
            )
        }
        progress.removed(id)
        membershipDriver.whenListCommitted {
            done($0 ? .success(found) : .failure(MembershipDriver.uncommittedRemovalError(id)))
        }
    }

    /// A higher `replication.acks` must apply before an operator is told so.
    package func settingsReloaded() { if !scope.hasEnded { membershipDriver.reviewAcks() } }

    /// Gives or takes a vote. Calls `done` when any future master will have the change.
    package func setVote(of id: NodeID, to votes: Bool, _ done: @escaping @LoopActor (ReplyError?) -> Void)
        throws(ReplyError)
    {
        let before: Member? = membershipDriver.memberSet.member(id)
        try membershipDriver.setVote(of: id, to: votes)
        if let before, before.kind == .voter, !votes {
            context.log.logAndAudit("a node has given up its vote", ["node": "\(id)", "address": "\(before.address)"])
        }
        let message: String =
            "this master has changed the vote of node \(id), but too few nodes have that on disk yet; check .status"
        membershipDriver.whenListCommitted { done($0 ? nil : ReplyError(.noQuorum, message)) }
    }

    /// Lets a node that a forced promotion excluded connect, now that it has joined this side.
    package func endExclusion(of id: NodeID) { membershipDriver.endExclusion(of: id) }

    package func slaveLinkEnded(_ slave: SenderDriver) {
        delegate.preAuthLimiter.unregister(slave)
        slaves.removeAll { $0 === slave }
        guard let member = slave.member else { return }
        delegate.elections.followerLinkLost(member.id)
        shipping.pacer.remove(member.id)
        let now = EventLoop.nowMs()
        progress.linkEnded(of: member.id, heardAtMs: now - slave.lastSeenMs(nowMs: now))
    }

    /// Announces the leader to disconnected members, and removes those that are permanently gone.
    private func checkAbsentMembers() {
        for member in membershipDriver.otherMembers where !slaves.contains(where: { $0.member?.id == member.id }) {
            delegate.elections.announceLeadership(to: member.id)
            let silentMs = EventLoop.nowMs() - (progress.lastHeardMs(of: member.id) ?? membershipDriver.beganMs)
            guard silentMs > context.settings.replication.peerTimeoutMs,
                let successor = StaleMembers(memberSet: membershipDriver.memberSet, slaves: summaries).replacement(
                    for: member
                )
            else { continue }
            remove(member.id) { [log = context.log] result in
                switch result {
                case .success:
                    log.logAndAudit(
                        "a node took the place of another, whose data folder is gone",
                        ["gone": "\(member.id)", "node": "\(successor.id)"]
                    )
                case .failure(let error):
                    log.info("a stale member can't be removed yet", ["node": "\(member.id)", "why": error.messageText])
                }
            }
        }
    }

    // MARK: Heartbeats

    private func scheduleHeartbeat() {
        // Send often enough that one late heartbeat does not trigger an election.
        let milliseconds = min(
            context.settings.replication.heartbeatMs,
            context.settings.failover.electionTimeoutMs / 5
        )
        scope.after(milliseconds: milliseconds) { [self] in heartbeatTimerFired() }
    }

    private func heartbeatTimerFired() {
        // A former leader must not send heartbeats.
        guard !scope.hasEnded else { return }
        for commit in context.appliedPosition.drainSampledCommits() {
            lagTracker.recordMasterPosition(commit.position, nowMs: commit.atMs)
        }
        // Also sample the current position, because writes made directly on the database are missing from the commits
        // above.
        lagTracker.recordMasterPosition(advertisedPosition, nowMs: EventLoop.nowMs())
        // Discard old commit times only if all slaves are connected. An unreachable slave's lag is computed from them
        // when it returns.
        if !nodes().contains(where: { $0.role == .slave && $0.state == .away }) {
            lagTracker.discardSamples(
                byAll: slaves.filter { !$0.isWitness }.map(\.lastAck.applied).min() ?? advertisedPosition
            )
        }
        checkQuorumReachable()
        inSyncTracker.updateInSyncSet()
        var profile = NodeProfile(
            layout: context.clusterWideServerSettings,
            problem: delegate.clusterProblem,
            clusterVersion: clusterVersion
        )
        profile.rebuildTurn = rebuildTurns.assign(slaves.rebuildRequests, nowMs: EventLoop.nowMs())
        profile.term = term
        profile.verification = delegate.verificationText
        profile.series = context.database.series
        profile.slaveSeries = slaves.profiles.compactMapValues(\.series)
        profile.configurationFingerprint = context.configurationFingerprint
        for slave in slaves { slave.sendUpdate(profile) }
        membershipDriver.reviewAcks()
        reviewVotes()
        // A change of the member list that cannot be stored ends the role.
        guard !scope.hasEnded else { return }
        sendHeartbeats()
        checkAbsentMembers()
        delegate.snapshots.tick()
        if statementRole == .master { context.replicationLog.binlogPurge.purgeIfDue() }
        retireJournal()
        scheduleHeartbeat()
    }

    private func reviewVotes() {
        for slave in slaves where slave.wantsVote == false {
            if let id = slave.member?.id { membershipDriver.demoteVoter(id) }
        }
        for id in membershipDriver.memberSet.policy.nonVoters
        where context.clusterConfiguration[NodeEntry.votes.key(of: id)] == "false" {
            // The slave's own file overrides the operator's command.
            if slaves.contains(where: { $0.member?.id == id && $0.wantsVote == true }) {
                try? membershipDriver.setVote(of: id, to: true)
            }
        }
        let responsive: [SenderDriver] = slaves.filter {
            $0.lastSeenMs(nowMs: EventLoop.nowMs()) <= context.settings.failover.electionTimeoutMs
        }
        let candidates: [NodeID] = responsive.filter { $0.hasMatchingLog && $0.wantsVote != false }.compactMap {
            $0.member?.id
        }
        if membershipDriver.countsAbandonedLearner(candidates: Set(candidates)) { configureGate() }
    }

    private func sendHeartbeats() {
        readIndexRounds.beginRound()
        let heartbeat = currentHeartbeat
        for slave in slaves { slave.sendHeartbeat(heartbeat) }
    }

    /// The newest heartbeat that a majority, including this node, has responded to.
    private var newestConfirmedRound: UInt64 {
        membershipDriver.memberSet.newestMajorityHeartbeat(to: context.id, sent: readIndexRounds.currentRound) {
            voter in
            slaves.first { $0.member?.id == voter }?.lastAck.lastHeartbeatNumber ?? 0
        }
    }

    package func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        // Refuse during a takeover: the database may still lack writes that earlier masters acknowledged.
        guard takeover == nil else {
            return done(.failure(ReplyError(.masterUnreachable, "the new master takes over; try again shortly")))
        }
        readIndexRounds.confirmLeadership(done)
    }

    package var stalenessMs: Int? { takeover == nil ? 0 : nil }

    /// Handles a slave's progress report. `before` is its previous report.
    package func handleProgressReport(_ slave: SenderDriver, since before: Frame.Ack) {
        guard let member = slave.member, context.membership.list.contains(member) else { return }
        // Count the heartbeat response even if the slave is taking a snapshot, because it still confirms this node's
        // leadership.
        if slave.lastAck.lastHeartbeatNumber != before.lastHeartbeatNumber {
            if let sent = readIndexRounds.sentMs(ofRound: slave.lastAck.lastHeartbeatNumber) {
                delegate.elections.recordHeartbeatReply(from: member.id, sentMs: sent)
            }
            readIndexRounds.completeConfirmedReads()
        }
        if slave.lastAck.memberListStamp != before.memberListStamp {
            if membershipDriver.recordListInstalled(by: member.id, slave.lastAck.memberListStamp) { configureGate() }
            inSyncTracker.membersChanged()
        }
        if slave.hasMatchingLog { countAcknowledgement(slave, member.id) }
    }

    /// - Parameter bytes: what the slave has received since its acknowledged position last changed, or since its link
    ///   began.
    func recordShipping(to slave: SenderDriver, bytes: UInt64) {
        guard let member = slave.member, membershipDriver.memberSet.member(member.id)?.kind == .voter,
            !commitGate.isQuorumLost, progress.shipped(bytes, after: slave.lastAck.received, to: member.id)
        else { return }
        context.appliedPosition.recordQuorumProgress()
    }

    private func checkQuorumReachable() {
        commitGate.checkQuorumLoss(
            reachable: inSyncTracker.canDropUnreachableNodes
                ? Set(membershipDriver.memberSet.dataVoters)
                : Set(slaves.filter(\.hasMatchingLog).compactMap { $0.member?.id })
        )
    }

    /// Counts the acknowledgement of a slave whose log is known to be a prefix of this master's.
    package func countAcknowledgement(_ slave: SenderDriver, _ id: NodeID) {
        progress.acknowledged(slave.lastAck.received, by: id)
        // This slave may restore the quorum. Recount now instead of refusing writes until the next heartbeat.
        if commitGate.isQuorumUnreachable { checkQuorumReachable() }
        commitGate.recordAck(by: id, to: slave.lastAck.received)
        guard membershipDriver.memberSet.member(id)?.kind == .learner else {
            return shipping.pacer.recordAck(by: id, to: slave.lastAck.received)
        }
        guard slave.wantsVote == true, !membershipDriver.memberSet.policy.nonVoters.contains(id) else { return }
        let verdict: CatchUpRounds.Verdict = slave.catchUpRounds.recordAck(
            received: slave.lastAck.received,
            committed: max(commitGate.quorumWatermark, advertisedPosition),
            nowMs: EventLoop.nowMs(),
            limitMs: context.settings.failover.electionTimeoutMs
        )
        switch verdict {
        case .behind: return
        case .caughtUp: membershipDriver.promoteLearner(id)
        case .tooSlow:
            context.log.info(
                "a node can't vote yet",
                ["node": "\(id)", "why": "it stays more than failover.electionTimeoutMs behind"]
            )
        }
    }

    private func commitLimitMoved() { shipping.commitLimitMoved(to: commitGate.commitLimit) }

    /// Whether commits do not need this slave at present, because enough others are faster.
    func isSpare(_ id: NodeID) -> Bool {
        commitGate.mustGateCommits && shipping.pacer.isSpare(id, needing: commitGate.requiredCopies - 1)
    }

    package var writeRefusal: ReplyError? {
        commitGate.quorumLossError ?? revertProblem.map { ReplyError(.notReady, "this was not run, because \($0)") }
    }

    private var revertProblem: String? {
        revertGuard.problem(
            rebuilding: Set(slaves.filter { $0.lastAck.state == .takingSnapshot }.compactMap { $0.member?.id })
        )
    }

    var currentHeartbeat: Frame.Heartbeat {
        Frame.Heartbeat(
            position: advertisedPosition,
            committed: commitGate.commitLimit,
            number: readIndexRounds.currentRound,
            clockMs: WallClock.unixTimeMs(),
            nodes: nodes()
        )
    }

    // MARK: Successors

    private var summaries: [SlaveSummary] { slaves.compactMap { $0.summary(differing: delegate.divergedNodes) } }

    package var candidates: FailoverCandidates {
        FailoverCandidates(
            master: context.id,
            memberSet: membershipDriver.memberSet,
            slaves: summaries,
            takeoverEnd: takeover.map { Position($0.epochMarker) },
            series: takeover?.wantedSeries ?? context.database.series
        )
    }

    /// A slave that has applied the whole log, while this node's own database is still applying it.
    package var fasterSuccessor: Member? { takeover?.hasBacklog == true ? candidates.bestIfCaughtUp : nil }

    /// Whether slave `id` has the whole log on disk and has applied it.
    package func isFullyCaughtUp(_ id: NodeID) -> Bool {
        guard let slave = slaves.first(where: { $0.member?.id == id }), slave.hasMatchingLog, hasNoPendingCommits else {
            return false
        }
        return slave.lastAck.received >= logEnd && slave.lastAck.applied >= logEnd
    }

    // MARK: Status

    package func nodes() -> [NodeStatus] {
        let own = NodeStatus(
            id: context.id,
            role: .master,
            address: context.advertisedAddress,
            state: takeover?.state ?? (delegate.notReady == nil ? .serving : .starting),
            received: advertisedPosition,
            applied: context.appliedPosition.value,
            lagMs: 0,
            lastSeenMs: 0
        )
        let connected = slaves.compactMap { $0.status(master: advertisedPosition, lag: &lagTracker) }
        let absent = membershipDriver.otherMembers.filter { member in !connected.contains { $0.id == member.id } }
        let away = absent.map { progress.status(ofAbsent: $0, nowMs: EventLoop.nowMs()) }
        return ([own] + connected + away).sorted { $0.id < $1.id }
    }

    /// The newest protocol version that every member is known to speak. A member that is not connected may run any
    /// release.
    package var clusterVersion: ProtocolVersion {
        let versions = membershipDriver.otherMembers.map { member in
            slaves.first { $0.member?.id == member.id }?.slaveProtocolVersion ?? .oldestSupported
        }
        return (versions + [.newestSupported]).min() ?? .oldestSupported
    }

    package var statusFields: [StatusField] {
        var fields = [
            StatusField("received", advertisedPosition), StatusField("committed", advertisedPosition),
            StatusField("applied", advertisedPosition), StatusField("replication.acks", acksDescription),
            StatusField("commits", commitGate.stateDescription),
            StatusField("in_sync", inSyncTracker.inSyncDescription),
            StatusField("slaves.connected", slaves.count { !$0.isWitness }),
        ]
        for slave in nodes() where slave.role == .slave {
            let progress =
                """
                received=\(slave.receivedPosition) applied=\(slave.appliedPosition) \
                lag_ms=\(slave.lagMs.map(String.init) ?? "-")
                """
            fields.append(StatusField("slave.\(slave.id)", "state=\(slave.state) \(progress) address=\(slave.address)"))
        }
        fields += throttle.statusFields
        let purge = context.replicationLog.binlogPurge
        fields += purge.statusFields
        let logStart: Position = purge.logStartsAfter ?? .start
        let left = otherDataNodes.filter { progress.received(by: $0.id) < logStart }
        if !left.isEmpty {
            fields.append(StatusField("binlog.too_short_for", left.map { "\($0.id)" }.joined(separator: ",")))
        }
        return fields + delegate.snapshots.statusFields
    }

    private var acksDescription: String {
        let voters = max(1, membershipDriver.memberSet.dataVoters.count)
        if inSyncTracker.requiredNodes != nil { return "all in sync: the witness knows who that is" }
        return commitGate.mustGateCommits
            ? "\(commitGate.requiredCopies - 1), with the master \(commitGate.requiredCopies) of \(voters) nodes" : "0"
    }

    package var health: Health {
        if let problem = takeover?.healthMessage ?? commitGate.blockedMessage { return .problem(problem) }
        if let revertProblem { return .problem("Writes are refused, because \(revertProblem).") }
        guard !commitGate.isQuorumLost else {
            return .problem(
                """
                This master refuses writes: they must be on \(commitGate.requiredCopies) nodes, and too few are within \
                reach.
                """
            )
        }
        return MasterHealth(
            nodes: nodes(),
            memberSet: membershipDriver.memberSet,
            slaves: summaries,
            localProblem: delegate.localProblem
        )
        .health
    }

    // MARK: Positions

    /// The end of the log that the slaves should have.
    package var advertisedPosition: Position {
        takeover.map { Position($0.epochMarker) } ?? context.appliedPosition.value
    }
    /// Whether no commit is still waiting for other nodes, so that `logEnd` covers every write.
    package var hasNoPendingCommits: Bool { !commitGate.mustGateCommits || commitGate.quorumWatermark >= logEnd }
    /// The end of this node's log, which a successor must reach.
    package var logEnd: Position { max(commitGate.localDurablePosition, advertisedPosition) }

    package func stop() {
        scope.end(self)
        membershipDriver.stopAdmitting()
        positionPoll.stop()
        readIndexRounds.close()
        throttle.liftLimit()
        commitGate.close()
        delegate.transactionIDs.stopMaintenance()
        delegate.snapshots.abortAllTransfers("the donor is no longer master")
        for slave in slaves {
            slave.close(context.isStopping ? "this node is stopping" : "this node is no longer master")
        }
        fanout.close()
    }
}
