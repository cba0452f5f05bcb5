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

/// A slave's snapshot transfer: decides whether one is needed, retries until one is complete, and replaces the old files with the new ones.
///
///     idle ──needed──► taking ──complete──► replacing ──started──► idle
///                        ▲  └─failed─► next donor, or pausing ─┘
///                                                    └─start fails─► old files restored
@LoopActor package final class SlaveSnapshot {
    private enum State {
        case idle
        case taking(SnapshotFetch)
        /// The last attempt failed, and the next waits for the backoff.
        case pausing(why: String)
        /// The new files are being installed, or the server is starting on them.
        case replacing(Position)
    }

    /// A snapshot that replaces only the database. The journal keeps everything this node acknowledged and continues to receive.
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

    private static let retryFirstMs = 2000
    private static let retryLastMs = 60_000
    /// The delay before the next attempt if no node can donate a snapshot, or if the database did not start on one.
    private static let declinedMs = 60_000
    private static let queue = DispatchQueue(label: "ddbnode.snapshot")

    private let context: NodeContext
    private unowned let slave: any SnapshotJoiner
    private let external: LogicalRestore
    /// The remaining donors, in the order to try them.
    private var donors: ArraySlice<NodeStatus> = []
    /// The position of the last snapshot from a slave. If that snapshot did not help, the next is requested from the master.
    private var givenBySlave: Position?
    /// The reason the database must be replaced, or nil if no snapshot is forced.
    private var forced: String?
    /// Whether the snapshot replaces a database that diverged from the cluster's log.
    private var replacesDiverged = false
    /// The current rebuild, if the snapshot is taken to get past a transaction that cannot be applied, or at an operator's request.
    private var rebuild: Rebuild?
    /// Called when a rebuild has ended. `isInUse` is true if the database now runs on the snapshot.
    package var rebuilt: (@LoopActor (_ rebuild: Rebuild, _ isInUse: Bool) -> Void)?
    private var state = State.idle
    private var retryMs = SlaveSnapshot.retryFirstMs
    private var retry: TimerID?
    private var notBeforeMs = 0
    private var isStopped = false
    /// Limits restoring the old files to one attempt. If the database still does not start, the snapshot is not the cause.
    private var hasRestoredOldFiles = false
    /// The reason the last snapshot failed or none can be taken.
    package private(set) var trouble: String?
    private lazy var record = SnapshotAuditTrail(context: context)

    package init(_ context: NodeContext, for slave: any SnapshotJoiner) {
        self.context = context
        self.slave = slave
        external = LogicalRestore(context)
    }

    // MARK: Status

    package var isUnderWay: Bool { if case .idle = state { false } else { true } }

    /// Whether the node's log stays valid and can keep growing in the current state, even if its database is about to be replaced.
    package var hasConsistentLog: Bool {
        switch state {
        case .idle: true
        case .taking, .pausing: rebuild != nil && slave.isLogKnown
        case .replacing: false
        }
    }

    /// A phrase describing the snapshot's progress, or nil if none is in progress.
    package var explanation: String? {
        switch state {
        case .idle: nil
        case .taking(let taking): taking.explanation
        case .pausing(let why): "trying again soon: \(why)"
        case .replacing(let position) where isExternal: "loading the snapshot of \(position) into the database"
        case .replacing(let position): "starting the database on the snapshot of \(position)"
        }
    }

    /// The error for clients while a snapshot is in progress.
    package var notReady: ReplyError? {
        explanation.map { ReplyError(.notReady, "this slave takes a snapshot of the cluster's data: \($0); try again later") }
    }

    package var statusFields: [StatusField] {
        var fields = [StatusField("snapshot", explanation ?? trouble.map { "none: \($0)" } ?? "none")]
        if case .taking(let taking) = state { fields.append(StatusField("snapshot.bytes", taking.bytes)) }
        return fields
    }

    // MARK: Deciding

    /// Forces a snapshot, regardless of what the master's binlog contains.
    package func isNeeded(_ why: String) { forced = why }
    package var isForced: Bool { forced != nil }

    /// Starts a forced snapshot. Call once the master is reachable.
    package func beginForced() {
        guard let forced, case .idle = state, !isStopped else { return }
        begin(forced)
    }

    /// Starts a snapshot from a node that has reached `rebuild.floor`. Returns true if it has started or is about to.
    package func begin(_ rebuild: Rebuild, why: String) -> Bool {
        guard case .idle = state, !isStopped, EventLoop.nowMs() >= notBeforeMs else { return false }
        self.rebuild = rebuild
        begin(why)
        return true
    }

    /// Cancels an automatic rebuild, because the apply failure has cleared by itself.
    package func cancelAutomaticRebuild() {
        guard rebuild?.after != nil else { return }
        switch state {
        case .taking(let taking): taking.stop()
        case .pausing: context.loop.cancel(retry)
        case .idle, .replacing: return
        }
        context.log.notice("the database applies again, so no snapshot is taken")
        (rebuild, state) = (nil, .idle)
        slave.resumeLink()
    }

    /// Clears the retry delay at an operator's request.
    package func insist() { notBeforeMs = 0 }

    /// Decides whether to take a snapshot. Call when the master reports its position, or reports that it cannot send the next transaction.
    package func consider(_ facts: SnapshotPolicy.Facts) {
        guard case .idle = state, !isStopped else { return }
        switch SnapshotPolicy(replaysMax: context.settings.replication.snapshotAfterTransactions).need(facts) {
        case .replay: if EventLoop.nowMs() >= notBeforeMs { trouble = nil }
        case .needsOperator(let why): trouble = "a snapshot would lose what only this node has: \(why)"
        case .snapshot(let why): begin(why)
        }
    }

    /// Whether the restore is logical: the database is external, or a logical snapshot is waiting to be loaded.
    private var isExternal: Bool { context.settings.database.mode == .external || (try? external.pending()) != nil }

    private func begin(_ why: String) {
        guard EventLoop.nowMs() >= notBeforeMs else { return }
        guard isExternal else { return start(why) }
        external.whyNotReplaceable { [weak self] problem in
            guard let self, case .idle = self.state, !self.isStopped else { return }
            guard let problem else { return self.start(why) }
            if self.trouble != problem { self.context.log.error("no snapshot is taken", ["why": problem]) }
            self.trouble = problem
            self.rebuild = nil
            self.notBeforeMs = EventLoop.nowMs() + Self.retryFirstMs
        }
    }

    private func start(_ why: String) {
        record.began(why)
        // In a rebuild with a known log, keep receiving, so that this node's acknowledgements still count.
        if rebuild == nil || !slave.isLogKnown { slave.suspendLink() }
        take()
    }

    private func take() {
        // The cluster may have changed since the last attempt.
        let nodes = slave.knownNodes
        // The donor must have reached this node's acknowledged position. If that position is unknown, only the master is a safe donor.
        let (promise, isUnknown) = rebuild != nil || isForced ? (.start, false) : slave.promise.floor
        donors = SnapshotDonors.inOrder(nodes, own: context.id, floor: max(floor, promise), sparesMaster: sparesMaster && !isUnknown)[...]
        trouble = nil
        askNext()
    }

    /// The lowest acceptable snapshot position. Local data may have been acknowledged, and an older snapshot would lose it.
    ///
    /// A forced snapshot accepts any position, because a diverged log's end is meaningless. It must therefore come from the master.
    private var floor: Position { rebuild?.floor ?? (isForced ? .start : max(slave.written, context.applied.value)) }
    private var sparesMaster: Bool { rebuild != nil || givenBySlave != floor && !isForced }

    private func askNext() {
        guard let donor = donors.popFirst() else { return pause("no master is known, so no donor can be chosen") }
        // The master may be reachable at a different address from the one it advertises.
        let known = donor.role == .master ? slave.masterAddress : nil
        guard let address = known ?? NodeAddress(donor.address) else { return over(.failed("its address can't be read"), donor) }
        state = .taking(SnapshotFetch(context, from: donor, at: address, floor: floor) { [weak self] in self?.over($0, donor) })
    }

    private func over(_ end: SnapshotFetch.End, _ donor: NodeStatus) {
        switch end {
        case .ready(let position, let kind):
            (givenBySlave, record.donor) = (donor.role == .slave ? position : nil, donor.id)
            replace(position, kind)
        case .failed(let why):
            if !skips(donor, why) { pause("\(donor.donorDescription): \(why)") }
        case .refused(let why):
            if !skips(donor, why) { giveUp("\(donor.donorDescription): \(why)") }
        }
    }

    /// Tries the next donor. Returns false if there is none.
    private func skips(_ donor: NodeStatus, _ why: String) -> Bool {
        guard !donors.isEmpty else { return false }
        context.log.warning("the donor provided no snapshot; trying the next one", ["from": donor.donorDescription, "why": why])
        askNext()
        return true
    }

    private func pause(_ why: String) {
        record.attemptFailed(why, retryMs: retryMs)
        state = .pausing(why: why)
        retry = context.loop.after(milliseconds: retryMs) { [weak self] in self?.take() }
        retryMs = min(retryMs * 2, Self.retryLastMs)
    }

    /// Abandons the snapshot and resumes replication from the binlog, as far as that is possible.
    private func giveUp(_ why: String) {
        record.gaveUp(why)
        trouble = why
        notBeforeMs = EventLoop.nowMs() + Self.declinedMs
        state = .idle
        rebuild = nil
        slave.resumeLink()
    }

    // MARK: Replacing

    private func replace(_ position: Position, _ kind: SnapshotKind) {
        state = .replacing(position)
        retryMs = Self.retryFirstMs
        let isForced = forced != nil
        (forced, replacesDiverged) = (nil, isForced)
        do throws(SystemError) { try context.directory.keep(unsettled: nil) } catch { return giveUp("\(error)") }
        // A logical snapshot is loaded when the node next connects to the database.
        do { if kind == .logical { try external.willLoad(position) } } catch { return giveUp("\(error)") }
        if context.settings.database.mode == .external { return slave.reconnectDatabase("a snapshot is loaded into it") }
        context.log.notice("the database starts again on the snapshot", ["position": "\(position)"])
        let (directory, log) = (context.directory.path, context.log)
        let name = "replaced-\(WallClock.milliseconds())"
        slave.replaceDatabase {
            if isForced {
                let kept = try SavedBinlog.keep(of: directory + "/mariadb", in: directory + "/cut-off", as: name)
                log.warning("the binlog of the database that is replaced is kept for inspection", ["folder": kept])
            }
            if kind == .physical { try SnapshotFiles(directory: directory).swap() }
        } done: { [weak self] problem in
            guard let self else { return }
            guard let problem else { return self.slave.snapshotReplaced() }
            self.giveUp("the snapshot could not be put in place: \(problem)")
        }
    }

    /// Sets the position of a server that has just started on a snapshot, if one is pending. `done` receives an error message or nil.
    package func settle(_ done: @escaping @LoopActor (String?) -> Void) {
        if isExternal { return settleExternal(done) }
        do {
            guard let position = try SnapshotFiles(directory: context.directory.path).pending(), let gtid = position.gtid else { return done(nil) }
            state = .replacing(position)
            // Reject a snapshot whose tables are ahead of its reported position, or the transactions in between would be applied twice.
            context.database.readPositions { [weak self] result in
                guard let self else { return }
                let found: Position
                do { found = try result.get().slave } catch { return done("the snapshot's position could not be read: \(error)") }
                guard found > position else { return self.setPosition(position, gtid, done) }
                let problem = "it holds \(found) but the donor reported \(position)"
                if !self.databaseFailed(problem) { done(problem) }
            }
        } catch {
            done("\(error)")
        }
    }

    // MARK: External databases

    private func settleExternal(_ done: @escaping @LoopActor (String?) -> Void) {
        do {
            guard let position = try external.pending() else { return external.determineOrigin(done) }
            state = .replacing(position)
            external.load(position) { [weak self] problem in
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
            case .success: self.accept(position, done)
            case .failure(let error): done("the snapshot's position could not be set: \(error)")
            }
        }
    }

    private func accept(_ position: Position, _ done: @escaping @LoopActor (String?) -> Void) {
        do {
            try context.directory.keep(doubtAfter: nil)
            if isExternal {
                try external.accept()
                return inUse(position, done)
            }
            let files = try SnapshotFiles(directory: context.directory.path)
            try files.accept()
            let log = context.log
            Self.queue.async {
                do { try files.removeReplaced() } catch { log.warning("the replaced database could not be removed", ["error": "\(error)"]) }
            }
        } catch {
            return done("\(error)")
        }
        inUse(position, done)
    }

    private func inUse(_ position: Position, _ done: @escaping @LoopActor (String?) -> Void) {
        hasRestoredOldFiles = false
        record.ended(at: position)
        state = .idle
        trouble = nil
        if replacesDiverged { slave.divergedDatabaseReplaced() }
        replacesDiverged = false
        endRebuild(isInUse: true)
        done(nil)
    }

    private func endRebuild(isInUse: Bool) {
        guard let rebuild else { return }
        self.rebuild = nil
        rebuilt?(rebuild, isInUse)
    }

    package func databaseIsDown() { external.databaseIsDown() }

    /// Called when replication has continued from the database's own position, which shows that its data belongs to the cluster.
    package func isFollowing() { if isExternal { external.isFollowing() } }

    /// Handles a server that fails to start. If it was starting on a snapshot, restores the previous files and returns true.
    package func databaseFailed(_ why: String) -> Bool {
        let directory = context.directory.path
        let isPending = (try? SnapshotFiles(directory: directory).pending()) ?? nil
        guard !isExternal, isPending != nil, !hasRestoredOldFiles else { return false }
        hasRestoredOldFiles = true
        endRebuild(isInUse: false)
        context.log.error("the database does not start on the snapshot; the old files are put back", ["why": why])
        slave.replaceDatabase {
            try SnapshotFiles(directory: directory).undo()
        } done: { [weak self] problem in
            self?.giveUp(problem.map { "\($0)" } ?? "the database does not start on it: \(why.prefix(300))")
        }
        return true
    }

    // MARK: Timer

    package func tick() { if case .taking(let taking) = state { taking.tick() } }

    package func stop() {
        isStopped = true
        context.loop.cancel(retry)
        external.databaseIsDown()
        if case .taking(let taking) = state { taking.stop() }
    }
}
