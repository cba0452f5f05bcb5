import AdminAPI
import BackupRepository
import BlockingClient
import ClusterModel
import Dispatch
import EventLoop
import Glibc
import NodeCore
import Restore
import Synchronization
import SystemIO

/// Runs the master's long backup jobs, and keeps their progress and results for the commands that poll them.
@LoopActor final class BackupJobs {
    /// The state of one job, which its thread and the loop share.
    final class Job: Sendable {
        let id: String = History.makeID()
        let progress: Mutex<String> = Mutex("starting")
        let result: Mutex<Result<[[String]], OperationFailure>?> = Mutex(nil)

        func report(_ text: String) { progress.withLock { $0 = text } }
        var isDone: Bool { result.withLock { $0 != nil } }
    }

    private static let jobsMax: Int = 16
    private nonisolated static let throttledPauseMs: Int = 500

    private var jobs: [Job] = []
    /// Jobs that restore share the scratch directory, so they run one at a time.
    private let restores: DispatchQueue = DispatchQueue(label: "ddbnode.restore")
    private let searches: DispatchQueue = DispatchQueue(label: "ddbnode.log-search")

    var hasRunningJob: Bool { jobs.contains { !$0.isDone } }

    /// Removes what a restore has left that was interrupted by the end of the process.
    func removeScratchFiles(_ access: BackupAccess) {
        restores.async { try? FileTree.remove(access.scratchDirectory) }
    }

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

    /// Each row is a name and a value. The value of a `row` is a `CommandMessage`.
    func status(of id: String) -> [[String]] {
        guard let job = jobs.first(where: { $0.id == id }) else {
            return [["error", "the job was lost in a restart or a change of master; run it again"]]
        }
        switch job.result.withLock(\.self) {
        case nil: return [["progress", job.progress.withLock(\.self)]]
        case .failure(let error): return [["error", error.description]]
        case .success(let rows): return [["done", "true"]] + rows.map { ["row", CommandMessage.encode([$0])] }
        }
    }

    private func run(
        _ job: Job, on queue: DispatchQueue, done: @escaping @LoopActor @Sendable (OperationFailure?) -> Void,
        _ work: @escaping @Sendable () throws(OperationFailure) -> [[String]]
    ) {
        queue.perform(work) { result in
            job.result.withLock { $0 = result }
            if case .failure(let error) = result { done(error) } else { done(nil) }
        }
    }

    func search(_ values: [String: String], in history: History, job: Job) {
        let since = Moment(values["since"] ?? "") ?? Moment(seconds: Moment.now.seconds - 86_400)
        let search = LogSearch(
            table: values["table"], kind: values["kind"], since: since, limit: min(10_000, max(1, Int(values["limit"] ?? "") ?? 100)))
        job.report("searching the archive")
        run(job, on: searches, done: { _ in }) { () throws(OperationFailure) in try search.run(current: history) }
    }

    func restoreTable(
        _ values: [String: String], _ history: History, _ access: BackupAccess, _ gate: WriteGate, job: Job,
        done: @escaping @LoopActor @Sendable (OperationFailure?) -> Void
    ) {
        let restore = TableRestore(
            table: ["database", "table"].compactMap { values[$0] }, as: ["new_database", "new_table"].compactMap { values[$0] })
        run(job, on: restores, done: done) { () throws(OperationFailure) in
            guard let target = RestoreTarget(message: values["target"] ?? "") else { throw OperationFailure("the request names no moment") }
            let live = try access.connect()
            try restore.check(on: live)
            try history.writeState()
            let plan = try RestorePlan(history.repository, target: target, history: values["history"], preferring: history.id)
            let restored = try RestoredDatabase(plan, work: access.scratchDirectory, program: access.serverProgram, progress: job.report)
            let count = try restore.run(from: restored, to: live) { text in
                job.report(text)
                // These batches bypass flow control, so they make way while applications are throttled.
                if gate.isThrottling { SystemThread.pause(milliseconds: Self.throttledPauseMs) }
            }
            return [["\(count)", "\(restored.position)", restored.time.text]]
        }
    }

    func drill(_ history: History, _ access: BackupAccess, done: @escaping @LoopActor @Sendable (OperationFailure?) -> Void) {
        run(Job(), on: restores, done: done) { () throws(OperationFailure) in
            let plan = try RestorePlan(history.repository, target: .latest, history: history.id)
            _ = try RestoredDatabase.drill(plan, work: access.scratchDirectory, program: access.serverProgram) { _ in }
            return []
        }
    }
}
