package import AdminAPI
package import ClusterModel
import DataDirectory
import Dispatch
package import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
import ReplicationLog
import SystemIO

/// A slave's snapshot transfer: decides whether one is needed, retries until one is complete, and replaces the old
/// files with the new ones.
///
///     idle ──needed──► queued ──its turn──► taking ──complete──► replacing ──started──► idle
///                        ▲                    │                     └─start fails─► old files restored
///                        └───── pausing ◄─────┘ every donor failed
@LoopActor package final class SlaveSnapshot {
    private enum State {
        case idle
        /// Waiting for the turn among the cluster's automatic rebuilds. `why` is the reason to record, or nil for a
        /// retry.
        case queued(why: String?)
        case taking(SnapshotFetch)
        /// The last attempt failed, and the next waits for the backoff.
        case pausing(why: String)
        /// The new files are being installed, or the server is starting on them.
        case replacing(Position)
    }

    /// A snapshot that replaces only the database. The journal keeps everything this node acknowledged and continues to
    /// receive.
    package struct Rebuild {
        /// The lowest usable snapshot position.
        package let floor: Position
        /// The last transaction before the one that cannot be applied, or nil if an operator requested the rebuild.
        package let after: Position?

        package init(floor: Position, after: Position?) {
            self.floor = floor
            self.after = after
        }
    }

    /// The delay before the next attempt if no node can donate a snapshot, or if the database did not start on one.
    private static let delayAfterGivingUpMs = 60_000
    private static let sitesWaitMsMax: Int = 10_000
    private static let cleanupQueue = DispatchQueue(label: "ddbnode.snapshot")

    private let context: NodeContext
    private unowned let slave: any SnapshotJoiner
    private let logicalRestore: LogicalRestore
    /// The remaining donors, in the order to try them.
    private var remainingDonors: ArraySlice<NodeStatus> = []
    /// The position of the last snapshot from a slave. If that snapshot did not help, the next is requested from the
    /// master.
    private var lastSlaveSnapshotPosition: Position?
    /// The reason the database must be replaced, or nil if no snapshot is forced.
    private var forcedSnapshotReason: String?
    /// Whether the snapshot replaces a database that diverged from the cluster's log.
    private var replacesDivergedDatabase = false
    /// The current rebuild, if the snapshot is taken to get past a transaction that cannot be applied, or at an
    /// operator's request.
    private var rebuild: Rebuild?
    /// Called when a rebuild has ended. `isInUse` is true if the database now runs on the snapshot.
    package var onRebuildEnded: (@LoopActor (_ rebuild: Rebuild, _ isInUse: Bool) -> Void)?
    /// Whether an operator has requested the snapshot, so that it waits for no turn.
    private var isRequested: Bool = false
    /// Whether the snapshot is this node's first data. Such a node serves nothing yet, so it neither needs a turn nor
    /// delays another node.
    private var isFirstCopy: Bool = false
    private var state = State.idle {
        didSet {
            if case .idle = state {
                isRequested = false
                isFirstCopy = false
            }
        }
    }
    private var backoff: Backoff = Backoff(initialMs: 2000, maxMs: 60_000)
    private var retryTimer: TimerID?
    private var earliestStartMs = 0
    private var queuedAtMs: Int = 0
    private var isStopped = false
    /// Limits restoring the old files to one attempt. If the database still does not start, the snapshot is not the
    /// cause.
    private var hasRestoredOldFiles = false
    /// The reason the last snapshot failed or none can be taken.
    package private(set) var failureReason: String?
    private lazy var auditTrail = SnapshotAuditTrail(context: context)

    package init(_ context: NodeContext, for slave: any SnapshotJoiner) {
        self.context = context
        self.slave = slave
        logicalRestore = LogicalRestore(context)
    }

    // MARK: Status

    package var isInProgress: Bool { if case .idle = state { false } else { true } }

    package var rebuildRequest: RebuildTurns.Request {
        switch state {
        case .idle, .pausing: .idle
        case .queued: .waiting
        case .taking, .replacing: isFirstCopy ? .idle : .running
        }
    }

    /// Whether the node's log stays valid and can keep growing in the current state, even if its database is about to
    /// be replaced.
    package var hasConsistentLog: Bool {
        switch state {
        case .idle: true
        case .queued, .taking, .pausing: rebuild != nil && slave.isLogEndKnown
        case .replacing: false
        }
    }

    /// A phrase describing the snapshot's progress, or nil if none is in progress.
    package var progressDescription: String? {
        switch state {
        case .idle: nil
        case .queued: "waiting for its turn, because automatic rebuilds run one at a time"
        case .taking(let taking): taking.progressDescription
        case .pausing(let why): "trying again soon: \(why)"
        case .replacing(let position) where usesLogicalRestore: "loading the snapshot of \(position) into the database"
        case .replacing(let position): "starting the database on the snapshot of \(position)"
        }
    }

    /// The error for clients while a snapshot is in progress.
    package var notReady: ReplyError? {
        progressDescription.map {
            ReplyError(.notReady, "this slave takes a snapshot of the cluster's data: \($0); try again later")
        }
    }

    package var statusFields: [StatusField] {
        var fields = [StatusField("snapshot", progressDescription ?? failureReason.map { "none: \($0)" } ?? "none")]
        if case .taking(let taking) = state { fields.append(StatusField("snapshot.bytes", taking.receivedBytes)) }
        return fields
    }

    // MARK: Deciding

    /// Forces a snapshot, regardless of what the master's binlog contains.
    package func forceSnapshot(_ why: String) { forcedSnapshotReason = why }
    package var isForced: Bool { forcedSnapshotReason != nil }

    /// Starts a forced snapshot. Call once the master is reachable.
    package func beginForcedSnapshot() {
        guard let forcedSnapshotReason, case .idle = state, !isStopped else { return }
        begin(forcedSnapshotReason)
    }

    /// Starts a snapshot from a node that has reached `rebuild.floor`. Returns true if it has started or is about to.
    package func begin(_ rebuild: Rebuild, why: String) -> Bool {
        guard case .idle = state, !isStopped, EventLoop.nowMs() >= earliestStartMs else { return false }
        self.rebuild = rebuild
        begin(why)
        return true
    }

    /// Cancels an automatic rebuild, because the apply failure has cleared by itself.
    package func cancelAutomaticRebuild() {
        guard rebuild?.after != nil else { return }
        switch state {
        case .taking(let taking): taking.stop()
        case .queued, .pausing: context.loop.cancel(retryTimer)
        case .idle, .replacing: return
        }
        context.log.notice("the database applies again, so no snapshot is taken")
        rebuild = nil
        state = .idle
        slave.resumeLink()
    }

    package func clearRetryDelay() { earliestStartMs = 0 }

    /// Lets the next or the queued snapshot begin without a turn, at an operator's request.
    package func skipQueue() { isRequested = true }

    /// Decides whether to take a snapshot. Call when the master reports its position, or reports that it cannot send
    /// the next transaction.
    package func beginIfNeeded(_ facts: SnapshotPolicy.Inputs) {
        guard case .idle = state, !isStopped else { return }
        switch SnapshotPolicy(replaysMax: context.settings.replication.snapshotAfterTransactions).decide(facts) {
        case .replay: if EventLoop.nowMs() >= earliestStartMs { failureReason = nil }
        case .needsOperator(let why): failureReason = "a snapshot would lose what only this node has: \(why)"
        case .snapshot(let why):
            isFirstCopy =
                facts.journalEnd == .start && facts.appliedPosition == .start && EventLoop.nowMs() >= earliestStartMs
            begin(why)
        }
    }

    /// Whether the restore is logical: the database is external, or a logical snapshot is waiting to be loaded.
    private var usesLogicalRestore: Bool {
        context.settings.database.mode == .external || (try? logicalRestore.pendingSnapshotPosition()) != nil
    }

    private func begin(_ why: String) {
        guard EventLoop.nowMs() >= earliestStartMs else { return }
        guard usesLogicalRestore else { return start(why) }
        logicalRestore.checkReplaceable { [weak self] problem in
            guard let self, case .idle = self.state, !self.isStopped else { return }
            guard let problem else { return self.start(why) }
            if self.failureReason != problem { self.context.log.error("no snapshot is taken", ["why": problem]) }
            self.failureReason = problem
            self.rebuild = nil
            self.earliestStartMs = EventLoop.nowMs() + self.backoff.initialMs
        }
    }

    private func start(_ why: String?) {
        state = .queued(why: why)
        queuedAtMs = EventLoop.nowMs()
        // In a rebuild with a known log, keep receiving, so that this node's acknowledgements still count. Any other
        // link is stuck, and must be reopened before the master's grant can arrive.
        if rebuild == nil || !slave.isLogEndKnown { slave.suspendLink() }
        fetchIfItsTurn()
    }

    private func fetchIfItsTurn() {
        guard case .queued(let why) = state, isRequested || isFirstCopy || slave.hasRebuildTurn else { return }
        // A new node learns the sites of its donors from the cluster's configuration. It can do without them, so the
        // wait is short.
        let lacksSites: Bool =
            isFirstCopy && !context.hasComparedConfiguration && context.settings.site != NodeSettings.defaultSite
        guard !lacksSites || EventLoop.nowMs() - queuedAtMs >= Self.sitesWaitMsMax else { return }
        if let why { auditTrail.recordStart(why) }
        chooseDonorsAndFetch()
    }

    private func chooseDonorsAndFetch() {
        // The cluster may have changed since the last attempt.
        let nodes = slave.knownNodes
        // The donor must have reached this node's acknowledged position. If that position is unknown, only the master
        // is a safe donor.
        let (promise, isUnknown) =
            rebuild != nil || isForced ? (.start, false) : slave.acknowledgedPosition.snapshotPositionMin
        remainingDonors =
            SnapshotDonors.byPreference(
                nodes,
                own: context.id,
                floor: max(lowestUsablePosition, promise),
                sparesMaster: prefersSlaveDonors && !isUnknown,
                isNear: context.isInOwnSite
            )[...]
        failureReason = nil
        if let own = context.database.series, let newest = remainingDonors.compactMap(slave.series(of:)).max(),
            newest > own
        {
            remainingDonors.removeAll { slave.series(of: $0) ?? own > own }
            guard !remainingDonors.isEmpty else {
                return giveUp(
                    """
                    every donor has a newer MariaDB than this node's \(own); install \(newest) here, and restart the \
                    node
                    """
                )
            }
        }
        fetchFromNextDonor()
    }

    /// The lowest acceptable snapshot position. Local data may have been acknowledged, and an older snapshot would lose
    /// it.
    ///
    /// A forced snapshot accepts any position, because a diverged log's end is meaningless. It must therefore come from
    /// the master.
    private var lowestUsablePosition: Position {
        rebuild?.floor ?? (isForced ? .start : max(slave.writtenPosition, context.appliedPosition.value))
    }
    private var prefersSlaveDonors: Bool {
        rebuild != nil || lastSlaveSnapshotPosition != lowestUsablePosition && !isForced
    }

    private func fetchFromNextDonor() {
        guard let donor = remainingDonors.popFirst() else {
            return scheduleRetry("no master is known, so no donor can be chosen")
        }
        // The master may be reachable at a different address from the one it advertises.
        let known = donor.role == .master ? slave.masterAddress : nil
        guard let address = known ?? NodeAddress(donor.address) else {
            return fetchEnded(.failed("its address can't be read"), donor)
        }
        state = .taking(
            SnapshotFetch(context, from: donor, at: address, floor: lowestUsablePosition) { [weak self] in
                self?.fetchEnded($0, donor)
            }
        )
    }

    private func fetchEnded(_ end: SnapshotFetch.Outcome, _ donor: NodeStatus) {
        switch end {
        case .ready(let position, let kind):
            lastSlaveSnapshotPosition = donor.role == .slave ? position : nil
            auditTrail.donor = donor.id
            installSnapshot(position, kind)
        case .failed(let why):
            if !skipToNextDonor(donor, why) { scheduleRetry("\(donor.donorDescription): \(why)") }
        case .refused(let why):
            if !skipToNextDonor(donor, why) { giveUp("\(donor.donorDescription): \(why)") }
        }
    }

    /// Tries the next donor. Returns false if there is none.
    private func skipToNextDonor(_ donor: NodeStatus, _ why: String) -> Bool {
        guard !remainingDonors.isEmpty else { return false }
        context.log.warning(
            "the donor provided no snapshot; trying the next one",
            ["from": donor.donorDescription, "why": why]
        )
        fetchFromNextDonor()
        return true
    }

    private func scheduleRetry(_ why: String) {
        auditTrail.recordFailedAttempt(why, retryMs: backoff.currentMs)
        state = .pausing(why: why)
        // An elected node donates only once a majority holds its log, and it may need this node's acknowledgement for
        // that.
        if isForced, slave.isLogEndKnown, slave.knownNodes.contains(where: \.isInTakeover) { slave.resumeLink() }
        retryTimer = context.loop.after(milliseconds: backoff.next()) { [weak self] in self?.start(nil) }
    }

    /// Abandons the snapshot and resumes replication from the binlog, as far as that is possible.
    private func giveUp(_ why: String) {
        auditTrail.recordAbandoned(why)
        failureReason = why
        earliestStartMs = EventLoop.nowMs() + Self.delayAfterGivingUpMs
        state = .idle
        rebuild = nil
        slave.resumeLink()
    }

    // MARK: Replacing

    private func installSnapshot(_ position: Position, _ kind: SnapshotKind) {
        state = .replacing(position)
        backoff.reset()
        let isForced = forcedSnapshotReason != nil
        forcedSnapshotReason = nil
        replacesDivergedDatabase = isForced
        do throws(SystemError) { try context.directory.store(unsettled: nil) } catch { return giveUp("\(error)") }
        // A logical snapshot is loaded when the node next connects to the database.
        do { if kind == .logical { try logicalRestore.markLoadPending(position) } } catch { return giveUp("\(error)") }
        if context.settings.database.mode == .external {
            return slave.reconnectDatabase("a snapshot is loaded into it")
        }
        context.log.notice("the database starts again on the snapshot", ["position": "\(position)"])
        let directory = context.directory.path
        let log = context.log
        let name = "replaced-\(WallClock.unixTimeMs())"
        slave.replaceDatabase {
            if isForced {
                let kept = try SavedBinlog.hardLinkFiles(
                    of: directory + "/mariadb",
                    in: directory + "/cut-off",
                    as: name
                )
                log.warning("the binlog of the database that is replaced is kept for inspection", ["folder": kept])
            }
            if kind == .physical { try SnapshotFiles(directory: directory).installIncoming() }
        } done: { [weak self] problem in
            guard let self else { return }
            guard let problem else { return self.slave.snapshotReplaced() }
            self.giveUp("the snapshot could not be put in place: \(problem)")
        }
    }

    /// Sets the position of a server that has just started on a snapshot, if one is pending. `done` receives an error
    /// message or nil.
    package func finishPendingRestore(_ done: @escaping @LoopActor (String?) -> Void) {
        if usesLogicalRestore { return finishLogicalRestore(done) }
        do {
            guard let position = try SnapshotFiles(directory: context.directory.path).pendingPosition(),
                let gtid = position.gtid
            else {
                return done(nil)
            }
            state = .replacing(position)
            // Reject a snapshot whose tables are ahead of its reported position, or the transactions in between would
            // be applied twice.
            context.database.readPositions { [weak self] result in
                guard let self else { return }
                let found: Position
                do { found = try result.get().appliedAsReplica } catch {
                    return done("the snapshot's position could not be read: \(error)")
                }
                guard found > position else { return self.setPosition(position, gtid, done) }
                let problem = "it holds \(found) but the donor reported \(position)"
                if !self.databaseFailed(problem) { done(problem) }
            }
        } catch {
            done("\(error)")
        }
    }

    // MARK: External databases

    private func finishLogicalRestore(_ done: @escaping @LoopActor (String?) -> Void) {
        do {
            guard let position = try logicalRestore.pendingSnapshotPosition() else {
                return logicalRestore.determineOrigin(done)
            }
            state = .replacing(position)
            logicalRestore.load(position) { [weak self] problem in
                guard let self else { return }
                if let problem { return done("the snapshot could not be loaded: \(problem)") }
                guard let gtid = position.gtid else { return done("the snapshot has no position") }
                self.setPosition(position, gtid, done)
            }
        } catch {
            done("\(error)")
        }
    }

    private func setPosition(_ position: Position, _ gtid: GTID, _ done: @escaping @LoopActor (String?) -> Void) {
        // The position must be durable before the pending marker is removed.
        context.database.replica.setPosition(gtid) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success: self.acceptSnapshot(position, done)
            case .failure(let error): done("the snapshot's position could not be set: \(error)")
            }
        }
    }

    private func acceptSnapshot(_ position: Position, _ done: @escaping @LoopActor (String?) -> Void) {
        do {
            try context.directory.store(doubtAfter: nil)
            if usesLogicalRestore {
                try logicalRestore.markLoadComplete()
                return completeSnapshot(position, done)
            }
            let files = try SnapshotFiles(directory: context.directory.path)
            try files.acceptInstalled()
            let log = context.log
            Self.cleanupQueue.async {
                do { try files.removeReplaced() } catch {
                    log.warning("the replaced database could not be removed", ["error": "\(error)"])
                }
            }
        } catch {
            return done("\(error)")
        }
        completeSnapshot(position, done)
    }

    private func completeSnapshot(_ position: Position, _ done: @escaping @LoopActor (String?) -> Void) {
        hasRestoredOldFiles = false
        auditTrail.recordCompletion(at: position)
        state = .idle
        failureReason = nil
        if replacesDivergedDatabase { slave.divergedDatabaseReplaced() }
        replacesDivergedDatabase = false
        endRebuild(isInUse: true)
        done(nil)
    }

    private func endRebuild(isInUse: Bool) {
        guard let rebuild else { return }
        self.rebuild = nil
        onRebuildEnded?(rebuild, isInUse)
    }

    package func databaseIsDown() { logicalRestore.cancelLoad() }

    /// Called when replication has continued from the database's own position, which shows that its data belongs to the
    /// cluster.
    package func replicationContinued() { if usesLogicalRestore { logicalRestore.markContentsAsClusterData() } }

    /// Handles a server that fails to start. If it was starting on a snapshot, restores the previous files and returns
    /// true.
    package func databaseFailed(_ why: String) -> Bool {
        let directory = context.directory.path
        let isPending = (try? SnapshotFiles(directory: directory).pendingPosition()) ?? nil
        guard !usesLogicalRestore, isPending != nil, !hasRestoredOldFiles else { return false }
        hasRestoredOldFiles = true
        endRebuild(isInUse: false)
        context.log.error("the database does not start on the snapshot; the old files are put back", ["why": why])
        slave.replaceDatabase {
            try SnapshotFiles(directory: directory).undoInstall()
        } done: { [weak self] problem in
            self?.giveUp(problem.map { "\($0)" } ?? "the database does not start on it: \(why.prefix(300))")
        }
        return true
    }

    // MARK: Timer

    package func tick() { if case .taking(let taking) = state { taking.tick() } else { fetchIfItsTurn() } }

    package func stop() {
        isStopped = true
        context.loop.cancel(retryTimer)
        logicalRestore.cancelLoad()
        if case .taking(let taking) = state { taking.stop() }
    }
}
