package import ClusterModel

/// Why a node no longer leads.
package enum StepDown: Equatable, Sendable {
    /// Somebody is in a later epoch.
    case newerEpoch(Epoch)
    /// No majority answered for an election timeout.
    case quorumLost
    /// Another leads in the same epoch: a node's memory of its vote is not its own. Never, unless a folder was copied or set back.
    case otherLeader(NodeID)
    /// An operator made this node master without the others, and they have a master of their own.
    case othersWentOn(NodeID)
    case databaseFailed
    case removed
    case stopping
}
