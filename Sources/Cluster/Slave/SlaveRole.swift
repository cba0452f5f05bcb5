package import AdminAPI
import BinlogFormat
package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
package import ReplicationLog
package import Snapshots
import Telemetry

/// The role of a node that follows or looks for a master. It writes the master's events to the journal, from which the database applies them.
@LoopActor package final class SlaveRole: FollowingRole {
    private static let tickMs = 500
    /// A database with a backlog counts as stalled after this long without progress.
    private static let stalledMs = 3000
    /// The limit on the apply failure text in a progress report. A text field in a frame holds at most 1 KiB.
    private static let causeBytesMax = 887

    package let context: NodeContext
    package unowned let host: any SlaveDelegate
    package let role = Role.slave
    package let replica: Replica
    package private(set) lazy var snapshot = SlaveSnapshot(context, for: self)
    package private(set) lazy var rebuilding = SlaveRebuilder(self)
    package private(set) lazy var shortLog = LogLossMonitor(self)
    package private(set) lazy var master = ReceiverDriver(self, journal)
    private var timer: TimerID?

    private var whenCaughtUp: (@LoopActor () -> Void)?
    private var freshness = StalenessTracker()
    private var backlog = Backlog()
    /// The applied position at the last tick, and the last time that the database advanced or had nothing to apply.
    private var standstill = (position: Position.start, sinceMs: EventLoop.nowMs())
    package let writeRefusal: ReplyError? = nil
    package var link: LeaderLink { master.link }
    package var journal: Journal { replica.journal }
    package var isDatabaseUp: Bool { replica.isDatabaseUp }

    /// - Parameter master: the first address to try, or nil to wait for the master to announce itself.
    package init(_ host: any SlaveDelegate, _ replica: Replica, master: NodeAddress?) {
        context = host.context
        self.host = host
        self.replica = replica
        replica.reinstallCallbacks()
        replica.settle = { [weak self] done in if let self { self.snapshot.settle(done) } else { done(nil) } }
        replica.applies = { [weak self] done in if let self { self.applies(done) } else { done(nil) } }
        replica.moved = { [weak self] in
            guard let self else { return }
            self.freshness.applied(self.context.applied.value)
            self.link.tell()
        }
        replica.journalReplaced = { [weak self] in self?.master.journalReplaced() }
        replica.diverged = { [weak self] in self?.diverged($0) }
        replica.looked = { [weak self] in
            self?.rebuilding.looked($0)
            // Report the failure at once, so that the master does not choose this node as its successor.
            if $0 != nil { self?.link.tell() }
        }
        snapshot.rebuilt = { [weak self] in self?.rebuilding.ended($0, isInUse: $1) }
        journal.becameDurable = { [weak self] in
            // Acknowledge to the master first, because a commit waits for it.
            self?.master.journalBecameDurable()
            self?.replica.becameDurable()
        }
        journal.synced = { [context] in context.measures.syncs.add(microseconds: Int($0 / 1000)) }
        journal.drained = { [weak self] in self?.master.journalMoved() }
        journal.failed = { [weak self] in self?.master.journalFailed($0) }
        if let master { link.follow(master) }
        tickLater()
    }

    /// Connects to the master, and starts the database unless the outcome of its last writes as master is still unknown.
    package func begin() {
        // Retain the binlog that the other nodes would need if this slave became master.
        context.replicationLog.beginRetention { [weak self, context] in
            self?.link.lastHeartbeat?.nodes.filter { $0.id != context.id && $0.role != .witness }.map(\.received).min() ?? .start
        }
        replica.startDatabaseIfSettled()
        // With an empty journal, the resume position comes from the database, so the link starts only when the database is up.
        if replica.isLogKnown || replica.isGivenUp { link.begin() }
    }

    // MARK: The database

    package func databaseIsUp(_ done: @escaping @LoopActor (String?) -> Void) {
        replica.databaseIsUp(done)
    }

    private func applies(_ done: @escaping @LoopActor (String?) -> Void) {
        link.begin()
        if !snapshot.isUnderWay { master.resume() }
        // An empty slave would return empty results, so it serves only once it has caught up with its master.
        guard context.applied.value == .start else { return done(nil) }
        let earlier = whenCaughtUp
        whenCaughtUp = {
            earlier?()
            done(nil)
        }
    }

    package func databaseFailed(_ why: String) -> Bool {
        if snapshot.databaseFailed(why) { return true }
        if context.directory.state.unsettled != nil {
            diverged("its database can't roll back the writes that only it has: \(why.prefix(300))")
            return true
        }
        // A voter with a private database keeps voting and receiving the log even if that database does not start.
        guard context.membership.configuration.voters.contains(context.id), context.settings.database.mode == .private else { return false }
        rebuilding.databaseFailed(why)
        return true
    }

    /// Schedules a rebuild, because the database contains transactions that the cluster does not have.
    package func diverged(_ why: String) {
        context.log.record("this node's database parted from the cluster; it is built again from a snapshot", ["why": why], as: .error)
        snapshot.isNeeded(why)
        considerSnapshot()
    }

    package var notReady: ReplyError? {
        if let error = snapshot.notReady { return error }
        if let explanation = rebuilding.databaseFailureMessage { return ReplyError(.databaseDown, explanation) }
        guard replica.isWaitingForVerdict else { return nil }
        return ReplyError(.notReady, "this node was master, and must learn the outcome of its last writes before it serves; try again shortly")
    }

    package func databaseIsDown() {
        whenCaughtUp = nil
        snapshot.databaseIsDown()
        replica.databaseIsDown()
        link.tell()
    }

    // MARK: The link

    /// Updates the database's server ID after this node was assigned a new ID.
    package func named(_ id: NodeID, _ done: @escaping @LoopActor () -> Void) {
        guard isDatabaseUp else { return done() }
        context.database.setServerID(WriterID.idle(id)) { _ in done() }
    }

    /// Returns the identity that this node presents to a snapshot donor.
    package func hello() throws -> Frame.Hello { try context.hello() }

    package var ack: Frame.Ack {
        Frame.Ack(
            received: journal.received, applied: context.applied.value, state: state, cause: ackCause, heartbeat: link.heardHeartbeat,
            members: "\(context.membership.configuration.stamp)")
    }

    private var ackCause: String? {
        replica.trouble.map { String(decoding: $0.description.replacing("\n", with: " ").utf8.prefix(Self.causeBytesMax), as: UTF8.self) }
    }

    /// Called when the master has reported its position or the database has advanced.
    func checkCaughtUp() {
        if let heartbeat = link.lastHeartbeat { freshness.heard(heartbeat.position, nowMs: link.lastHeartbeatMs) }
        freshness.applied(context.applied.value)
        shortLog.look()
        guard let ready = whenCaughtUp, let goal = link.lastHeartbeat?.position, goal <= context.applied.value else { return }
        whenCaughtUp = nil
        ready()
    }

    package func committed(_ new: CommitLimit) { replica.committed(new) }

    // MARK: Timer

    private func tickLater() {
        timer = context.loop.after(milliseconds: Self.tickMs) { [weak self] in self?.tick() }
    }

    private func tick() {
        link.tick()
        snapshot.tick()
        host.snapshots.tick()
        link.tell()
        checkCaughtUp()
        backlog.look(at: journal.index, applied: context.applied.value)
        let applied = context.applied.value
        let hasWork = isDatabaseUp && applied < replica.mayApply && !replica.applyHold.isHolding
        if applied != standstill.position || !hasWork { standstill = (applied, EventLoop.nowMs()) }
        replica.purge()
        if case .receiving = link.state, replica.isReconciled { snapshot.isFollowing() }
        if isDatabaseUp { context.replicationLog.purge.tick() }
        tickLater()
    }

    // MARK: Status

    package func linkArrived(_ channel: Channel, rest: [UInt8]) {
        host.refuseLink(channel, of: "slave")
    }

    package func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) { master.ask(done) }
    package var stalenessMs: Int? { freshness.stalenessMs(nowMs: EventLoop.nowMs()) }

    /// Returns this slave's lag, or nil if it has not caught up since it started. `told` is the lag according to the master, which can be
    /// too low because a master has no commit times from before its promotion.
    package func lagMs(told: Int?) -> Int? {
        guard context.applied.value < link.lastHeartbeat?.position ?? .start else { return told ?? 0 }
        return stalenessMs.map { max(told ?? 0, $0 - Self.tickMs) }
    }

    /// A message if this node cannot be elected because it lost part of its log; otherwise nil.
    package var logLossMessage: String? { shortLog.health }

    /// Estimates the unapplied bytes up to the master's last reported position. Returns nil if unknown.
    package func lagBytes() -> Int? {
        var now = backlog
        now.look(at: journal.index, applied: context.applied.value)
        return link.lastHeartbeat.flatMap { now.bytes(from: context.applied.value, to: $0.position) }
    }

    /// Whether commits wait for a quorum that this node's journal counts toward.
    package var isSynchronous: Bool {
        link.state == .receiving && replica.commitment != .all && context.membership.configuration.holders.contains(context.id)
    }

    package var state: MemberState {
        if replica.trouble != nil { return .applyFailed }
        if snapshot.isUnderWay { return .takingSnapshot }
        if replica.isWaitingForVerdict { return .rejoining }
        guard isDatabaseUp else { return rebuilding.databaseFailureMessage == nil ? .databaseDown : .databaseFailed }
        if let trouble = context.probe.trouble { return trouble.state }
        guard case .receiving = link.state else { return link.state.memberState }
        let behind = context.applied.value < replica.mayApply || journal.written < (link.lastHeartbeat?.position ?? .start)
        return behind ? .catchingUp : .streaming
    }

    package func nodes() -> [NodeStatus] {
        let all = link.lastHeartbeat?.nodes ?? []
        let told = all.first { $0.id == context.id }
        let own = NodeStatus(
            id: context.id, role: .slave, address: context.address, state: state, received: journal.received, applied: context.applied.value,
            lagMs: told?.lagMs, lastSeenMs: 0)
        return all.heard(
            msAgo: link.lastHeartbeat == nil ? 0 : EventLoop.nowMs() - link.lastHeartbeatMs, isMasterHeard: link.isHeard, own: own)
    }

    package var statusFields: [StatusField] {
        var fields = [
            StatusField("received", journal.received), StatusField("committed", committed), StatusField("applied", context.applied.value),
            StatusField("link", linkDescription), StatusField("link.received_bytes", link.receivedBytes), StatusField("applier", applierDescription),
            StatusField("journal.files", journal.index.segments.count), StatusField("journal.bytes", journal.index.totalBytes),
        ]
        fields += shortLog.statusFields + snapshot.statusFields + rebuilding.statusFields
        if let heartbeat = link.lastHeartbeat {
            fields.append(StatusField("master.position", heartbeat.position))
            fields.append(StatusField("master.last_heard_ms", EventLoop.nowMs() - link.lastHeartbeatMs))
        }
        if let lag = nodes().first(where: { $0.id == context.id })?.lagMs { fields.append(StatusField("lag_ms", lag)) }
        return fields + host.snapshots.statusFields + context.replicationLog.purge.statusFields
    }

    private var committed: Position {
        switch replica.commitment {
        case .all: journal.received
        case .upTo(let position): position
        }
    }

    private var masterDescription: String { link.address?.description ?? "a master that is not known yet" }

    private var linkDescription: String {
        if let explanation = snapshot.explanation { return "taking-snapshot: \(explanation)" }
        return switch link.state {
        case .connecting: "connecting to \(masterDescription)"
        case .receiving: "receiving from \(masterDescription)"
        case .away(let why), .refused(let why), .journalFailed(let why): "\(link.state.memberState): \(why)"
        case .gone(let why): "needs-snapshot: \(snapshot.trouble ?? why)"
        }
    }

    private var applierDescription: String {
        switch replica.applierState {
        case .stopped: "stopped"
        case .running: "running"
        case .failed(let trouble): "failed: \(trouble.description)"
        }
    }

    package var health: Health {
        guard let lost = shortLog.health else { return linkProblem.map { .problem($0) } ?? .well("this slave has what its master has.") }
        if case .receiving = link.state, snapshot.explanation == nil, replica.trouble == nil { return .problem(lost) }
        return .problem([lost, linkProblem].compactMap { $0 }.joined(separator: " "))
    }

    private var linkProblem: String? {
        if let trouble = replica.trouble {
            return "This slave's database does not apply what it receives: \(trouble.description). \(rebuilding.remedy(trouble))"
        }
        if let explanation = snapshot.explanation { return "This slave takes a snapshot of the cluster's data: \(explanation)." }
        if replica.isWaitingForVerdict {
            return "This node was master; it starts its database once it has learned the outcome of its last writes from the cluster."
        }
        guard isDatabaseUp else {
            return rebuilding.databaseFailureMessage.map { "This slave's \($0)." } ?? "This slave's database is down; the node starts it again."
        }
        switch link.state {
        case .receiving:
            let silentMs = EventLoop.nowMs() - link.lastHeartbeatMs
            if link.isHeard, silentMs > context.settings.failover.electionTimeoutMs {
                return "This slave has heard nothing of its master at \(masterDescription) for \(silentMs) ms; it serves what it has."
            }
            let behind = context.applied.value < (link.lastHeartbeat?.position ?? .start)
            return behind ? behindMessage : nil
        case .connecting, .away: return "This slave \(link.unreachableDescription); it serves what it has and tries again."
        case .gone(let why):
            return "This slave needs a snapshot: its master's binlog does not hold what comes next (\(why))."
                + (snapshot.trouble.map { " There is none: \($0)." } ?? "")
        case .refused(let why): return "This slave was refused by its master: \(why)"
        case .journalFailed(let why): return "This slave can't write its journal: \(why)"
        }
    }

    private var behindMessage: String {
        let stillMs = standstill.position == context.applied.value ? EventLoop.nowMs() - standstill.sinceMs : 0
        guard stillMs >= Self.stalledMs else { return "This slave follows its master and is catching up." }
        let why =
            replica.isCopied
            ? "it is sending a snapshot to another node, and resumes afterwards"
            : "the next transaction is a long one, or waits for a lock; .sessions shows the open transactions here"
        return "This slave receives its master's log, but has applied nothing for \(stillMs / 1000) s: \(why)."
    }

    package func stop() {
        context.loop.cancel(timer)
        master.stop()
        snapshot.stop()
        host.snapshots.close("the donor is no longer a slave")
    }
}
