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
    /// A comparison that is this fast is repeated on the read-only source.
    private static let quickComparison: Duration = .milliseconds(250)

    let cluster: TargetCluster
    let record: ImportRecord
    let progress: ImportProgress
    let follower: BinlogFollower?

    func run(reverse: Bool) throws(OperationFailure) {
        let server = try record.source(cluster)
        let source = try server.connect(timeoutSeconds: 10)
        guard try source.textRows("SHOW GLOBAL STATUS LIKE 'Slaves_running'").allSatisfy({ $0.last == "0" }) else {
            throw OperationFailure(
                "the source is a replica; stop the writers of its primary, let it catch up, and run STOP ALL SLAVES on it"
            )
        }
        if let follower {
            guard try follower.follow(for: .seconds(5), until: SourcePosition(endOf: source)) else {
                throw OperationFailure(
                    "the lag is too high (\((follower.lagMs ?? Self.lagMsMax) / 1000) s); wait until ddbnode import status shows none"
                )
            }
        }
        let replication = reverse ? try ReverseReplication(cluster, source, record) : nil
        let comparison = Comparison(
            server: server, cluster: cluster, progress: progress, follower: follower, notes: record.list(.notes))
        let comparisonStart = ContinuousClock.now
        if follower != nil { try comparison.run() }
        let comparesAgain = comparisonStart.duration(to: .now) < Self.quickComparison

        progress.describe("making the source read-only")
        let variables = try source.variables()
        let runsEvents = variables["event_scheduler"] == "ON"
        let restore = (replication?.undoSQL(variables) ?? []) + Self.undoSQL(variables)
        if runsEvents { try record.connection.run(StoredSettings.createTableSQL) }
        try replication?.createAccount()
        if source.isMariaDB { try handOverRoles(source) }
        try record.commit([
            .phase: ImportPhase.cuttingOver.rawValue, .restore: ImportRecord.encode(restore),
            .scheduler: runsEvents ? "ON" : "",
        ])
        try catchUp(source)
        let start = ContinuousClock.now
        let state: String
        do throws(OperationFailure) {
            state = try stopWrites(
                on: source, runsEvents: runsEvents, comparison: comparesAgain ? comparison : nil, replication)
        } catch {
            // This must not wait for the cluster, which may be unable to record anything.
            try? Self.restoreSource(cluster, record)
            throw error
        }
        try record.connection.run("START TRANSACTION")
        if runsEvents { try record.connection.run(StoredSettings.replacingSQL(name: "event_scheduler", value: "ON")) }
        try record.commit([
            .phase: ImportPhase.cutOver.rawValue, .reverse: reverse ? "true" : "", .sourceState: state, .error: "",
            .cutoverMs: "\(Int(start.duration(to: .now) / .milliseconds(1)))",
            .notes: ImportRecord.encode(record.list(.notes) + [Self.persistenceNote(reverse: reverse)]),
        ])
    }

    /// Makes the source read-only, and applies its last transactions. Returns its binlog state.
    private func stopWrites(
        on source: BlockingConnection, runsEvents: Bool, comparison: Comparison?, _ replication: ReverseReplication?
    )
        throws(OperationFailure) -> String
    {
        // Events run with their definers' privileges, which may bypass read_only.
        if runsEvents { try source.run("SET GLOBAL event_scheduler=OFF") }
        do throws(OperationFailure) {
            try source.run("SET GLOBAL \(source.isMariaDB ? "read_only" : "super_read_only")=ON")
        } catch {
            throw OperationFailure(
                "the source cannot be made read-only, because of a long write, a lock or a missing privilege: \(error)")
        }
        let state = try Self.binlogState(of: source)
        try catchUp(source)
        try comparison?.run()
        if source.isMariaDB { try Self.copyEventStatuses(from: source, to: record.connection) }
        try replication?.start()
        // A client that ignores read_only gets some time to show itself.
        SystemThread.pause(milliseconds: 100)
        guard try Self.binlogState(of: source) == state else {
            throw OperationFailure(
                "a privileged client wrote to the source although it was read-only; ddbnode import check names the candidates"
            )
        }
        return state
    }

    /// The import's account has created the roles. Their administrators on the source get them, if the cluster has
    /// those accounts.
    private func handOverRoles(_ source: BlockingConnection) throws(OperationFailure) {
        let sql = "SELECT Role, User, Host FROM mysql.roles_mapping WHERE Admin_option = 'Y'"
        let present = Set(try record.connection.textRows(sql))
        let target = try cluster.connectForAccounts(creatingOn: record.connection)
        for row in try source.textRows(sql) where !present.contains(row) && !row[1].hasPrefix("ddbnode_") {
            let names = row.map(Quoting.identifier)
            try? target.run("GRANT \(names[0]) TO \(names[1])\(row[2].isEmpty ? "" : "@" + names[2]) WITH ADMIN OPTION")
        }
    }

    private func catchUp(_ source: BlockingConnection) throws(OperationFailure) {
        guard let follower, try !follower.follow(for: .seconds(5), until: SourcePosition(endOf: source)) else { return }
        throw OperationFailure("the cluster did not apply the source's last transactions in 5 s")
    }

    private static func undoSQL(_ variables: [String: String]) -> [String] {
        ["super_read_only", "read_only"].compactMap { variables[$0] == "OFF" ? "SET GLOBAL \($0)=OFF" : nil }
            + (variables["event_scheduler"] == "ON" ? ["SET GLOBAL event_scheduler=ON"] : [])
    }

    private static func persistenceNote(reverse: Bool) -> String {
        let options =
            ["read_only=ON", "event_scheduler=OFF"] + (reverse ? ReverseReplication.settings.map { "\($0)=\($1)" } : [])
        return "Before the source restarts, add these options to its my.cnf: \(options.joined(separator: ", "))."
    }

    /// The binlog does not say that a one-time event has run, and a replica disables every event that it receives.
    static func copyEventStatuses(from origin: BlockingConnection, to server: BlockingConnection)
        throws(OperationFailure)
    {
        let statements = EventStatuses.copyingSQL(
            from: try origin.textRows(EventStatuses.localSQL), to: try server.textRows(EventStatuses.localSQL))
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
            // A statement for which the account lacks the privilege has no change to undo.
            for sql in statements {
                do throws(OperationFailure) { try source.run(sql) } catch {
                    if error.number != accessDeniedNumber { throw error }
                }
            }
        }
        try record.connection.run(ReverseReplication.dropAccountSQL)
    }

    private static let accessDeniedNumber: UInt32 = 1227
}
