package import ClusterModel
package import Consensus

/// Decides when a follower's database starts, where it resumes in the journal, and how far it may apply.
///
///     unstarted ──last writes settled──► down ──up──► reconciling ──applier started──► applying
///                                          ▲                ▲ the journal lacks its position │
///                                          └───── down ─────┴────────────────────────────────┘
///
/// A reconciliation makes the database's tables, its binlog and the journal agree on one position. It goes through the
/// cases of `Step` in their order, and skips those that are not needed.
package struct ReplicaMachine: Sendable {
    package enum Phase: Equatable, Sendable {
        /// A former master's database must first learn the outcome of its last writes, or be replaced.
        case unstarted(awaitsSnapshot: Bool)
        case down
        /// - Parameter isRepeated: whether the database was already applying.
        case reconciling(Step, isRepeated: Bool)
        /// The last reconciliation has failed, and the node will try another.
        case unreconciled
        /// - Parameter purgesUpTo: is set while the database is flushed for a purge of the journal.
        case applying(purgesUpTo: Position?)
        case closed
    }

    package enum Step: Equatable, Sendable {
        case readingPositions
        case findingForeignWrite(ReplicaPositions)
        case resettingBinlog(ReplicaPositions)
        case recording(ReplicaPositions, isJournalForeign: Bool)
        case resettingJournal(ReplicaPositions)
        case startingApplier
    }

    /// The role of the node, which decides whether a doubtful database is replaced.
    package enum Duty: Equatable, Sendable {
        case following
        /// - Parameter isIrreplaceable: whether the elected node has found that it cannot hand over.
        case takingOver(isIrreplaceable: Bool)
    }

    /// If the action of a step fails, call `stepFailed`.
    package enum Action: Equatable, Sendable {
        /// - Parameter rollsBackThrough: the last of the writes as master that must be rolled back, if any must.
        case startDatabase(rollsBackThrough: Position?)
        /// Call `positionsRead`.
        case readPositions
        /// Find out whether somebody has written past the node, and call `foreignWriteChecked`.
        case findForeignWrite
        /// Replace the binlog by an empty one that follows this position, and call `binlogReset`.
        case resetBinlog(ReplicaPositions, after: Position)
        /// Store that no doubt remains about the database at this position, and call `reconciliationRecorded`.
        case recordReconciliation(at: Position, replacedData: Bool)
        /// - Parameter forgetsEarlier: whether the former position belongs to another history, and may be later.
        case adoptPosition(Position, forgetsEarlier: Bool)
        /// Flush the database, empty the journal so that it continues this position, and call `journalReset`.
        case resetJournal(after: Position)
        /// Start the database's replica threads, and call `applierStarted`.
        case startApplier(repairsPositionTo: Position?, replacedData: Bool)
        /// The database has transactions outside the cluster's log, and must be replaced.
        case reportDivergence(String)
        /// The database may have a change that no log has, and must be replaced. The journal stays valid.
        case reportCrashDoubt(String)
        case reconciliationEnded(failure: StepFailure?, isRepeated: Bool)
        case applyLimitMoved
        /// Make the database's commits durable, and call `flushed`.
        case flushDatabase
        case purgeJournal(upTo: Position)
    }

    package private(set) var phase: Phase
    package var duty: Duty = .following
    /// The reason why the database does not start.
    package var startFailure: String?
    /// Limits applying to the part of the journal that a quorum has.
    package private(set) var applyLimit: ApplyLimit = ApplyLimit()
    /// Whether a snapshot of the master has just replaced a diverged database. It then prevails over the journal.
    private var hasReplacedData: Bool = false
    /// Whether the master's log has, or will have, other transactions under GTIDs of the journal. Only a new database
    /// ends that.
    private var hasForkedJournal: Bool = false

    package init(awaitsSnapshot: Bool = false) { phase = .unstarted(awaitsSnapshot: awaitsSnapshot) }

    // MARK: Status

    package var isUnstarted: Bool { if case .unstarted = phase { true } else { false } }
    package var awaitsSnapshot: Bool { phase == .unstarted(awaitsSnapshot: true) }

    /// Whether a reconciliation has succeeded since the database started, and no further one is running.
    package var isReconciled: Bool { if case .applying = phase { true } else { false } }

    package var isDatabaseUp: Bool {
        switch phase {
        case .unstarted, .down, .closed: false
        case .reconciling, .unreconciled, .applying: true
        }
    }

    /// The reason why a crash requires a new database. An elected node serves all the same if no other node can.
    package func crashDifference(_ view: ReplicaView) -> String? {
        guard !hasReplacedData else { return nil }
        guard case .takingOver(let isIrreplaceable) = duty else { return view.crashDifference }
        return isIrreplaceable || view.isOnlyDataVoter ? nil : view.crashDifference
    }

    // MARK: Starting and stopping

    /// Call this whenever the journal may have been cut.
    package mutating func startDatabaseIfAllowed(_ view: ReplicaView) -> [Action] {
        guard phase == .unstarted(awaitsSnapshot: false) else { return [] }
        let outcome: InDoubtWrites = InDoubtWrites(upTo: view.inDoubtWritesEnd, view.history, applyLimit.commitLimit)
        guard outcome != .undecided else { return [] }
        phase = .down
        return [.startDatabase(rollsBackThrough: outcome == .rolledBack ? view.inDoubtWritesEnd : nil)]
    }

    /// A snapshot has replaced the database's files.
    package mutating func snapshotInstalled(_ view: ReplicaView) -> [Action] {
        if awaitsSnapshot { phase = .unstarted(awaitsSnapshot: false) }
        return startDatabaseIfAllowed(view)
    }

    package mutating func divergedDataReplaced() { hasReplacedData = true }
    package mutating func journalForked() { hasForkedJournal = true }

    /// The caller then prepares the database, and calls `positionsRead`.
    package mutating func databaseIsUp() {
        guard phase != .closed else { return }
        startFailure = nil
        phase = .reconciling(.readingPositions, isRepeated: false)
    }

    package mutating func databaseIsDown() { if isDatabaseUp { phase = .down } }
    package mutating func close() { phase = .closed }

    // MARK: Reconciling

    /// The database has asked for a position that the journal does not have.
    package mutating func journalLacksPosition() -> [Action] {
        guard isReconciled else { return [] }
        phase = .reconciling(.readingPositions, isRepeated: true)
        return [.readPositions]
    }

    package mutating func positionsRead(_ positions: ReplicaPositions, _ view: ReplicaView) -> [Action] {
        guard step == .readingPositions else { return [] }
        if let reason = crashDifference(view) {
            // An elected node ships its log, and then hands over.
            return (duty == .following ? [.reportCrashDoubt(reason)] : []) + stepFailed(StepFailure(reason))
        }
        guard positions.hasOwnTail, view.isDatabasePrivate else { return repairBinlog(positions, view) }
        advance(to: .findingForeignWrite(positions))
        return [.findForeignWrite]
    }

    package mutating func foreignWriteChecked(isFound: Bool, _ view: ReplicaView) -> [Action] {
        guard case .findingForeignWrite(let positions)? = step else { return [] }
        return isFound
            ? diverge("somebody wrote to this slave's database past its node") : repairBinlog(positions, view)
    }

    /// Where the binlog and the tables may disagree, the tables count. GTID strict mode would reject the transactions
    /// that the journal then repeats, so the binlog must go.
    private mutating func repairBinlog(_ positions: ReplicaPositions, _ view: ReplicaView) -> [Action] {
        let wasMaster: Bool = view.inDoubtWritesEnd != nil
        let isBinlogDoubtful: Bool = view.mayLackRows && positions.isBinlogAhead && !wasMaster
        guard isBinlogDoubtful || positions.hasOwnTail else { return compareWithJournal(positions, view) }
        // DDL that has completed except for its position counts as applied, unless the machine has crashed.
        let applied: Position = isBinlogDoubtful ? positions.slave : positions.latest
        advance(
            to: .resettingBinlog(
                ReplicaPositions(slave: positions.slave, binlog: applied, hasOwnTail: positions.hasOwnTail)
            )
        )
        return [.resetBinlog(positions, after: applied)]
    }

    package mutating func binlogReset(_ view: ReplicaView) -> [Action] {
        guard case .resettingBinlog(let positions)? = step else { return [] }
        return compareWithJournal(positions, view)
    }

    private mutating func compareWithJournal(_ positions: ReplicaPositions, _ view: ReplicaView) -> [Action] {
        let applied: Position = positions.latest
        // A sequence number that a failover has cut off may have been used again, so the whole GTID is compared.
        let isContradicted: Bool = view.history.contradicts(applied)
        let hasKeptCutWrites: Bool = view.inDoubtWritesEnd != nil && !view.history.contains(applied)
        let isJournalForeign: Bool = isContradicted || hasKeptCutWrites || hasForkedJournal && hasReplacedData
        guard !isJournalForeign || hasReplacedData else {
            return diverge("its database is at \(applied), which the cluster's log does not hold")
        }
        advance(to: .recording(positions, isJournalForeign: isJournalForeign))
        return [.recordReconciliation(at: applied, replacedData: hasReplacedData)]
    }

    package mutating func reconciliationRecorded(_ view: ReplicaView) -> [Action] {
        guard case .recording(let positions, let isJournalForeign)? = step else { return [] }
        let applied: Position = positions.latest
        if hasReplacedData { applyLimit.historyReplaced(after: applied) }
        var actions: [Action] = [.adoptPosition(applied, forgetsEarlier: hasReplacedData)]
        // A database has only committed transactions.
        if applyLimit.commitLimit != .all { actions += raiseCommitLimit(to: .upTo(applied), applied: applied) }
        let isEmptyAtPosition: Bool = view.startsAfter == nil && view.written == applied
        if isEmptyAtPosition || !isJournalForeign && view.continues(from: applied) {
            return actions + startApplier(positions)
        }
        advance(to: .resettingJournal(positions))
        return actions + [.resetJournal(after: applied)]
    }

    package mutating func journalReset() -> [Action] {
        guard case .resettingJournal(let positions)? = step else { return [] }
        return startApplier(positions)
    }

    private mutating func startApplier(_ positions: ReplicaPositions) -> [Action] {
        if hasReplacedData { hasForkedJournal = false }
        advance(to: .startingApplier)
        return [
            .startApplier(
                repairsPositionTo: positions.isBinlogAhead ? positions.binlog : nil,
                replacedData: hasReplacedData
            )
        ]
    }

    package mutating func applierStarted() -> [Action] {
        guard case .reconciling(.startingApplier, let isRepeated) = phase else { return [] }
        hasReplacedData = false
        phase = .applying(purgesUpTo: nil)
        return [.reconciliationEnded(failure: nil, isRepeated: isRepeated)]
    }

    package mutating func stepFailed(_ failure: StepFailure) -> [Action] {
        guard case .reconciling(_, let isRepeated) = phase else { return [] }
        // A database that was applying repeats its request, which begins another attempt.
        phase = isRepeated ? .applying(purgesUpTo: nil) : .unreconciled
        return [.reconciliationEnded(failure: failure, isRepeated: isRepeated)]
    }

    private mutating func diverge(_ reason: String) -> [Action] {
        [.reportDivergence(reason)] + stepFailed(StepFailure(reason))
    }

    private var step: Step? { if case .reconciling(let step, _) = phase { step } else { nil } }

    private mutating func advance(to next: Step) {
        guard case .reconciling(_, let isRepeated) = phase else {
            preconditionFailure("a step belongs to a reconciliation")
        }
        phase = .reconciling(next, isRepeated: isRepeated)
    }

    // MARK: The apply limit

    /// Call this with a commit position that a leader has reported over a link whose logs were matched.
    package mutating func raiseCommitLimit(to limit: CommitLimit, applied: Position) -> [Action] {
        applyLimit.raiseCommitLimit(limit, applied: applied) ? [.applyLimitMoved] : []
    }

    package mutating func journalWillBeCut(after position: Position) { applyLimit.historyReplaced(after: position) }

    /// The link to the leader has ended, and everything that it has sent is written.
    package mutating func linkEnded(written: Position) -> [Action] {
        let former: ApplyLimit = applyLimit
        applyLimit.linkEnded(written: written)
        return applyLimit == former ? [] : [.applyLimitMoved]
    }

    // MARK: Purging

    /// The journal has files that end at or before `applied`. A crash could undo those transactions in the database, so
    /// that is flushed first.
    package mutating func journalCanBePurged(upTo applied: Position) -> [Action] {
        guard phase == .applying(purgesUpTo: nil) else { return [] }
        phase = .applying(purgesUpTo: applied)
        return [.flushDatabase]
    }

    package mutating func flushed(succeeded: Bool) -> [Action] {
        guard case .applying(let position?) = phase else { return [] }
        phase = .applying(purgesUpTo: nil)
        return succeeded ? [.purgeJournal(upTo: position)] : []
    }
}
