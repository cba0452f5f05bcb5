/// A node's settings, and how they relate to the cluster's configuration.
package struct ConfigReport: Equatable, Codable, Sendable {
    package struct Setting: Equatable, Codable, Sendable {
        package enum State: String, Codable, Sendable {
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

    /// The number of the latest change in the node's copy of the cluster's configuration.
    package let revision: Int
    package let settings: [Setting]
    /// The reason why the node's last reload was refused.
    package let reloadError: String?

    package init(revision: Int, settings: [Setting], reloadError: String?) {
        self.revision = revision
        self.settings = settings
        self.reloadError = reloadError
    }

    package subscript(key: String) -> Setting? { settings.first { $0.key == key } }

    package func keys(in state: Setting.State) -> [String] { settings.filter { $0.state == state }.map(\.key) }

}
