/// A node's settings, and how they relate to the cluster's configuration.
package struct ConfigReport: Equatable, Sendable {
    package struct Setting: Equatable, Sendable {
        package enum State: String, Sendable {
            case applied
            /// The node has another value from its next start on. In the reply to a check, a reload may be enough.
            case pending
            /// The node's own file, environment or flag gives another value than the cluster's.
            case overridden
            /// The cluster's value is not valid on this node.
            case refused
            /// The node did not start with the cluster's value, and runs with the former one.
            case failed
        }

        package let key: String
        /// The value in effect. It is nil for a server option that is not set.
        package var value: String?
        /// The value after a restart, and the layer that gives it.
        package var nextValue: String?, origin: String
        package var clusterValue: String?
        package var state: State = .applied
        /// The reason for the states `refused` and `failed`.
        package var reason: String?
        /// For a key that needs a restart, the cluster's value with which the node had served before its latest start.
        package var provenValue: String?

        package init(_ key: String, origin: String) {
            self.key = key
            self.origin = origin
        }
    }

    /// The latest version in the node's copy of the cluster's configuration.
    package let version: Int
    package let settings: [Setting]
    /// The reason why the node's last reload was refused.
    package let reloadError: String?

    package init(version: Int, settings: [Setting], reloadError: String?) {
        self.version = version
        self.settings = settings
        self.reloadError = reloadError
    }

    package subscript(key: String) -> Setting? { settings.first { $0.key == key } }

    package func keys(in state: Setting.State) -> [String] { settings.filter { $0.state == state }.map(\.key) }

    /// The row without a key has the version as its value, and the error of a reload as its reason.
    package var table: AdminTable {
        AdminTable(
            ["key", "value", "next", "origin", "cluster", "state", "reason", "proven"],
            [[nil, "\(version)", nil, nil, nil, nil, reloadError, nil]]
                + settings.map { [$0.key, $0.value, $0.nextValue, $0.origin, $0.clusterValue, $0.state.rawValue, $0.reason, $0.provenValue] })
    }

    package init?(rows: [[String?]]) {
        guard let head = rows.first, rows.allSatisfy({ $0.count >= 8 }), let version = head[1].flatMap({ Int($0) }) else { return nil }
        let settings: [Setting] = rows.dropFirst().map { row in
            var setting: Setting = Setting(row[0] ?? "", origin: row[3] ?? "")
            (setting.value, setting.nextValue, setting.clusterValue) = (row[1], row[2], row[4])
            (setting.state, setting.reason, setting.provenValue) = (row[5].flatMap(Setting.State.init) ?? .applied, row[6], row[7])
            return setting
        }
        self.init(version: version, settings: settings, reloadError: head[6])
    }
}
