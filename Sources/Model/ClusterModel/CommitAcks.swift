/// The nodes that must store a commit on disk before it becomes visible and is acknowledged to the client.
package enum CommitAcks: Sendable, Hashable {
    /// A majority if the cluster has at least three nodes, and otherwise only the master.
    case automatic
    /// The given number of slaves. 0 means only the master.
    case slaves(Int)
    /// More than half of the nodes, including the master.
    case majority

    package static let slavesMax: Int = 16

    /// Returns the number of nodes, including the master, that must store a commit in a cluster of `voters` nodes.
    package func requiredCopies(voters: Int) -> Int {
        switch self {
        case .automatic: voters >= 3 ? voters / 2 + 1 : 1
        case .slaves(let count): count + 1
        case .majority: voters / 2 + 1
        }
    }

    package var word: String {
        switch self {
        case .automatic: "default"
        case .slaves(let count): "\(count)"
        case .majority: "majority"
        }
    }

    package init?(word: some StringProtocol) {
        guard
            let acks = ([.automatic, .majority] + (0...Self.slavesMax).map(Self.slaves)).first(where: {
                $0.word == word
            })
        else { return nil }
        self = acks
    }
}
