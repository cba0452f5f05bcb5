package import ClusterModel
package import EventLoop
package import MariaDBConnector
import NodeConfig
package import StatementGate

/// Operations on the global variables and the event scheduler of one run of the server. Only one may be in progress at
/// a time.
///
/// Its writes wait for a quorum like any others, so it has its own connection.
@LoopActor package final class GlobalsAdmin {
    /// These include ER_TABLEACCESS_DENIED_ERROR, for an external server's account that lacks the grant.
    private static let absentTableErrorNumbers: Set<UInt32> = [1146, 1049, 1142]

    /// The variables that clients have set.
    package private(set) var stored: StoredGlobals = StoredGlobals()
    /// See `LiveOptions`.
    package var options: [StoredGlobals.Setting] = []
    private var applied: StoredGlobals = StoredGlobals()
    private var optionsInEffect: [StoredGlobals.Setting] = []
    /// The variables that must get the cluster's value again, although `applied` does not show it.
    private var dueResets: Set<String> = []
    /// The callers of `awaitOwnAssignments`. It is nil unless the node is assigning variables.
    private var waiters: [@LoopActor () -> Void]?
    /// The server's message for each setting that it has refused.
    private var refusals: [String: String] = [:]
    private let connection: ControlConnection
    private var valuesAtStart: GlobalVariables?
    /// Nil if the state is not known, because a client may have changed it.
    private var isSchedulerOn: Bool?
    private var areEventsRestored = false

    /// - Parameter former: the one that has served the same run of the server, and knows its values from before any
    ///   setting.
    package init(_ loop: EventLoop, _ target: DatabaseTarget, after former: GlobalsAdmin?) {
        if let former {
            valuesAtStart = former.valuesAtStart
            stored = former.stored
            applied = former.applied
            optionsInEffect = former.optionsInEffect
            dueResets = former.dueResets
            refusals = former.refusals
        }
        var target = target
        // In strict mode, the server refuses a value that it would otherwise cut down.
        target.setupStatements.append(
            "SET SESSION lock_wait_timeout=1, innodb_lock_wait_timeout=2, sql_mode='STRICT_ALL_TABLES'"
        )
        connection = ControlConnection(loop)
        connection.setTarget(target)
    }

    package func close() { connection.setTarget(nil) }

    /// Whether a client has switched the event scheduler on. Nil if none has set it.
    package var schedulerSetting: Bool? { stored[StoredGlobals.schedulerVariable].map { $0.value == "ON" } }

    /// A refused value that a restart would not bring into effect either.
    package var lastingRefusal: (name: String, message: String)? {
        refusals.filter { stored[$0.key] != nil || $0.key == "time_zone" }.min { $0.key < $1.key }.map { ($0, $1) }
    }

    /// Returns the options whose values the running server has at these revisions, unless a client has overridden them.
    package func appliedOptions(among revisions: [String: Int]) -> [String: Int] {
        let sequences: [String: UInt64] = Dictionary(
            optionsInEffect.map { ($0.name, $0.sequence) },
            uniquingKeysWith: max
        )
        return revisions.filter { option, revision in
            let variable: String = DatabaseOption.variable(of: option)
            let appliedRevision: UInt64 = sequences[variable] ?? 0
            return valuesAtStart?[variable] != nil && refusals[variable] == nil && appliedRevision >= revision
        }
    }

    // MARK: Variables

    /// Makes the next application give these variables the cluster's values. A client may have set them to DEFAULT,
    /// which the server takes to mean its built-in value, or to a value that will not be stored.
    package func reset(_ names: [String]) {
        dueResets.formUnion(names.filter(GlobalAssignment.isClusterWide))
        if names.contains(StoredGlobals.schedulerVariable) { isSchedulerOn = nil }
    }

    /// Calls `done` once the assignments that the node has begun are complete. It may be called during an operation.
    package func awaitOwnAssignments(_ done: @escaping @LoopActor () -> Void) {
        if waiters == nil { done() } else { waiters?.append(done) }
    }

    private func endOwnAssignments() { for waiter in waiters.take() ?? [] { waiter() } }

    /// Applies the stored settings. `done` receives whether any has changed.
    ///
    /// - Parameter mustWait: whether the server may have a client's value that is not stored yet. A later call then
    ///   applies all settings, because one variable can change others.
    package func applyStoredGlobals(
        mustWait: @escaping @LoopActor () -> Bool,
        _ done: @escaping LocalDatabase.ResultHandler<Bool>
    ) {
        guard let valuesAtStart else {
            return readRows(GlobalVariables.selectSQL, else: done) { [self] in
                self.valuesAtStart = GlobalVariables(rows: $0)
                applyStoredGlobals(mustWait: mustWait, done)
            }
        }
        readRows(StoredGlobals.selectSQL, else: done) { [self] rows in
            stored = StoredGlobals(rows: rows)
            let wanted: StoredGlobals = stored.following(options)
            // The zone's rows may have arrived since.
            let retried: [String] = refusals["time_zone"] == nil ? [] : ["time_zone"]
            let reset: [String] = dueResets.sorted()
            let statements = wanted.applyingSQL(after: applied, reset: reset, again: retried, atStart: valuesAtStart)
            guard statements.isEmpty || !mustWait() else { return done(.success(false)) }
            let hasChanged: Bool = wanted != applied || !reset.isEmpty
            refusals = refusals.filter { wanted[$0.key] != nil }
            dueResets = []
            waiters = []
            apply(statements[...]) { [self] result in
                endOwnAssignments()
                if case .success = result {
                    applied = wanted
                    optionsInEffect = options
                } else {
                    dueResets.formUnion(reset)
                }
                done(result.map { hasChanged || !retried.isEmpty && refusals["time_zone"] == nil })
            }
        }
    }

    private func apply(
        _ statements: ArraySlice<(name: String, sql: String)>,
        _ done: @escaping LocalDatabase.ResultHandler<Void>
    ) {
        guard let (name, sql) = statements.first else { return done(.success(())) }
        connection.query(sql) { [self] result in
            if case .failure(let error) = result, error.lostConnection { return done(.failure(error)) }
            if case .failure(let error) = result { refusals[name] = error.messageText } else { refusals[name] = nil }
            guard refusals[name] == nil, stored[name] == nil,
                let isOn = ["ON": true, "OFF": false][options.first { $0.name == name }?.value ?? ""]
            else {
                return apply(statements.dropFirst(), done)
            }
            // The server ignores some switches that it cannot change now.
            connection.query("SELECT @@GLOBAL.\(Quoting.identifier(name))") { [self] result in
                if (try? result.get())?.firstField == (isOn ? "0" : "1") {
                    refusals[name] = "the server has kept its value"
                }
                apply(statements.dropFirst(), done)
            }
        }
    }

    /// On the master: stores the values that a client has just assigned.
    package func store(_ assignments: [GlobalAssignment], _ done: @escaping LocalDatabase.ResultHandler<Void>) {
        guard !assignments.isEmpty else { return done(.success(())) }
        if assignments.contains(where: { $0.name == StoredGlobals.schedulerVariable }) { isSchedulerOn = nil }
        readRows(GlobalVariables.selectSQL, else: done) { [self] in
            let waiting: [String] = stored.all.filter { applied[$0.name] != $0 }.map(\.name)
            let notInEffect: Set<String> = Set(waiting).union(refusals.keys)
            write(stored.storingSQL(assignments, current: GlobalVariables(rows: $0), refused: notInEffect), done)
        }
    }

    /// On the master: see `RecordedConfiguration`.
    package func record(_ configuration: ClusterConfiguration, _ done: @escaping LocalDatabase.ResultHandler<Void>) {
        readRows(RecordedConfiguration.selectSQL, else: done) { [self] recorded in
            readRows(StoredGlobals.selectSQL, else: done) { [self] globals in
                write(
                    RecordedConfiguration.recordingSQL(
                        configuration,
                        recorded: RecordedConfiguration.configuration(rows: recorded),
                        globals: StoredGlobals(rows: globals)
                    ),
                    done
                )
            }
        }
    }

    // MARK: Gateway keys

    /// The first revocation creates the table. One that the account may not read does not count as empty.
    package func readRevokedKeys(_ done: @escaping LocalDatabase.ResultHandler<Set<String>>) {
        connection.query("SELECT id FROM ddbnode.revoked_keys") { result in
            if case .failure(let error) = result, error.isMissingTable { return done(.success([])) }
            done(result.map { Set($0.rows.firstColumn) })
        }
    }

    /// On the master: stores the ID of a key or of its token.
    package func revokeKey(_ id: String, _ done: @escaping LocalDatabase.ResultHandler<Void>) {
        let create: String =
            """
            CREATE TABLE IF NOT EXISTS ddbnode.revoked_keys (id VARCHAR(64) CHARACTER SET ascii NOT NULL PRIMARY KEY) \
            ENGINE=InnoDB
            """
        write([create, "INSERT IGNORE INTO ddbnode.revoked_keys VALUES (\(Quoting.stringLiteral(id)))"], done)
    }

    // MARK: Events

    /// On the master: restores the events' statuses after a promotion, and records them from then on.
    package func synchronizeEvents(_ done: @escaping LocalDatabase.ResultHandler<Void>) {
        readRows(EventStatuses.localSQL, else: done) { [self] local in
            if local.isEmpty {
                areEventsRestored = true
                return done(.success(()))
            }
            readRows(EventStatuses.recordedSQL, else: done) { [self] recorded in
                let statuses = EventStatuses(local: local, recorded: recorded)
                guard !areEventsRestored else { return write(statuses.recordingSQL, done) }
                connection.runInOrder(statuses.restoringSQL) { [self] result in
                    guard case .success = result else { return done(result) }
                    areEventsRestored = true
                    synchronizeEvents(done)
                }
            }
        }
    }

    package func setScheduler(isOn: Bool, _ done: @escaping LocalDatabase.ResultHandler<Void>) {
        guard isOn != isSchedulerOn else { return done(.success(())) }
        waiters = []
        connection.runInOrder(["SET GLOBAL event_scheduler=\(isOn ? "ON" : "OFF")"]) { [self] result in
            endOwnAssignments()
            if case .success = result { isSchedulerOn = isOn }
            done(result)
        }
    }

    // MARK: Queries

    private func write(_ statements: [String], _ done: @escaping LocalDatabase.ResultHandler<Void>) {
        connection.runInOrder(statements) { [self] result in
            if case .failure = result { connection.query("ROLLBACK") { _ in } }
            done(result)
        }
    }

    /// A table that does not exist yet counts as empty.
    private func readRows<Value>(
        _ sql: String,
        else fail: @escaping LocalDatabase.ResultHandler<Value>,
        _ next: @escaping @LoopActor ([[String?]]) -> Void
    ) {
        connection.query(sql) { result in
            switch result {
            case .success(let found): next(found.rows)
            case .failure(let error):
                if Self.absentTableErrorNumbers.contains(error.number) { next([]) } else { fail(.failure(error)) }
            }
        }
    }
}
