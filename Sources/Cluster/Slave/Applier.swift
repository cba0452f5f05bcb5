import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import NodeLogging
import Replication
import SlaveMachine

/// Configures, starts and monitors the slave's database as a replica of the local binlog server.
@LoopActor final class Applier {
    package enum State: Equatable {
        case stopped
        case running
        /// MariaDB's replica threads stopped. They are restarted at each check.
        case failed(ApplyFailure)
    }

    private static let checkIntervalMs = 1000
    private static let retryIntervalMs = 2000

    private let scope: RoleScope
    private let database: LocalDatabase
    private let log: NodeLog
    private var checkTimer: RoleScope.Timer?
    package private(set) var state = State.stopped
    private var applyMonitor = ApplyMonitor()
    /// Called after each check with the reason the database is not applying, or nil if it is.
    package var onChecked: (@LoopActor (ApplyFailure?) -> Void)?
    private var isDatabaseUp = false
    /// Whether the node has stopped the replica threads for a moment.
    private var isSuspended = false
    /// Increases with each suspension, which makes a status that was read before it obsolete.
    private var suspensionCount = 0
    /// Called before the threads restart after a failure. Returns whether the database must request its transactions
    /// again.
    var needsRefetch: @LoopActor () -> Bool = { false }
    /// Set if crash recovery finished a DDL statement without recording its GTID. The first transaction after this
    /// position may already be applied.
    private var inDoubtDDLAfter: Position?
    private let appliedPosition: AppliedPosition
    let memoryErrorSkipper: MemoryTableErrorSkipper
    /// Whether a backup tool is copying the database. The tool stops the applier threads, and they must stay stopped
    /// for its GTID to be valid.
    var isBeingCopied = false {
        // Restart the applier threads, in case the backup tool was aborted before it restarted them.
        didSet { if oldValue, !isBeingCopied, isDatabaseUp { database.replica.resumeThreads() } }
    }

    /// MariaDB's errors for a DDL statement that has already taken effect: the object exists, is a duplicate, or is
    /// missing.
    private static let alreadyAppliedErrorCodes: Set<Int> = [
        1007, 1008, 1022, 1050, 1051, 1060, 1061, 1068, 1091, 1146, 1304, 1305, 1359, 1360, 1396, 1468, 1507, 1508,
        1517, 1537, 1539, 1826, 4091, 4092,
    ]

    package init(_ scope: RoleScope, _ database: LocalDatabase, _ log: NodeLog) {
        self.scope = scope
        self.database = database
        appliedPosition = database.appliedPosition
        self.log = log
        memoryErrorSkipper = MemoryTableErrorSkipper(database.replica, log)
    }

    /// The database's positions: what its tables contain, and how much of the master's log its binlog contains.
    /// - Parameter own: the node IDs whose writes count as local: this node's ID, and the placeholder used before it
    ///   was assigned one.
    func readPositions(
        own: Set<NodeID>,
        _ done: @escaping @LoopActor (Result<ReplicaPositions, DatabaseError>) -> Void
    ) {
        let own = Set(own.map { WriterID.nonMasterServerID($0) })
        database.readPositions { result in
            done(
                result.map { found in
                    let logged = found.lastByWriter.filter { $0.domain == 0 }
                    let foreign = logged.filter { !own.contains($0.serverID) }.map { Position($0) }.max() ?? .start
                    let ours = logged.filter { own.contains($0.serverID) }.map { Position($0) }.max() ?? .start
                    return ReplicaPositions(slave: found.appliedAsReplica, binlog: foreign, hasOwnTail: foreign < ours)
                }
            )
        }
    }

    /// Makes the database replicate from the local binlog server.
    ///
    /// - Parameter repaired: the binlog's position, if a crash after a DDL statement left the position table behind it.
    ///   Replication then resumes there.
    package func start(
        port: UInt16,
        login: LocalBinlogServer.Login,
        repaired: Position?,
        doubtfulAfter: Position?,
        done: @escaping @LoopActor (StepResult) -> Void
    ) {
        isDatabaseUp = true
        self.inDoubtDDLAfter = doubtfulAfter
        isSuspended = false
        database.replica.start(port: port, user: login.user, password: login.password, position: repaired) {
            [weak self] result in
            guard let self else { return }
            switch result {
            case .success:
                self.state = .running
                self.scheduleThreadCheck()
                done(.succeeded)
            case .failure(let error): done(.failure("the database could not be made a replica: \(error)"))
            }
        }
    }

    package func databaseIsDown() {
        isDatabaseUp = false
        state = .stopped
        memoryErrorSkipper.stopSkipping()
        scope.cancel(checkTimer)
    }

    /// Stops the replica threads until `resume`. With `aborts`, the current transaction is rolled back at once.
    func suspend(aborts: Bool = false, _ done: @escaping @LoopActor (StepResult) -> Void) {
        isSuspended = true
        suspensionCount = suspensionCount + 1
        let stopped: LocalDatabase.ResultHandler<Void> = { done($0.asStep) }
        if aborts { database.replica.abortThreads(done: stopped) } else { database.replica.stopThreads(done: stopped) }
    }

    func resume(_ done: @escaping @LoopActor () -> Void) {
        guard isDatabaseUp else { return done() }
        database.replica.resumeThreads { [self] in
            isSuspended = false
            suspensionCount = suspensionCount + 1
            done()
        }
    }

    private func scheduleThreadCheck(_ milliseconds: Int = Applier.checkIntervalMs) {
        scope.cancel(checkTimer)
        checkTimer = scope.after(milliseconds: milliseconds) { [weak self] in self?.checkReplicaThreads() }
    }

    private func checkReplicaThreads() {
        database.replica.readStatus { [weak self, suspensionCount] status in
            guard let self, self.isDatabaseUp else { return }
            self.database.readPositions { [weak self] position in
                guard let self, self.isDatabaseUp else { return }
                guard !self.isSuspended, self.suspensionCount == suspensionCount else {
                    return self.scheduleThreadCheck()
                }
                guard let status = try? status.get(), let applied = try? position.get().appliedAsReplica else {
                    return self.scheduleThreadCheck()
                }
                self.handleThreadStatus(status, at: applied)
            }
        }
    }

    private func handleThreadStatus(_ status: ReplicaAdmin.Status, at applied: Position) {
        let error = status.errorNumber
        let look = ApplyMonitor.ReplicaThreadStatus(
            applies: status.isApplying,
            receives: status.isReceiving,
            error: error,
            explanation: ServerMessageRedactor.withoutValues(status.errorMessage ?? ""),
            applied: applied
        )
        // The backup tool has stopped the threads to copy the database.
        if isBeingCopied, status.errorMessage == nil, !look.isSQLThreadRunning || !look.isIOThreadRunning {
            return scheduleThreadCheck()
        }
        guard let trouble = applyMonitor.recordSample(look, nowMs: EventLoop.nowMs()) else {
            if case .failed = state { log.notice("the database applies again") }
            state = .running
            memoryErrorSkipper.stopSkippingIfExpired()
            onChecked?(nil)
            return scheduleThreadCheck()
        }
        if !isBeingCopied, skipIfAlreadyApplied(error) { return }
        memoryErrorSkipper.handleApplierError(error, trouble.explanation) { [weak self] isPassedOver in
            guard let self, self.isDatabaseUp else { return }
            guard isPassedOver else { return self.handleApplyFailure(trouble) }
            self.database.replica.resumeThreads()
            self.scheduleThreadCheck()
        }
    }

    private func handleApplyFailure(_ trouble: ApplyFailure) {
        if state != .failed(trouble) {
            let event =
                trouble.isPermanent
                ? "the database can't apply what its master could" : "replica threads stopped; restarting them"
            log.error(
                event,
                [
                    "after": "\(trouble.lastApplied)", "error_number": "\(trouble.errorNumber)",
                    "error": trouble.explanation,
                ]
            )
            if trouble.isPermanent {
                AuditLog.shared.addEvent(
                    event,
                    [("after", "\(trouble.lastApplied)"), ("error_number", "\(trouble.errorNumber)")]
                )
            }
        }
        state = .failed(trouble)
        // Retry, because lock waits and full disks are transient. START SLAVE has no effect on running threads.
        if !isBeingCopied, !isSuspended {
            if needsRefetch() { database.replica.stopThreads { _ in } }
            database.replica.resumeThreads()
        }
        scheduleThreadCheck(Self.retryIntervalMs)
        onChecked?(trouble)
    }

    /// Skips, once, the transaction that a crash left applied but unrecorded, if the error shows that it has already
    /// taken effect.
    private func skipIfAlreadyApplied(_ error: Int) -> Bool {
        guard let position = inDoubtDDLAfter, position == appliedPosition.value,
            Self.alreadyAppliedErrorCodes.contains(error)
        else { return false }
        inDoubtDDLAfter = nil
        log.notice(
            "skipping a DDL statement that crash recovery has already applied",
            ["after": "\(position)", "error": "\(error)"]
        )
        database.replica.skipOneTransaction { [weak self] _ in self?.scheduleThreadCheck() }
        return true
    }
}
