import AdminAPI
import BlockingClient
import ClusterModel
import ImportMachine
import LocalDatabase
import Synchronization
import SystemIO

/// Performs the steps that the `ImportMachine` chooses, until the process ends.
final class ImportDriver {
    private static let idleMs: Int = 50

    private let cluster: TargetCluster
    private let progress: ImportProgress
    private var record: ImportRecord?
    private var follower: BinlogFollower?
    private var watchedSource: BlockingConnection?

    init(_ cluster: TargetCluster, _ progress: ImportProgress) {
        self.cluster = cluster
        self.progress = progress
    }

    func run() -> Never {
        while true {
            let step: ImportMachine.Step = progress.current.nextStep
            do throws(OperationFailure) {
                try perform(step)
                progress.send { $0.stepSucceeded(step) }
            } catch {
                follower = nil
                watchedSource = nil
                record = nil
                pause(upToMs: progress.send { $0.stepFailed(step, error.problem) })
            }
        }
    }

    /// A new request ends the pause.
    private func pause(upToMs milliseconds: Int) {
        let action: ImportAction? = progress.current.requestedAction
        for _ in 0..<milliseconds / Self.idleMs where progress.current.requestedAction == action {
            SystemThread.pause(milliseconds: Self.idleMs)
        }
    }

    private func perform(_ step: ImportMachine.Step) throws(OperationFailure) {
        let record: ImportRecord = try currentRecord()
        switch step {
        case .loadRecord: break
        case .recordFailure(let reason): try record.commit([.error: reason])
        case .perform(let request): try perform(request, record)
        case .idle: SystemThread.pause(milliseconds: Self.idleMs)
        case .copy: try copy(record)
        case .completeCopy:
            let follower: BinlogFollower? = try followerIfFollowing(record)
            try Recopy(cluster: cluster, record: record, progress: progress, follower: follower).advance()
            progress.send { $0.lagMeasured(follower?.lagMs) }
        case .follow:
            let follower: BinlogFollower = try currentFollower(record)
            try follower.follow(for: .milliseconds(100))
            progress.send { $0.lagMeasured(follower.lagMs) }
        case .undoCutover:
            try Cutover.restoreSource(cluster, record)
            let phase: ImportPhase = record[.position].isEmpty ? .copied : .following
            let error: String = record[.error].isEmpty ? "the cutover was interrupted" : record[.error]
            try record.commit([.phase: phase.rawValue, .restore: "", .error: error])
        case .watchSource:
            try dropOwnAccount(record)
            try watchSource(record)
        case .undoRevert:
            try setScheduler(record[.scheduler], record)
            try record.commit([.phase: ImportPhase.cutOver.rawValue])
        case .restoreSource: try restoreSource(record)
        case .dropImported:
            try ImportedObjects.drop(record)
            try record.commit([.phase: ImportPhase.aborted.rawValue, .password: "", .notes: "", .restore: ""])
        }
    }

    private func currentRecord() throws(OperationFailure) -> ImportRecord {
        if let record { return record }
        let loaded: ImportRecord = try ImportRecord(cluster) { [progress] state in
            progress.send { $0.recordChanged(state) }
        }
        record = loaded
        return loaded
    }

    private func restoreSource(_ record: ImportRecord) throws(OperationFailure) {
        try Cutover.restoreSource(cluster, record)
        try record.commit([.restore: ""])
    }

    private func dropOwnAccount(_ record: ImportRecord) throws(OperationFailure) {
        let user = TargetCluster.accountsUser
        guard try record.connection.textValue("SELECT COUNT(*) FROM mysql.global_priv WHERE User = '\(user)'") != "0"
        else { return }
        try record.connection.run("DROP USER IF EXISTS \(user)@localhost")
    }

    private func currentFollower(_ record: ImportRecord) throws(OperationFailure) -> BinlogFollower {
        let current = if let follower { follower } else { try BinlogFollower(cluster, record) }
        follower = current
        return current
    }

    private func followerIfFollowing(_ record: ImportRecord) throws(OperationFailure) -> BinlogFollower? {
        record.phase == .following ? try currentFollower(record) : nil
    }

    private func copy(_ record: ImportRecord) throws(OperationFailure) {
        do throws(OperationFailure) {
            try ImportedObjects.drop(record)
            try InitialCopy(cluster: cluster, record: record, progress: progress).run()
        } catch {
            switch progress.send({ $0.copyFailed(error.problem) }) {
            case .repeatCopy(let reason): throw .transient(reason)
            case .abort(let reason): try record.commit([.phase: ImportPhase.aborting.rawValue, .error: reason])
            }
        }
    }

    /// The source may be switched off after a cutover, unless it follows the cluster.
    private func watchSource(_ record: ImportRecord) throws(OperationFailure) {
        let isReverse = !record[.reverse].isEmpty
        if progress.current.requestedAction == nil { pause(upToMs: 250) }
        do throws(OperationFailure) {
            let source =
                if let watchedSource { watchedSource } else { try record.source(cluster).connect(timeoutSeconds: 10) }
            watchedSource = source
            let known = Set(record[.sourceState].split(separator: ","))
            let new = try Cutover.binlogState(of: source).split(separator: ",").filter { !known.contains($0) }
            // With log_slave_updates, the source logs the cluster's transactions too.
            let own = try record.connection.textValue("SELECT @@GLOBAL.gtid_binlog_state").split(separator: ",").map {
                $0.split(separator: "-").prefix(2)
            }
            let logsCluster = isReverse ? try source.textValue("SELECT @@GLOBAL.log_slave_updates") == "1" : false
            if record[.sourceWrites].isEmpty,
                new.contains(where: { !logsCluster || !own.contains($0.split(separator: "-").prefix(2)) })
            {
                try examineNewTransactions(of: source, record)
            }
            if isReverse, let problem = try ReverseReplication.problem(of: source) {
                try ReverseReplication.redirect(source, to: cluster)
                throw .transient("the source does not follow the cluster: \(problem)")
            }
        } catch {
            watchedSource = nil
            if isReverse, record[.sourceWrites].isEmpty { throw error }
        }
        guard !record[.sourceWrites].isEmpty else { return }
        throw OperationFailure(
            """
            a privileged client has written to the source after the cutover, and the cluster lacks those writes; stop \
            it, find them with mariadb-binlog after \(record[.position]), then run ddbnode import finish
            """
        )
    }

    /// A managed service continues to write to its own tables. Whatever cannot be read counts as a client's write.
    private func examineNewTransactions(of source: BlockingConnection, _ record: ImportRecord) throws(OperationFailure)
    {
        if record[.reverse].isEmpty, let start = SourcePosition(record[.position]) {
            let state: String = try Cutover.binlogState(of: source)
            let end: SourcePosition = try SourcePosition(endOf: source)
            do throws(OperationFailure) {
                if try !SourceBinlog.changes(on: record.source(cluster), source, from: start, to: end).hasAny {
                    return try record.commit([.sourceState: state, .position: "\(end)"])
                }
            } catch { if error.isTransient { throw error } }
        }
        try record.commit([.sourceWrites: "true"])
    }

    // MARK: Requests

    private func perform(_ request: ImportRequest, _ record: ImportRecord) throws(OperationFailure) {
        if !record[.error].isEmpty || !record[.differences].isEmpty {
            try record.commit([.error: "", .differences: ""])
        }
        switch request {
        case .start(let source): try start(source, record)
        case .verify(let id, let accepted):
            let comparison: Comparison = try Comparison(
                cluster,
                record,
                progress,
                followerIfFollowing(record),
                accepted: accepted
            )
            try comparison.run(isFinal: true)
            try comparison.store(as: id)
        case .recopy(let name): try markStale(name, record)
        case .cutover(let options):
            try Cutover(cluster: cluster, record: record, progress: progress, follower: followerIfFollowing(record))
                .run(options)
            follower = nil
        case .abort: try beginAbort(record)
        case .revert: try revert(record)
        case .finish: try finish(record)
        case .check, .status, .allow: break
        }
    }

    /// For an import that is in progress, this only renews the credentials.
    private func start(_ server: ImportSource, _ record: ImportRecord) throws(OperationFailure) {
        let credentials: [ImportRecord.Key: String] = [
            .address: "\(server.address)", .user: server.user, .password: try server.sealedPassword(key: cluster.key),
            // Renewing the password must not end the verification.
            .trustedCAs: server.trustedCAs.isEmpty && record.phase.isActive ? record[.trustedCAs] : server.trustedCAs,
        ]
        follower = nil
        guard !record.phase.isActive else { return try record.commit(credentials) }
        let named: String = ImportRecord.encode(progress.named.withLock(\.self))
        let existing = ImportRecord.encode(try ImportedObjects.existing(on: record.connection))
        try record.begin(
            credentials.merging([.phase: ImportPhase.copying.rawValue, .existing: existing, .named: named]) { $1 }
        )
    }

    private func markStale(_ name: QualifiedName, _ record: ImportRecord) throws(OperationFailure) {
        follower = nil
        let source: BlockingConnection = try record.source(cluster).connect()
        let keepsCase: Bool = try source.textValue("SELECT @@lower_case_table_names") == "0"
        let stored: QualifiedName =
            keepsCase ? name : QualifiedName(database: name.database.lowercased(), table: name.table.lowercased())
        let known: [QualifiedName] =
            try (Definition.list(on: source) + Definition.list(on: record.connection)).map(\.qualifiedName)
            + Table.timeZoneTables(on: source).map(\.qualifiedName)
        guard known.contains(stored) else {
            throw OperationFailure("neither side has an imported object \(name.quoted)")
        }
        try StaleObjects(cluster, record).add([stored])
    }

    /// A source that still follows the cluster would drop its own databases too.
    private func beginAbort(_ record: ImportRecord) throws(OperationFailure) {
        do throws(OperationFailure) { try Cutover.restoreSource(cluster, record) } catch {
            throw OperationFailure(
                """
                nothing was dropped, because the source must be restored first (\(error)); if it is lost, run ddbnode \
                import finish --force
                """
            )
        }
        try record.commit([.phase: ImportPhase.aborting.rawValue, .restore: ""])
    }

    private func setScheduler(_ value: String, _ record: ImportRecord) throws(OperationFailure) {
        guard !value.isEmpty else { return }
        for sql in StoredGlobals.storingSQL(name: "event_scheduler", value: value) { try record.connection.run(sql) }
    }

    private func revert(_ record: ImportRecord) throws(OperationFailure) {
        let source = try record.source(cluster).connect()
        if let problem = try ReverseReplication.problem(of: source) {
            throw OperationFailure("the source does not follow the cluster: \(problem)")
        }
        let scheduler = try record.connection.textValue("SELECT @@GLOBAL.event_scheduler") == "ON" ? "ON" : ""
        try record.commit([.phase: ImportPhase.reverting.rawValue, .scheduler: scheduler])
        try setScheduler(scheduler.isEmpty ? "" : "OFF", record)
        progress.describe("waiting for the source to catch up")
        try ReverseReplication.drain(source, from: record.connection)
        var notes: [String] = try ReverseReplication.shareDefiners(with: source, from: record.connection)
        if !notes.isEmpty { try ReverseReplication.drain(source, from: record.connection) }
        if let replicas = ReverseReplication.effectOnReplicas(of: source, try source.variables()) {
            notes.append("Since the cutover, \(replicas.effect). \(replicas.fix)")
        }
        // The source may have been read-only before the cutover too.
        let restore = record.list(.restore) + ["SET GLOBAL read_only=OFF"]
        notes.append(
            "Remove the options from the source's my.cnf that you added after the cutover, above all read_only."
        )
        do throws(OperationFailure) { try Cutover.copyEventStatuses(from: record.connection, to: source) } catch {
            notes.append(
                """
                The source's events may differ from the cluster's in their statuses (\(error)); check them with SHOW \
                EVENTS.
                """
            )
        }
        try record.commit([
            .phase: ImportPhase.reverted.rawValue, .restore: ImportRecord.encode(restore),
            .notes: ImportRecord.encode(notes),
        ])
        try restoreSource(record)
    }

    /// The source stays read-only.
    private func finish(_ record: ImportRecord) throws(OperationFailure) {
        let mayFollow = record.list(.restore).contains("STOP SLAVE")
        if mayFollow, (try? record.source(cluster).connect().run("STOP SLAVE", "RESET SLAVE ALL")) == nil {
            try record.commit([
                .error: "the old server could not be disconnected; run STOP SLAVE; RESET SLAVE ALL on it"
            ])
        }
        try record.connection.run(ReverseReplication.dropAccountSQL)
        try dropOwnAccount(record)
        let missing: [String] = record.rows(.staleTables).map { $0.map(Quoting.identifier).joined(separator: ".") }
        if !missing.isEmpty {
            try record.commit([
                .error:
                    """
                these tables were being copied again, and are missing or incomplete: \
                \(missing.joined(separator: ", "))
                """
            ])
        }
        try record.commit([.phase: ImportPhase.finished.rawValue, .password: "", .restore: ""])
    }
}
