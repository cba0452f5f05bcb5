package import AdminAPI
package import ClusterModel
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeConfig
package import NodeCore
import NodeLogging
package import Replication
package import SlaveMachine

/// Performs the actions of a slave's `SnapshotMachine`, and feeds their results back to it.
@LoopActor package final class SlaveSnapshot {
    package private(set) var machine: SnapshotMachine = SnapshotMachine()

    private let context: NodeContext
    private let scope: RoleScope
    private unowned let slave: any SnapshotJoiner
    private let installer: SnapshotInstaller
    private var fetch: SnapshotFetch?
    private var auditTrail: SnapshotAuditTrail

    package init(_ context: NodeContext, _ scope: RoleScope, for slave: any SnapshotJoiner) {
        self.context = context
        self.scope = scope
        self.slave = slave
        installer = SnapshotInstaller(context, scope)
        auditTrail = SnapshotAuditTrail(context: context)
    }

    // MARK: Status

    package var isInProgress: Bool { machine.isInProgress }
    package var hasDiverged: Bool { machine.hasDiverged }
    package var failureReason: String? { machine.failureReason }

    /// A phrase that describes the snapshot's progress, or nil if none is in progress.
    package var progressDescription: String? {
        switch machine.phase {
        case .idle, .checking, .stopped: nil
        case .queued: "waiting for its turn, because automatic rebuilds run one at a time"
        case .fetching(_, let donor, _, _): fetch?.progressDescription ?? "connecting to \(donor.donorDescription)"
        case .pausing(_, let failure, _): "trying again soon: \(failure)"
        case .replacing(_, let position, _) where installer.isLogical:
            "loading the snapshot of \(position) into the database"
        case .replacing(_, let position, _): "starting the database on the snapshot of \(position)"
        }
    }

    /// The error for clients while a snapshot is in progress.
    package var notReady: ReplyError? {
        progressDescription.map {
            ReplyError(.notReady, "this slave takes a snapshot of the cluster's data: \($0); try again later")
        }
    }

    package var statusFields: [StatusField] {
        var fields: [StatusField] = [
            StatusField("snapshot", progressDescription ?? failureReason.map { "none: \($0)" } ?? "none")
        ]
        if let fetch { fields.append(StatusField("snapshot.bytes", fetch.receivedBytes)) }
        return fields
    }

    // MARK: Events

    package func databaseDiverged(_ reason: String, hasValidLog: Bool) {
        machine.databaseDiverged(reason, hasValidLog: hasValidLog)
    }

    package func beginForcedSnapshot(logStart: Position) {
        perform(machine.beginForcedSnapshot(logStart: logStart, nowMs: EventLoop.nowMs()))
    }

    package func applyFailureCleared() { perform(machine.applyFailureCleared()) }
    package func clearRetryDelay() { machine.clearRetryDelay() }
    package func skipQueue() { machine.skipQueue() }

    /// Returns whether the rebuild has begun.
    package func begin(_ rebuild: SnapshotMachine.Rebuild, reason: String) -> Bool {
        let actions: [SnapshotMachine.Action] = machine.begin(rebuild, reason: reason, nowMs: EventLoop.nowMs())
        perform(actions)
        return !actions.isEmpty
    }

    package func beginIfNeeded(_ inputs: SnapshotPolicy.Inputs) {
        let policy: SnapshotPolicy = SnapshotPolicy(replaysMax: context.settings.replication.snapshotAfterTransactions)
        perform(machine.beginIfNeeded(inputs, by: policy, nowMs: EventLoop.nowMs()))
    }

    package func tick() {
        if let fetch { return fetch.tick() }
        if isInProgress { perform(machine.tick(slave.snapshotView)) }
    }

    /// Gives a database that has just started on a snapshot its position. It does nothing if no snapshot is pending.
    package func finishPendingRestore(_ done: @escaping @LoopActor (StepResult) -> Void) {
        let pending: Position?
        do { pending = try installer.pendingPosition() } catch { return done(.failure("\(error)")) }
        guard let position = pending else { return installer.determineOrigin(done) }
        perform(machine.restoreBegan(at: position))
        installer.restore(position) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success:
                perform(machine.restoreCompleted())
                done(.succeeded)
            case .failure(.unusable(let reason)): if !databaseFailed(reason) { done(.failure(StepFailure(reason))) }
            case .failure(.interrupted(let reason)): done(.failure(StepFailure(reason)))
            }
        }
    }

    /// Handles a database that does not start. Returns true if it was starting on a snapshot, and gets its former files
    /// back.
    package func databaseFailed(_ reason: String) -> Bool {
        guard installer.canRestoreFormerFiles else { return false }
        let actions: [SnapshotMachine.Action] = machine.restoreFailed(reason)
        perform(actions)
        return !actions.isEmpty
    }

    package func databaseIsDown() { installer.logicalRestore.cancelLoad() }

    /// Called when replication has continued from the database's own position, which shows that its data belongs to the
    /// cluster.
    package func replicationContinued() {
        if installer.isLogical { installer.logicalRestore.markContentsAsClusterData() }
    }

    package func stop() {
        installer.logicalRestore.cancelLoad()
        perform(machine.stop())
    }

    // MARK: Actions

    private func perform(_ actions: [SnapshotMachine.Action]) { for action in actions { perform(action) } }

    private func perform(_ action: SnapshotMachine.Action) {
        switch action {
        case .checkContents:
            installer.checkReplaceable(
                scope.callback(self) { $0.perform($0.machine.checked($1, $0.slave.snapshotView)) }
            )
        case .suspendLink: slave.suspendLink()
        case .resumeLink: slave.resumeLink()
        case .fetch(let donor, let floor): beginFetch(from: donor, floor: floor)
        case .cancelFetch: fetch.take()?.stop()
        case .tick(let delayMs): scope.after(milliseconds: delayMs) { [self] in tick() }
        case .install(let position, let kind, let savesBinlog):
            installer.install(
                position,
                kind,
                savesBinlog: savesBinlog,
                done: scope.callback(self) { this, result in
                    if let failure = result.failure { return this.giveUp("\(failure)") }
                    this.slave.snapshotInstalled()
                }
            )
        case .restoreFormerFiles(let reason):
            context.log.error(
                "the database does not start on the snapshot; the old files are put back",
                ["why": reason]
            )
            installer.restoreFormerFiles(
                scope.callback(self) { this, result in
                    this.giveUp(
                        result.failure?.description ?? "the database does not start on it: \(reason.prefix(300))"
                    )
                }
            )
        case .divergedDataReplaced: slave.divergedDataReplaced()
        // The installation needs the same disk, and reports its failure.
        case .storeStop(let position): try? context.directory.store(stoppedAfter: position)
        case .rebuildEnded(let rebuild, let isInUse): slave.rebuildEnded(rebuild, isInUse: isInUse)
        case .report(let report): auditTrail.record(report)
        }
    }

    private func beginFetch(from donor: NodeStatus, floor: Position) {
        // The master may be reachable at another address than the one that it advertises.
        let known: NodeAddress? = donor.role == .master ? slave.masterAddress : nil
        guard let address = known ?? NodeAddress(donor.address) else {
            return fetchEnded(.failed("its address can't be read"))
        }
        fetch = SnapshotFetch(context, from: donor, at: address, floor: floor) { [weak self] in self?.fetchEnded($0) }
    }

    private func fetchEnded(_ outcome: SnapshotMachine.FetchOutcome) {
        fetch = nil
        perform(machine.fetchEnded(outcome, slave.snapshotView))
    }

    private func giveUp(_ reason: String) { perform(machine.giveUp(reason, nowMs: EventLoop.nowMs())) }
}
