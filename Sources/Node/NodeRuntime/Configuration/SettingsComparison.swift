import AdminAPI
import ClusterConfig
import ClusterModel
import LocalDatabase
import NodeConfig
import Telemetry

/// Compares a node's running settings with those that a restart would give it, and with the cluster's values.
struct SettingsComparison {
    private static let sqlMode: String = ClusterKeys.optionPrefix + "sql_mode"

    let running: NodeSettings
    let wanted: SettingsResolver.Resolved
    let configuration: ClusterConfiguration
    let trial: StartTrial
    var reloadError: String?
    /// The options that have changed in the running database.
    var appliedOptions: Set<String> = []
    var globals: [StoredGlobals.Setting] = []
    var formerSQLMode: String?

    var report: ConfigReport {
        var settings: [String: ConfigReport.Setting] = Dictionary(configured.map { ($0.key, $0) }) { $1 }
        for (key, value) in globals.displayValues {
            var setting: ConfigReport.Setting = ConfigReport.Setting(key, origin: SettingOrigin.setGlobal.rawValue)
            setting.value = value
            setting.nextValue = value
            setting.clusterValue = value
            settings[key] = setting
        }
        if let formerSQLMode {
            settings[Self.sqlMode, default: ConfigReport.Setting(Self.sqlMode, origin: SettingOrigin.builtIn.rawValue)]
                .value = formerSQLMode
            settings[Self.sqlMode]?.state = .pending
        }
        return ConfigReport(
            revision: configuration.revision,
            settings: settings.values.sorted { $0.key < $1.key },
            reloadError: reloadError
        )
    }

    /// The settings as the configuration gives them, without those of `SET GLOBAL`.
    private var configured: [ConfigReport.Setting] {
        var now: [String: String] = running.displayValues
        let next: [String: String] = wanted.settings.displayValues
        for option in appliedOptions {
            now[ClusterKeys.optionPrefix + option] = next[ClusterKeys.optionPrefix + option]
        }
        let cluster: [String: String?] = ClusterKeys.normalized(configuration.values)
        let failure: StartTrial.Failure? = trial.failure(in: configuration)
        let clusterKeys: [String] = cluster.keys.filter(ClusterKeys.isSettable)
        return Set(now.keys).union(next.keys).union(clusterKeys).sorted().map { key in
            let origin: SettingOrigin = wanted.loaded.origins[key] ?? .builtIn
            var setting: ConfigReport.Setting = ConfigReport.Setting(key, origin: origin.rawValue)
            setting.value = now[key]
            setting.nextValue = next[key]
            setting.clusterValue = ClusterKeys.isFile(key) ? nil : cluster[key] ?? nil
            setting.provenValue = trial.proven[key]
            if let reason = wanted.refusals[key] {
                setting.state = .refused
                setting.reason = reason
            } else if now[key] != next[key], let failure, failure.keys.contains(key) {
                setting.state = .failed
                setting.reason = failure.reason
            } else if now[key] != next[key] {
                setting.state = .pending
            } else if origin.overridesCluster, let clusterValue = setting.clusterValue, clusterValue != next[key] {
                setting.state = .overridden
            }
            return setting
        }
    }

    var summary: SettingsSummary {
        let report: ConfigReport = report
        var summary: SettingsSummary = SettingsSummary()
        summary.pendingKeys = report.keys(in: .pending)
        summary.overriddenKeys = report.keys(in: .overridden)
        summary.unusableKeys = report.keys(in: .refused) + report.keys(in: .failed)
        summary.isReloadRefused = report.reloadError != nil
        for setting in configured where !ClusterKeys.isFile(setting.key) {
            let isShared: Bool =
                ClusterKeys.option(in: setting.key).map { !ClusterKeys.sizingOptions.contains($0) }
                ?? NodeSettings.sharedKeys.contains(setting.key)
            if isShared { summary.sharedValues[setting.key] = setting.value.map { String($0.prefix(500)) } }
        }
        return summary
    }
}

extension [StoredGlobals.Setting] {
    /// The values by the keys of their options. Secrets are hidden.
    var displayValues: [String: String] {
        let pairs: [(String, String)] = map { setting in
            (
                ClusterKeys.normalized(ClusterKeys.optionPrefix + setting.name),
                isSecretOption(setting.name, value: setting.value ?? "") ? "(hidden)" : setting.value ?? "NULL"
            )
        }
        return Dictionary(pairs) { $1 }
    }
}
