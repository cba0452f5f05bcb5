/// A remark about the nodes' configurations. It names keys and no values, because any client may read it.
package struct SettingsNote: Equatable, Sendable {
    package enum Kind: String, Sendable {
        case pendingRestart = "pending-restart"
        case unusableValue = "unusable-value"
        case overriddenValue = "overridden-value"
        case refusedReload = "refused-reload"
        case differingValues = "differing-values"
    }

    package let kind: Kind
    package let message: String

    package var advice: String {
        switch kind {
        case .pendingRestart: "Run ddbnode restart --rolling."
        case .unusableValue, .refusedReload: "Run ddbnode config diff for the reason."
        case .overriddenValue, .differingValues: "Run ddbnode config diff for the values."
        }
    }
}

/// The part of a node's report that concerns its configuration.
package struct SettingsSummary: Equatable, Codable, Sendable {
    /// The keys that wait for a restart, those in which the node overrides the cluster, and those whose cluster value
    /// it cannot use.
    package var pendingKeys: [String] = [], overriddenKeys: [String] = [], unusableKeys: [String] = []
    package var isReloadRefused: Bool = false
    /// The values that should be equal on all nodes with data, by key.
    package var sharedValues: [String: String] = [:]

    package init() {}

    static func notes(_ reports: [NodeReport]) -> [SettingsNote] {
        let nodes: [(id: Int, settings: SettingsSummary)] = reports.sorted { $0.id < $1.id }.compactMap { report in
            report.settings.map { (report.id, $0) }
        }
        func grouped(_ keys: (SettingsSummary) -> [String], _ sentence: (_ nodes: String, _ keys: String) -> String)
            -> [String]
        {
            Dictionary(grouping: nodes.filter { !keys($0.settings).isEmpty }) { keys($0.settings) }.sorted {
                $0.value[0].id < $1.value[0].id
            }
            .map { sentence(nodeList($0.value.map(\.id)), $0.key.joined(separator: ", ")) }
        }
        let stores: [SettingsSummary] = reports.filter { !$0.isWitness }.compactMap(\.settings)
        let explained: Set<String> = Set(stores.flatMap { $0.pendingKeys + $0.overriddenKeys + $0.unusableKeys })
        let differing: [String] = Set(stores.flatMap(\.sharedValues.keys)).subtracting(explained).sorted().filter {
            key in
            Set(stores.map { $0.sharedValues[key] }).count > 1
        }
        let refusing: [Int] = nodes.filter(\.settings.isReloadRefused).map(\.id)
        let messages: [(SettingsNote.Kind, [String])] = [
            (.pendingRestart, grouped(\.pendingKeys) { "A restart is pending on \($0) for \($1)." }),
            (.unusableValue, grouped(\.unusableKeys) { "The cluster's value of \($1) does not work on \($0)." }),
            (.overriddenValue, grouped(\.overriddenKeys) { "The cluster's value of \($1) is overridden on \($0)." }),
            (.refusedReload, refusing.isEmpty ? [] : ["The last reload was refused on \(nodeList(refusing))."]),
            (.differingValues, differing.isEmpty ? [] : ["The nodes differ in \(differing.joined(separator: ", "))."]),
        ]
        return messages.flatMap { kind, texts in texts.map { SettingsNote(kind: kind, message: $0) } }
    }
}

/// Returns "node 1" or "nodes 1, 2 and 3".
package func nodeList(_ ids: [Int]) -> String {
    let names: [String] = ids.sorted().map(String.init)
    return names.count == 1
        ? "node \(names[0])" : "nodes \(names.dropLast().joined(separator: ", ")) and \(names.last ?? "")"
}
