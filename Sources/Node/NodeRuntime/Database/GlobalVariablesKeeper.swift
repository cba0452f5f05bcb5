import AdminAPI
import ClusterModel
import Dispatch
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import StatementGate

@LoopActor protocol GlobalVariablesDelegate: AnyObject {
    var settingsDuty: GlobalVariablesKeeper.Duty { get }
    var configuration: ConfigurationKeeper { get }
    /// Called after global variables of the local server have changed. `done` is called once new sessions have them.
    func settingsChanged(_ done: @escaping @LoopActor () -> Void)
}

/// Keeps the local server's global variables equal to those that `SET GLOBAL` and `ddbnode config set` have given the
/// cluster.
///
/// It also runs the event scheduler while this node is master.
@LoopActor final class GlobalVariablesKeeper {
    /// `pausedMaster` is a master that must not write now.
    enum Duty { case none, slave, pausedMaster, master }

    private typealias Completion = @LoopActor () -> Void

    private static let lockWaitTimeoutErrorNumber: UInt32 = 1205
    private static let optionQueue: DispatchQueue = DispatchQueue(label: "ddbnode.live-options")
    private static let settleMsMax: Int = 3000
    /// A statement that was killed may still assign its values.
    private static let killDelayMs: Int = 1000
    private static let checkIntervalMs: Int = 200
    /// While the log stands still, only an event that has completed can change anything.
    private static let idleCheckIntervalMs: Int = 1000

    private let context: NodeContext
    private unowned let delegate: any GlobalVariablesDelegate
    private var admin: GlobalsAdmin?, formerAdmin: GlobalsAdmin?
    /// The first task is running. A session adds at most one at a time.
    private var tasks: [@LoopActor (@escaping Completion) -> Void] = []
    private var lastCheck: (position: Position, duty: Duty, atMs: Int)?
    private var lastError: String?
    /// The options that `admin` has, and the configuration that it has recorded.
    private var evaluatedOptions: LiveOptions?, recordedConfiguration: ClusterConfiguration?
    /// The variables that clients' running statements may assign, by the ID of the database connection.
    private var announcedNames: [UInt: [String]] = [:]
    /// The variables of the assignments in `tasks` that have not begun.
    private var queuedNames: [String] = []
    /// The assignments that could not be stored yet, because a client holds a lock such as FLUSH TABLES WITH READ LOCK.
    private var blockedAssignments: [GlobalAssignment] = []
    /// The revision of the configuration at the last attempt to store them.
    private var blockedRevision: Int = 0

    init(_ context: NodeContext, delegate: any GlobalVariablesDelegate) {
        self.context = context
        self.delegate = delegate
        scheduleCheck()
    }

    var healthProblem: String? {
        if let (name, message) = admin?.lastingRefusal {
            return
                """
                This node's database refuses the cluster's \(name) (\(message)): set another value, or DEFAULT, on the \
                master.
                """
        }
        return lastError.map { "The global variables or the events' statuses can't be applied: \($0)." }
    }

    /// The reply to `.settings`.
    var table: AdminTable {
        AdminTable(
            ["name", "value"],
            (admin?.stored.all ?? []).sorted { $0.name < $1.name }.map { [$0.name, $0.value] }
        )
    }

    /// Nil means that the database is down.
    func setTarget(_ target: DatabaseTarget?, isNewRun: Bool) {
        formerAdmin = isNewRun ? nil : admin ?? formerAdmin
        admin.take()?.close()
        admin = target.map { GlobalsAdmin(context.loop, $0, after: formerAdmin) }
        lastCheck = nil
        lastError = nil
        evaluatedOptions = nil
        recordedConfiguration = nil
        blockedAssignments = []
        if isNewRun { announcedNames = [:] }
    }

    /// Whether a check is running, which may write to the log.
    var isBusy: Bool { !tasks.isEmpty }

    private var isMaster: Bool { delegate.settingsDuty == .master || delegate.settingsDuty == .pausedMaster }

    func applyAtStart(_ done: @escaping @LoopActor (DatabaseError?) -> Void) {
        enqueue(else: { done(.closed) }) { [self] admin, finish in
            apply(admin) { result in
                finish()
                done(result.failure)
            }
        }
    }

    /// Calls `done` once the database has what it can take of the configuration, or when that takes too long.
    func settle(_ done: @escaping @LoopActor () -> Void) {
        guard delegate.settingsDuty != .none, tasks.count < 16 else { return done() }
        var pending: (@LoopActor () -> Void)? = done
        context.loop.after(milliseconds: Self.settleMsMax) { pending.take()?() }
        enqueue(else: { pending.take()?() }) { [self] admin, finish in
            storeAndCheck([], admin) { _ in
                finish()
                pending.take()?()
            }
        }
    }

    /// Applies no settings until `record` or `abandon` is called for the connection, because the values to store are
    /// read from the server after the client's statement. The statement may be sent when `done` is called.
    func announce(_ names: [String], on connectionID: UInt, _ done: @escaping @LoopActor () -> Void) {
        announcedNames[connectionID] = names
        guard let admin else { return done() }
        admin.awaitOwnAssignments(done)
    }

    /// Undoes what the connection's statement may have assigned, unless `record` was called for it.
    func abandon(on connectionID: UInt) {
        guard let names = announcedNames.removeValue(forKey: connectionID) else { return }
        context.loop.after(milliseconds: Self.killDelayMs) { [self] in
            // The other variables of an external server may have values from its operator.
            let undone: [String] = names.filter { context.database.isPrivate || admin?.stored[$0] != nil }
            if undone != names {
                context.log.warning(
                    "a SET GLOBAL was abandoned, and may have changed this node alone; check these variables",
                    ["variables": names.filter { !undone.contains($0) }.joined(separator: ",")]
                )
            }
            guard let admin, !undone.isEmpty else { return }
            context.log.notice(
                "a SET GLOBAL was abandoned, so its variables get the cluster's values again",
                ["variables": undone.joined(separator: ",")]
            )
            admin.reset(undone)
        }
    }

    /// Replicates what a client's statement has changed on this master.
    func record(
        _ assignments: [GlobalAssignment],
        on connectionID: UInt,
        by author: String,
        _ done: @escaping @LoopActor (ReplyError?) -> Void
    ) {
        announcedNames[connectionID] = nil
        guard isMaster else { return done(assignments.isEmpty ? nil : Self.notStored("this node is not the master")) }
        var pending: (@LoopActor (ReplyError?) -> Void)? = done
        let timer = context.loop.after(milliseconds: context.settings.replication.ackTimeoutMs) {
            pending.take()?(Self.notStored("too few nodes have answered"))
        }
        if admin != nil { queuedNames += assignments.map(\.name) }
        enqueue(else: { pending.take()?(Self.notStored("the database is down")) }) { [self] admin, finish in
            queuedNames.removeFirst(assignments.count)
            let before: [StoredGlobals.Setting] = admin.stored.all
            storeAndCheck(assignments, admin, isForClient: true) { [self] error in
                delegate.configuration.recordGlobals(
                    assignments.map(\.name),
                    from: before,
                    to: admin.stored.all,
                    by: author
                )
                finish()
                context.loop.cancel(timer)
                if !assignments.isEmpty { context.appliedPosition.recordCommitForClient() }
                pending.take()?(error.map { Self.notStored($0.messageText) })
            }
        }
    }

    private func storeAndCheck(
        _ new: [GlobalAssignment],
        _ admin: GlobalsAdmin,
        isForClient: Bool = false,
        _ done: @escaping @LoopActor (DatabaseError?) -> Void
    ) {
        blockedAssignments.removeAll { old in !isLatest(old) || new.contains { $0.name == old.name } }
        let assignments: [GlobalAssignment] = blockedAssignments + new
        blockedRevision = context.clusterConfiguration.revision
        let finish: LocalDatabase.ResultHandler<Void> = { [self] result in
            let isBlocked = result.failure?.number == Self.lockWaitTimeoutErrorNumber
            blockedAssignments = isBlocked ? assignments : []
            if !isBlocked { admin.reset(assignments.filter(\.isDefault).map(\.name)) }
            check(admin, isForClient: isForClient) { done(isBlocked ? nil : result.failure) }
        }
        let duty: Duty = delegate.settingsDuty
        guard duty == .master || duty == .pausedMaster && isForClient, let wanted = delegate.configuration.recordable,
            wanted != recordedConfiguration
        else { return admin.store(assignments, finish) }
        // A change of the configuration that has come first would remove these assignments if it were recorded after
        // them.
        admin.record(wanted) { [self] result in
            guard result.failure == nil else { return finish(assignments.isEmpty ? .success(()) : result) }
            recordedConfiguration = wanted
            admin.store(assignments, finish)
        }
    }

    /// The variables that may have a client's value that is not stored yet.
    private var pendingNames: [String] {
        Array(announcedNames.values.joined()) + queuedNames + blockedAssignments.filter(isLatest).map(\.name)
    }

    /// A later change of its option replaces a blocked assignment.
    private func isLatest(_ blocked: GlobalAssignment) -> Bool {
        let key: String = ClusterKeys.normalized(ClusterKeys.optionPrefix + blocked.name)
        let revision: Int = context.clusterConfiguration.entries[key]?.revision ?? 0
        return revision <= blockedRevision
    }

    private static func notStored(_ reason: String) -> ReplyError {
        ReplyError(
            .noQuorum,
            "this took effect on this node, but may not have reached the others (\(reason)); send it again"
        )
    }

    // MARK: Gateway keys

    /// Calls `done` with nil if they cannot be read.
    func readRevokedKeys(_ done: @escaping @LoopActor (Set<String>?) -> Void) {
        enqueue(else: { done(nil) }) { [self] admin, finish in
            admin.readRevokedKeys { [log = context.log] result in
                finish()
                if let error = result.failure, !error.lostConnection {
                    log.warning(
                        "no gateway is admitted, because the revoked keys can't be read",
                        ["error": error.messageText]
                    )
                }
                done(try? result.get())
            }
        }
    }

    func revokeKey(_ id: String, _ done: @escaping @LoopActor (ReplyError?) -> Void) {
        var pending: (@LoopActor (ReplyError?) -> Void)? = done
        context.loop.after(milliseconds: context.settings.replication.ackTimeoutMs) {
            pending.take()?(Self.notStored("too few nodes have answered"))
        }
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
        if let lastCheck, lastCheck.position == position, lastCheck.duty == duty,
            nowMs - lastCheck.atMs < Self.idleCheckIntervalMs
        {
            return
        }
        lastCheck = (position, duty, nowMs)
        enqueue(else: {}) { [self] admin, finish in storeAndCheck([], admin) { _ in finish() } }
    }

    private func check(_ admin: GlobalsAdmin, isForClient: Bool, _ done: @escaping @LoopActor () -> Void) {
        let finish: LocalDatabase.ResultHandler<Void> = { [self] result in
            // A database that is down is reported elsewhere, and a lock that a client holds is no fault.
            lastError = result.failure.flatMap {
                $0.lostConnection || $0.number == Self.lockWaitTimeoutErrorNumber ? nil : $0.messageText
            }
            done()
        }
        apply(admin) { [self] result in
            guard case .success = result else { return finish(result) }
            // An external server's scheduler is its operator's business, unless a client has set it.
            guard
                let isWanted = admin.schedulerSetting
                    ?? (context.database.isPrivate ? delegate.configuration.runsEvents : nil)
            else {
                return finish(.success(()))
            }
            // A switchover waits for a client's statement, so the events that it changed are still recorded.
            let duty = delegate.settingsDuty
            guard duty == .master || duty == .pausedMaster && isForClient else {
                return setScheduler(isOn: false, admin, finish)
            }
            admin.synchronizeEvents { [self] result in
                guard case .success = result else { return finish(result) }
                // An event could take a lock that a replay is about to claim.
                setScheduler(isOn: isWanted && duty == .master && !context.gracePeriod.isOpen, admin, finish)
            }
        }
    }

    /// A master leaves the switch to a later check while it may have a client's value.
    private func setScheduler(isOn: Bool, _ admin: GlobalsAdmin, _ done: @escaping LocalDatabase.ResultHandler<Void>) {
        if isMaster, pendingNames.contains(StoredGlobals.schedulerVariable) { return done(.success(())) }
        admin.setScheduler(isOn: isOn, done)
    }

    private func apply(_ admin: GlobalsAdmin, _ done: @escaping LocalDatabase.ResultHandler<Void>) {
        let options: LiveOptions = delegate.configuration.liveOptions
        guard options == evaluatedOptions else {
            return context.loop.run(on: Self.optionQueue, options.evaluate) { [self] values in
                guard admin === self.admin else { return done(.failure(.closed)) }
                // If mariadbd cannot say what the new options mean, they wait for a restart.
                admin.options = values ?? admin.options
                evaluatedOptions = options
                apply(admin, done)
            }
        }
        let mustWait: @LoopActor () -> Bool = { [self] in !pendingNames.isEmpty }
        admin.applyStoredGlobals(mustWait: mustWait) { [self] result in
            guard case .success(let hasChanged) = result else { return done(result.map { _ in }) }
            let finish: @LoopActor () -> Void = { [self] in
                delegate.configuration.databaseChanged(
                    globals: admin.stored.all,
                    appliedOptions: admin.appliedOptions(among: options.revisions)
                )
                done(.success(()))
            }
            if hasChanged, delegate.settingsDuty != .none { delegate.settingsChanged(finish) } else { finish() }
        }
    }

    private func enqueue(
        else fail: Completion,
        _ task: @escaping @LoopActor (GlobalsAdmin, @escaping Completion) -> Void
    ) {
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
