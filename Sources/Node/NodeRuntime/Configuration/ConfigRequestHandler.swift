import AdminAPI
import AdminService
import Backup
import ByteCoding
import ClusterConfig
import ClusterModel
import Consensus
import DataDirectory
import Dispatch
import EventLoop
import JSONCoding
import LocalDatabase
import NodeConfig
import NodeCore
import Slave
import StatementGate
import SystemIO
import Telemetry

/// Answers a `ConfigRequest`.
@LoopActor struct ConfigRequestHandler {
    typealias Done = ConfigurationLeader.Done

    private static let checkQueue: DispatchQueue = DispatchQueue(label: "ddbnode.option-check")
    private static let keyBytesMax: Int = 4096
    /// The most by which the entries of `.config set` may be ahead of this node's revision.
    private static let revisionLeadMax: Int = 1 << 20

    let node: any NodeServices
    let globals: GlobalVariablesKeeper
    let leader: ConfigurationLeader

    private var context: NodeContext { node.context }
    private var keeper: ConfigurationKeeper { node.configuration }

    func perform(_ request: ConfigRequest, by author: String, done: @escaping Done) throws(ReplyError) {
        switch request {
        case .get: globals.settle { [keeper] in done(.success(.settings(keeper.report))) }
        case .variable(let name):
            context.database.control.readGlobal(DatabaseOption.variable(of: name)) { value in
                done(.success(.values(value.map { [name: Inspection.redacted($0, ofVariable: name)] } ?? [:])))
            }
        case .history: done(.success(.history(context.clusterConfiguration.history)))
        case .change(let change):
            try leader.change(
                ConfigChange(
                    ClusterKeys.normalized(change.values),
                    isForced: change.isForced,
                    isBackupAccess: change.isBackupAccess
                ),
                by: author,
                done: done
            )
        case .check(let change): try check(change, done: done)
        case .merge(let entries, let isBackupAccess):
            done(.success(.settings(try merge(entries, isBackupAccess: isBackupAccess))))
        case .probeBackup(let change, let step): try probe(change, step, done: done)
        case .backupKey: done(.success(.values(try readBackupKey().map { ["key": $0] } ?? [:])))
        }
    }

    /// Every node applies the list of allowed keys itself.
    private func requireAllowed(_ change: ConfigChange) throws(ReplyError) {
        for (key, value) in change.values {
            let reason: String? =
                if NodeEntry.votes.node(in: key) != nil {
                    ["true", "false", nil].contains(value) ? nil : "\(key) must be true or false"
                } else if key == AlarmReceiver.key {
                    value.map { JSON.decode($0.utf8, as: AlarmReceiver.self)?.isValid == true } ?? true
                        ? ClusterKeys.formProblem(of: key, value: value) : "\(key) is set with ddbnode alarms enable"
                } else if key == UpgradeRecord.key || change.isBackupAccess && ClusterKeys.backupAccess.contains(key)
                    || key == ClusterKeys.repository && value == nil
                {
                    ClusterKeys.formProblem(of: key, value: value)
                } else if let name = ClusterKeys.option(in: key), value != nil, SessionVariables.mustNeverDiffer(name) {
                    "\(key): \(ClusterKeys.mustNeverDifferMessage)"
                } else {
                    ClusterKeys.refusal(of: key, value: value)
                }
            if let reason { throw ReplyError(.badRequest, reason) }
        }
    }

    /// `.config set` may be sent to any node. A slave leaves the entries to its master, and fetches them from there.
    private func merge(_ entries: ClusterConfiguration, isBackupAccess: Bool) throws(ReplyError) -> ConfigReport {
        try requireAllowed(ConfigChange(entries.entries.mapValues(\.value), isBackupAccess: isBackupAccess))
        guard entries.isWithinLimits,
            entries.revision <= context.clusterConfiguration.revision + Self.revisionLeadMax
        else {
            throw ReplyError(.badRequest, "the change is malformed; send it with ddbnode config")
        }
        if leader.merge(entries) { return keeper.report }
        guard node.roles.leaderLink?.isJoined == true else {
            throw ReplyError(.notReady, "it has no master that can store the change")
        }
        return isBackupAccess
            ? keeper.report
            : try keeper.preview(context.clusterConfiguration.merging(entries), changing: entries.keys).report
    }

    // MARK: Validation

    /// An error with the code `badRequest` refuses the change. Any other says that this node cannot take part.
    private func check(_ change: ConfigChange, done: @escaping Done) throws(ReplyError) {
        try requireAllowed(change)
        // Storing the present version proves that the next one can be stored.
        try keeper.install(context.clusterConfiguration)
        guard !change.isBackupAccess else { return done(.success(.settings(keeper.report))) }
        let (report, settings) = try keeper.preview(
            context.clusterConfiguration.setting(change.values),
            changing: Array(change.values.keys)
        )
        try checkQuorum(settings, change.values.compactMapValues(\.self))
        let options: [DatabaseOption] = change.values.compactMap { key, value in
            ClusterKeys.option(in: key).flatMap { name in value.map { DatabaseOption(name: name, value: $0) } }
        }
        guard !options.isEmpty, !context.isWitness else { return done(.success(.settings(report))) }
        guard context.database.isPrivate else {
            throw ReplyError(
                .badRequest,
                "its database is external, and takes no options from the node; use SET GLOBAL"
            )
        }
        check(options, in: settings.database, isForced: change.isForced) { result in
            done(result.map { .settings(report) }.mapError { ReplyError(.badRequest, $0.description) })
        }
    }

    private func check(
        _ options: [DatabaseOption],
        in settings: DatabaseSettings,
        isForced: Bool,
        done: @escaping @LoopActor (StepResult) -> Void
    ) {
        var database: DatabaseSettings = settings
        // The node's own value of an option may hide the cluster's now, but may be removed later.
        database.options += options
        let memoryBytes: Int? = database.memoryBytes ?? MachineResources().memoryBytes
        let diskFreeBytes: Int? = context.probe.diskSpace.map { Int(clamping: $0.freeBytes) }
        context.loop.run(on: Self.checkQueue) { [database] in
            DatabaseOptionCheck(database, fullNames: options.map(\.name))
        } done: { [context] outcome in
            if case .unchecked(let reason) = outcome { return done(.failure("mariadbd cannot check it: \(reason)")) }
            if case .rejected(let errors) = outcome {
                let hint: String =
                    errors.contains { $0.contains("unknown variable") }
                    ? "; a variable without an option is set with SET GLOBAL" : ""
                return done(
                    .failure("mariadbd refuses it: \(Set(errors.prefix(3)).sorted().joined(separator: "; "))\(hint)")
                )
            }
            let doubts: [String] =
                isForced
                ? []
                : options.flatMap { outcome.doubts(about: $0, memoryBytes: memoryBytes, diskFreeBytes: diskFreeBytes) }
            guard doubts.isEmpty else {
                return done(.failure("\(doubts.joined(separator: "; ")); give another value, or --force"))
            }
            guard let zone = options[DatabaseOption.timeZone], context.database.isUp else { return done(.succeeded) }
            context.database.control.knowsTimeZone(zone) { isKnown in
                guard isKnown == false else { return done(.succeeded) }
                done(
                    .failure(
                        """
                        its database does not know the time zone \(zone); load the zones with mariadb-tzinfo-to-sql, \
                        or give an offset
                        """
                    )
                )
            }
        }
    }

    /// A commit that needs more nodes than can vote would wait indefinitely.
    private func checkQuorum(_ settings: NodeSettings, _ changes: [String: String]) throws(ReplyError) {
        let voters: [NodeID] = context.membership.memberSet.dataVoters
        let count: Int = voters.count { changes[NodeEntry.votes.key(of: $0)] != "false" }
        guard changes["replication.acks"] != nil || count < voters.count,
            case .slaves(let acks) = settings.replication.acks, acks >= max(1, count)
        else { return }
        throw ReplyError(
            .badRequest,
            """
            replication.acks would be \(acks), but only \(max(0, count - 1)) slaves would vote, so all writes would \
            stop
            """
        )
    }

    // MARK: Backups

    private func readBackupKey() throws(ReplyError) -> String? {
        guard let path = context.settings.backup.keyFile else { return context.clusterConfiguration["backup.keyFile"] }
        guard let bytes = try? FileIO.readAll(path, bytesMax: Self.keyBytesMax) else {
            throw ReplyError(.badRequest, "the backup key \(path) cannot be read; give the key with --key-file")
        }
        return Base64.encode(bytes)
    }

    private func probe(_ change: ConfigChange, _ probe: RepositoryProbe, done: @escaping Done) throws(ReplyError) {
        try requireAllowed(change)
        let candidate: ClusterConfiguration = context.clusterConfiguration.setting(change.values)
        let files: String = context.directory.path + "/backup.probe"
        do throws(SystemError) {
            try FileIO.createDirectories(files, mode: 0o700)
            try ConfigurationFile(in: files).writeFiles(of: candidate)
        } catch {
            throw ReplyError(.notReady, "the keys cannot be stored in its data directory: \(error)")
        }
        let backup: BackupSettings
        do throws(ReplyError) {
            backup = try keeper.preview(candidate, changing: Array(change.values.keys), files: files).settings.backup
            if let directory = backup.repository, FileTree.isPath(directory, inside: context.directory.path) {
                throw ReplyError(
                    .badRequest,
                    "the repository would be in its data directory, and would be lost with that"
                )
            }
            guard backup.repository == candidate[ClusterKeys.repository] else {
                throw ReplyError(
                    .badRequest,
                    """
                    its own configuration names the repository \(backup.repository ?? "-"); take that out, and reload \
                    it
                    """
                )
            }
        } catch {
            try? FileTree.remove(files)
            throw error
        }
        let isStored: Bool = change.values.allSatisfy { context.clusterConfiguration[$0.key] == $0.value }
        let isProven: Bool = isStored && (node.backup.times?.lastDrillMs ?? 0) > 0
        node.repositoryTester.run(probe, on: backup) { result in
            try? FileTree.remove(files)
            let hint: String =
                Restart.keepsOldSandbox
                ? "; this process predates the installed unit, so run systemctl restart ddbnode there" : ""
            done(
                result.map { .values(["key": $0, "proven": isProven ? "yes" : "no"]) }.mapError {
                    ReplyError(.badRequest, $0.messageText + ($0.messageText.contains("Read-only") ? hint : ""))
                }
            )
        }
    }
}
