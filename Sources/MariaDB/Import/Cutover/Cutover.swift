import AdminAPI
import BlockingClient
import ClusterModel
import LocalDatabase
import SystemIO

/// Moves the writes from the source to the cluster.
///
/// The statements that make the source writable again are recorded before it is changed. Whichever worker finds the
/// phase `cutting-over` runs them, so a failure or a failover at any step leaves exactly one side writable.
struct Cutover {
    private static let lagMsMax: Int = 5000
    /// If the rows of all tables are compared this fast, they are compared again on the read-only source.
    private static let quickComparison: Duration = .milliseconds(250)
    /// A client that ignores read_only gets this much time to show itself.
    private static let observation: Duration = .milliseconds(100)
    private static let operatorWait: Duration = .seconds(15 * 60)

    let cluster: TargetCluster
    let record: ImportRecord
    let progress: ImportProgress
    let follower: BinlogFollower?

    func run(_ options: CutoverOptions) throws(OperationFailure) {
        let source: BlockingConnection = try record.source(cluster).connect(timeoutSeconds: 10)
        guard try source.textRows("SHOW GLOBAL STATUS LIKE 'Slaves_running'").allSatisfy({ $0.last == "0" }) else {
            throw OperationFailure(
                """
                the source is a replica; stop the writers of its primary, let it catch up, and run STOP ALL SLAVES on \
                it
                """
            )
        }
        if let follower, try !follower.catchUp(within: .seconds(5)) {
            throw OperationFailure(
                """
                the lag is too high (\((follower.lagMs ?? Self.lagMsMax) / 1000) s); wait until ddbnode import status \
                shows none
                """
            )
        }
        let replication: ReverseReplication? =
            options.reverse ? try ReverseReplication(cluster, source, record, accepted: options.accepted) : nil
        let comparison: Comparison = try Comparison(cluster, record, progress, follower, accepted: options.accepted)
        if follower != nil {
            try comparison.run(isFinal: false)
            try comparison.requireEquality()
        }
        if options.waitsForReadOnly { try awaitReadOnly(source) }

        progress.describe("making the source read-only")
        let variables = try source.variables()
        let runsEvents = variables["event_scheduler"] == "ON"
        let restore = (replication?.undoSQL(variables) ?? []) + Self.undoSQL(variables)
        if runsEvents { try record.connection.run(StoredGlobals.createTableSQL) }
        try replication?.createAccount()
        if source.isMariaDB { try handOverRoles(source) }
        var notes: [String] = [Self.persistenceNote(reverse: options.reverse)] + (replication?.notes ?? [])
        if !runsEvents,
            try source.textValue("SELECT COUNT(*) FROM information_schema.EVENTS WHERE STATUS = 'ENABLED'") != "0"
        {
            notes.append(
                """
                The source's event scheduler was off. To run the events, send SET GLOBAL event_scheduler = ON to the \
                cluster.
                """
            )
        }
        try record.commit([
            .phase: ImportPhase.cuttingOver.rawValue, .restore: ImportRecord.encode(restore),
            .scheduler: runsEvents ? "ON" : "",
        ])
        try catchUp()
        let start = ContinuousClock.now
        let state: String
        do throws(OperationFailure) {
            try makeReadOnly(source, variables)
            state = try takeLastWrites(from: source, comparison, replication)
        } catch {
            // This must not wait for the cluster, which may be unable to record anything.
            try? Self.restoreSource(cluster, record)
            throw error
        }
        notes += comparison.all.filter { $0.isAmong(options.accepted) }.map {
            "The difference \($0.name) was accepted: the source has \($0.source), and the cluster has \($0.cluster)."
        }
        try record.connection.run("START TRANSACTION")
        if runsEvents { try record.connection.run(StoredGlobals.replacingSQL(name: "event_scheduler", value: "ON")) }
        try record.commit([
            .phase: ImportPhase.cutOver.rawValue, .reverse: options.reverse ? "true" : "", .sourceState: state,
            .error: "", .cutoverMs: "\(Int(start.duration(to: .now) / .milliseconds(1)))",
            .notes: ImportRecord.encode(record.list(.notes) + notes.prefix(200)),
        ])
    }

    private func awaitReadOnly(_ source: BlockingConnection) throws(OperationFailure) {
        progress.describe("waiting for you to make the source read-only")
        let deadline: ContinuousClock.Instant = .now + Self.operatorWait
        while try source.textValue("SELECT \(ServerSQL.isWritable)") == "1" {
            try progress.checkInterruption()
            guard .now < deadline else { throw OperationFailure("the source did not become read-only in 15 minutes") }
            if let follower {
                try follower.follow(for: .milliseconds(50))
            } else {
                SystemThread.pause(milliseconds: 50)
            }
        }
    }

    /// A managed service gives no account the privileges for this. Its operator has made the source read-only instead.
    private func makeReadOnly(_ source: BlockingConnection, _ variables: [String: String]) throws(OperationFailure) {
        // Events run with their definers' privileges, which may bypass read_only.
        let scheduler: [String] = variables["event_scheduler"] == "ON" ? ["SET GLOBAL event_scheduler=OFF"] : []
        for sql in scheduler + ["SET GLOBAL \(source.isMariaDB ? "read_only" : "super_read_only")=ON"] {
            do throws(OperationFailure) { try source.run(sql) } catch {
                let failure: OperationFailure = error.explaining("the source cannot be made read-only")
                guard error.number == Self.accessDeniedNumber else {
                    throw failure.adding("a long write or a lock may be in the way")
                }
                if variables["read_only"] == "OFF" {
                    throw failure.adding("make it read-only yourself, when cutover --wait-for-read-only asks for that")
                }
            }
        }
    }

    /// Applies and compares what the read-only source has. Returns its binlog state.
    private func takeLastWrites(
        from source: BlockingConnection,
        _ comparison: Comparison,
        _ replication: ReverseReplication?
    )
        throws(OperationFailure) -> String
    {
        let observedUntil: ContinuousClock.Instant = .now + Self.observation
        let state = try Self.binlogState(of: source)
        try catchUp()
        follower?.changes.hasAny = false
        if follower == nil {
            try comparison.run(isFinal: true)
        } else {
            try comparison.finish(withAllRows: comparison.rowDuration < Self.quickComparison)
        }
        if comparison.unexpected.isEmpty {
            comparison.otherDifferences = try Counters.copy(from: source, to: record.connection)
        }
        if source.isMariaDB { try Self.copyEventStatuses(from: source, to: record.connection) }
        SystemThread.pause(
            milliseconds: max(0, Int(ContinuousClock.now.duration(to: observedUntil) / .milliseconds(1)))
        )
        // A managed service continues to write to its own tables.
        let last: String = try Self.binlogState(of: source)
        if last != state { try catchUp() }
        guard follower.map({ !$0.changes.hasAny }) ?? (last == state) else {
            throw OperationFailure(
                """
                a privileged client wrote to the source although it was read-only; ddbnode import check names the \
                candidates
                """
            )
        }
        try comparison.requireEquality()
        try replication?.start()
        _ = try GatewayAccounts(cluster: cluster, connection: record.connection, isImporting: true).renew()
        return last
    }

    /// The import's account has created the roles. The cluster's own accounts get those that their namesakes administer
    /// on the source.
    private func handOverRoles(_ source: BlockingConnection) throws(OperationFailure) {
        struct Administration: Hashable {
            let role: String
            let user: String
            let host: String
        }
        func administrations(on server: BlockingConnection) throws(OperationFailure) -> Set<Administration> {
            let sql: String = "SELECT Role, User, Host FROM mysql.roles_mapping WHERE Admin_option = 'Y'"
            return Set(
                try server.textRows(sql).decode { Administration(role: $0.text(), user: $0.text(), host: $0.text()) }
            )
        }
        let missing: Set<Administration> = try administrations(on: source).subtracting(
            administrations(on: record.connection)
        )
        let existing = record.list(.existing)
        let target = try cluster.connectForAccounts(creatingOn: record.connection)
        for account in try Account.list(on: record.connection)
        where existing.contains(ImportedObjects.key(of: account)) && !account.user.hasPrefix("ddbnode_") {
            for grant in missing where grant.user == account.user && grant.host == account.host {
                try? target.run("GRANT \(Quoting.identifier(grant.role)) TO \(account.quotedName) WITH ADMIN OPTION")
            }
        }
    }

    private func catchUp() throws(OperationFailure) {
        guard let follower, try !follower.catchUp(within: .seconds(5)) else { return }
        throw OperationFailure("the cluster did not apply the source's last transactions in 5 s")
    }

    private static func undoSQL(_ variables: [String: String]) -> [String] {
        ["super_read_only", "read_only"].compactMap { variables[$0] == "OFF" ? "SET GLOBAL \($0)=OFF" : nil }
            + (variables["event_scheduler"] == "ON" ? ["SET GLOBAL event_scheduler=ON"] : [])
    }

    private static func persistenceNote(reverse: Bool) -> String {
        let options =
            ["read_only=ON", "event_scheduler=OFF"] + (reverse ? ReverseReplication.settings.map { "\($0)=\($1)" } : [])
        return "Before the source restarts, add these options to its my.cnf: \(options.joined(separator: ", ")). "
            + "ddbnode gateway take-over does that by itself."
    }

    /// The binlog does not say that a one-time event has run, and a replica disables every event that it receives.
    static func copyEventStatuses(from origin: BlockingConnection, to server: BlockingConnection)
        throws(OperationFailure)
    {
        let statements = EventStatuses.copyingSQL(
            from: try origin.textRows(EventStatuses.localSQL),
            to: try server.textRows(EventStatuses.localSQL)
        )
        // Without this privilege, an event would be changed only in part.
        if !statements.isEmpty {
            try server.run("SET STATEMENT sql_log_bin=0 FOR UPDATE mysql.event SET name = name WHERE FALSE")
        }
        for sql in statements { try server.run(sql) }
    }

    /// The result changes with every transaction that the source logs.
    static func binlogState(of source: BlockingConnection) throws(OperationFailure) -> String {
        try source.textValue(source.isMariaDB ? "SELECT @@GLOBAL.gtid_binlog_state" : "SELECT @@GLOBAL.gtid_executed")
    }

    /// Undoes the changes to the source. It can be repeated.
    static func restoreSource(_ cluster: TargetCluster, _ record: ImportRecord) throws(OperationFailure) {
        let statements = record.list(.restore)
        if !statements.isEmpty {
            let source = try record.source(cluster).connect()
            // No failure may keep the source read-only, because the cluster refuses writes too.
            var firstFailure: OperationFailure?
            for sql in statements {
                do throws(OperationFailure) { try source.run(sql) } catch {
                    // A statement for which the account lacks the privilege has no change to undo.
                    if error.number != accessDeniedNumber { firstFailure = firstFailure ?? error }
                }
            }
            if let firstFailure { throw firstFailure }
        }
        try record.connection.run(ReverseReplication.dropAccountSQL)
    }

    private static let accessDeniedNumber: UInt32 = 1227
}
