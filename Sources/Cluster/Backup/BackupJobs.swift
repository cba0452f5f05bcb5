import AdminAPI
import BackupRepository
import BlockingClient
import ClusterModel
import Dispatch
import EventLoop
import NodeConfig
import NodeCore
import Restore
import Synchronization
import SystemIO

/// Runs the master's long backup jobs, and keeps their progress and results for the commands that poll them.
@LoopActor final class BackupJobs {
    /// The state of one job, which its thread and the loop share.
    final class Job: Sendable {
        let id: String = History.makeID()
        private let state: Mutex<BackupJobStatus> = Mutex(.running(progress: "starting"))

        var status: BackupJobStatus { state.withLock(\.self) }
        var isDone: Bool { if case .running = status { false } else { true } }

        /// The reply to the request that has started the job.
        var receipt: AdminReply { .jobStarted(id: id) }

        func report(_ text: String) { state.withLock { if case .running = $0 { $0 = .running(progress: text) } } }
        func finish(_ result: BackupJobStatus) { state.withLock { $0 = result } }
    }

    static let lostReason: String = "the job was lost in a restart or a change of master; run it again"
    private static let jobsMax: Int = 16
    private nonisolated static let throttledPauseMs: Int = 500

    private var jobs: [Job] = []
    /// Jobs that restore share the scratch directory, so they run one at a time.
    private let restores: DispatchQueue = DispatchQueue(label: "ddbnode.restore")
    private let searches: DispatchQueue = DispatchQueue(label: "ddbnode.log-search")

    var hasRunningJob: Bool { jobs.contains { !$0.isDone } }

    /// Removes what a restore has left that was interrupted by the end of the process.
    func removeScratchFiles(_ access: BackupAccess) { restores.async { try? FileTree.remove(access.scratchDirectory) } }

    func add() throws(ReplyError) -> Job {
        if jobs.count == Self.jobsMax {
            guard let finished = jobs.firstIndex(where: \.isDone) else {
                throw ReplyError(.notReady, "\(Self.jobsMax) backup jobs are waiting already")
            }
            jobs.remove(at: finished)
        }
        let job = Job()
        jobs.append(job)
        return job
    }

    func status(of id: String) -> BackupJobStatus { jobs.first { $0.id == id }?.status ?? .failed(Self.lostReason) }

    private func run(
        _ job: Job,
        on queue: DispatchQueue,
        done: @escaping @LoopActor @Sendable (OperationFailure?) -> Void,
        _ work: @escaping @Sendable () throws(OperationFailure) -> BackupJobStatus
    ) {
        queue.perform(work) { result in
            switch result {
            case .success(let status):
                job.finish(status)
                done(nil)
            case .failure(let error):
                job.finish(.failed(error.description))
                done(error)
            }
        }
    }

    func search(_ query: LogQuery, in history: History, _ access: BackupAccess, job: Job) {
        job.report("searching the archive")
        run(job, on: searches, done: { _ in }) { () throws(OperationFailure) in
            let database: BlockingConnection = try access.connect()
            return .done(changes: try LogSearch(query, transcode: database.transcoded).run(current: history))
        }
    }

    func restoreTable(
        _ request: TableRestoreRequest,
        _ history: History,
        _ access: BackupAccess,
        _ gate: WriteGate,
        job: Job,
        done: @escaping @LoopActor @Sendable (OperationFailure?) -> Void
    ) {
        let restore: TableRestore = TableRestore(request)
        run(job, on: restores, done: done) { () throws(OperationFailure) in
            guard let target = request.target else { throw OperationFailure("the request names no moment") }
            try restore.check(on: access.connect())
            var wanted: RestorePlan.Request = RestorePlan.Request(
                target,
                history: request.history,
                skipped: request.skipped
            )
            wanted.skippedTables = Set(request.skippedTables ?? [])
            let plan: RestorePlan = try RestorePlan(current: history, wanted)
            let restored: RestoredDatabase
            do throws(OperationFailure) { restored = try Self.restore(plan, access, job: job) } catch {
                guard error.isLostObject, let base = plan.alternative else { throw error }
                wanted.history = plan.history.id
                wanted.base = base.name
                restored = try Self.restore(try RestorePlan(current: history, wanted), access, job: job)
            }
            let result: RestoredTable = try restore.run(from: restored, connect: access.connect) { text in
                job.report(text)
                // These batches bypass flow control, so they make way while applications are throttled.
                if gate.isThrottling { SystemThread.pause(milliseconds: Self.throttledPauseMs) }
            }
            return .done(tables: [result])
        }
    }

    private nonisolated static func restore(_ plan: RestorePlan, _ access: BackupAccess, job: Job)
        throws(OperationFailure) -> RestoredDatabase
    {
        try RestoredDatabase(
            plan,
            work: access.scratchDirectory,
            machine: access.settings.database,
            progress: job.report
        )
    }

    func drill(
        _ history: String,
        _ access: BackupAccess,
        job: Job,
        done: @escaping @LoopActor @Sendable (OperationFailure?) -> Void
    ) {
        run(job, on: restores, done: done) { () throws(OperationFailure) in
            guard let repository = try access.findRepository()?.repository else {
                throw OperationFailure("this node knows no repository yet")
            }
            let plan: RestorePlan = try RestorePlan(repository, RestorePlan.Request(.latest, history: history)) { _ in }
            _ = try Self.restore(plan, access, job: job).completeDrill()
            return .done()
        }
    }
}
