package import ClusterModel
package import Replication

/// Decides when a slave takes a snapshot, from which donor, and what follows a failure.
///
///     idle ──needed──► checking ──► queued ──its turn──► fetching ──complete──► replacing ──restored──► idle
///                                     ▲                     │ every donor failed
///                                     └────── pausing ◄─────┘
///
/// A slave that gives up returns to `idle` from any phase, and begins no other snapshot for a while.
package struct SnapshotMachine: Sendable {
    /// A snapshot that replaces only the database. The journal keeps what the node has acknowledged, and grows on.
    package struct Rebuild: Equatable, Sendable {
        /// The lowest usable position of the snapshot.
        package let floor: Position
        /// The last transaction before the one that cannot be applied, or nil if an operator has asked for the rebuild.
        package let after: Position?

        var isAutomatic: Bool { after != nil }

        package init(floor: Position, after: Position?) {
            self.floor = floor
            self.after = after
        }
    }

    package enum Purpose: Equatable, Sendable {
        /// The node has no data and serves nothing yet, so it neither needs a turn nor delays another node.
        case firstCopy
        /// The node's log cannot be continued.
        case newLog
        case rebuild(Rebuild)

        var rebuild: Rebuild? { if case .rebuild(let rebuild) = self { rebuild } else { nil } }
    }

    package enum Phase: Equatable, Sendable {
        case idle
        /// The node finds out whether the database's contents may be replaced.
        case checking(Purpose, reason: String)
        /// Automatic rebuilds run one at a time. The reason is nil for a further attempt.
        case queued(Purpose, reason: String?, sinceMs: Int)
        case fetching(Purpose, donor: NodeStatus, laterDonors: [NodeStatus], floor: Position)
        case pausing(Purpose, failure: String, untilMs: Int)
        /// The new files are being installed, or the database is starting on them.
        case replacing(Purpose, Position, repaired: Divergence?)
        case stopped
    }

    package enum FetchOutcome: Sendable {
        /// The snapshot is complete and on disk, beside the database.
        case ready(Position, SnapshotKind)
        /// Another attempt may succeed.
        case failed(String)
        /// The donor cannot provide a snapshot, now or later.
        case refused(String)
    }

    package enum Action: Equatable, Sendable {
        /// Find out whether the database's contents may be replaced, and call `checked`.
        case checkContents
        /// Use the link to the master only for heartbeats, or for the log again.
        case suspendLink, resumeLink
        /// Fetch a snapshot that is not older than `floor`, and call `fetchEnded`.
        case fetch(from: NodeStatus, floor: Position)
        case cancelFetch
        case tick(afterMs: Int)
        /// Stop the database, and start it on the snapshot. Call `giveUp` if that fails.
        case install(Position, SnapshotKind, savesBinlog: Bool)
        /// Stop the database, put its former files back, and call `giveUp`.
        case restoreFormerFiles(reason: String)
        case divergedDataReplaced
        /// Store this as the position after which the database has last stopped.
        case storeStop(after: Position)
        case rebuildEnded(Rebuild, isInUse: Bool)
        case report(Report)
    }

    /// An event for the logs.
    package enum Report: Equatable, Sendable {
        case notReplaceable(String)
        case began(reason: String)
        case donorSkipped(NodeStatus, reason: String)
        case attemptFailed(String, retryMs: Int)
        case fetched(from: NodeID)
        case completed(Position)
        case cancelled
        case abandoned(String)
    }

    package struct Divergence: Equatable, Sendable {
        let reason: String
        /// Whether only the database is in doubt, so that the node can go on acknowledging.
        let hasValidLog: Bool
    }

    private static let delayAfterGivingUpMs: Int = 60_000
    private static let sitesWaitMsMax: Int = 10_000

    package private(set) var phase: Phase = .idle
    /// The reason why the last snapshot has failed, or why none can be taken.
    package private(set) var failureReason: String?
    /// It is set from when the database has diverged from the cluster's log until a snapshot is being installed, and
    /// again if that fails.
    private var divergence: Divergence?
    /// Whether an operator has asked for the next or the queued snapshot, which then waits for no turn.
    private var skipsQueue: Bool = false
    private var earliestStartMs: Int = 0
    private var backoff: Backoff = Backoff(initialMs: 2000, maxMs: 60_000)
    /// The position of the last snapshot, if a slave was its donor. If it has not helped, the master is asked next.
    private var lastSlaveSnapshot: Position?
    /// If the database does not start on its former files either, the snapshot is not the cause.
    private var hasRestoredFormerFiles: Bool = false

    package init() {}

    // MARK: Status

    package var hasDiverged: Bool { divergence != nil }

    package var isInProgress: Bool {
        switch phase {
        case .idle, .checking, .stopped: false
        case .queued, .fetching, .pausing, .replacing: true
        }
    }

    package var rebuildRequest: RebuildTurns.Request {
        switch phase {
        case .idle, .checking, .pausing, .stopped: .idle
        case .queued: .waiting
        case .fetching, .replacing: purpose == .firstCopy ? .idle : .running
        }
    }

    /// Whether the node's log stays valid and can keep growing, even if its database is about to be replaced.
    package func hasConsistentLog(isLogEndKnown: Bool) -> Bool {
        switch phase {
        case .idle, .checking, .stopped: true
        case .queued, .fetching, .pausing: purpose?.rebuild != nil && isLogEndKnown
        case .replacing: false
        }
    }

    private var purpose: Purpose? {
        switch phase {
        case .idle, .stopped: nil
        case .checking(let purpose, _), .queued(let purpose, _, _), .fetching(let purpose, _, _, _): purpose
        case .pausing(let purpose, _, _), .replacing(let purpose, _, _): purpose
        }
    }

    // MARK: Beginning

    /// The database has transactions that the cluster's log lacks, so only a snapshot can repair it. Every fetch that
    /// begins from now on asks the master.
    package mutating func databaseDiverged(_ reason: String, hasValidLog: Bool = false) {
        guard !hasValidLog || divergence == nil else { return }
        divergence = Divergence(reason: reason, hasValidLog: hasValidLog)
    }

    /// Call this once the master is reachable.
    ///
    /// - Parameter logStart: the position after which the node's log begins.
    package mutating func beginForcedSnapshot(logStart: Position = .start, nowMs: Int) -> [Action] {
        guard let divergence, phase == .idle else { return [] }
        let purpose: Purpose = divergence.hasValidLog ? .rebuild(Rebuild(floor: logStart, after: nil)) : .newLog
        return begin(purpose, reason: divergence.reason, nowMs: nowMs)
    }

    /// Returns no action if no rebuild can begin now.
    package mutating func begin(_ rebuild: Rebuild, reason: String, nowMs: Int) -> [Action] {
        guard !isInProgress, phase != .stopped else { return [] }
        return begin(.rebuild(rebuild), reason: reason, nowMs: nowMs)
    }

    /// Call this when the master reports its position, or that it cannot send the next transaction.
    package mutating func beginIfNeeded(_ inputs: SnapshotPolicy.Inputs, by policy: SnapshotPolicy, nowMs: Int)
        -> [Action]
    {
        guard phase == .idle else { return [] }
        switch policy.decide(inputs) {
        case .replay:
            if nowMs >= earliestStartMs { failureReason = nil }
            return []
        case .needsOperator(let reason):
            failureReason = "a snapshot would lose what only this node has: \(reason)"
            return []
        case .snapshot(let reason):
            let isEmpty: Bool = inputs.journalEnd == .start && inputs.appliedPosition == .start
            return begin(isEmpty ? .firstCopy : .newLog, reason: reason, nowMs: nowMs)
        }
    }

    package mutating func clearRetryDelay() { earliestStartMs = 0 }
    package mutating func skipQueue() { skipsQueue = true }

    private mutating func begin(_ purpose: Purpose, reason: String, nowMs: Int) -> [Action] {
        precondition(!isInProgress, "a slave takes one snapshot at a time")
        guard nowMs >= earliestStartMs else { return [] }
        phase = .checking(purpose, reason: reason)
        return [.checkContents]
    }

    package mutating func checked(_ result: StepResult, _ view: SnapshotView) -> [Action] {
        guard case .checking(let purpose, let reason) = phase else { return [] }
        guard let obstacle = result.failure?.description else { return enqueue(purpose, reason: reason, view) }
        let isNew: Bool = failureReason != obstacle
        failureReason = obstacle
        earliestStartMs = view.nowMs + backoff.initialMs
        becomeIdle()
        return isNew ? [.report(.notReplaceable(obstacle))] : []
    }

    /// The database applies again by itself, so it needs no automatic rebuild.
    package mutating func applyFailureCleared() -> [Action] {
        guard purpose?.rebuild?.isAutomatic == true else { return [] }
        switch phase {
        case .idle, .checking, .replacing, .stopped: return []
        case .queued, .fetching, .pausing:
            becomeIdle()
            return [.cancelFetch, .report(.cancelled), .resumeLink]
        }
    }

    // MARK: Fetching

    /// Call this periodically, and when the time of `Action.tick` has passed.
    package mutating func tick(_ view: SnapshotView) -> [Action] {
        switch phase {
        case .queued: fetchIfItsTurn(view)
        case .pausing(let purpose, _, let untilMs) where view.nowMs >= untilMs: enqueue(purpose, reason: nil, view)
        case .idle, .checking, .fetching, .pausing, .replacing, .stopped: []
        }
    }

    private mutating func enqueue(_ purpose: Purpose, reason: String?, _ view: SnapshotView) -> [Action] {
        phase = .queued(purpose, reason: reason, sinceMs: view.nowMs)
        // During a rebuild, the node's acknowledgements still count, unless its log has diverged meanwhile. Any
        // other link is stuck, and must be reopened before the master's grant can arrive.
        let keepsReceiving: Bool =
            hasConsistentLog(isLogEndKnown: view.isLogEndKnown) && divergence?.hasValidLog != false
        // A reopened link has no turn yet, so the next tick decides about that.
        return keepsReceiving ? fetchIfItsTurn(view) : [.suspendLink, .tick(afterMs: 0)]
    }

    private mutating func fetchIfItsTurn(_ view: SnapshotView) -> [Action] {
        guard case .queued(let purpose, let reason, let sinceMs) = phase else { return [] }
        guard skipsQueue || purpose == .firstCopy || view.hasTurn else { return [] }
        // A new node learns the sites of its donors from the cluster's configuration. It can do without them, so the
        // wait is short.
        let waitsForSites: Bool = purpose == .firstCopy && view.lacksSites && view.nowMs - sinceMs < Self.sitesWaitMsMax
        guard !waitsForSites else { return [] }
        let began: [Action] = reason.map { [.report(.began(reason: $0))] } ?? []
        failureReason = nil
        let donors: [NodeStatus] = donors(for: purpose, view)
        let usable: [NodeStatus] = donors.filter { !view.hasNewerSeries($0) }
        if usable.isEmpty, let own = view.ownSeries, let newest = donors.compactMap({ view.series[$0.id] }).max() {
            let advice: String = "install \(newest) here, and restart the node"
            return began
                + giveUp("every donor has a newer MariaDB than this node's \(own); \(advice)", nowMs: view.nowMs)
        }
        return began + fetch(purpose, fromFirstOf: usable, view)
    }

    /// The lowest usable position. The node may have acknowledged its data, which an older snapshot would lose.
    ///
    /// The end of a diverged log means nothing, so any position will do. The donor must then be the master.
    private func floor(for purpose: Purpose, _ view: SnapshotView) -> Position {
        if let rebuild = purpose.rebuild { return rebuild.floor }
        return hasDiverged ? .start : view.logEnd
    }

    private func donors(for purpose: Purpose, _ view: SnapshotView) -> [NodeStatus] {
        let floor: Position = floor(for: purpose, view)
        if purpose.rebuild != nil { return view.donors(reaching: floor, includesSlaves: !hasDiverged) }
        // Only the master is certain to have everything that this node may have acknowledged.
        guard !hasDiverged, let acknowledged = view.acknowledged else {
            return view.donors(reaching: floor, includesSlaves: false)
        }
        return view.donors(reaching: max(floor, acknowledged), includesSlaves: lastSlaveSnapshot != floor)
    }

    private mutating func fetch(_ purpose: Purpose, fromFirstOf donors: [NodeStatus], _ view: SnapshotView) -> [Action]
    {
        guard let donor = donors.first else {
            return pause(purpose, after: "no master is known, so no donor can be chosen", view)
        }
        let floor: Position = floor(for: purpose, view)
        phase = .fetching(purpose, donor: donor, laterDonors: Array(donors.dropFirst()), floor: floor)
        return [.fetch(from: donor, floor: floor)]
    }

    package mutating func fetchEnded(_ outcome: FetchOutcome, _ view: SnapshotView) -> [Action] {
        guard case .fetching(let purpose, let donor, let laterDonors, let floor) = phase else { return [] }
        switch outcome {
        case .ready(let position, let kind):
            precondition(position.sequence >= floor.sequence, "a snapshot is not older than its floor")
            lastSlaveSnapshot = donor.role == .slave ? position : nil
            backoff.reset()
            let repaired: Divergence? = divergence.take()
            phase = .replacing(purpose, position, repaired: repaired)
            var actions: [Action] = [.report(.fetched(from: donor.id))]
            // Perhaps no slave tries the transactions that the master's snapshot skips, so each counts as a stop.
            if view.isStopped, donor.role == .master, let last = position.gtid, last.sequence > 0 {
                let previous: GTID = GTID(domain: 0, server: last.serverID, sequence: last.sequence - 1)
                actions.append(.storeStop(after: Position(previous)))
            }
            return actions + [.install(position, kind, savesBinlog: repaired != nil)]
        case .failed(let reason) where laterDonors.isEmpty:
            return pause(purpose, after: "\(donor.donorDescription): \(reason)", view)
        case .refused(let reason) where laterDonors.isEmpty:
            return giveUp("\(donor.donorDescription): \(reason)", nowMs: view.nowMs)
        case .failed(let reason), .refused(let reason):
            return [.report(.donorSkipped(donor, reason: reason))] + fetch(purpose, fromFirstOf: laterDonors, view)
        }
    }

    private mutating func pause(_ purpose: Purpose, after failure: String, _ view: SnapshotView) -> [Action] {
        let delayMs: Int = backoff.next()
        phase = .pausing(purpose, failure: failure, untilMs: view.nowMs + delayMs)
        // An elected node donates only once a majority has its log, and it may need this node's acknowledgement for
        // that.
        let helpsTakeover: Bool = hasDiverged && view.isLogEndKnown && view.nodes.contains(where: \.isInTakeover)
        return [.report(.attemptFailed(failure, retryMs: delayMs)), .tick(afterMs: delayMs)]
            + (helpsTakeover ? [.resumeLink] : [])
    }

    // MARK: Replacing

    /// The database has started on a snapshot, which an earlier process may have installed.
    package mutating func restoreBegan(at position: Position) -> [Action] {
        switch phase {
        case .stopped: return []
        case .replacing(let purpose, _, let repaired):
            phase = .replacing(purpose, position, repaired: repaired)
            return []
        case .idle, .checking, .queued, .fetching, .pausing:
            phase = .replacing(purpose ?? .newLog, position, repaired: nil)
            return [.cancelFetch]
        }
    }

    /// The database has stored the snapshot's position durably, and the former files are given up.
    package mutating func restoreCompleted() -> [Action] {
        guard case .replacing(let purpose, let position, let repaired) = phase else { return [] }
        hasRestoredFormerFiles = false
        failureReason = nil
        becomeIdle()
        var actions: [Action] = [.report(.completed(position))]
        if repaired != nil { actions.append(.divergedDataReplaced) }
        if let rebuild = purpose.rebuild { actions.append(.rebuildEnded(rebuild, isInUse: true)) }
        return actions
    }

    /// The database does not start on a physical snapshot. Returns no action if its former files were restored before.
    package mutating func restoreFailed(_ reason: String) -> [Action] {
        guard !exchange(&hasRestoredFormerFiles, with: true) else { return [] }
        let ended: [Action] = purpose?.rebuild.map { [.rebuildEnded($0, isInUse: false)] } ?? []
        return ended + [.restoreFormerFiles(reason: reason)]
    }

    // MARK: Ending

    /// Abandons the snapshot. Replication continues from the log, as far as that is possible.
    package mutating func giveUp(_ reason: String, nowMs: Int) -> [Action] {
        guard phase != .stopped else { return [] }
        if case .replacing(_, _, let repaired?) = phase, divergence?.hasValidLog != false { divergence = repaired }
        failureReason = reason
        earliestStartMs = nowMs + Self.delayAfterGivingUpMs
        becomeIdle()
        // The database can fail on an earlier process's snapshot while another one is being fetched.
        return [.cancelFetch, .report(.abandoned(reason)), .resumeLink]
    }

    package mutating func stop() -> [Action] {
        phase = .stopped
        return [.cancelFetch]
    }

    private mutating func becomeIdle() {
        precondition(phase != .stopped, "a stopped slave stays stopped")
        phase = .idle
        skipsQueue = false
    }
}
