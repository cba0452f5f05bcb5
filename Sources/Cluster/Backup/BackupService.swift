package import AdminAPI
import BackupRepository
import BlockingClient
package import ClusterModel
package import Consensus
import DataDirectory
import Dispatch
package import EventLoop
import Glibc
import LocalDatabase
import NodeConfig
package import NodeCore
import NodeLogging
import ReplicationLog
import Restore
import Synchronization
package import SystemIO
package import Telemetry

@LoopActor package protocol BackupDelegate: AnyObject {
    var backupDuty: BackupService.Duty { get }
    var logHistory: LogHistory? { get }
    var nodeStatuses: [NodeStatus] { get }
}

/// Archives, takes base backups, expires them and runs drills while this node is master. On every node, it keeps the log until it is archived.
@LoopActor package final class BackupService {
    /// `pausedMaster` is a master that must not write now.
    package enum Duty { case none, slave, pausedMaster, master }

    private static let retryMs: Int = 2000
    private static let reviewIntervalMs: Int = 30_000
    private static let staleSeconds: Int = 30

    private let context: NodeContext
    private unowned let delegate: any BackupDelegate
    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.repository")
    private let jobs: BackupJobs = BackupJobs()
    private var schedule: BackupSchedule = BackupSchedule()
    private var archiver: Archiver?
    private var base: BaseBackup?
    private var baseJobs: [BackupJobs.Job] = []
    private var pin: RetentionPin?
    /// The end of the archive, as far as this node knows.
    private var archived: (position: Position, time: Moment)?
    /// The history that cannot be continued, and the reason. It is cleared by the next base backup.
    private var broken: (history: String, reason: String)?
    /// On a slave, the end of an archive that no longer advances. A master without backup settings cannot report that itself.
    private var stalledAt: Moment?
    private var error: String?
    private var isBusy: Bool = false, isDrilling: Bool = false
    /// The value of `masterEpoch` at the last tick. A node can lose and regain the role between two ticks.
    private var lastMasterEpoch: Epoch?
    /// Whether the archive must start a new history. The file at `newHistoryMarker` records this until that history exists.
    private var wasPromotedByForce: Bool = false
    private var nextReviewMs: Int = 0
    /// The last time at which this node was archiving, or had no reason to.
    private var lastArchiving: Moment = .now

    package init(_ context: NodeContext, delegate: any BackupDelegate) {
        (self.context, self.delegate) = (context, delegate)
        guard isConfigured else { return }
        jobs.removeScratchFiles(BackupAccess(context))
        pin = context.replicationLog.retainLog { [unowned self] in archiver?.history.end ?? archived?.position ?? .start }
    }

    private var settings: BackupSettings { context.settings.backup }
    private var isConfigured: Bool { settings.repository != nil && !context.isWitness }
    private var newHistoryMarker: String { context.directory.path + "/backup.new-history" }
    private var isMaster: Bool { delegate.backupDuty == .master || delegate.backupDuty == .pausedMaster }
    private var masterEpoch: Epoch? { isMaster ? context.directory.state.hardState.epoch : nil }

    /// Call this once a second.
    package func tick() {
        guard isConfigured else { return }
        if masterEpoch != lastMasterEpoch {
            wasPromotedByForce = access(newHistoryMarker, F_OK) == 0
            stopArchiving()
            (lastMasterEpoch, nextReviewMs, error, broken, stalledAt, schedule) = (masterEpoch, 0, nil, nil, nil, BackupSchedule())
        }
        if archiver != nil || !isMaster { lastArchiving = .now }
        base?.tick()
        if !isBusy, EventLoop.nowMs() >= nextReviewMs {
            if archiver != nil { review() } else if delegate.backupDuty == .master { open() } else if delegate.backupDuty == .slave { observe() }
        }
        guard let history = archiver?.history, delegate.backupDuty == .master else { return }
        if base == nil, !baseJobs.isEmpty || schedule.isBaseDue(settings, at: .now) { takeBase(history) }
        if let base { for job in baseJobs { job.report(base.progress) } }
        guard !isDrilling, schedule.isDrillDue(settings, at: .now) else { return }
        isDrilling = true
        jobs.drill(history, BackupAccess(context)) { [self] failure in
            isDrilling = false
            schedule.drillEnded(error: failure?.description, at: .now)
            audit("drill", failure)
        }
    }

    /// The excluded nodes may still be archiving, with other transactions under the same numbers.
    package func prepareForcedPromotion() throws(SystemError) { if isConfigured { try TextFile.replace(newHistoryMarker, with: "") } }

    private func audit(_ job: String, _ failure: OperationFailure?) {
        context.log.logAndAudit("a backup job has ended", ["job": job, "result": failure?.description ?? "it has succeeded"])
    }

    private func stopArchiving() {
        if let history = archiver?.history { archived = (history.end, history.endTime) }
        archiver.take()?.stop()
        base?.stop()
        finishBaseJobs(.failure(.transient("the archive has stopped; see ddbnode status")))
    }

    private func fail(_ reason: String) {
        if reason != error { context.log.warning("the backup repository cannot be used", ["why": reason]) }
        (error, nextReviewMs) = (reason, EventLoop.nowMs() + Self.retryMs)
    }

    private func ask<Value: Sendable>(
        _ work: @escaping @Sendable () throws(OperationFailure) -> Value, then next: @escaping @LoopActor @Sendable (Value) -> Void
    ) {
        isBusy = true
        queue.perform(work) { [self, lastMasterEpoch] result in
            isBusy = false
            guard lastMasterEpoch == masterEpoch else { return }
            switch result {
            case .failure(let failure): fail(failure.description)
            case .success(let value):
                (error, nextReviewMs) = (nil, EventLoop.nowMs() + Self.reviewIntervalMs)
                next(value)
            }
        }
    }

    // MARK: The repository

    /// A slave learns how much of its log is archived, and whether it could continue the archive.
    private func observe() {
        let (access, isFirstAttempt) = (BackupAccess(context), nextReviewMs == 0)
        ask { () throws(OperationFailure) -> History? in
            // The master may be initializing the repository.
            isFirstAttempt ? try? access.findHistory() : try access.findHistory()
        } then: { [self] history in
            if let history { archived = (history.end, history.endTime) }
            stalledAt = history.flatMap { Moment.now.seconds - $0.endTime.seconds > 2 * Self.staleSeconds ? $0.endTime : nil }
            if history == nil || stalledAt != nil { nextReviewMs = EventLoop.nowMs() + Self.retryMs }
        }
    }

    private func open() {
        let (access, replacing, applied) = (BackupAccess(context), broken?.history, context.appliedPosition)
        guard !wasPromotedByForce else {
            return ask { () throws(OperationFailure) in
                try ArchiveIdentity(on: access.connect())
            } then: { [self] identity in
                (wasPromotedByForce, nextReviewMs) = (false, 0)
                if let identity { breakChain(identity.history, "this node was promoted by force") }
            }
        }
        ask { () throws(OperationFailure) -> (History, [Moment], Moment?) in
            let history = try access.openHistory(replacing: replacing) { applied.value }
            return (history, try history.baseTimes(), history.lastDrill())
        } then: { [self] history, bases, drill in
            guard history.end <= context.appliedPosition.value, delegate.logHistory?.contradicts(history.end) != true else {
                return breakChain(history.id, "the cluster has lost transactions that are archived")
            }
            unlink(newHistoryMarker)
            (schedule.firstBase, schedule.lastBase, schedule.lastDrill) = (bases.first, bases.last, drill)
            archiver = Archiver(context, history) { [unowned self] in
                delegate.backupDuty == .master
            } ended: { [self] ending in
                stopArchiving()
                switch ending {
                case .failed(let reason): fail(reason)
                case .gap: breakChain(history.id, "the log was purged before it was archived")
                }
            }
        }
    }

    private func breakChain(_ history: String, _ reason: String) {
        context.log.logAndAudit("the archive starts a new history", ["why": reason], as: .warning)
        (broken, nextReviewMs, schedule) = ((history, reason), 0, BackupSchedule())
    }

    /// Applies the retention, and notices drills and deletions by others.
    private func review() {
        guard let history = archiver?.history else { return }
        let cutoff = BackupSettings.milliseconds(in: settings.keep).map { Moment(seconds: Moment.now.seconds - $0 / 1000) }
        // A running restore may be reading the oldest objects, and a running base backup has no manifest yet.
        let (mayExpire, access) = (!isDrilling && !jobs.hasRunningJob && base == nil, BackupAccess(context))
        ask { () throws(OperationFailure) -> ([Moment], Moment?)? in
            // Opening the repository again reads its header, which every restore needs.
            guard try history.isStored() else { return nil }
            _ = try Repository(access.settings.backup)
            if let cutoff, mayExpire {
                try history.expire(before: cutoff)
                // An earlier history is deleted only when this one covers the whole period.
                if try history.bases().first.map({ $0.time <= cutoff }) == true {
                    for other in try history.repository.histories() where other.id < history.id && other.endTime < cutoff { try other.remove() }
                }
            }
            return (try history.baseTimes(), history.lastDrill())
        } then: { [self] found in
            guard archiver?.history.id == history.id else { return }
            guard let (bases, drill) = found else {
                stopArchiving()
                return breakChain(history.id, "the repository no longer has this history")
            }
            if let drill, schedule.lastDrill.map({ $0 < drill }) ?? true { schedule.drillEnded(error: nil, at: drill) }
            if base == nil, bases.last.map({ $0.seconds + 1 >= schedule.lastBase?.seconds ?? 0 }) ?? true { schedule.lastBase = bases.last }
            schedule.firstBase = bases.first
        }
    }

    private func takeBase(_ history: History) {
        base = BaseBackup(context, history, nodes: delegate.nodeStatuses) { [self] result in
            base = nil
            finishBaseJobs(result.map { [["\($0)", history.id]] })
            switch result {
            case .failure(let failure):
                context.log.warning("a base backup has failed", ["why": failure.description])
                schedule.baseEnded(error: failure.description, at: .now)
            case .success(let position):
                context.log.logAndAudit("a base backup is complete", ["position": "\(position)"])
                schedule.baseEnded(error: nil, at: .now)
                (broken, nextReviewMs) = (nil, 0)
            }
        }
    }

    private func finishBaseJobs(_ result: Result<[[String]], OperationFailure>) {
        for job in baseJobs { job.result.withLock { $0 = result } }
        baseJobs = []
    }

    // MARK: Commands

    package func perform(_ action: BackupAction, _ message: String) throws(ReplyError) -> AdminTable {
        let values = CommandMessage.values(CommandMessage.decode(message) ?? [])
        guard isConfigured else { throw ReplyError(.badRequest, "this node has no backups; set backup.repository on all nodes, and restart them") }
        guard action != .status else { return AdminTable(["name", "value"], jobs.status(of: values["job"] ?? "")) }
        guard isMaster else { throw ReplyError(.notMaster, "only the master runs backup jobs") }
        if archiver == nil, let error { throw ReplyError(.notReady, error) }
        let job = try jobs.add()
        start(action, values, job, after: (context.appliedPosition.value, .now), attemptsLeft: 300)
        return AdminTable(["name", "value"], [["job", job.id]])
    }

    /// A job sees everything that was committed before it was requested.
    private func start(
        _ action: BackupAction, _ values: [String: String], _ job: BackupJobs.Job, after request: (Position, Moment), attemptsLeft: Int
    ) {
        guard let history = archiver?.history, history.end >= request.0, history.endTime >= request.1 || action != .restoreTable,
            base == nil || action != .create
        else {
            guard attemptsLeft > 0 else { return job.result.withLock { $0 = .failure(.transient(error ?? "the archive has not caught up in 30 s")) } }
            job.report(base.map { "waiting for a running base backup: \($0.progress)" } ?? "waiting for the archive")
            let left = attemptsLeft - (base == nil ? 1 : 0)
            context.loop.after(milliseconds: 100) { [self] in start(action, values, job, after: request, attemptsLeft: left) }
            return
        }
        switch action {
        case .create:
            baseJobs.append(job)
            takeBase(history)
        case .search: jobs.search(values, in: history, job: job)
        case .restoreTable:
            jobs.restoreTable(values, history, BackupAccess(context), context.writeGate, job: job) { [self] in audit("restore-table", $0) }
        case .status: break
        }
    }

    // MARK: Reports

    private var lastRestorable: Moment? {
        schedule.lastBase.map { max($0, archiver?.history.endTime ?? archived?.time ?? $0) }
    }

    package var times: BackupTimes? {
        guard isConfigured, isMaster else { return nil }
        var times = BackupTimes()
        (times.firstRestorableMs, times.lastRestorableMs) = ((schedule.firstBase?.seconds ?? 0) * 1000, (lastRestorable?.seconds ?? 0) * 1000)
        times.lastDrillMs = (schedule.lastDrill?.seconds ?? 0) * 1000
        (times.isChainBroken, times.isDrillOverdue) = (broken != nil, schedule.isDrillOverdue(settings, at: .now))
        return times
    }

    package var healthProblem: String? {
        if let error { return "Backups do not work: \(error)." }
        if let stalledAt { return "The archive is complete only up to \(stalledAt.text); check that the master has the same backup settings." }
        guard isConfigured, isMaster else { return nil }
        if let broken { return "The backup chain is broken, because \(broken.reason); a new base backup will continue it." }
        if let reason = schedule.baseError { return "The last base backup has failed: \(reason)." }
        if let reason = schedule.drillError { return "The last restore drill has failed: \(reason)." }
        let time = archiver?.history.endTime ?? lastArchiving
        guard Moment.now.seconds - time.seconds > Self.staleSeconds else { return nil }
        guard archiver != nil else { return "Nothing is archived, because the repository does not answer." }
        return "The archive is complete only up to \(time.text)."
    }

    package var summary: String? {
        guard isConfigured, isMaster else { return nil }
        guard let first = schedule.firstBase, let last = lastRestorable else { return "There is no base backup yet." }
        return "Backups can restore \(first.text) to \(last.text). "
            + (schedule.lastDrill.map { "The last drill was at \($0.text)." } ?? "No drill has run yet.")
    }

    package var statusFields: [StatusField] {
        guard isConfigured, isMaster else { return [] }
        return [
            StatusField("backup.history", archiver?.history.id ?? "-"), StatusField("backup.archived", archiver?.history.end.description ?? "-"),
            StatusField("backup.first_restorable", schedule.firstBase?.text ?? "-"),
            StatusField("backup.last_restorable", lastRestorable?.text ?? "-"),
            StatusField("backup.last_drill", schedule.lastDrill?.text ?? "-"),
        ]
    }
}
