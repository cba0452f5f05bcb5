package import ClusterModel

/// Decides when a node archives, takes a base backup, tidies the repository and runs a drill, and judges the result.
///
///     observing ─► opening ◄────► archiving
///         └─► leavingHistory ─┘
///
/// Any change of master returns the machine to `observing`, `leavingHistory` or `opening`. It sends one request to the
/// repository at a time, and ignores an answer that arrives after such a change.
package struct BackupMachine: Sendable {
    package enum State: Equatable, Sendable {
        /// The node is not master. `stalledAt` is the end of an archive that no longer advances.
        case observing(stalledAt: Moment?)
        /// The node was promoted by force. Excluded nodes may still archive other transactions under the same numbers.
        case leavingHistory
        case opening
        case archiving(history: String, isTakingBase: Bool)
    }

    package enum Request: Equatable, Sendable {
        /// Find the end of the archive, from the master if it answers, and check that this node can open the
        /// repository. The first attempt tolerates a failure, because the master may be initializing.
        case readEnd(toleratesFailure: Bool, checksRepository: Bool)
        /// Read the ID of the cluster's history from the database.
        case readHistoryID
        /// Open the cluster's history, or begin one. `replacing` names one that cannot be continued.
        case open(replacing: String?)
        /// Check that the history is still stored, and read its contents.
        case review
    }

    package enum Answer: Equatable, Sendable {
        /// The value is nil if no master has begun a history.
        case end(ArchiveEnd?)
        case historyID(String?)
        /// `obstacle` is the reason why the history cannot be continued.
        case opened(history: String, ArchiveEnd, HistoryContents, obstacle: String?)
        /// The contents are nil if the repository no longer has all of the history.
        case reviewed(history: String, HistoryContents?)
        case failed(String)
    }

    package enum Action: Equatable, Sendable {
        /// Call `repositoryAnswered` with the result.
        case send(Request)
        /// Archive into the history that was just opened, and forget a forced promotion.
        case startArchiver
        /// Stop the archiver and any base backup.
        case stopArchiver
        /// Call `baseEnded` with the result.
        case takeBase
        /// Call `drillEnded` with the result.
        case drill
        /// Compact the log, perhaps apply the retention, and call `tidyingEnded` with the result.
        case tidy(expires: Bool)
        case reportFailure(String)
        case reportBrokenChain(String)
    }

    private enum RequestState {
        case none, inFlight
        /// The role has changed since the request was sent, so its answer does not count.
        case outdated
    }

    package static let interruptedBaseReason: String =
        "the base backup was interrupted by a change of master or of the repository's state"
    package static let lostHistoryReason: String = "the repository no longer has all of this history"
    private static let reviewIntervalMs: Int = 30_000
    /// Stores charge for requests, so an idle cluster looks at its repository only this often.
    private static let idleReviewIntervalMs: Int = 3_600_000
    private static let staleSeconds: Int = 30
    /// An idle master marks the archive once a minute.
    private static let stalledSeconds: Int = 75
    private static let stalledRetryMs: Int = 5000

    package private(set) var state: State = .observing(stalledAt: nil)
    package private(set) var schedule: BackupSchedule = BackupSchedule()
    /// The end of the archive, as far as this node knows. The node keeps its log from there on.
    package private(set) var end: ArchiveEnd?
    /// The reason why the repository could not be used last time.
    package private(set) var error: String?
    /// The history that cannot be continued, until the next base backup.
    private var broken: (history: String, reason: String)?
    /// An object whose state on the master the archive may not lead to, until a later base backup of the master is
    /// complete.
    private var unloggedChange: String?
    private var isUnloggedChangeInBase: Bool = false
    /// Spaces out the base backups for slaves' stops, so that a recurring cause does not fill the repository.
    private var stopBackoff: Backoff = Backoff(initialMs: 10_000, maxMs: 6 * 3_600_000)
    private var nextStopBaseMs: Int = 0
    /// The epoch in which this node was master at the last tick. It can lose and regain the role between two ticks.
    private var masterEpoch: Epoch?
    private var request: RequestState = .none
    private var nextRequestMs: Int = 0
    private var retryBackoff: Backoff = Backoff(initialMs: 2000, maxMs: 16_000)
    /// Whether the history has been reviewed since it was opened or got a base backup.
    private var isSettled: Bool = false
    /// On the master, the time of the next review if there are writes. On a slave, that of its next look at the
    /// repository.
    private var nextCheckMs: Int = 0
    private var tidying: TidySchedule = TidySchedule()
    /// A drill outlasts a change of master.
    private var isDrilling: Bool = false
    /// The last time at which this node was archiving, or had no reason to.
    private var lastArchiving: Moment

    package init(now: Moment) { lastArchiving = now }

    package var history: String? { if case .archiving(let history, _) = state { history } else { nil } }
    package var isTakingBase: Bool { if case .archiving(_, let isTakingBase) = state { isTakingBase } else { false } }

    // MARK: Events

    /// Call this once a second.
    ///
    /// - Parameter wasPromotedByForce: whether a forced promotion has not been followed by a new history yet.
    package mutating func ticked(_ conditions: BackupConditions, wasPromotedByForce: Bool) -> [Action] {
        var actions: [Action] = []
        if conditions.masterEpoch != masterEpoch {
            actions = stopArchiving(conditions)
            masterEpoch = conditions.masterEpoch
            if request == .inFlight { request = .outdated }
            state = !conditions.isMaster ? .observing(stalledAt: nil) : wasPromotedByForce ? .leavingHistory : .opening
            schedule = BackupSchedule()
            nextRequestMs = 0
            nextCheckMs = 0
            error = nil
            broken = nil
            unloggedChange = nil
        }
        if history != nil || !conditions.isMaster { lastArchiving = conditions.now }
        if request == .none, conditions.nowMs >= nextRequestMs, let due = dueRequest(conditions) {
            request = .inFlight
            actions.append(.send(due))
        }
        guard history != nil, conditions.duty == .master else { return actions }
        if conditions.nowMs - nextStopBaseMs > stopBackoff.maxMs { stopBackoff.reset() }
        let isStopBaseDue: Bool = conditions.nowMs >= nextStopBaseMs || schedule.isDrillRequested
        if isStopBaseDue, hasStopAfterBase(conditions) { schedule.isRepairDue = true }
        if unloggedChange != nil { schedule.isRepairDue = true }
        if schedule.isBaseDue(conditions.intervals, at: conditions.now) { actions += baseRequested() }
        if !isDrilling, schedule.isDrillDue(conditions.intervals, at: conditions.now) {
            isDrilling = true
            actions.append(.drill)
        }
        // A running restore may be reading the oldest objects, and a running base backup has no manifest yet.
        if let tidy = tidying.ticked(mayExpire: !isDrilling && !conditions.hasRunningJob && !isTakingBase) {
            actions.append(tidy)
        }
        return actions
    }

    package mutating func repositoryAnswered(_ answer: Answer, _ conditions: BackupConditions) -> [Action] {
        defer { request = .none }
        guard request == .inFlight, masterEpoch == conditions.masterEpoch else { return [] }
        if case .failed(let reason) = answer { return fail(reason, conditions) }
        error = nil
        nextRequestMs = conditions.nowMs + Self.reviewIntervalMs
        switch answer {
        case .failed: return []
        case .end(let found):
            observe(found, conditions)
            return []
        case .historyID(let history):
            state = .opening
            nextRequestMs = 0
            return history.map { breakChain($0, "this node was promoted by force") } ?? []
        case .opened(let history, _, _, let obstacle?): return breakChain(history, obstacle)
        case .opened(let history, let found, let contents, nil):
            state = .archiving(history: history, isTakingBase: false)
            end = found
            schedule.firstBase = contents.baseTimes.first
            schedule.lastBase = contents.baseTimes.last
            schedule.basePosition = contents.basePosition
            schedule.lastDrill = contents.lastDrill
            schedule.isOutdated = contents.isOutdated
            tidying.historyOpened()
            isSettled = false
            scheduleReview(conditions)
            return [.startArchiver]
        case .reviewed(let reviewed, let contents):
            guard reviewed == history else { return [] }
            guard let contents else { return stopArchiving(conditions) + breakChain(reviewed, Self.lostHistoryReason) }
            adopt(contents)
            tidying.historyReviewed()
            retryBackoff.reset()
            // The oldest base backup is about to expire, and the next review must notice that.
            let secondAge: Int? = contents.baseTimes.dropFirst().first.map { conditions.now.seconds - $0.seconds }
            if tidying.outcome == .done, let secondAge, let keepSeconds = conditions.intervals.keepSeconds,
                secondAge >= keepSeconds
            {
                isSettled = false
            }
            scheduleReview(conditions)
            return []
        }
    }

    package mutating func archiveAdvanced(to end: ArchiveEnd) {
        guard history != nil else { return }
        if end.position != self.end?.position {
            tidying.segmentWritten()
            retryBackoff.reset()
            nextRequestMs = min(nextRequestMs, nextCheckMs)
        }
        self.end = end
    }

    package mutating func tidyingEnded(_ outcome: TidySchedule.Outcome) {
        if case .failed(_, isDamage: true) = outcome, outcome != tidying.outcome { schedule.isRepairDue = true }
        tidying.ended(outcome)
    }

    /// An operator has removed the cause of a failure.
    package mutating func retryRequested() { nextRequestMs = 0 }

    package mutating func archiverFailed(_ reason: String, _ conditions: BackupConditions) -> [Action] {
        guard history != nil else { return [] }
        // A master that steps down closes the archiver's source, before the next tick finds the change of role.
        guard conditions.masterEpoch == masterEpoch else { return stopArchiving(conditions) }
        return stopArchiving(conditions) + fail(reason, conditions)
    }

    /// The node's log no longer reaches back to the archive's end.
    package mutating func archiverFoundGap(_ conditions: BackupConditions) -> [Action] {
        guard let history else { return [] }
        return stopArchiving(conditions) + breakChain(history, "the log was purged before it was archived")
    }

    package mutating func baseRequested() -> [Action] {
        guard case .archiving(let history, isTakingBase: false) = state else { return [] }
        state = .archiving(history: history, isTakingBase: true)
        isUnloggedChangeInBase = true
        return [.takeBase]
    }

    package mutating func masterMayDifferFromLog(in object: String) {
        unloggedChange = object
        isUnloggedChangeInBase = false
    }

    /// `schedule.isDrillRequested` stays true until a drill has ended.
    package mutating func drillRequested() { schedule.drillRequested() }

    package mutating func baseEnded(error: String?, at position: Position? = nil, _ conditions: BackupConditions) {
        guard case .archiving(let history, isTakingBase: true) = state else { return }
        state = .archiving(history: history, isTakingBase: false)
        schedule.baseEnded(error: error, at: conditions.now)
        guard error == nil else { return }
        broken = nil
        if isUnloggedChangeInBase { unloggedChange = nil }
        if hasStopAfterBase(conditions) { nextStopBaseMs = conditions.nowMs + stopBackoff.next() }
        schedule.basePosition = [schedule.basePosition, position].compactMap(\.self).max()
        nextRequestMs = 0
        isSettled = false
    }

    package mutating func drillEnded(history drilled: String, error: String?, _ conditions: BackupConditions) {
        isDrilling = false
        guard drilled == history else { return }
        schedule.drillEnded(error: error, at: conditions.now)
        // A review notices an operator's successful drill.
        if error != nil { nextRequestMs = min(nextRequestMs, nextCheckMs) }
    }

    // MARK: Decisions

    /// The reason why a restore may not lead to the master's state. Only the master provides the next base backup then.
    package func doubt(_ conditions: BackupConditions) -> String? {
        unloggedChange.map { "the master's \($0) differs from its log" }
            ?? (hasStopAfterBase(conditions) ? "a slave could not apply a transaction" : nil)
    }

    /// One slave is reason enough: either no replay can pass that transaction, or the slave had diverged, and a base
    /// backup may be its copy.
    private func hasStopAfterBase(_ conditions: BackupConditions) -> Bool {
        guard let stop = conditions.lastStop, let base = schedule.basePosition else { return false }
        return base <= stop
    }

    private func dueRequest(_ conditions: BackupConditions) -> Request? {
        switch state {
        case .observing:
            conditions.duty == .slave
                ? .readEnd(toleratesFailure: nextRequestMs == 0, checksRepository: conditions.nowMs >= nextCheckMs)
                : nil
        case .leavingHistory: conditions.duty == .master ? .readHistoryID : nil
        case .opening: conditions.duty == .master ? .open(replacing: broken?.history) : nil
        case .archiving: .review
        }
    }

    private mutating func scheduleReview(_ conditions: BackupConditions) {
        let idleMs: Int = min(
            Self.idleReviewIntervalMs,
            max(Self.reviewIntervalMs, (conditions.intervals.keepSeconds ?? .max / 1000) * 1000 / 2)
        )
        nextCheckMs = conditions.nowMs + Self.reviewIntervalMs
        nextRequestMs = isSettled && healthProblem(conditions) == nil ? conditions.nowMs + idleMs : nextCheckMs
        isSettled = true
    }

    /// A master without backup settings cannot report a stalled archive itself, so its slaves do.
    private mutating func observe(_ found: ArchiveEnd?, _ conditions: BackupConditions) {
        end = found ?? end
        let isStalled: Bool = found.map { conditions.now.seconds - $0.time.seconds > Self.stalledSeconds } ?? false
        state = .observing(stalledAt: isStalled ? found?.time : nil)
        if found == nil { return nextRequestMs = conditions.nowMs + retryBackoff.next() }
        retryBackoff.reset()
        if isStalled { nextRequestMs = conditions.nowMs + Self.stalledRetryMs }
        if conditions.nowMs >= nextCheckMs { nextCheckMs = conditions.nowMs + Self.idleReviewIntervalMs }
    }

    /// Notices drills and deletions by others.
    private mutating func adopt(_ contents: HistoryContents) {
        if let drill = contents.lastDrill, schedule.lastDrill.map({ $0 < drill }) ?? true {
            schedule.drillEnded(error: nil, at: drill)
        }
        // The listing may be older than a base backup that has ended since.
        let lastBaseSeconds: Int = schedule.lastBase?.seconds ?? 0
        let isCurrent: Bool = contents.baseTimes.last.map { $0.seconds + 1 >= lastBaseSeconds } ?? true
        if !isTakingBase, isCurrent {
            schedule.lastBase = contents.baseTimes.last
            schedule.basePosition = contents.basePosition
            schedule.isOutdated = contents.isOutdated
        }
        schedule.firstBase = contents.baseTimes.first
    }

    private mutating func stopArchiving(_ conditions: BackupConditions) -> [Action] {
        guard history != nil else { return [] }
        baseEnded(error: Self.interruptedBaseReason, conditions)
        state = .opening
        return [.stopArchiver]
    }

    private mutating func fail(_ reason: String, _ conditions: BackupConditions) -> [Action] {
        defer { error = reason }
        nextRequestMs = conditions.nowMs + retryBackoff.next()
        return reason == error ? [] : [.reportFailure(reason)]
    }

    private mutating func breakChain(_ history: String, _ reason: String) -> [Action] {
        broken = (history, reason)
        schedule = BackupSchedule()
        nextRequestMs = 0
        return [.reportBrokenChain(reason)]
    }

    // MARK: Reports

    package var isChainBroken: Bool { broken != nil }

    /// The moments that the store alone lets a restore reach.
    package var restorable: ClosedRange<Moment>? {
        guard let first = schedule.firstBase, let last = end?.time, first <= last else { return nil }
        return first...last
    }

    package func healthProblem(_ conditions: BackupConditions) -> String? {
        if let reason = error ?? conditions.storeTrouble { return "Backups do not work: \(reason)." }
        if case .observing(let stalledAt?) = state {
            return
                """
                The archive is complete only up to \(stalledAt.text); check that the master has the same backup \
                settings.
                """
        }
        guard conditions.isMaster else { return nil }
        if let broken {
            return "The backup chain is broken, because \(broken.reason); a new base backup will continue it."
        }
        if let reason = schedule.baseError { return "The last base backup has failed: \(reason)." }
        if let reason = schedule.drillError { return "The last restore drill has failed: \(reason)." }
        if case .failed(let reason, _) = tidying.outcome {
            return "Old backups cannot be compacted or deleted: \(reason)."
        }
        let time: Moment = history == nil ? lastArchiving : end?.checkedAt ?? lastArchiving
        if conditions.now.seconds - time.seconds > Self.staleSeconds {
            guard history != nil else { return "Nothing is archived, because the repository does not answer." }
            return "The archive is complete only up to \(time.text)."
        }
        guard let reason = doubt(conditions) else { return nil }
        let remedy: String =
            isTakingBase ? "is being taken" : "follows after a backoff, or at once with ddbnode backup create"
        return "The archive may be wrong, because \(reason); a new base backup \(remedy)."
    }

    package var summary: String {
        guard let restorable else {
            return schedule.firstBase == nil ? "There is no base backup yet." : "The first base backup is complete."
        }
        return "Backups can restore \(restorable.lowerBound.text) to \(restorable.upperBound.text). "
            + (schedule.lastDrill.map { "The last drill was at \($0.text)." } ?? "No drill has run yet.")
            + (tidying.outcome == .deletionRefused ? " The store does not let expired backups be deleted yet." : "")
    }
}
