package import AdminAPI
import ClusterModel

/// The requests that change the configuration under a master of release 0.3.0: the command numbers the change, and
/// sends it to every node.
package struct ReleasedConfigWriter {
    /// Any two majorities share a node, so with one this change gets a later revision than the last one that has
    /// succeeded.
    package let hasQuorum: Bool
    package let revision: Int
    /// The master comes first.
    package let checks: [(node: Int, request: ConfigRequest)], stores: [(node: Int, request: ConfigRequest)]

    /// - Parameter reports: those of the nodes that answer.
    package init(
        _ change: ConfigChange,
        reports: [Int: ConfigReport],
        master: Int,
        voters: [Int],
        followsPromotion: Bool
    ) {
        hasQuorum = voters.count < 3 || 2 * voters.count { reports[$0] != nil } > voters.count
        revision = (reports.values.map(\.revision).max() ?? 0) + (followsPromotion ? 10_000 : 1)
        let entries: ClusterConfiguration = ClusterConfiguration(change.values, revision: revision, author: "command")
        let nodes: [Int] = [master] + reports.keys.filter { $0 != master }.sorted()
        checks = nodes.map { ($0, .check(change)) }
        stores = nodes.map { ($0, .merge(entries, isBackupAccess: change.isBackupAccess)) }
    }
}
