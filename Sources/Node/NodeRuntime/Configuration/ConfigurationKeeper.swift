import AdminAPI
import ClusterConfig
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import Glibc
import LocalDatabase
import MariaDBServer
import NodeConfig
import NodeCore
import NodeLogging
import SystemIO
import Telemetry

/// Owns the node's copy of the cluster's configuration, and reloads the node's settings.
@LoopActor final class ConfigurationKeeper {
    let resolver: SettingsResolver
    private(set) var report: ConfigReport = ConfigReport(revision: 0, settings: [], reloadError: nil)
    /// A message for `health`, while a reload has left the configured secret out.
    private(set) var secretProblem: String?
    private(set) var summary: SettingsSummary = SettingsSummary()

    /// See `ClientAccess.formerSQLMode`.
    var formerSQLMode: String? {
        didSet { if formerSQLMode != oldValue { summarize(reloadError: report.reloadError) } }
    }
    /// Adds to the history of the cluster's configuration. It does nothing unless this node is master.
    var amendHistory: @LoopActor ([ClusterConfiguration.Change]) -> Void = { _ in }
    private let context: NodeContext
    private let entriesAtStart: [String: ClusterConfiguration.Entry]
    private var globals: [StoredGlobals.Setting] = []
    /// The options that the running database has taken, each with the revision of its change.
    private var appliedOptions: [String: Int] = [:]
    private var wanted: SettingsResolver.Resolved
    private var trial: StartTrial
    /// Applies the settings that can change while the node runs.
    private let apply: (NodeSettings) -> Void

    init(_ context: NodeContext, _ start: StartConfiguration, apply: @escaping (NodeSettings) -> Void) {
        self.context = context
        self.apply = apply
        resolver = start.resolver
        wanted = start.wanted
        trial = start.trial
        entriesAtStart = start.configuration.entries
        context.clusterConfiguration = start.configuration
        summarize(reloadError: nil)
    }

    private var configuration: ClusterConfiguration { context.clusterConfiguration }

    private func summarize(reloadError: String?) {
        var comparison: SettingsComparison = SettingsComparison(
            running: context.settings,
            wanted: wanted,
            configuration: configuration,
            trial: trial
        )
        comparison.reloadError = reloadError
        comparison.appliedOptions = Set(liveOptions.revisions.filter { appliedOptions[$0.key] == $0.value }.keys)
        comparison.globals = globals
        comparison.formerSQLMode = formerSQLMode
        report = comparison.report
        summary = comparison.summary
    }

    // MARK: The database

    var liveOptions: LiveOptions {
        let changed: [(String, Int)] = configuration.entries.filter { entriesAtStart[$0.key] != $0.value }.compactMap {
            key,
            entry in
            ClusterKeys.option(in: ClusterKeys.normalized(key)).map { ($0, entry.revision) }
        }
        let isUsable: Bool = context.database.isPrivate && report.reloadError == nil
        var database: DatabaseSettings = wanted.settings.database
        database.options =
            (context.database.server?.files?.keptDefaults ?? []).map { DatabaseOption(name: $0.name, value: $0.value) }
            + database.options
        return LiveOptions(
            started: context.settings.database,
            wanted: database,
            revisions: isUsable ? Dictionary(changed, uniquingKeysWith: max) : appliedOptions
        )
    }

    var runsEvents: Bool {
        (appliedOptions["event_scheduler"] == nil ? context.settings : wanted.settings).database.runsEvents
    }

    /// The entries for `RecordedConfiguration`, or nil if there are none. Without backups, only the server's options
    /// need that.
    var recordable: ClusterConfiguration? {
        let hasBackups: Bool = context.settings.backup.repository != nil
        let part: ClusterConfiguration = configuration.filter { key in
            ClusterKeys.option(in: key).map { !isSecretOption($0, value: configuration[key] ?? "") }
                ?? (hasBackups && ClusterKeys.isSettable(key))
        }
        return part.entries.isEmpty || !context.database.isPrivate
            || configuration.stamp.epoch != context.directory.state.hardState.epoch
            ? nil : part
    }

    func databaseChanged(globals new: [StoredGlobals.Setting], appliedOptions applied: [String: Int]) {
        guard new != globals || applied != appliedOptions else { return }
        globals = new
        appliedOptions = applied
        summarize(reloadError: report.reloadError)
    }

    /// Puts a client's `SET GLOBAL` into the history, if it has changed the cluster's value.
    func recordGlobals(
        _ names: [String],
        from old: [StoredGlobals.Setting],
        to new: [StoredGlobals.Setting],
        by author: String
    ) {
        guard old != new else { return }
        let before: [String: String] = old.displayValues
        let after: [String: String] = new.displayValues
        let changes: [ClusterConfiguration.Change] = Set(names.map(DatabaseOption.plainName(of:))).sorted().compactMap {
            option in
            let key: String = ClusterKeys.optionPrefix + option
            let former: String? = before[key] ?? configuration[key]
            let value: String? = after[key] ?? configuration[key]
            return former == value
                ? nil
                : ClusterConfiguration.Change(
                    time: .wallClock,
                    author: author,
                    command: "SET GLOBAL",
                    key: key,
                    value: value,
                    formerValue: former
                )
        }
        if !changes.isEmpty { amendHistory(changes) }
    }

    // MARK: The start

    /// Call this once the audit log is open.
    func reportStart() {
        warnAboutRefusals(wanted.refusals)
        guard let failure = trial.failure(in: configuration) else { return }
        context.log.logAndAudit(
            "the node did not start with the cluster's values",
            ["keys": failure.keys.joined(separator: ", "), "why": failure.reason],
            as: .warning
        )
    }

    func startSucceeded() { trial.succeeded() }
    func startCancelled() { trial.cancelled() }

    /// Returns true if the node should restart, because it would then use the cluster's former values.
    func startFailed(_ reason: String) -> Bool {
        defer { summarize(reloadError: report.reloadError) }
        return trial.failed(reason)
    }

    // MARK: Reloading

    /// Reads the node's own configuration again, and combines it with this one. Nothing is applied.
    func resolve(_ configuration: ClusterConfiguration, files: String? = nil) throws(ConfigurationFailure)
        -> SettingsResolver.Resolved
    {
        try resolver.resolve(configuration, node: context.directory.state.id?.description, files: files) { new in
            guard new.cluster.secret != nil || !context.hasClusterSecret else {
                return
                    """
                    the cluster secret is \
                    missing\(new.cluster.secretFile.map { ": there is no file \($0)" } ?? "; name it as cluster.secretFile")
                    """
            }
            return ClientCertificates.problem(
                with: new.tls,
                in: context.directory.path,
                address: context.advertisedAddress,
                replacing: context.encryption
            )
        }
    }

    /// The reason why the configured secret would cut this node off now, or nil if it would not.
    var configuredSecretMismatch: String? {
        (try? resolve(configuration)).flatMap { secretMismatch($0.settings.cluster) }
    }

    /// The reason why the node would not work again after a restart, or nil if there is none.
    var obstacleToRestart: String? {
        let new: NodeSettings
        do throws(ConfigurationFailure) { new = try resolve(configuration).settings } catch { return error.description }
        let isSameCluster: Bool = new.cluster.name == context.settings.cluster.name
        let isSameID: Bool = new.id == nil || new.id == context.id
        let isSameRole: Bool = (new.role == .witness) == context.isWitness
        guard isSameCluster, isSameID, isSameRole else {
            return "cluster.name, id or role do not match its data directory"
        }
        if let obstacle = bindObstacle(of: new) { return obstacle }
        // A single node may change its secret by a restart.
        return context.membership.memberSet.members.count > 1 ? secretMismatch(new.cluster) : nil
    }

    /// Tries the addresses for clients whose ports this node does not have now.
    private func bindObstacle(of new: NodeSettings) -> String? {
        func addresses(of settings: NodeSettings) -> [NodeAddress] {
            [settings.mysql.listenMode, settings.mysql.masterListenMode, settings.http.listenMode].flatMap { mode in
                if case .addresses(let list) = mode { list } else { [NodeAddress]() }
            }
        }
        let port: UInt16 = context.settings.listenAddress?.port ?? 0
        let defaultPorts: [UInt16] = [port, port &+ MySQLSettings.portOffset, port &+ HTTPSettings.portOffset]
        let ownPorts: [UInt16] = defaultPorts + addresses(of: context.settings).map(\.port)
        // A host name would make the loop wait for a name server.
        for address in addresses(of: new)
        where !ownPorts.contains(address.port) && HostAddresses.isNumeric(address.host) {
            do throws(SystemError) {
                close(try Listener.BoundSocket(host: address.host, port: address.port).descriptor)
            } catch { return "it could not listen on \(address): \(error.reason)" }
        }
        return nil
    }

    /// The reason why the configured secret would cut this node off from the others, or nil if it would not.
    private func secretMismatch(_ new: ClusterSettings) -> String? {
        let running: ClusterSettings = context.settings.cluster
        guard running.secret != nil, new.validSecrets.isDisjoint(with: running.validSecrets) else { return nil }
        return "\(new.secretFile ?? "cluster.secret") has another secret than the one with which the node runs"
    }

    /// Call this once a second.
    func tick() {
        guard secretProblem != nil, let new = try? resolve(configuration), secretMismatch(new.settings.cluster) == nil
        else { return }
        secretProblem = nil
    }

    /// - Parameter replacesSecret: whether an operator has asked for the reload of this node's own files. Any other
    ///   reload keeps a secret that works.
    @discardableResult func reload(by cause: String, replacesSecret: Bool = false) throws(ReplyError) -> AdminResult {
        var new: SettingsResolver.Resolved
        do throws(ConfigurationFailure) { new = try resolve(configuration) } catch {
            throw refuseReload(error.description)
        }
        secretProblem = nil
        if let mismatch = secretMismatch(new.settings.cluster) {
            context.log.warning(
                replacesSecret ? "loading a secret that the other nodes may not have" : "the secret was not reloaded",
                ["why": mismatch]
            )
            if !replacesSecret {
                secretProblem =
                    "A reload or restart would cut this node off, because \(mismatch). Put the cluster's secret there."
                new.loaded.settings.cluster = context.settings.cluster
            }
        }
        do throws(ClientCertificates.Problem) { try context.loadCertificates(new.settings.tls) } catch {
            throw refuseReload(error.description)
        }
        let difference: (changed: [String], fixed: [String]) = NodeSettings.changedKeys(
            from: context.settings,
            to: new.settings
        )
        let changed: String = AdminResult.commaSeparated(difference.changed)
        NodeLog.setLevel(new.settings.log.level.loggerLevel)
        AuditLog.shared.setSizeLimit(bytesMax: new.settings.log.auditBytesMax)
        apply(new.settings)
        warnAboutRefusals(new.refusals.filter { wanted.refusals[$0.key] != $0.value })
        wanted = new
        summarize(reloadError: nil)
        // The running database may have taken options, or may still take the cluster's. `status` names the others.
        let hasPendingOption: Bool = report.keys(in: .pending).contains { ClusterKeys.option(in: $0) != nil }
        let pending: [String] = difference.fixed.filter {
            $0 != SettingKey.optionsPath || replacesSecret && hasPendingOption
        }
        let fixed: String = AdminResult.commaSeparated(pending)
        context.log.logAndAudit("configuration reloaded", ["changed": changed, "need_restart": fixed, "by": cause])
        if !pending.isEmpty { context.log.warning("these changes need a restart", ["keys": fixed]) }
        return .reloaded(changed: difference.changed, needRestart: pending)
    }

    private func refuseReload(_ problems: String) -> ReplyError {
        summarize(reloadError: problems)
        context.log.error("the configuration was not reloaded", ["problems": problems])
        return ReplyError(.badRequest, "the configuration was not reloaded: \(problems)")
    }

    private func warnAboutRefusals(_ refusals: [String: String]) {
        for (key, reason) in refusals {
            context.log.warning("this node cannot use the cluster's value", ["key": key, "why": reason])
        }
    }

    // MARK: Changing

    /// Returns the report that the configuration would lead to. It throws if the node could not use a value that it can
    /// use now.
    func preview(_ candidate: ClusterConfiguration, changing keys: [String], files: String? = nil) throws(ReplyError)
        -> (report: ConfigReport, settings: NodeSettings)
    {
        let new: SettingsResolver.Resolved
        do throws(ConfigurationFailure) { new = try resolve(candidate, files: files) } catch {
            throw ReplyError(.badRequest, "its own configuration has an error: \(error)")
        }
        if let refusal = new.refusals.sorted(by: <).first(where: {
            keys.contains($0.key) || wanted.refusals[$0.key] == nil
        }) {
            throw ReplyError(.badRequest, refusal.value)
        }
        return (
            SettingsComparison(running: context.settings, wanted: new, configuration: candidate, trial: trial).report,
            new.settings
        )
    }

    /// Stores another version, and applies it. A refused reload shows in `report`, and is not an error.
    func install(_ new: ClusterConfiguration) throws(ReplyError) {
        let old: ClusterConfiguration = configuration
        do throws(SystemError) { try ConfigurationFile(in: context.directory.path).store(new) } catch {
            context.log.warning("the cluster's configuration was not stored", ["error": "\(error)"])
            throw ReplyError(
                .notReady,
                "the cluster's configuration cannot be stored: \(error); check the space of the data directory"
            )
        }
        context.clusterConfiguration = new
        guard new.entries != old.entries else { return }
        guard
            (new.keys + old.keys).contains(where: {
                new[$0] != old[$0] && ClusterKeys.affectsSettings($0, of: "\(context.id)")
            })
        else {
            return summarize(reloadError: report.reloadError)
        }
        _ = try? reload(by: "the cluster's configuration")
    }
}

extension ClusterSettings {
    fileprivate var validSecrets: Set<[UInt8]> {
        Set(([secret, formerSecretFile?.secret].compactMap(\.self) + acceptedSecrets).map(\.bytes))
    }
}

extension Moment {
    static var wallClock: Moment { Moment(seconds: Int(WallClock.unixTimeMs() / 1000)) }
}
