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
    /// The end of the master's log when it began to lead.
    var inheritedLogEnd: Position? { get }
    /// On a master: this node, and the equal slaves with its series of MariaDB. It could not restore a newer slave's
    /// files, nor an older slave its own.
    var nodeStatuses: [NodeStatus] { get }
    /// On a master, the positions after which its slaves have last stopped applying.
    var slaveStops: [Position] { get }
    /// The master that this slave follows.
    var liveMaster: NodeID? { get }
    /// Passes a request to another node. `done` receives its reply, or nil after any failure.
    func send(_ request: BackupRequest, to node: NodeID, done: @escaping @LoopActor @Sendable (AdminReply?) -> Void)
}

/// Performs the actions of a `BackupMachine`, and starts operators' jobs. It keeps the node's log until that is
/// archived.
@LoopActor package final class BackupService {
    private static let finalFlushMsMax: Int = 2000
    private static let jobWaitMsMax: Int = 30_000
    private static let waitStepMs: Int = 20

    private let context: NodeContext
    private unowned let delegate: any BackupDelegate
    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.repository")
    private let housekeeping: DispatchQueue = DispatchQueue(label: "ddbnode.housekeeping")
    private let trouble: StoreTrouble = StoreTrouble()
    private let jobs: BackupJobs = BackupJobs()
    private var machine: BackupMachine = BackupMachine(now: .now)
    /// The master's work on its history, and what it last found there.
    private var archive: (archiver: Archiver, housekeeper: Housekeeper, review: Review)?
    /// The running base backup, and the job of the operator who has asked for it.
    private var base: (backup: BaseBackup, job: BackupJobs.Job?)?
    private var pin: RetentionPin?
    /// The service belongs to one repository. When the settings name another, the node retires it and makes a new one.
    private let initialSettings: BackupSettings
    /// The retention at the last reload. A change needs a review, which records it in a base backup.
    private var keep: String
    private var isRetired: Bool = false
    private var reportedDoubt: String?
    /// Whether this process has written to an archive.
    private var hasArchived: Bool

    package init(_ context: NodeContext, delegate: any BackupDelegate, replacing former: BackupService? = nil) {
        hasArchived = former?.hasArchived ?? false
        self.context = context
        self.delegate = delegate
        initialSettings = context.settings.backup
        keep = initialSettings.keep
        guard isConfigured else { return }
        _ = ServerEnvironment.systemTimeZone
        jobs.removeScratchFiles(access)
        pin = context.replicationLog.retainLog { [unowned self] in machine.end?.position ?? .start }
    }

    private var settings: BackupSettings { context.settings.backup }
    private var isConfigured: Bool { settings.repository != nil && !context.isWitness }
    private var newHistoryMarker: String { context.directory.path + "/backup.new-history" }
    private var access: BackupAccess { BackupAccess(context, trouble) }

    /// A position that this master has not passed belongs to a log that a forced promotion has given up.
    private var lastStop: Position? {
        let stops: [Position?] = delegate.slaveStops + [context.directory.state.stoppedAfter]
        return stops.compactMap(\.self).filter { $0 < context.appliedPosition.value }.max()
    }

    private var conditions: BackupConditions {
        func seconds(_ interval: String) -> Int? { BackupSettings.milliseconds(in: interval).map { $0 / 1000 } }
        return BackupConditions(
            duty: delegate.backupDuty,
            epoch: context.directory.state.hardState.epoch,
            nowMs: EventLoop.nowMs(),
            now: .now,
            intervals: BackupIntervals(
                baseSeconds: seconds(settings.schedule),
                drillSeconds: seconds(settings.verifySchedule),
                keepSeconds: seconds(settings.keep)
            ),
            hasRunningJob: jobs.hasRunningJob,
            storeTrouble: trouble.reason,
            lastStop: lastStop
        )
    }

    /// Call this once a second.
    package func tick() {
        guard isConfigured else { return }
        perform(machine.ticked(conditions, wasPromotedByForce: FileIO.exists(newHistoryMarker)))
        recordDoubt()
        base?.backup.tick()
        if let base { base.job?.report(base.backup.progress) }
    }

    /// The master stores a slave's stop too, because that slave may leave. It tries again at each tick.
    private func recordDoubt() {
        let doubt: String? = machine.doubt(conditions)
        defer { reportedDoubt = doubt }
        guard let doubt else { return }
        if let lastStop { try? context.directory.store(stoppedAfter: lastStop) }
        guard doubt != reportedDoubt else { return }
        context.log.logAndAudit("the archive may differ from the master", ["why": doubt], as: .warning)
    }

    /// Stops all work if the node's settings no longer name this service's repository. Returns true if it has.
    package func retireIfOutdated() -> Bool {
        guard !settings.hasSameAccess(as: initialSettings) else {
            if archive != nil, settings.keep != keep { machine.retryRequested() }
            keep = settings.keep
            return false
        }
        perform([.stopArchiver])
        pin.take()?.release()
        isRetired = true
        return true
    }

    /// Reports that restores from the existing base backups may not lead to the master's state, and takes a new one
    /// from the master.
    package func masterMayDifferFromLog(in object: String) {
        if isConfigured { machine.masterMayDifferFromLog(in: object) }
    }

    /// The marker lasts until the archive has started a new history.
    package func prepareForcedPromotion() throws(SystemError) {
        if isConfigured { try TextFile.replace(newHistoryMarker, with: "") }
    }

    /// The moment up to which this node knows all commits. Read it before the node begins to stop.
    package var currentMoment: Moment? { archive?.archiver.currentMoment }

    /// Archives the last transactions of a node that stops, unless the store is slow.
    package func finish(currentAt time: Moment?, done: @escaping @LoopActor () -> Void) {
        guard let archiver = archive?.archiver else { return done() }
        archiver.flush(currentAt: time)

        waitUntil(milliseconds: Self.finalFlushMsMax) { [self] in
            archive == nil || archiver.isIdle
        } then: { [self] _ in
            perform([.stopArchiver])
            done()
        }
    }

    private func waitUntil(
        milliseconds: Int,
        _ condition: @escaping @LoopActor () -> Bool,
        then done: @escaping @LoopActor (Bool) -> Void
    ) {
        guard !condition() else { return done(true) }
        guard milliseconds > 0 else { return done(false) }
        context.loop.after(milliseconds: Self.waitStepMs) { [self] in
            waitUntil(milliseconds: milliseconds - Self.waitStepMs, condition, then: done)
        }
    }

    // MARK: Actions

    /// - Parameters:
    ///   - opened: the history that the repository's answer is about.
    ///   - job: the job that has asked for a base backup.
    private func perform(
        _ actions: [BackupMachine.Action],
        opened: (History, Review)? = nil,
        job: BackupJobs.Job? = nil
    ) {
        for action in actions where !isRetired {
            switch action {
            case .send(let request): send(request)
            case .startArchiver: if let (history, review) = opened { startArchiver(history, review) }
            case .stopArchiver:
                archive?.housekeeper.cancel()
                archive.take()?.archiver.stop()
                base?.backup.stop()
            case .takeBase: takeBase(for: job)
            case .drill: drill()
            case .tidy(let expires): tidy(expires: expires)
            case .reportFailure(let reason):
                if !context.isStopping { context.log.warning("the backup repository cannot be used", ["why": reason]) }
            case .reportBrokenChain(let reason):
                context.log.logAndAudit("the archive starts a new history", ["why": reason], as: .warning)
            }
        }
    }

    private func send(_ request: BackupMachine.Request) {
        let access: BackupAccess = access
        switch request {
        case .readEnd(let toleratesFailure, let checksRepository):
            askMasterForEnd { [self] reported in
                if let reported, !checksRepository {
                    return perform(machine.repositoryAnswered(.end(reported), conditions))
                }
                ask { () throws(OperationFailure) in
                    do throws(OperationFailure) {
                        guard let (repository, history) = try access.findRepository() else { return .end(nil) }
                        if let reported { return .end(reported) }
                        return .end(try History(repository, id: history)?.archiveEnd)
                    } catch {
                        guard toleratesFailure else { throw error }
                        return .end(nil)
                    }
                }
            }
        case .readHistoryID:
            ask { () throws(OperationFailure) in .historyID(try ArchiveIdentity(on: access.connect())?.history) }
        case .open(let replacing): open(access, replacing: replacing)
        case .review: review(access)
        }
    }

    /// The master's word costs no request to the store.
    private func askMasterForEnd(_ done: @escaping @LoopActor @Sendable (ArchiveEnd?) -> Void) {
        guard let master = delegate.liveMaster else { return done(nil) }
        delegate.send(.archiveEnd, to: master) { reply in
            guard case .archiveEnd(let last, let time)? = reply else { return done(nil) }
            done(ArchiveEnd(position: Position(last), time: time))
        }
    }

    private func ask(_ work: @escaping @Sendable () throws(OperationFailure) -> BackupMachine.Answer) {
        ask(work) { [self] answer in perform(machine.repositoryAnswered(answer, conditions)) }
    }

    private func ask<Value: Sendable>(
        _ work: @escaping @Sendable () throws(OperationFailure) -> Value,
        then use: @escaping @LoopActor @Sendable (Value) -> Void
    ) {
        queue.perform(work) { [self] result in
            switch result {
            case .success(let value): use(value)
            case .failure(let failure): perform(machine.repositoryAnswered(.failed(failure.description), conditions))
            }
        }
    }

    private func open(_ access: BackupAccess, replacing: String?) {
        ask { [applied = context.appliedPosition] () throws(OperationFailure) -> (History, Review) in
            let history: History = try access.openHistory(replacing: replacing) { applied.value }
            return (history, try Review(history, try access.environment()))
        } then: { [self] history, review in
            // A master whose machine was reverted to a snapshot may have passed the archive's end with other
            // transactions.
            let endsInInheritedLog: Bool = delegate.inheritedLogEnd.map { history.end <= $0 } ?? true
            let isInherited: Bool = hasArchived || history.end == history.start || endsInInheritedLog
            let isInLog: Bool =
                isInherited && history.end <= context.appliedPosition.value
                && delegate.logHistory?.contradicts(history.end) != true
            // The archive would give the former master's last transactions the new master's format, which decides how
            // rows are read.
            let upgrade: String? = review.formerSeries.map {
                "the master's MariaDB has changed from \($0) to \(review.environment.series?.description ?? "-")"
            }
            let gap: String? = review.checkedEnd == nil ? BackupMachine.lostHistoryReason : nil
            let answer: BackupMachine.Answer = .opened(
                history: history.id,
                history.archiveEnd,
                review.contents,
                obstacle: isInLog ? gap ?? upgrade : "the cluster has lost transactions that are archived"
            )
            perform(machine.repositoryAnswered(answer, conditions), opened: (history, review))
        }
    }

    private func review(_ access: BackupAccess) {
        guard let archiver = archive?.archiver else { return ask { .failed("the archive is not open") } }
        ask { [history = archiver.history, checked = archive?.review.checkedEnd] () throws(OperationFailure) in
            try access.review(history, checked: checked)
        } then: { [self] review in
            if let review, archive?.archiver === archiver {
                archiver.environment = review.environment
                archive?.review = review
            }
            perform(machine.repositoryAnswered(.reviewed(history: archiver.history.id, review?.contents), conditions))
        }
    }

    private func startArchiver(_ history: History, _ review: Review) {
        FileIO.removeIfPresent(newHistoryMarker)
        hasArchived = true
        let archiver: Archiver = Archiver(context, access, history, review.environment) { [unowned self] in
            delegate.backupDuty == .master
        } report: { [self] event in
            switch event {
            case .advanced(let end): machine.archiveAdvanced(to: end)
            case .failed(let reason): perform(machine.archiverFailed(reason, conditions))
            case .gap: perform(machine.archiverFoundGap(conditions))
            }
        }
        archive = (archiver, Housekeeper(), review)
    }

    private func takeBase(for job: BackupJobs.Job?) {
        guard let (archiver, _, review) = archive else { return }
        // A slave that has not met the difference yet would pass it on.
        let isInDoubt: Bool = machine.doubt(conditions) != nil
        let donors: [NodeStatus] = delegate.nodeStatuses.filter { !isInDoubt || $0.id == context.id }
        let backup: BaseBackup = BaseBackup(context, archiver.history, review.environment, nodes: donors) {
            [self] result in
            base = nil
            switch result {
            case .failure(let failure):
                if !context.isStopping { context.log.warning("a base backup has failed", ["why": failure.description]) }
                job?.finish(.failed(failure.description))
                machine.baseEnded(error: failure.description, conditions)
            case .success(let position):
                context.log.logAndAudit("a base backup is complete", ["position": "\(position)"])
                archiver.awaited = .now
                machine.baseEnded(error: nil, at: position, conditions)
                // A slave's copy can lack the operator's last writes.
                guard let job else { return }
                start(job, covering: Moment(seconds: .min)) {
                    job.finish(.done(bases: [CreatedBase(position: "\(position)", history: $0.id)]))
                }
            }
        }
        base = (backup, job)
    }

    private func drill() {
        guard let history = archive?.archiver.history else { return }
        let ended: @LoopActor @Sendable (StepResult) -> Void = { [self] result in
            let error: String? = result.failure?.description
            machine.drillEnded(history: history.id, error: error, conditions)
            audit("drill", error)
        }
        let slaves: [NodeID] = delegate.nodeStatuses.filter { $0.role == .slave && $0.state.isReplicating }.map(\.id)
        SlaveDrill(context.loop, history: history.id, slaves: slaves.shuffled()) { [self] in
            delegate.send($0, to: $1, done: $2)
        } done: { [self] outcome in
            switch outcome {
            case .ended(let result): ended(result)
            case .noSlave:
                jobs.drill(history.id, access, job: BackupJobs.Job()) { failure in
                    ended(failure.map { .failure("\($0)") } ?? .succeeded)
                }
            }
        }.askNextSlave()
    }

    private func tidy(expires: Bool) {
        guard let (archiver, housekeeper, review) = archive else { return }
        let keepMs: Int? = expires ? BackupSettings.milliseconds(in: settings.keep) : nil
        housekeeping.perform { [history = archiver.history] () throws(OperationFailure) -> String? in
            try housekeeper.compact(history)
            guard let keepMs else { return nil }
            return try housekeeper.expire(
                history,
                bases: review.bases,
                before: Moment(seconds: Moment.now.seconds - keepMs / 1000)
            )
        } done: { [self] result in
            switch result {
            case .success(let refusal): machine.tidyingEnded(refusal == nil ? .done : .deletionRefused)
            case .failure(let failure):
                machine.tidyingEnded(.failed(failure.description, isDamage: failure.isLostObject))
            }
        }
    }

    private func audit(_ job: String, _ error: String?) {
        context.log.logAndAudit("a backup job has ended", ["job": job, "result": error ?? "it has succeeded"])
    }

    // MARK: Commands

    package func perform(_ request: BackupRequest) throws(ReplyError) -> AdminReply {
        guard isConfigured else {
            throw ReplyError(.badRequest, "this node has no backups; turn them on with ddbnode backup enable")
        }
        switch request {
        case .status(let id): return .job(jobs.status(of: id))
        case .archiveEnd:
            guard archive != nil, let end = machine.end else {
                throw ReplyError(.notReady, "this node does not archive now")
            }
            return .archiveEnd(last: end.position.gtid, checkedAt: end.checkedAt)
        case .drill(let history):
            let job: BackupJobs.Job = try jobs.add()
            jobs.drill(history, access, job: job) { [self] in audit("drill", $0?.description) }
            return job.receipt
        case .create(let isNewRepository):
            let job: BackupJobs.Job = try addMastersJob(despiteError: isNewRepository)
            if isNewRepository {
                queue.perform { [access] () throws(OperationFailure) in
                    try access.forgetLocation()
                } done: { [self] _ in
                    machine.retryRequested()
                }
            }
            start(job, onceArchived: ArchiveEnd(position: .start, time: Moment(seconds: .min))) { [self] _ in
                requestBase(for: job)
            }
            return job.receipt
        case .prove:
            let job: BackupJobs.Job = try addMastersJob(despiteError: true)
            machine.retryRequested()
            start(job, onceArchived: ArchiveEnd(position: .start, time: Moment(seconds: .min))) { [self] history in
                machine.drillRequested()
                awaitDrill(of: history.id, for: job)
            }
            return job.receipt
        case .search(let query):
            let job: BackupJobs.Job = try addMastersJob()
            start(job, covering: Moment(seconds: .min)) { [self] in jobs.search(query, in: $0, access, job: job) }
            return job.receipt
        case .restoreTable(let restore):
            let job: BackupJobs.Job = try addMastersJob()
            start(job, covering: .now) { [self] history in
                jobs.restoreTable(restore, history, access, context.writeGate, job: job) { [self] in
                    audit("restore-table", $0?.description)
                }
            }
            return job.receipt
        }
    }

    private func addMastersJob(despiteError: Bool = false) throws(ReplyError) -> BackupJobs.Job {
        guard conditions.isMaster else { throw ReplyError(.notMaster, "only the master runs backup jobs") }
        if archive == nil, let error = machine.error, !despiteError { throw ReplyError(.notReady, error) }
        let job: BackupJobs.Job = try jobs.add()
        job.report("waiting for the archive")
        return job
    }

    /// The job sees everything that was committed before it was requested.
    private func start(_ job: BackupJobs.Job, covering time: Moment, _ work: @escaping @LoopActor (History) -> Void) {
        context.findLastCommit { [self] position in
            start(job, onceArchived: ArchiveEnd(position: position ?? context.appliedPosition.value, time: time), work)
        }
    }

    private func start(
        _ job: BackupJobs.Job,
        onceArchived needed: ArchiveEnd,
        _ work: @escaping @LoopActor (History) -> Void
    ) {
        waitUntil(milliseconds: Self.jobWaitMsMax) { [self] in
            guard let archiver = archive?.archiver else { return false }
            archiver.awaited = max(needed.time, archiver.awaited ?? needed.time)
            return archiver.covers(needed)
        } then: { [self] isCovered in
            guard isCovered, let history = archive?.archiver.history else {
                return job.finish(
                    .failed(
                        machine.error ?? trouble.reason
                            ?? "the archive has not caught up in \(Self.jobWaitMsMax / 1000) s"
                    )
                )
            }
            work(history)
        }
    }

    private func requestBase(for job: BackupJobs.Job) {
        guard archive != nil else { return job.finish(.failed(machine.error ?? BackupMachine.interruptedBaseReason)) }
        guard let base else { return perform(machine.baseRequested(), job: job) }
        job.report("waiting for a running base backup: \(base.backup.progress)")
        context.loop.after(milliseconds: 100) { [self] in requestBase(for: job) }
    }

    private func awaitDrill(of history: String, for job: BackupJobs.Job) {
        let schedule: BackupSchedule = machine.schedule
        guard machine.history == history, !isRetired else {
            return job.finish(.failed(machine.error ?? BackupJobs.lostReason))
        }
        if let reason = schedule.baseError { return job.finish(.failed("the base backup has failed: \(reason)")) }
        guard schedule.isDrillRequested else {
            if let reason = schedule.drillError { return job.finish(.failed("the drill has failed: \(reason)")) }
            return job.finish(schedule.lastDrill == nil ? .failed(BackupJobs.lostReason) : .done())
        }
        job.report(base.map { "taking a base backup: \($0.backup.progress)" } ?? "restoring into a scratch server")
        context.loop.after(milliseconds: 100) { [self] in awaitDrill(of: history, for: job) }
    }

    // MARK: Reports

    private var isReporting: Bool { isConfigured && conditions.isMaster }

    package var times: BackupTimes? {
        guard isReporting else { return nil }
        var times: BackupTimes = BackupTimes()
        times.firstRestorableMs = (machine.restorable?.lowerBound.seconds ?? 0) * 1000
        times.lastRestorableMs = (machine.restorable?.upperBound.seconds ?? 0) * 1000
        times.lastDrillMs = (machine.schedule.lastDrill?.seconds ?? 0) * 1000
        times.isChainBroken = machine.isChainBroken
        times.summary = machine.summary
        times.isDrillOverdue = machine.schedule.isDrillOverdue(conditions.intervals, at: .now)
        return times
    }

    package var healthProblem: String? { isConfigured ? machine.healthProblem(conditions) : nil }
    package var summary: String? { isReporting ? machine.summary : nil }

    package var statusFields: [StatusField] {
        guard isReporting else { return [] }
        return [
            StatusField("backup.history", machine.history ?? "-"),
            StatusField("backup.archived", archive?.archiver.history.end.description ?? "-"),
            StatusField("backup.first_restorable", machine.restorable?.lowerBound.text ?? "-"),
            StatusField("backup.last_restorable", machine.restorable?.upperBound.text ?? "-"),
            StatusField("backup.last_drill", machine.schedule.lastDrill?.text ?? "-"),
        ]
    }
}
