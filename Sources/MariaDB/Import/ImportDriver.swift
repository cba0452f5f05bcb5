import AdminAPI
import BlockingClient
import ClusterModel
import Glibc
import LocalDatabase
import SystemIO

/// Does the work of the recorded phase, and carries out operators' requests. It retries after errors until the import ends.
///
///     copying ─► following ─► cutting-over ─► cut-over ─► finished
///        │           │  ▲──────────┘             │  ▲
///        ▼           ▼                           ▼  │
///     aborting ─► aborted ◄── reverted ◄───── reverting
final class ImportDriver {
    private static let copyAttemptsMax: Int = 3

    private let cluster: TargetCluster
    private let status: ImportStatus
    private var record: ImportRecord?
    private var follower: BinlogFollower?
    private var watchedSource: BlockingConnection?
    private var failedCopies: Int = 0
    /// The reason why the last request failed, until it has been recorded.
    private var requestError: String?

    init(_ cluster: TargetCluster, _ status: ImportStatus) { (self.cluster, self.status) = (cluster, status) }

    func run() -> Never {
        var backoff: Backoff = Backoff(initialMs: 100, maxMs: 5000)
        while true {
            do throws(OperationFailure) {
                try step()
                backoff.reset()
            } catch {
                // Closing the connections rolls back what is open. The record is then read again, because a commit may have succeeded.
                (follower, watchedSource, record) = (nil, nil, nil)
                (status["error"], status["lag_ms"]) = (error.description, nil)
                status["error_is_transient"] = "\(error.isTransient)"
                let request = status.request?.action
                for _ in 0..<backoff.next() / 50 where status.request?.action == request { SystemThread.pause(milliseconds: 50) }
            }
        }
    }

    private func step() throws(OperationFailure) {
        let record = if let record { record } else { try ImportRecord(cluster) { [status] in status.show($0) } }
        self.record = record
        if let message = requestError { try record.commit([.error: message]) }
        if requestError.take() != nil { status.request = nil }
        // The source is restored before any request is considered.
        if let request = status.request, record.phase != .cuttingOver || request.action != .cutover {
            return try perform(request.action, request.values, record)
        }
        try work(record)
        (status["error"], status["error_is_transient"], status["step"]) = (nil, nil, nil)
    }

    private func work(_ record: ImportRecord) throws(OperationFailure) {
        switch record.phase {
        case .none, .aborted, .finished, .copied: SystemThread.pause(milliseconds: 50)
        case .copying: try copy(record)
        case .following:
            let follower = try currentFollower(record)
            try follower.follow(for: .milliseconds(100))
            status["lag_ms"] = follower.lagMs.map(String.init)
        case .cuttingOver:
            try Cutover.restoreSource(cluster, record)
            let phase: ImportPhase = record[.position].isEmpty ? .copied : .following
            try record.commit([.phase: phase.rawValue, .restore: "", .error: record[.error].isEmpty ? "the cutover was interrupted" : record[.error]])
        case .cutOver:
            try dropOwnAccount(record)
            try watchSource(record)
        case .reverting:
            try setScheduler(record[.scheduler], record)
            try record.commit([.phase: ImportPhase.cutOver.rawValue])
        case .reverted:
            guard !record[.restore].isEmpty else { return SystemThread.pause(milliseconds: 50) }
            try Cutover.restoreSource(cluster, record)
            try record.commit([.restore: ""])
        case .aborting:
            try ImportedObjects.drop(record)
            try record.commit([.phase: ImportPhase.aborted.rawValue, .password: "", .notes: "", .restore: ""])
        }
    }

    private func dropOwnAccount(_ record: ImportRecord) throws(OperationFailure) {
        let user = TargetCluster.accountsUser
        guard try record.connection.textValue("SELECT COUNT(*) FROM mysql.global_priv WHERE User = '\(user)'") != "0" else { return }
        try record.connection.run("DROP USER IF EXISTS \(user)@localhost")
    }

    private func currentFollower(_ record: ImportRecord) throws(OperationFailure) -> BinlogFollower {
        let current = if let follower { follower } else { try BinlogFollower(cluster, record) }
        follower = current
        return current
    }

    /// DDL on the source can spoil one attempt, so an error must recur before the import gives up and empties the cluster.
    private func copy(_ record: ImportRecord) throws(OperationFailure) {
        do throws(OperationFailure) {
            try ImportedObjects.drop(record)
            try InitialCopy(cluster, record, status).run()
        } catch {
            failedCopies += error.isTransient ? 0 : 1
            guard failedCopies >= Self.copyAttemptsMax else { throw .transient("\(error); the copy starts again") }
            let message = "the copy was given up, and the source is unchanged: \(error); remove the cause, and run ddbnode import start again"
            try record.commit([.phase: ImportPhase.aborting.rawValue, .error: message])
        }
    }

    /// The source may be switched off after a cutover, unless it follows the cluster.
    private func watchSource(_ record: ImportRecord) throws(OperationFailure) {
        let isReverse = !record[.reverse].isEmpty
        for _ in 0..<5 where status.request == nil { SystemThread.pause(milliseconds: 50) }
        do throws(OperationFailure) {
            let source = if let watchedSource { watchedSource } else { try record.source(cluster).connect(timeoutSeconds: 10) }
            watchedSource = source
            let known = Set(record[.sourceState].split(separator: ","))
            let new = try Cutover.binlogState(of: source).split(separator: ",").filter { !known.contains($0) }
            // With log_slave_updates, the source logs the cluster's transactions too.
            let own = try record.connection.textValue("SELECT @@GLOBAL.gtid_binlog_state").split(separator: ",").map {
                $0.split(separator: "-").prefix(2)
            }
            let logsCluster = isReverse ? try source.textValue("SELECT @@GLOBAL.log_slave_updates") == "1" : false
            if record[.sourceWrites].isEmpty, new.contains(where: { !logsCluster || !own.contains($0.split(separator: "-").prefix(2)) }) {
                try record.commit([.sourceWrites: "true"])
            }
            if isReverse, let problem = try ReverseReplication.problem(of: source) {
                try ReverseReplication.redirect(source, to: cluster)

                throw OperationFailure("the source does not follow the cluster: \(problem)")
            }
        } catch {
            watchedSource = nil
            if isReverse, record[.sourceWrites].isEmpty { throw error }
        }
        guard !record[.sourceWrites].isEmpty else { return }
        throw OperationFailure(
            "a privileged client has written to the source after the cutover, and the cluster lacks those writes; stop it, find them with "
                + "mariadb-binlog after \(record[.position]), then run ddbnode import finish")
    }

    // MARK: Requests

    private func perform(_ action: ImportAction, _ values: [String: String], _ record: ImportRecord) throws(OperationFailure) {
        do throws(OperationFailure) {
            if !record[.error].isEmpty { try record.commit([.error: ""]) }
            switch action {
            case .start: try start(values, record)
            case .cutover:
                let follower = record.phase == .following ? try currentFollower(record) : nil
                try Cutover(cluster: cluster, record: record, status: status, follower: follower).run(reverse: values["reverse"] == "true")
                self.follower = nil
            case .abort: try beginAbort(record)
            case .revert: try revert(record)
            case .finish: try finish(record)
            case .check, .status: break
            }
        } catch {
            // An abort replaces a running request, and remains to be done.
            guard action == .abort || status.request?.action != .abort else { throw error }
            requestError = error.description
            (follower, watchedSource, self.record) = (nil, nil, nil)
            return
        }
        (status["error"], status["step"]) = (nil, nil)
        if status.request?.action == action || record.phase == .cutOver { status.request = nil }
    }

    /// For an import that is in progress, this only renews the credentials.
    private func start(_ values: [String: String], _ record: ImportRecord) throws(OperationFailure) {
        let server = try SourceServer(values)
        let credentials: [ImportRecord.Key: String] = [
            .address: "\(server.address)", .user: server.user, .password: try server.sealedPassword(key: cluster.key),
        ]
        (follower, failedCopies) = (nil, 0)
        guard !record.phase.isActive else { return try record.commit(credentials) }
        let existing = ImportRecord.encode(try ImportedObjects.existing(on: record.connection))
        try record.begin(credentials.merging([.phase: ImportPhase.copying.rawValue, .existing: existing]) { $1 })
    }

    /// A source that still follows the cluster would drop its own databases too.
    private func beginAbort(_ record: ImportRecord) throws(OperationFailure) {
        do throws(OperationFailure) { try Cutover.restoreSource(cluster, record) } catch {
            throw OperationFailure(
                "nothing was dropped, because the source must be restored first (\(error)); if it is lost, run ddbnode import finish --force")
        }
        try record.commit([.phase: ImportPhase.aborting.rawValue, .restore: ""])
    }

    private func setScheduler(_ value: String, _ record: ImportRecord) throws(OperationFailure) {
        guard !value.isEmpty else { return }
        for sql in StoredSettings.storingSQL(name: "event_scheduler", value: value) { try record.connection.run(sql) }
    }

    private func revert(_ record: ImportRecord) throws(OperationFailure) {
        let source = try record.source(cluster).connect()
        if let problem = try ReverseReplication.problem(of: source) { throw OperationFailure("the source does not follow the cluster: \(problem)") }
        let scheduler = try record.connection.textValue("SELECT @@GLOBAL.event_scheduler") == "ON" ? "ON" : ""
        try record.commit([.phase: ImportPhase.reverting.rawValue, .scheduler: scheduler])
        try setScheduler(scheduler.isEmpty ? "" : "OFF", record)
        status["step"] = "waiting for the source to catch up"
        try ReverseReplication.drain(source, from: record.connection)
        // The source may have been read-only before the cutover too.
        let restore = record.list(.restore) + ["SET GLOBAL read_only=OFF"]
        var notes = ["Remove the options from the source's my.cnf that you added after the cutover, above all read_only."]
        do throws(OperationFailure) { try Cutover.copyEventStatuses(from: record.connection, to: source) } catch {
            notes.append("The source's events may differ from the cluster's in their statuses (\(error)); check them with SHOW EVENTS.")
        }
        try record.commit([.phase: ImportPhase.reverted.rawValue, .restore: ImportRecord.encode(restore), .notes: ImportRecord.encode(notes)])
        try work(record)
    }

    /// The source stays read-only.
    private func finish(_ record: ImportRecord) throws(OperationFailure) {
        let mayFollow = record.list(.restore).contains("STOP SLAVE")
        if mayFollow, (try? record.source(cluster).connect().run("STOP SLAVE", "RESET SLAVE ALL")) == nil {
            try record.commit([.error: "the old server could not be disconnected; run STOP SLAVE; RESET SLAVE ALL on it"])
        }
        try record.connection.run(ReverseReplication.dropAccountSQL)
        try dropOwnAccount(record)
        try record.commit([.phase: ImportPhase.finished.rawValue, .password: "", .restore: ""])
    }
}

extension SourceServer {
    init(_ values: [String: String]) throws(OperationFailure) {
        guard let address = NodeAddress(values["address"] ?? ""), let user = values["user"] else {
            throw OperationFailure("the request names no source")
        }
        self.init(address: address, user: user, password: values["password"] ?? "")
    }
}
