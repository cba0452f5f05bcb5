package import AdminAPI
import ClusterModel

/// Decides which requests an import accepts, what its worker does next, and what follows a failure.
///
///     copying ─► following ─► cutting-over ─► cut-over ─► finished
///        │           │  ▲──────────┘             │  ▲
///        ▼           ▼                           ▼  │
///     aborting ─► aborted ◄── reverted ◄───── reverting
///
/// The phase belongs to the replicated record, from which any master continues. A step commits the next phase there,
/// and the machine adopts it with `recordChanged`.
package struct ImportMachine: Sendable {
    /// The part of the replicated record that decisions and reports depend on.
    package struct Record: Equatable, Sendable {
        package var phase: ImportPhase
        /// The form is `user@host:port`.
        package var source: String?
        package var position: String?
        package var cutoverMs: Int?
        package var lastError: String?
        package var isReverse: Bool = false
        package var hasSourceWrites: Bool = false
        /// Whether changes to the source remain to be undone.
        package var mustRestoreSource: Bool = false
        /// Whether some objects must be copied again, or may have to.
        package var isCopyIncomplete: Bool = false
        package var comparison: String?
        package var differences: [ImportDifference] = []
        package var notes: [String] = []

        package init(phase: ImportPhase) { self.phase = phase }
    }

    /// The worker performs one step at a time, and then calls `stepSucceeded` or `stepFailed`.
    package enum Step: Equatable, Sendable {
        case loadRecord
        /// Store the reason why the operator's request has failed.
        case recordFailure(String)
        case perform(ImportRequest)
        case idle
        case copy
        /// Follow, and copy the objects again that DDL or an operator has made stale.
        case completeCopy
        case follow
        /// A cutover was interrupted, so the source must become writable again.
        case undoCutover
        case watchSource
        /// A revert was interrupted, so the cluster must accept writes again.
        case undoRevert
        case restoreSource
        case dropImported
    }

    /// The treatment of an operator's request.
    package enum Admission: Equatable, Sendable {
        /// Answer with the report. Any work that the request needs is queued.
        case report
        case refuse(String)
        case check(ImportSource)
        /// Check the source, and call `sourceAccepted` unless there is an obstacle.
        case checkAndStart(ImportSource)
        /// Log in to the source, and call `sourceAccepted` if that succeeds.
        case renewCredentials(ImportSource)
        case allow(accounts: [String], addresses: [String], isImporting: Bool, reportsNoChange: Bool)
        /// Ask again shortly. If that has not helped within the time, refuse with the reason.
        case wait(milliseconds: Int, reason: String)
    }

    package enum CopyVerdict: Equatable, Sendable {
        case repeatCopy(String)
        case abort(String)
    }

    private enum RequestState: Equatable {
        case none
        case pending(ImportRequest)
        /// The request counts as running until its failure is stored.
        case failed(ImportRequest, reason: String)

        var request: ImportRequest? {
            switch self {
            case .none: nil
            case .pending(let request), .failed(let request, _): request
            }
        }
    }

    /// DDL on the source can spoil one attempt, so an error must recur before the import gives up.
    private static let copyAttemptsMax: Int = 3

    /// Nil until it has been read once.
    private var record: Record?
    /// False after a failure, because a commit that reported an error may have succeeded.
    private var isRecordCurrent: Bool = false
    private var requestState: RequestState = .none
    /// The fields of the report that the record does not have.
    private var progress: ImportReport = ImportReport()
    private var failedCopyCount: Int = 0
    private var backoff: Backoff = Backoff(initialMs: 100, maxMs: 5000)

    package init() {}

    package var phase: ImportPhase? { record?.phase }
    package var problem: String? { progress.problem?.message }
    package var requestedAction: ImportAction? { requestState.request?.action }

    package var report: ImportReport {
        var report: ImportReport = progress
        report.request = requestedAction?.rawValue
        guard let record else { return report }
        report.phase = record.phase
        report.source = record.source
        report.position = record.phase.isActive ? record.position : nil
        report.cutoverMs = record.cutoverMs
        report.lastError = record.lastError
        report.isReverse = record.phase == .cutOver && record.isReverse
        report.hasSourceWrites = record.hasSourceWrites
        report.notes = record.notes
        guard record.phase == .following || record.phase == .copied else { return report }
        report.isCopyIncomplete = record.isCopyIncomplete
        report.comparison = record.comparison
        report.differences = record.differences
        return report
    }

    // MARK: Requests

    package mutating func requestArrived(_ request: ImportRequest) -> Admission {
        guard let record else {
            return .wait(
                milliseconds: 5000,
                reason: problem ?? "the import waits for an earlier statement to end; try again"
            )
        }
        let allowed: [ImportPhase]
        switch request {
        case .status: return .report
        case .check(let source): return .check(source)
        case .start(let source): return admitStart(source, record)
        case .allow(let accounts, let addresses, let reportsNoChange):
            guard [.none, .following, .copied, .cutOver, .finished, .aborted].contains(record.phase),
                requestedAction == nil
            else {
                return .wait(
                    milliseconds: 5000,
                    reason: "nothing was changed, because the import is \(record.phase.rawValue) and busy; try again"
                )
            }
            return .allow(
                accounts: accounts,
                addresses: addresses,
                isImporting: record.phase.refusesWrites,
                reportsNoChange: reportsNoChange == true
            )
        case .verify, .recopy, .cutover: allowed = [.following, .copied]
        case .abort: allowed = [.copying, .following, .copied, .cuttingOver, .aborting, .reverted]
        case .revert: allowed = [.cutOver]
        case .finish(let force): allowed = [.cutOver] + (force ? [.following, .copied, .cuttingOver, .reverted] : [])
        }
        let impossible: String = "\(request.action.rawValue) is not possible, because "
        guard allowed.contains(record.phase) else {
            return .refuse(
                impossible + (record.phase.isActive ? "the import is \(record.phase.rawValue)" : "no import runs")
            )
        }
        if request == .revert, !record.isReverse {
            return .refuse(impossible + "the cutover was made without --reverse")
        }
        if request.action == .cutover || request.action == .verify, let problem {
            return .refuse("the import does not follow the source now: \(problem)")
        }
        return queue(request).map(Admission.refuse) ?? .report
    }

    /// Queues a start. Returns the reason if that is refused.
    package mutating func sourceAccepted(_ source: ImportSource) -> String? {
        requestedAction == .start && phase?.isActive == true ? nil : queue(.start(source))
    }

    private func admitStart(_ source: ImportSource, _ record: Record) -> Admission {
        guard record.phase != .aborting else {
            let detail: String = problem ?? "its tables are being dropped"
            return .wait(milliseconds: 20_000, reason: "the last import is still being aborted (\(detail)); try again")
        }
        guard record.phase.isActive else { return .checkAndStart(source) }
        guard record.source?.hasSuffix("@\(source.address)") == true else {
            let running: String = "an import from \(record.source ?? "") is \(record.phase.rawValue)"
            return .refuse(running + "; end it with ddbnode import abort or finish")
        }
        return .renewCredentials(source)
    }

    /// An abort replaces a running request.
    private mutating func queue(_ request: ImportRequest) -> String? {
        if let requestedAction, request != .abort { return "\(requestedAction.rawValue) is in progress; wait for it" }
        requestState = .pending(request)
        return nil
    }

    // MARK: Steps

    package var nextStep: Step {
        guard let record, isRecordCurrent else { return .loadRecord }
        switch requestState {
        case .failed(_, let reason): return .recordFailure(reason)
        // The source is restored before anything is compared or copied again.
        case .pending(let request)
        where record.phase != .cuttingOver || ![.verify, .recopy, .cutover].contains(request.action):
            return .perform(request)
        case .pending, .none: break
        }
        switch record.phase {
        case .none, .aborted, .finished: return .idle
        case .copying: return .copy
        case .following: return record.isCopyIncomplete ? .completeCopy : .follow
        case .copied: return record.isCopyIncomplete ? .completeCopy : .idle
        case .cuttingOver: return .undoCutover
        case .cutOver: return .watchSource
        case .reverting: return .undoRevert
        case .reverted: return record.mustRestoreSource ? .restoreSource : .idle
        case .aborting: return .dropImported
        }
    }

    /// The record has been read or committed.
    package mutating func recordChanged(_ new: Record) {
        record = new
        isRecordCurrent = true
        if new.phase != .following { progress.lagMs = nil }
        if new.phase != .copying { forgetCopyProgress() }
    }

    private mutating func forgetCopyProgress() {
        progress.copiedBytes = nil
        progress.totalBytes = nil
        progress.secondsLeft = nil
    }

    package mutating func stepSucceeded(_ step: Step) {
        switch step {
        // These steps do not show that the cause of a problem is gone.
        case .loadRecord: return
        case .recordFailure:
            if case .failed = requestState { requestState = .none }
            return
        case .perform(let request):
            if request.action == .start { failedCopyCount = 0 }
            // An abort that arrived meanwhile remains to be done, unless the cutover has made it impossible.
            if requestedAction == request.action || phase == .cutOver { requestState = .none }
        case .idle, .copy, .completeCopy, .follow, .undoCutover, .watchSource, .undoRevert, .restoreSource,
            .dropImported:
            break
        }
        backoff.reset()
        progress.problem = nil
        progress.step = nil
        if step == .completeCopy { forgetCopyProgress() }
    }

    /// The worker must close its connections, which rolls back what is open. Returns the pause before the next step.
    package mutating func stepFailed(_ step: Step, _ problem: ImportReport.Problem) -> Int {
        isRecordCurrent = false
        if case .perform(let request) = step, request == .abort || requestedAction != .abort {
            requestState = .failed(request, reason: problem.message)
            backoff.reset()
            return 0
        }
        progress.problem = problem
        progress.lagMs = nil
        return backoff.next()
    }

    package mutating func copyFailed(_ problem: ImportReport.Problem) -> CopyVerdict {
        if !problem.isTransient { failedCopyCount += 1 }
        guard failedCopyCount >= Self.copyAttemptsMax else {
            return .repeatCopy("\(problem.message); the copy starts again")
        }
        let advice: String = "remove the cause, and run ddbnode import start again"
        return .abort("the copy was given up, and the source is unchanged: \(problem.message); \(advice)")
    }

    // MARK: Progress

    package mutating func activityBegan(_ description: String) { progress.step = description }
    package mutating func lagMeasured(_ milliseconds: Int?) { progress.lagMs = milliseconds }
    package mutating func copyBegan(totalBytes: Int) { progress.totalBytes = totalBytes }

    package mutating func copyAdvanced(toBytes bytes: Int, elapsedSeconds: Double) {
        progress.copiedBytes = bytes
        progress.secondsLeft = Int(
            elapsedSeconds * Double((progress.totalBytes ?? bytes) - bytes) / Double(max(1, bytes))
        )
        progress.problem = nil
    }
}
