package import ClusterModel

/// An entry of the cluster's configuration that concerns one node.
package enum NodeEntry: String, Sendable {
    /// The node's `site`, which the node publishes.
    case site
    /// The node publishes this entry while its `failover.votes` is false.
    case nonVoter
    /// An operator's value for the node's `failover.votes`.
    case votes

    static let prefix: String = "node."

    package func key(of id: some CustomStringConvertible) -> String { "\(Self.prefix)\(id).\(rawValue)" }

    /// Returns the node that the key concerns, if the key is of this kind.
    package func node(in key: String) -> NodeID? {
        key.split(separator: ".").dropFirst().first.flatMap { NodeID($0) }.flatMap {
            self.key(of: $0) == key ? $0 : nil
        }
    }
}
