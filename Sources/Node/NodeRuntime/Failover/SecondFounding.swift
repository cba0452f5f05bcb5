import ClusterModel
import Consensus
import Master
import NodeConfig
import NodeLogging
import NodeStorage
import Replication

/// A master that starts on an empty folder founds a new cluster. If a cluster of that name already runs, and lists this address as a member's, the folder was lost and founding was not meant.
extension Node {
    /// A node of a cluster with this one's name and secret looks here for another data folder.
    func isSought(by peer: Frame.Hello) {
        guard let master = activeRole as? MasterRole, !membership.list.configuration.members.contains(where: { $0.uuid == peer.uuid }) else { return }
        let words =
            "a cluster named \(settings.cluster.name) runs already, and this address is one of its nodes', with another data folder: node \(peer.id) at \(peer.address) says so"
        // Nothing was written yet: nothing is lost when it ends.
        guard !foundsCluster || wasReady && master.position > .start else {
            failed?(
                """
                \(words). To join it as a new node, empty \(directory.path) and start as a slave: "role": "slave", "master": "\(peer.address)". To found another, \
                stop the nodes of the old one first
                """)
            return
        }
        guard otherCluster == nil else { return }
        log.record("two clusters have this name", ["why": words], as: .error)
        otherCluster = "There are two clusters: \(words)."
    }
}
