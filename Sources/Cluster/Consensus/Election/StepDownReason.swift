package import ClusterModel

/// The reason that a leader steps down.
package enum StepDownReason: Equatable, Sendable {
    /// Another node is in a later epoch.
    case newerEpoch(Epoch)
    /// No majority responded for an election timeout.
    case quorumLost
    /// Another node leads the same epoch. This happens only if a data directory, and the vote stored in it, was copied
    /// or rolled back.
    case otherLeader(NodeID)
    /// A forced promotion split the cluster, and this node's side gives way to the side of the given node.
    case othersWentOn(NodeID)
    /// The node led only to hand its log over, and no other node took it.
    case noSuccessor
    case databaseFailed
    case removed
    case stopping
}
