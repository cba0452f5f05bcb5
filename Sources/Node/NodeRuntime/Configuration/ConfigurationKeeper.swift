import AdminAPI
import ClusterConfig
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import SystemIO
import Telemetry

/// Owns the node's copy of the cluster's configuration, and reloads the node's settings.
@LoopActor final class ConfigurationKeeper {
    let resolver: SettingsResolver
    private(set) var report: ConfigReport = ConfigReport(version: 0, settings: [], reloadError: nil)
    /// A message for `health`, while a reload has left the configured secret out.
    private(set) var secretProblem: String?
    private(set) var summary: SettingsSummary = SettingsSummary()

    private let context: NodeContext
    private var wanted: SettingsResolver.Resolved
    private var trial: StartTrial
    /// Applies the settings that can change while the node runs.
    private let apply: (NodeSettings) -> Void

    init(_ context: NodeContext, _ start: StartConfiguration, apply: @escaping (NodeSettings) -> Void) {
        self.context = context
        self.apply = apply
        (resolver, wanted, trial) = (start.resolver, start.wanted, start.trial)
        context.clusterConfiguration = start.configuration
        summarize(reloadError: nil)
    }

    private var configuration: ClusterConfiguration { context.clusterConfiguration }

    private func summarize(reloadError: String?) {
        report =
            SettingsComparison(running: context.settings, wanted: wanted, configuration: configuration, trial: trial, reloadError: reloadError)
            .report
        summary = SettingsComparison.summary(of: report)
    }

    // MARK: The start

    /// Call this once the audit log is open.
    func reportStart() {
        warnAboutRefusals(wanted.refusals)
        guard let failure = trial.failure(in: configuration) else { return }
        context.log.logAndAudit(
            "the node did not start with the cluster's values", ["keys": failure.keys.joined(separator: ", "), "why": failure.reason], as: .warning)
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
    func resolve(_ configuration: ClusterConfiguration, files: String? = nil) throws(ConfigurationFailure) -> SettingsResolver.Resolved {
        try resolver.resolve(configuration, node: context.directory.state.id?.description, files: files) { new in
            guard new.cluster.secret != nil || !context.hasClusterSecret else {
                return
                    "the cluster secret is missing\(new.cluster.secretFile.map { ": there is no file \($0)" } ?? "; name it as cluster.secretFile")"
            }
            return ClientCertificates.problem(
                with: new.tls, in: context.directory.path, address: context.advertisedAddress, replacing: context.encryption)
        }
    }

    /// The reason why the configured secret would cut this node off now, or nil if it would not.
    var configuredSecretMismatch: String? { (try? resolve(configuration)).flatMap { secretMismatch($0.settings.cluster) } }

    /// The reason why the node would not work again after a restart, or nil if there is none.
    var obstacleToRestart: String? {
        let new: NodeSettings
        do throws(ConfigurationFailure) { new = try resolve(configuration).settings } catch { return error.description }
        let isSameNode: Bool =
            new.cluster.name == context.settings.cluster.name && new.id ?? context.id == context.id && (new.role == .witness) == context.isWitness
        guard isSameNode else { return "cluster.name, id or role do not match its data directory" }
        // A single node may change its secret by a restart.
        return context.membership.configuration.members.count > 1 ? secretMismatch(new.cluster) : nil
    }

    /// The reason why the configured secret would cut this node off from the others, or nil if it would not.
    private func secretMismatch(_ new: ClusterSettings) -> String? {
        let running: ClusterSettings = context.settings.cluster
        guard running.secret != nil, new.validSecrets.isDisjoint(with: running.validSecrets) else { return nil }
        return "\(new.secretFile ?? "cluster.secret") has another secret than the one with which the node runs"
    }

    /// Call this once a second.
    func tick() {
        guard secretProblem != nil, let new = try? resolve(configuration), secretMismatch(new.settings.cluster) == nil else { return }
        secretProblem = nil
    }

    /// - Parameter replacesSecret: whether an operator has asked for the reload of this node's own files. Any other reload keeps a secret that works.
    @discardableResult func reload(by cause: String, replacesSecret: Bool = false) throws(ReplyError) -> AdminResult {
        var new: SettingsResolver.Resolved
        do throws(ConfigurationFailure) { new = try resolve(configuration) } catch { throw refuseReload(error.description) }
        secretProblem = nil
        if let mismatch = secretMismatch(new.settings.cluster) {
            context.log.warning(
                replacesSecret ? "loading a secret that the other nodes may not have" : "the secret was not reloaded", ["why": mismatch])
            if !replacesSecret {
                secretProblem = "A reload or restart would cut this node off, because \(mismatch). Put the cluster's secret there."
                new.loaded.settings.cluster = context.settings.cluster
            }
        }
        do throws(ClientCertificates.Problem) { try context.loadCertificates(new.settings.tls) } catch { throw refuseReload(error.description) }
        let difference: (changed: [String], fixed: [String]) = NodeSettings.changedKeys(from: context.settings, to: new.settings)
        let changed: String = AdminResult.commaSeparated(difference.changed)
        let fixed: String = AdminResult.commaSeparated(difference.fixed)
        NodeLog.setLevel(new.settings.log.level.loggerLevel)
        AuditLog.shared.setSizeLimit(bytesMax: new.settings.log.auditBytesMax)
        apply(new.settings)
        warnAboutRefusals(new.refusals.filter { wanted.refusals[$0.key] != $0.value })
        wanted = new
        summarize(reloadError: nil)
        context.log.logAndAudit("configuration reloaded", ["changed": changed, "need_restart": fixed, "by": cause])
        if !difference.fixed.isEmpty { context.log.warning("these changes need a restart", ["keys": fixed]) }
        return .reloaded(changed: difference.changed, needRestart: difference.fixed)
    }

    private func refuseReload(_ problems: String) -> ReplyError {
        summarize(reloadError: problems)
        context.log.error("the configuration was not reloaded", ["problems": problems])
        return ReplyError(.badRequest, "the configuration was not reloaded: \(problems)")
    }

    private func warnAboutRefusals(_ refusals: [String: String]) {
        for (key, reason) in refusals { context.log.warning("this node cannot use the cluster's value", ["key": key, "why": reason]) }
    }

    // MARK: Changing

    /// Returns the report that the configuration would lead to. It throws if the node could not use a value that it can use now.
    func preview(_ candidate: ClusterConfiguration, changing keys: [String], files: String? = nil) throws(ReplyError)
        -> (report: ConfigReport, settings: NodeSettings)
    {
        let new: SettingsResolver.Resolved
        do throws(ConfigurationFailure) { new = try resolve(candidate, files: files) } catch {
            throw ReplyError(.badRequest, "its own configuration has an error: \(error)")
        }
        if let refusal = new.refusals.sorted(by: <).first(where: { keys.contains($0.key) || wanted.refusals[$0.key] == nil }) {
            throw ReplyError(.badRequest, refusal.value)
        }
        return (SettingsComparison(running: context.settings, wanted: new, configuration: candidate, trial: trial).report, new.settings)
    }

    /// Stores what is newer in the other copy, and applies it. A refused reload shows in `report`, and is not an error.
    func merge(_ other: ClusterConfiguration) throws(ReplyError) {
        let old: ClusterConfiguration = configuration
        let merged: ClusterConfiguration = old.merging(other)
        guard merged != old else { return }
        guard merged.text.utf8.count <= ClusterConfiguration.textBytesMax else {
            throw ReplyError(.badRequest, "the cluster's configuration would exceed \(ClusterConfiguration.textBytesMax >> 10) KiB")
        }
        do throws(SystemError) { try ConfigurationFile(in: context.directory.path).store(merged) } catch {
            throw ReplyError(.notReady, "the cluster's configuration cannot be stored: \(error); check the space of the data directory")
        }
        context.clusterConfiguration = merged
        guard merged.keys.contains(where: { merged[$0] != old[$0] && ClusterKeys.affectsSettings($0, of: "\(context.id)") }) else {
            return summarize(reloadError: report.reloadError)
        }
        _ = try? reload(by: "the cluster's configuration")
    }
}

extension ClusterSettings {
    fileprivate var validSecrets: Set<[UInt8]> { Set(([secret, formerSecretFile?.secret].compactMap(\.self) + acceptedSecrets).map(\.bytes)) }
}
