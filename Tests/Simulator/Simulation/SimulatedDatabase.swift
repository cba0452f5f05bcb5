import ClusterModel
import Consensus
import SlaveMachine

/// A node's database. As a follower's, it does what `ReplicaMachine` decides.
final class SimulatedDatabase {
    /// The number of the log's entries that the tables have.
    var applied: Int = 0
    /// The number of those that a crash leaves for certain.
    var flushed: Int = 0
    /// A snapshot that is installed, and can still be undone.
    var pendingSnapshot: [Entry]?
    /// The contents of an accepted snapshot, until the journal continues them. They replace `applied` then.
    private var snapshot: [Entry]?
    /// The end of the binlog, if a crash of the machine has left it ahead of the tables.
    private var binlogEnd: Position?

    private(set) var machine: ReplicaMachine = ReplicaMachine()
    private unowned let node: SimulatedNode
    /// It grows whenever the database stops, which ends the steps that are under way.
    private var run: Int = 0
    private var isApplying: Bool = false

    init(_ node: SimulatedNode) { self.node = node }

    private var cluster: SimulatedCluster { node.cluster }
    var hasUnreconciledSnapshot: Bool { pendingSnapshot != nil || snapshot != nil }
    var position: Position { node.log.position(applied) }

    private var view: ReplicaView {
        let history: LogHistory =
            cluster.breaks(.journalNotCompared) && snapshot != nil ? LogHistory(isComplete: false) : node.log.history
        var view: ReplicaView = ReplicaView(history: history, written: node.log.end)
        view.startsAfter = node.log.startsAfter
        view.inDoubtWritesEnd = cluster.breaks(.inDoubtWritesKept) ? nil : node.folder.inDoubtWritesEnd
        view.mayLackRows = binlogEnd != nil && !cluster.breaks(.binlogTrusted)
        return view
    }

    // MARK: Events

    /// The node has begun to follow, in a new process or after it was master.
    func begin() {
        machine = ReplicaMachine()
        startIfAllowed()
    }

    func startIfAllowed() { if machine.isUnstarted { perform(machine.startDatabaseIfAllowed(view)) } }
    func setDuty(_ duty: ReplicaMachine.Duty) { machine.duty = duty }
    func raiseCommitLimit(to limit: CommitLimit) { perform(machine.raiseCommitLimit(to: limit, applied: position)) }
    func journalWillBeCut(after position: Position) { machine.journalWillBeCut(after: position) }

    func linkEnded() {
        if cluster.breaks(.commitLimitOutlastsLink), machine.applyLimit.commitLimit != .all { return }
        perform(machine.linkEnded(written: node.log.end))
    }

    func divergedDataReplaced() { machine.divergedDataReplaced() }
    func purgeJournal() { if applied > node.log.purgedCount { perform(machine.journalCanBePurged(upTo: position)) } }

    /// The database is a master's from now on, or its process has ended.
    func close() {
        stop()
        machine.close()
    }

    func machineCrashed() {
        guard snapshot == nil else { return }
        let kept: Int = cluster.random.number(in: flushed..<applied + 1)
        if kept < applied, binlogEnd == nil { binlogEnd = position }
        applied = kept
        if applied < node.log.purgedCount { report("has purged entries that a crash has undone in its database") }
    }

    /// Stops the database, and starts it on the snapshot, or on its former files if that is nil.
    func restart(on files: [Entry]?) {
        stop()
        pendingSnapshot = files
        let actions: [ReplicaMachine.Action] = machine.snapshotInstalled(view)
        if actions.isEmpty { start() } else { perform(actions) }
    }

    private func stop() {
        run += 1
        isApplying = false
        machine.databaseIsDown()
    }

    /// Runs a step after a moment, unless the database stops first.
    private func later(_ range: Range<Int>, _ step: @escaping () -> Void) {
        node.after(us: cluster.random.number(in: range)) { [self, run] in if self.run == run { step() } }
    }

    // MARK: Starting

    private func start() {
        later(cluster.weather.persistUs) { [self] in
            if pendingSnapshot != nil, cluster.chance(cluster.weather.snapshotFailsPercent),
                node.snapshot.restoreFailed()
            {
                return
            }
            machine.databaseIsUp()
            guard let contents = pendingSnapshot else { return readPositions() }
            node.snapshot.restoreBegan(at: contents.end)
            node.tenderMoment()
            later(cluster.weather.persistUs) { [self] in accept(contents) }
        }
    }

    private func accept(_ contents: [Entry]) {
        pendingSnapshot = nil
        snapshot = contents
        binlogEnd = nil
        node.snapshot.restoreCompleted()
        node.tenderMoment()
        later(cluster.weather.persistUs) { [self] in readPositions() }
    }

    private func readPositions() {
        let tables: Position = snapshot?.end ?? position
        perform(
            machine.positionsRead(ReplicaPositions(slave: tables, binlog: binlogEnd ?? tables, hasOwnTail: false), view)
        )
    }

    // MARK: Actions

    private func perform(_ actions: [ReplicaMachine.Action]) { for action in actions { perform(action) } }

    private func perform(_ action: ReplicaMachine.Action) {
        switch action {
        case .startDatabase(let rolledBack):
            if rolledBack == nil { keepWritesInDoubt() }
            start()
        case .readPositions: readPositions()
        case .findForeignWrite: perform(machine.foreignWriteChecked(isFound: false, view))
        case .resetBinlog:
            binlogEnd = nil
            perform(machine.binlogReset(view))
        case .recordReconciliation:
            guard node.folder.inDoubtWritesEnd == nil || node.store({ $0.inDoubtWritesEnd = nil }) else { return }
            perform(machine.reconciliationRecorded(view))
        case .adoptPosition(let adopted, _):
            let tables: Position = snapshot?.end ?? position
            if adopted != tables { report("resumes after \(adopted), but its tables end at \(tables)") }
        case .resetJournal: resetJournal()
        case .startApplier: startApplier()
        case .reportDivergence(let reason), .reportCrashDoubt(let reason): node.databaseDiverged(reason)
        case .reconciliationEnded(let failure, _): if failure == nil { node.applyingStarted() }
        case .applyLimitMoved:
            startIfAllowed()
            applyMore()
        case .flushDatabase:
            if !cluster.breaks(.purgeWithoutFlush) { flushed = applied }
            perform(machine.flushed(succeeded: true))
        case .purgeJournal(let position):
            node.log.purge(upTo: Int(position.sequence))
            cluster.outcome.purges += 1
        }
    }

    /// A former master's database commits the writes that it does not roll back.
    private func keepWritesInDoubt() {
        guard !hasUnreconciledSnapshot, let end = node.folder.inDoubtWritesEnd, let count = node.log.count(upTo: end),
            count > applied
        else { return }
        show(count)
        flushed = applied
    }

    private func resetJournal() {
        guard let contents = snapshot else {
            return report("has a journal that does not continue its database")
        }
        node.journalWillBeReset()
        node.log.startOver(after: contents)
        node.noteDurable()
        perform(machine.journalReset())
    }

    private func startApplier() {
        if let contents = snapshot.take() {
            guard node.log.entries.starts(with: contents) else {
                return report("applies a journal that contradicts its snapshot")
            }
            applied = 0
            show(contents.count)
            flushed = applied
            cluster.outcome.snapshots += 1
            node.tell("runs on the snapshot of \(position)")
        }
        perform(machine.applierStarted())
    }

    private func report(_ violation: String) { cluster.checker.report("\(node.name) \(violation)") }

    // MARK: Applying

    private var applicableCount: Int {
        guard machine.isReconciled else { return 0 }
        let log: EntryLog = node.log
        if cluster.breaks(.applyAboveWatermark) { return log.durable }
        // The database takes what comes by its sequence number alone.
        return min(
            Int(
                machine.applyLimit.lastApplicablePosition(written: log.end, durable: log.position(log.durable)).sequence
            ),
            log.count
        )
    }

    func applyMore() {
        let limit: Int = applicableCount
        guard node.isUp, !isApplying, applied < limit else { return }
        isApplying = true
        let count: Int = applied + 1 + cluster.random.number(in: 0..<limit - applied)
        later(cluster.weather.applyUs) { [self] in
            isApplying = false
            // After a split, the node's journal may have been cut meanwhile.
            show(node.folder.hasYielded ? max(applied, min(count, applicableCount)) : count)
            if cluster.chance(30) { flushed = applied }
            if node.leading != nil { node.leaderApplied() }
            applyMore()
        }
    }

    /// Whether the forced side began with these entries, and the other side has committed them since.
    private func isCommittedOnBothSides(_ count: Int) -> Bool {
        guard let base = cluster.forced?.base, count <= node.log.count, count >= applied else { return false }
        let entries: ArraySlice<Entry> = node.log.entries[..<count]
        return base.starts(with: entries) && cluster.checker.committed.starts(with: entries)
    }

    /// The tables have this many of the log's entries.
    func show(_ count: Int) {
        // A node that has given way shows the history of its former side until it is rebuilt.
        if !node.folder.hasYielded, !isCommittedOnBothSides(count) {
            node.check { $0.applied(node.name, node.log, from: applied, to: count) }
        }
        applied = max(applied, min(count, node.log.count))
    }
}
