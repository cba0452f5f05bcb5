package import ClusterModel

/// The reason that a leader steps down.
package enum StepDownReason: Equatable, Sendable {
    /// Another node is in a later epoch.
    case newerEpoch(Epoch)
    /// No majority responded for an election timeout.
    case quorumLost
    /// Another node leads the same epoch. This happens only if a data directory, and the vote stored in it, was copied or rolled back.
    case otherLeader(NodeID)
    /// An operator promoted this node by force, and the excluded nodes have a master of their own.
    case othersWentOn(NodeID)
    case databaseFailed
    case removed
    case stopping
}
