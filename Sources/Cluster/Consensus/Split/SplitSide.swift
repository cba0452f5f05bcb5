package import ClusterModel

/// A node's side of a `Split`. It decides whose messages and member lists the node may act on.
package struct SplitSide: Sendable {
    private let ownID: NodeID
    private let undone: WriterID?
    /// The forced promotion whose side this node is on, if it excludes any node.
    package let split: Split?
    private let knownID: WriterID?

    /// - Parameter undone: The last forced promotion that this node has left, because it lost.
    package init(own: NodeID, list: MemberList, undone: WriterID?) {
        ownID = own
        self.undone = undone
        knownID = list.split?.id
        split = list.split.flatMap { $0.id == undone || $0.excluded.isEmpty ? nil : $0 }
    }

    /// Whether the node is on the other side, as far as this node's list says.
    package func excludes(_ id: NodeID) -> Bool { id != ownID && split?.excluded.contains(id) == true }

    /// Whether the list belongs to a forced side that this node has not joined, or has left.
    package func isOutside(_ list: MemberList) -> Bool {
        guard let theirs = list.split else { return false }
        return theirs.id == undone || theirs.id != knownID && list.excludedMembers.contains { $0.id == ownID }
    }

    /// Whether a list from another node may replace this node's, provided that it is newer.
    package func mayInstall(_ list: MemberList, isFromMaster: Bool) -> Bool {
        guard !isOutside(list) else { return false }
        return split == nil || list.split?.id == split?.id || isFromMaster
    }
}
