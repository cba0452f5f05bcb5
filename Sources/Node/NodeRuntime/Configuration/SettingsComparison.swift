import AdminAPI
import ClusterConfig
import NodeConfig
import Telemetry

/// Compares a node's running settings with those that a restart would give it, and with the cluster's values.
struct SettingsComparison {
    /// These options fit a server to its machine.
    private static let sizingOptions: [String] = ["innodb_buffer_pool_size", "innodb_log_file_size"]

    let running: NodeSettings
    let wanted: SettingsResolver.Resolved
    let configuration: ClusterConfiguration
    let trial: StartTrial
    var reloadError: String?

    var report: ConfigReport {
        let (now, next): ([String: String], [String: String]) = (running.displayValues, wanted.settings.displayValues)
        let failure: StartTrial.Failure? = trial.failure(in: configuration)
        let clusterKeys: [String] = configuration.values.keys.filter(ClusterKeys.isSettable)
        let settings: [ConfigReport.Setting] = Set(now.keys).union(next.keys).union(clusterKeys).sorted().map { key in
            let origin: SettingOrigin = wanted.loaded.origins[key] ?? .builtIn
            var setting: ConfigReport.Setting = ConfigReport.Setting(key, origin: origin.rawValue)
            (setting.value, setting.nextValue) = (now[key], next[key])
            setting.clusterValue = ClusterKeys.isFile(key) ? nil : configuration[key]
            setting.provenValue = trial.proven[key]
            if let reason = wanted.refusals[key] {
                (setting.state, setting.reason) = (.refused, reason)
            } else if now[key] != next[key], let failure, failure.keys.contains(key) {
                (setting.state, setting.reason) = (.failed, failure.reason)
            } else if now[key] != next[key] {
                setting.state = .pending
            } else if origin.overridesCluster, setting.clusterValue ?? next[key] != next[key] {
                setting.state = .overridden
            }
            return setting
        }
        return ConfigReport(version: configuration.version, settings: settings, reloadError: reloadError)
    }

    static func summary(of report: ConfigReport) -> SettingsSummary {
        var summary: SettingsSummary = SettingsSummary()
        summary.pendingKeys = report.keys(in: .pending)
        summary.overriddenKeys = report.keys(in: .overridden)
        summary.unusableKeys = report.keys(in: .refused) + report.keys(in: .failed)
        summary.isReloadRefused = report.reloadError != nil
        for setting in report.settings where !ClusterKeys.isFile(setting.key) {
            let isShared: Bool =
                ClusterKeys.option(in: setting.key).map { !sizingOptions.contains($0) } ?? NodeSettings.sharedKeys.contains(setting.key)
            if isShared { summary.sharedValues[setting.key] = setting.value.map { String($0.prefix(500)) } }
        }
        return summary
    }
}
