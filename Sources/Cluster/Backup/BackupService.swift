package import AdminAPI
package import BackupMachine
import BackupRepository
import BlockingClient
package import ClusterModel
package import Consensus
import DataDirectory
import Dispatch
package import EventLoop
import LocalDatabase
import NodeConfig
package import NodeCore
import NodeLogging
import ReplicationLog
import Restore
package import SystemIO
package import Telemetry

@LoopActor package protocol BackupDelegate: AnyObject {
    var backupDuty: BackupConditions.Duty { get }
    var logHistory: LogHistory? { get }
    var nodeStatuses: [NodeStatus] { get }
}

/// Performs the actions of a `BackupMachine`, and starts operators' jobs. It keeps the node's log until that is
/// archived.
@LoopActor package final class BackupService {
    private let context: NodeContext
    private unowned let delegate: any BackupDelegate
    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.repository")
    private let jobs: BackupJobs = BackupJobs()
    private var machine: BackupMachine = BackupMachine(now: .now)
    private var archiver: Archiver?
    /// The running base backup, and the job of the operator who has asked for it.
    private var base: (backup: BaseBackup, job: BackupJobs.Job?)?
    private var pin: RetentionPin?

    package init(_ context: NodeContext, delegate: any BackupDelegate) {
        self.context = context
        self.delegate = delegate
        guard isConfigured else { return }
        jobs.removeScratchFiles(BackupAccess(context))
        pin = context.replicationLog.retainLog { [unowned self] in machine.end?.position ?? .start }
    }

    private var settings: BackupSettings { context.settings.backup }
    private var isConfigured: Bool { settings.repository != nil && !context.isWitness }
    private var newHistoryMarker: String { context.directory.path + "/backup.new-history" }

    private var conditions: BackupConditions {
        func seconds(_ interval: String) -> Int? { BackupSettings.milliseconds(in: interval).map { $0 / 1000 } }
        return BackupConditions(
            duty: delegate.backupDuty, epoch: context.directory.state.hardState.epoch, nowMs: EventLoop.nowMs(),
            now: .now,
            intervals: BackupIntervals(
                baseSeconds: seconds(settings.schedule), drillSeconds: seconds(settings.verifySchedule)),
            hasRunningJob: jobs.hasRunningJob)
    }

    /// Call this once a second.
    package func tick() {
        guard isConfigured else { return }
        perform(machine.ticked(conditions, wasPromotedByForce: FileIO.exists(newHistoryMarker)))
        base?.backup.tick()
        if let base { base.job?.report(base.backup.progress) }
    }

    /// The marker lasts until the archive has started a new history.
    package func prepareForcedPromotion() throws(SystemError) {
        if isConfigured { try TextFile.replace(newHistoryMarker, with: "") }
    }

    // MARK: Actions

    /// - Parameters:
    ///   - opened: the history that the repository's answer is about.
    ///   - job: the job that has asked for a base backup.
    private func perform(_ actions: [BackupMachine.Action], opened: History? = nil, job: BackupJobs.Job? = nil) {
        for action in actions {
            switch action {
            case .send(let request): send(request)
            case .startArchiver: if let opened { startArchiver(opened) }
            case .stopArchiver:
                archiver.take()?.stop()
                base?.backup.stop()
            case .takeBase: if let history = archiver?.history { takeBase(history, for: job) }
            case .drill: if let history = archiver?.history { drill(history) }
            case .reportFailure(let reason):
                context.log.warning("the backup repository cannot be used", ["why": reason])
            case .reportBrokenChain(let reason):
                context.log.logAndAudit("the archive starts a new history", ["why": reason], as: .warning)
            }
        }
    }

    private func send(_ request: BackupMachine.Request) {
        let access: BackupAccess = BackupAccess(context)
        switch request {
        case .readEnd(let toleratesFailure):
            ask { () throws(OperationFailure) in
                let history: History? = toleratesFailure ? try? access.findHistory() : try access.findHistory()
                return .end(history?.archiveEnd)
            }
        case .readHistoryID:
            ask { () throws(OperationFailure) in .historyID(try ArchiveIdentity(on: access.connect())?.history) }
        case .open(let replacing): open(access, replacing: replacing)
        case .review(let mayExpire):
            guard let history = archiver?.history else { return ask { .failed("the archive is not open") } }
            ask { () throws(OperationFailure) in
                .reviewed(history: history.id, try access.review(history, mayExpire: mayExpire))
            }
        }
    }

    private func ask(_ work: @escaping @Sendable () throws(OperationFailure) -> BackupMachine.Answer) {
        queue.perform(work) { [self] result in
            switch result {
            case .success(let answer): perform(machine.repositoryAnswered(answer, conditions))
            case .failure(let failure): perform(machine.repositoryAnswered(.failed(failure.description), conditions))
            }
        }
    }

    private func open(_ access: BackupAccess, replacing: String?) {
        queue.perform { [applied = context.appliedPosition] () throws(OperationFailure) -> (History, HistoryContents) in
            let history: History = try access.openHistory(replacing: replacing) { applied.value }
            return (history, try history.contents())
        } done: { [self] result in
            switch result {
            case .failure(let failure): perform(machine.repositoryAnswered(.failed(failure.description), conditions))
            case .success(let (history, contents)):
                let isInLog: Bool =
                    history.end <= context.appliedPosition.value
                    && delegate.logHistory?.contradicts(history.end) != true
                let answer: BackupMachine.Answer = .opened(
                    history: history.id, history.archiveEnd, contents, isInLog: isInLog)
                perform(machine.repositoryAnswered(answer, conditions), opened: history)
            }
        }
    }

    private func startArchiver(_ history: History) {
        FileIO.removeIfPresent(newHistoryMarker)
        archiver = Archiver(context, history) { [unowned self] in
            delegate.backupDuty == .master
        } report: { [self] event in
            switch event {
            case .advanced(let end): machine.archiveAdvanced(to: end)
            case .failed(let reason): perform(machine.archiverFailed(reason, conditions))
            case .gap: perform(machine.archiverFoundGap(conditions))
            }
        }
    }

    private func takeBase(_ history: History, for job: BackupJobs.Job?) {
        let backup: BaseBackup = BaseBackup(context, history, nodes: delegate.nodeStatuses) { [self] result in
            base = nil
            switch result {
            case .failure(let failure):
                context.log.warning("a base backup has failed", ["why": failure.description])
                job?.finish(.failed(failure.description))
                machine.baseEnded(error: failure.description, conditions)
            case .success(let position):
                context.log.logAndAudit("a base backup is complete", ["position": "\(position)"])
                job?.finish(.done([CreatedBase(position: "\(position)", history: history.id)]))
                machine.baseEnded(error: nil, conditions)
            }
        }
        base = (backup, job)
    }

    private func drill(_ history: History) {
        jobs.drill(history, BackupAccess(context)) { [self] failure in
            machine.drillEnded(error: failure?.description, conditions)
            audit("drill", failure)
        }
    }

    private func audit(_ job: String, _ failure: OperationFailure?) {
        context.log.logAndAudit(
            "a backup job has ended", ["job": job, "result": failure?.description ?? "it has succeeded"])
    }

    // MARK: Commands

    package func perform(_ action: BackupAction, _ message: String) throws(ReplyError) -> AdminTable {
        guard isConfigured else {
            throw ReplyError(
                .badRequest, "this node has no backups; set backup.repository on all nodes, and restart them")
        }
        let request: BackupRequest = BackupRequest(action, message: message) { Moment($0) }
        if case .status(let id) = request { return jobs.status(of: id).table }
        guard conditions.isMaster else { throw ReplyError(.notMaster, "only the master runs backup jobs") }
        if archiver == nil, let error = machine.error { throw ReplyError(.notReady, error) }
        let job: BackupJobs.Job = try jobs.add()
        // A restore by time needs the archive to cover the current second too.
        let needed: ArchiveEnd = ArchiveEnd(
            position: context.appliedPosition.value, time: action == .restoreTable ? .now : Moment(seconds: .min))
        start(request, job, onceArchived: needed, attemptsLeft: 300)
        return AdminTable(["name", "value"], [["job", job.id]])
    }

    /// A job sees everything that was committed before it was requested.
    private func start(
        _ request: BackupRequest, _ job: BackupJobs.Job, onceArchived needed: ArchiveEnd, attemptsLeft: Int
    ) {
        guard let history = archiver?.history, history.end >= needed.position, history.endTime >= needed.time,
            base == nil || request != .create
        else {
            guard attemptsLeft > 0 else {
                return job.finish(.failed(machine.error ?? "the archive has not caught up in 30 s"))
            }
            job.report(
                base.map { "waiting for a running base backup: \($0.backup.progress)" } ?? "waiting for the archive")
            let left: Int = attemptsLeft - (base == nil ? 1 : 0)
            context.loop.after(milliseconds: 100) { [self] in
                start(request, job, onceArchived: needed, attemptsLeft: left)
            }
            return
        }
        switch request {
        case .create: perform(machine.baseRequested(), job: job)
        case .search(let query): jobs.search(query, in: history, job: job)
        case .restoreTable(let restore):
            jobs.restoreTable(restore, history, BackupAccess(context), context.writeGate, job: job) { [self] in
                audit("restore-table", $0)
            }
        case .status: break
        }
    }

    // MARK: Reports

    private var isReporting: Bool { isConfigured && conditions.isMaster }

    package var times: BackupTimes? {
        guard isReporting else { return nil }
        var times: BackupTimes = BackupTimes()
        times.firstRestorableMs = (machine.schedule.firstBase?.seconds ?? 0) * 1000
        times.lastRestorableMs = (machine.lastRestorable?.seconds ?? 0) * 1000
        times.lastDrillMs = (machine.schedule.lastDrill?.seconds ?? 0) * 1000
        times.isChainBroken = machine.isChainBroken
        times.isDrillOverdue = machine.schedule.isDrillOverdue(conditions.intervals, at: .now)
        return times
    }

    package var healthProblem: String? { isConfigured ? machine.healthProblem(conditions) : nil }
    package var summary: String? { isReporting ? machine.summary : nil }

    package var statusFields: [StatusField] {
        guard isReporting else { return [] }
        return [
            StatusField("backup.history", machine.history ?? "-"),
            StatusField("backup.archived", archiver?.history.end.description ?? "-"),
            StatusField("backup.first_restorable", machine.schedule.firstBase?.text ?? "-"),
            StatusField("backup.last_restorable", machine.lastRestorable?.text ?? "-"),
            StatusField("backup.last_drill", machine.schedule.lastDrill?.text ?? "-"),
        ]
    }
}
