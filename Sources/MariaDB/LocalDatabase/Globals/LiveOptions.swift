import ClusterModel
import MariaDBServer
package import NodeConfig
import StatementGate

/// The server options that a node gives to its running database with `SET GLOBAL`.
package struct LiveOptions: Equatable, Sendable {
    /// The settings with which the database would start now.
    private let wanted: DatabaseSettings
    /// The cluster's options that have changed since the node's start, each with the revision of its change.
    package let revisions: [String: Int]
    /// A server is started without a named zone.
    private let zoneName: String?

    package init(started: DatabaseSettings, wanted: DatabaseSettings, revisions: [String: Int]) {
        self.wanted = wanted
        self.revisions = revisions.filter { Self.isSafeWhileRunning($0.key) }
        let zone: String? = (revisions[DatabaseOption.timeZone] == nil ? started : wanted).options[
            DatabaseOption.timeZone
        ]
        zoneName = zone.flatMap { ServerSetting.isZoneName($0) ? $0 : nil }
    }

    /// The applier's options need it stopped, `mariadb-backup` cannot follow a redo log that is resized, and a slave
    /// repeats DDL later.
    private static func isSafeWhileRunning(_ option: String) -> Bool {
        !option.hasPrefix("slave_") && option != "innodb_log_file_size"
            && !SessionVariables.globalsAffectingDDL.contains(option)
            && SessionVariables.kinds(affectedBy: option).isEmpty
    }

    /// Returns the variables' values, as mariadbd derives them from the options, or nil if it cannot. The call blocks.
    package func evaluate() -> [StoredGlobals.Setting]? {
        var values: [String: String] = [:]
        if !revisions.isEmpty {
            guard case .accepted(let found, _) = DatabaseOptionCheck(wanted) else { return nil }
            values = found.mapValues { ["TRUE": "ON", "FALSE": "OFF"][$0] ?? $0 }
        }
        // The help omits the last flags of a long list.
        for name in FlagSet.variableNames where values[name] != nil {
            let chosen: [String] = wanted.options.filter { $0.plainName == name }.map(\.value)
            values[name] = FlagSet((["default"] + chosen).joined(separator: ",")).text
        }
        values[DatabaseOption.timeZone] = zoneName ?? wanted.options[DatabaseOption.timeZone] ?? "SYSTEM"
        let changed: [(String, Int)] = revisions.flatMap { option, revision in
            DatabaseOption.names(affectedBy: option).map { ($0, revision) }
        }
        return Dictionary(changed + (zoneName == nil ? [] : [(DatabaseOption.timeZone, 0)]), uniquingKeysWith: max)
            .sorted(by: <).compactMap {
                option,
                revision in
                values[option].map {
                    StoredGlobals.Setting(
                        name: DatabaseOption.variable(of: option),
                        value: $0,
                        sequence: UInt64(revision)
                    )
                }
            }
    }
}
