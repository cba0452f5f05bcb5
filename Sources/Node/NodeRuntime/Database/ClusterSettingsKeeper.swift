import AdminAPI
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import StatementGate

@LoopActor protocol ClusterSettingsDelegate: AnyObject {
    var settingsDuty: ClusterSettingsKeeper.Duty { get }
    /// Called after global variables of the local server have changed.
    func settingsChanged()
}

/// Keeps the local server's global variables equal to the cluster settings, and runs the event scheduler while this node is master.
@LoopActor final class ClusterSettingsKeeper {
    /// `pausedMaster` is a master that must not write now.
    enum Duty { case none, slave, pausedMaster, master }

    private typealias Completion = @LoopActor () -> Void

    private static let lockWaitTimeoutErrorNumber: UInt32 = 1205
    private static let checkIntervalMs: Int = 200
    /// While the log stands still, only an event that has completed can change anything.
    private static let idleCheckIntervalMs: Int = 1000

    private let context: NodeContext
    private unowned let delegate: any ClusterSettingsDelegate
    private var admin: SettingsAdmin?, formerAdmin: SettingsAdmin?
    /// The first task is running. A session adds at most one at a time.
    private var tasks: [@LoopActor (@escaping Completion) -> Void] = []
    private var lastCheck: (position: Position, duty: Duty, atMs: Int)?
    private var lastError: String?
    /// The variables of the assignments in `tasks` that have not begun.
    private var queuedNames: [String] = []
    /// The assignments that could not be stored yet, because a client holds a lock such as FLUSH TABLES WITH READ LOCK.
    private var blockedAssignments: [GlobalAssignment] = []

    init(_ context: NodeContext, delegate: any ClusterSettingsDelegate) {
        self.context = context
        self.delegate = delegate
        scheduleCheck()
    }

    var healthProblem: String? {
        if let (name, message) = admin?.refusals.min(by: { $0.key < $1.key }) {
            return "This node's database refuses the cluster setting \(name) (\(message)): set another value, or DEFAULT, on the master."
        }
        return lastError.map { "The cluster settings or the events' statuses can't be applied: \($0)." }
    }

    /// The reply to `.settings`.
    var table: AdminTable { AdminTable(["name", "value"], (admin?.applied.all ?? []).sorted { $0.name < $1.name }.map { [$0.name, $0.value] }) }

    /// Nil means that the database is down.
    func setTarget(_ target: DatabaseTarget?, isNewRun: Bool) {
        formerAdmin = isNewRun ? nil : admin ?? formerAdmin
        admin.take()?.close()
        admin = target.map { SettingsAdmin(context.loop, $0, after: formerAdmin) }
        lastCheck = nil
        lastError = nil
        blockedAssignments = []
    }

    /// Whether a check is running, which may write to the log.
    var isBusy: Bool { !tasks.isEmpty }

    func applyAtStart(_ done: @escaping @LoopActor (DatabaseError?) -> Void) {
        enqueue(else: { done(.closed) }) { admin, finish in
            admin.applyStoredSettings { result in
                finish()
                done(result.failure)
            }
        }
    }

    /// Replicates what a client's statement has changed on this master.
    func record(_ assignments: [GlobalAssignment], _ done: @escaping @LoopActor (ReplyError?) -> Void) {
        guard delegate.settingsDuty == .master || delegate.settingsDuty == .pausedMaster else {
            return done(assignments.isEmpty ? nil : Self.notStored("this node is not the master"))
        }
        var pending: (@LoopActor (ReplyError?) -> Void)? = done
        let timer = context.loop.after(milliseconds: context.settings.replication.ackTimeoutMs) {
            pending.take()?(Self.notStored("too few nodes have answered"))
        }
        if admin != nil { queuedNames += assignments.map(\.name) }
        enqueue(else: { pending.take()?(Self.notStored("the database is down")) }) { [self] admin, finish in
            queuedNames.removeFirst(assignments.count)
            storeAndCheck(assignments, admin, isForClient: true) { [self] error in
                finish()
                context.loop.cancel(timer)
                if !assignments.isEmpty { context.appliedPosition.recordCommitForClient() }
                pending.take()?(error.map { Self.notStored($0.messageText) })
            }
        }
    }

    private func storeAndCheck(
        _ new: [GlobalAssignment], _ admin: SettingsAdmin, isForClient: Bool = false, _ done: @escaping @LoopActor (DatabaseError?) -> Void
    ) {
        let assignments = blockedAssignments.filter { old in !new.contains { $0.name == old.name } } + new
        admin.store(assignments) { [self] result in
            let isBlocked = result.failure?.number == Self.lockWaitTimeoutErrorNumber
            blockedAssignments = isBlocked ? assignments : []
            let reset = assignments.filter { $0.isDefault && GlobalAssignment.isClusterWide($0.name) }.map(\.name)
            check(admin, reset: reset, isForClient: isForClient) { done(isBlocked ? nil : result.failure) }
        }
    }

    private static func notStored(_ reason: String) -> ReplyError {
        ReplyError(.noQuorum, "this took effect on this node, but may not have reached the others (\(reason)); send it again")
    }

    // MARK: Gateway keys

    /// Calls `done` with nil if they cannot be read.
    func readRevokedKeys(_ done: @escaping @LoopActor (Set<String>?) -> Void) {
        enqueue(else: { done(nil) }) { [self] admin, finish in
            admin.readRevokedKeys { [log = context.log] result in
                finish()
                if let error = result.failure, !error.lostConnection {
                    log.warning("no gateway is admitted, because the revoked keys can't be read", ["error": error.messageText])
                }
                done(try? result.get())
            }
        }
    }

    func revokeKey(_ id: String, _ done: @escaping @LoopActor (ReplyError?) -> Void) {
        var pending: (@LoopActor (ReplyError?) -> Void)? = done
        context.loop.after(milliseconds: context.settings.replication.ackTimeoutMs) { pending.take()?(Self.notStored("too few nodes have answered")) }
        enqueue(else: { pending.take()?(Self.notStored("the database is down")) }) { admin, finish in
            admin.revokeKey(id) { result in
                finish()
                pending.take()?(result.failure.map { Self.notStored($0.messageText) })
            }
        }
    }

    // MARK: Checking

    private func scheduleCheck() {
        context.loop.after(milliseconds: Self.checkIntervalMs) { [weak self] in
            self?.checkIfDue()
            self?.scheduleCheck()
        }
    }

    private func checkIfDue() {
        let position = context.appliedPosition.value
        let duty = delegate.settingsDuty
        let nowMs = EventLoop.nowMs()
        guard tasks.isEmpty, duty != .none else { return }
        if let lastCheck, lastCheck.position == position, lastCheck.duty == duty, nowMs - lastCheck.atMs < Self.idleCheckIntervalMs { return }
        lastCheck = (position, duty, nowMs)
        enqueue(else: {}) { [self] admin, finish in storeAndCheck([], admin) { _ in finish() } }
    }

    private func check(_ admin: SettingsAdmin, reset: [String], isForClient: Bool, _ done: @escaping @LoopActor () -> Void) {
        let finish: LocalDatabase.ResultHandler<Void> = { [self] result in
            // A database that is down is reported elsewhere, and a lock that a client holds is no fault.
            lastError = result.failure.flatMap { $0.lostConnection || $0.number == Self.lockWaitTimeoutErrorNumber ? nil : $0.messageText }
            done()
        }
        let isPending: @LoopActor (String) -> Bool = { [self] name in queuedNames.contains(name) || blockedAssignments.contains { $0.name == name } }
        admin.applyStoredSettings(reset: reset, isPending: isPending) { [self] result in
            guard case .success(let hasChanged) = result else { return finish(result.map { _ in }) }
            if hasChanged { delegate.settingsChanged() }
            // An external server's scheduler is its operator's business, unless a client has set it.
            guard let isWanted = admin.schedulerSetting ?? (context.database.isPrivate ? context.settings.database.runsEvents : nil) else {
                return finish(.success(()))
            }
            // A switchover waits for a client's statement, so the events that it changed are still recorded.
            let duty = delegate.settingsDuty
            guard duty == .master || duty == .pausedMaster && isForClient else { return admin.setScheduler(isOn: false, finish) }
            admin.synchronizeEvents { result in
                if case .success = result { admin.setScheduler(isOn: isWanted && duty == .master, finish) } else { finish(result) }
            }
        }
    }

    private func enqueue(else fail: Completion, _ task: @escaping @LoopActor (SettingsAdmin, @escaping Completion) -> Void) {
        guard let admin else { return fail() }
        tasks.append { task(admin, $0) }
        if tasks.count == 1 { runNextTask() }
    }

    private func runNextTask() {
        guard let task = tasks.first else { return }
        task { [self] in
            tasks.removeFirst()
            runNextTask()
        }
    }
}

extension Result {
    fileprivate var failure: Failure? { if case .failure(let error) = self { error } else { nil } }
}
