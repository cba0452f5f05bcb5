package import ClusterModel
import Consensus
package import EventLoop
import MariaDBConnector
import NodeConfig
package import NodeCore
import NodeLogging
package import NodeStorage
package import Replication
package import Snapshots
import SystemIO

/// This node's database as a replica of its own journal: when it starts, from where it applies, and how far it may.
@LoopActor package final class Replica: CopiedReplica {
    private static let flushes = ["FLUSH LOCAL BINARY LOGS", "FLUSH LOCAL ENGINE LOGS"]

    /// What a master's database needs, and a slave's can do without.
    package static let durability = ["SET GLOBAL sync_binlog=1", "SET GLOBAL innodb_flush_log_at_trx_commit=1"]

    package let context: NodeContext
    private unowned let snapshots: SnapshotServer
    package let journal: Journal
    private let relay: LocalBinlogServer
    private let applier: Applier
    private let poll: PositionPoll
    package let applyHold: ApplyHold
    package private(set) var isDatabaseUp = false
    /// The database was seen, so the journal is known to fit it.
    package private(set) var isReconciled = false
    private var isPurging = false
    private var isStarted = false
    private var isClosed = false
    /// The database had diverged from the cluster's log and was just started on a copy of the master's: where the journal differs from that copy, the journal diverged, too.
    var holdsCopy = false
    /// The database is not to be started before a snapshot is in its place.
    package var isGivenUp = false
    /// What the database must become before it is made a replica: a snapshot's position, for one.
    package var settle: @LoopActor (_ done: @escaping @LoopActor (String?) -> Void) -> Void = { $0(nil) }
    /// The database applies; `done` is for whoever serves clients.
    package var applies: @LoopActor (_ done: @escaping @LoopActor (String?) -> Void) -> Void = { $0(nil) }
    /// The database got further.
    package var moved: (@LoopActor () -> Void)?
    /// The database's replica threads were looked at: why it does not apply; nil: it does.
    package var looked: (@LoopActor (ApplyTrouble?) -> Void)? {
        get { applier.looked }
        set { applier.looked = newValue }
    }
    /// The journal begins again: what a link would go on with does not follow.
    var journalReplaced: (@LoopActor () -> Void)?
    /// The database has what the cluster's log has not: it is to be built again. Why.
    package var diverged: (@LoopActor (String) -> Void)?
    /// How much of the journal enough nodes hold.
    private var limit = ApplyLimit()
    package var commitment: Commitment { limit.commitment }

    package init(_ context: NodeContext, _ journal: Journal, _ snapshots: SnapshotServer) throws {
        self.context = context
        self.snapshots = snapshots
        self.journal = journal
        relay = try LocalBinlogServer(context.loop, context.log, journal, isOutlived: context.settings.database.mode == .external)
        applier = Applier(context.loop, context.control, context.applied, context.log)
        applyHold = ApplyHold(context.loop, relay, journal)
        poll = PositionPoll(
            context.loop, context.positions, context.applied, variable: "gtid_slave_pos", idleMs: min(500, context.settings.replication.heartbeatMs))
        poll.goal = { [weak self] in self?.mayApply ?? .start }
        poll.moved = { [weak self] in self?.moved?() }
        relay.notReaching = { [weak self] in self?.journalDoesNotReach($0) }
        relay.damaged = { [weak self] in self?.journalIsDamaged() }
    }

    /// Hears of journal and database itself, as before another role did.
    func takesOverAgain() {
        journal.grew = { [weak self] in self?.journalGrew() }
        poll.listen()
    }

    /// Of the rebuilds that it went through.
    var rebuildRule = RebuildRule()

    var applierState: Applier.State { applier.state }
    /// Why the database does not apply what is here; nil: it does, or does not run.
    package var trouble: ApplyTrouble? { if case .failed(let trouble) = applier.state { trouble } else { nil } }

    /// The database does not start: why.
    package var databaseFailure: String?
    /// Why the database does not get to the end of the log; nil: it does, as far as is known.
    package var cause: String? { trouble?.description ?? databaseFailure.map { "the database does not start: \($0.replacing("\n", with: " "))" } }

    /// Appliers pass over rows of MEMORY tables that this node lost.
    package var passesOverRows: Bool { applier.missingRows.arePassedOver }

    /// A copy of the database is made.
    package var journalBytes: Int { journal.index.totalBytes }
    package var isCopied: Bool {
        get { applier.isCopied }
        set { applier.isCopied = newValue }
    }

    /// Whether the node's log is known to its end: the journal's, unless that holds nothing and the database was not seen.
    package var isLogKnown: Bool { isReconciled || !journal.isEmptyAndNew }

    /// The end of the node's log.
    package var logEnd: Position { max(journal.written, isReconciled ? context.applied.value : .start) }

    // MARK: Starting

    /// Starts the database, once it is known what is to become of what it wrote as master.
    func startDatabaseIfSettled() {
        guard !isStarted, !isClosed, !isGivenUp else { return }
        let unsettled = context.directory.state.unsettled
        switch FormerWrites(upTo: unsettled, journal.history, commitment) {
        case .kept: startDatabase(rollsBack: false)
        case .undecided: return
        case .takenBack:
            context.log.notice(
                "the database starts without what it wrote last as master, which the cluster does not have", ["upto": "\(unsettled ?? .start)"])
            startDatabase(rollsBack: true)
        }
    }

    private func startDatabase(rollsBack: Bool) {
        isStarted = true
        context.database?.start(NodeDatabase.ServerStart(role: .slave, serverID: WriterID.idle(context.id), rollsBack: rollsBack))
    }

    /// What a client is told while the database is not started.
    package var isWaitingForVerdict: Bool { !isStarted }

    // MARK: The database

    /// Makes the database apply the journal; `done` hears what is wrong, or nil.
    package func databaseIsUp(_ done: @escaping @LoopActor (String?) -> Void) {
        isDatabaseUp = true
        isStarted = true
        databaseFailure = nil
        settle { [weak self] problem in
            if let problem { return done(problem) }
            self?.findPositions(done)
        }
    }

    private func findPositions(_ done: @escaping @LoopActor (String?) -> Void) {
        var statements = ["SET GLOBAL read_only=1", "SET GLOBAL server_id=\(WriterID.idle(context.id))"]
        // Of the recovery that took something back; towards the journal nothing of it is wanted.
        if context.settings.database.mode == .private { statements.append("SET GLOBAL rpl_semi_sync_slave_enabled=OFF") }
        context.control.queries(statements) { [weak self] result in
            guard let self else { return }
            if case .failure(let error) = result { return done("the database could not be made a slave's: \(error)") }
            self.applier.positions(own: [self.context.id, .unnamed]) { [weak self] result in
                switch result {
                case .failure(let error): done("the database's position could not be read: \(error)")
                case .success(let positions): self?.reconcile(positions, done)
                }
            }
        }
    }

    /// Makes journal and database fit, then has the database apply.
    private func reconcile(_ positions: Applier.Positions, _ done: @escaping @LoopActor (String?) -> Void) {
        guard positions.hasOwnTail, context.settings.database.mode == .private else { return repairBinlog(positions, done) }
        OwnTail.isForeignWrite(context.control) { [weak self] result in
            switch result {
            case .failure(let error): done("the database's binlog could not be read: \(error)")
            case .success(false): self?.repairBinlog(positions, done)
            case .success(true):
                let why = "somebody wrote to this slave's database past its node"
                self?.diverged?(why)
                done(why)
            }
        }
    }

    private func repairBinlog(_ positions: Applier.Positions, _ done: @escaping @LoopActor (String?) -> Void) {
        // Without syncing each commit, the machine's end may have taken rows that the binlog still names.
        let isDoubtful = context.directory.machineRestarted && positions.slave < positions.binlog && context.directory.state.unsettled == nil
        guard isDoubtful || positions.hasOwnTail else { return join(positions, done) }
        // The tables decide, the journal fills in. With the binlog as it is, strict GTIDs would refuse the master's next transactions.
        context.log.warning("the database's binlog says other than its tables; the journal replays what they lack", ["after": "\(positions.slave)"])
        // A DDL statement that is whole but for its bookkeeping counts as applied, where the machine did not go down.
        let applied = isDoubtful ? positions.slave : max(positions.slave, positions.binlog)
        // Before the binlog that tells of it is gone.
        if positions.hasOwnTail {
            do throws(SystemError) { try context.directory.keep(doubtAfter: applied) } catch { return done("\(error)") }
        }
        // An empty binlog would say that nothing came before it.
        let state = applied.gtid.map { ["SET GLOBAL gtid_binlog_state='\($0)'"] } ?? []
        context.control.queries(["STOP SLAVE", "RESET MASTER"] + state) { [weak self] result in
            if case .failure(let error) = result { return done("the database's binlog could not be reset: \(error)") }
            self?.join(Applier.Positions(slave: positions.slave, binlog: applied, hasOwnTail: positions.hasOwnTail), done)
        }
    }

    /// The database's tables are what its positions say.
    private func join(_ positions: Applier.Positions, _ done: @escaping @LoopActor (String?) -> Void) {
        let repaired = positions.slave < positions.binlog ? positions.binlog : nil
        let applied = max(positions.slave, positions.binlog)
        // What was given up with an earlier master, another transaction may have the number of by now.
        let parts = journal.history.contradicts(applied) || context.directory.state.unsettled != nil && !journal.history.holds(applied)
        if parts, !holdsCopy {
            let why = "its database is at \(applied), which the cluster's log does not hold"
            diverged?(why)
            return done(why)
        }
        do throws(SystemError) {
            try context.directory.keepBoot()
            try context.directory.keep(unsettled: nil)
            if context.directory.state.doubtAfter ?? applied != applied { try context.directory.keep(doubtAfter: nil) }
        } catch {
            return done("\(error)")
        }
        if let repaired { context.log.notice("the database's binlog was ahead of its position table", ["position": "\(repaired)"]) }
        context.applied.advanced(to: applied)
        if commitment != .all { committed(.upTo(applied)) }
        let reaches = !parts && (journal.index.first ?? journal.written) <= applied && applied <= journal.written
        if reaches || (journal.index.segments.isEmpty && journal.written == applied) { return startApplying(repaired, done) }
        context.log.notice("the journal begins again", ["journal": "\(journal.written)", "database": "\(applied)"])
        // What is not in the journal must be durable in the database.
        context.control.queries(Self.flushes) { [weak self] result in
            if case .failure(let error) = result { return done("the database could not be flushed: \(error)") }
            // Now, not before: a link made meanwhile would go on behind what the journal ended with.
            self?.journalReplaced?()
            self?.journal.startOver(after: applied) { [weak self] problem in
                if let problem { return done("the journal could not begin again: \(problem)") }
                self?.startApplying(repaired, done)
            }
        }
    }

    /// The database asked for what the journal does not hold, so the two are brought together again.
    private func journalDoesNotReach(_ position: Position) {
        guard isDatabaseUp, isReconciled, !isClosed else { return }
        isReconciled = false
        snapshots.close("the giving node's database is brought in line with its journal")
        let done: @LoopActor (String?) -> Void = { [weak self] problem in
            guard let self, let problem else { return }
            self.context.log.error("journal and database do not fit", ["error": problem])
            // The database asks again, and so does this.
            self.isReconciled = true
        }
        applier.positions(own: [context.id, .unnamed]) { [weak self] result in
            switch result {
            case .success(let positions): self?.reconcile(positions, done)
            case .failure(let error): done("\(error)")
            }
        }
    }

    /// The files are looked through as at a start; what the database lacks then, it asks for.
    private func journalIsDamaged() {
        guard !isClosed else { return }
        journalReplaced?()
        journal.lookThrough { [weak self] problem in
            guard let self else { return }
            if let problem { return self.context.log.error("the damaged journal can't be brought in order", ["error": "\(problem)"]) }
            self.journal.tellFindings(self.context.log)
        }
    }

    private func startApplying(_ repaired: Position?, _ done: @escaping @LoopActor (String?) -> Void) {
        applier.start(port: relay.port, login: relay.login, repaired: repaired, doubtfulAfter: context.directory.state.doubtAfter) {
            [weak self] problem in
            guard let self, !self.isClosed else { return }
            if let problem { return done(problem) }
            self.isReconciled = true
            self.holdsCopy = false
            self.poll.start()
            self.applies(done)
            self.moved?()
        }
    }

    package func databaseIsDown() {
        isDatabaseUp = false
        isReconciled = false
        poll.stop()
        applier.databaseIsDown()
    }

    // MARK: How far

    /// What may be applied of what is here.
    var mayApply: Position { limit.position(written: journal.written, durable: journal.received) }

    /// So much is committed.
    package func committed(_ new: Commitment) { if limit.committed(new, applied: context.applied.value) { limitMoved() } }

    /// The master is no longer heard, and all that it sent is written.
    package func linkEnded() {
        guard commitment == .all else { return }
        limit.linkEnded(written: journal.written)
        limitMoved()
    }

    private func limitMoved() {
        journal.isAwaited = commitment != .all
        limitRelay()
        poll.goalMoved()
        startDatabaseIfSettled()
    }

    /// Not past what is durable here: a database that is ahead of its journal leaves a gap in it.
    private func limitRelay() {
        switch commitment {
        case .all: relay.limit = .max
        case .upTo: relay.limit = max(mayApply, context.applied.value).sequence
        }
    }

    /// More of the journal is durable.
    package func becameDurable() {
        limitRelay()
        poll.goalMoved()
    }

    package func journalGrew() {
        relay.journalGrew()
        poll.goalMoved()
    }

    /// Forgets what the database has, once the database's own files have it durably: it runs without syncing each commit.
    package func purge() {
        let applied = context.applied.value
        guard isDatabaseUp, isReconciled, !isPurging, journal.index.canPurge(upTo: applied) else { return }
        isPurging = true
        context.control.queries(Self.flushes) { [weak self] result in
            guard let self, !self.isClosed else { return }
            self.isPurging = false
            switch result {
            case .success: self.journal.purge(upTo: applied)
            case .failure(let error): self.context.log.warning("the database could not be flushed, so the journal is kept", ["error": "\(error)"])
            }
        }
    }

    // MARK: The end

    /// The database is its master's no more, but its own, with all of the journal; `done` hears what is wrong.
    package func release(_ done: @escaping @LoopActor (String?) -> Void) {
        applier.databaseIsDown()
        poll.stop()
        let statements =
            ["STOP SLAVE", "RESET SLAVE ALL"] + Self.durability + Self.flushes
        context.control.queries(statements) { result in
            if case .failure(let error) = result { done("the database could not be made a master's: \(error)") } else { done(nil) }
        }
    }

    package func close() {
        isClosed = true
        poll.stop()
        applier.databaseIsDown()
        relay.close()
        (journal.grew, journal.becameDurable, journal.drained, journal.failed) = (nil, nil, nil, nil)
    }
}
