import ClusterModel
package import Consensus

/// An error for an unusable member list on this node's disk. Its description says what is wrong and what to do.
package struct MembershipFileError: Error, CustomStringConvertible {
    package let path: String
    package let problem: Membership.Problem

    /// Whether the cause is a system error rather than the file's content.
    package var isSystemError: Bool { if case .system = problem { true } else { false } }

    package var description: String {
        let remedy =
            "stop all nodes of this cluster and see \"The list of members is wrong\" in Docs/Troubleshooting.md"
        switch problem {
        case .unreadable: return "\(path) is not a list of members: restore the file; or \(remedy)"
        case .damaged(let why):
            return """
                the list of the cluster's members, \(path), is damaged: \(why). Without it this node would assume that \
                it is alone. Copy the file from another node of the cluster, all have the same; or \(remedy)
                """
        case .fault(let fault):
            return
                "the list of members in \(path) is wrong: \(fault.explanation). This node refuses to use it; \(remedy)"
        case .system(let error): return "the list of the cluster's members can't be read: \(error)"
        }
    }
}

extension Membership.Problem {
    package var explanation: String {
        switch self {
        case .unreadable: "it is not a list of members"
        case .damaged(let why): why
        case .fault(let fault): fault.explanation
        case .system(let error): "\(error)"
        }
    }
}

extension MemberListError {
    package var explanation: String {
        switch self {
        case .duplicateID(let id): "it has two nodes of id \(id)"
        case .duplicateUUID(let one, let other):
            "nodes \(one) and \(other) have the same uuid, which identifies one data directory"
        case .noID(let uuid): "the node with uuid \(uuid) has no id"
        case .noVoter: "none of its nodes holds data and votes"
        case .twoWitnesses(let one, let other): "nodes \(one) and \(other) are both witnesses"
        case .removedAndMember(let id): "node \(id) was removed and is still listed as a member"
        case .ownIDOfAnother(let id, let uuid, let address):
            """
            id \(id) is this node's, by its node.state, and in the list it is that of another node, at \(address), \
            with uuid \(uuid)
            """
        case .ownUnderOtherID(let id, let own):
            """
            this node is in the list as node \(id), and by its node.state it \
            \(own.map { "is node \($0)" } ?? "has no id")
            """
        case .ownMissing: "this node is not in it, nor was it removed"
        case .ownOfOtherKind(let id, let listedAsWitness):
            listedAsWitness
                ? "node \(id), this one, is a witness in the list and holds data by its node.state"
                : "node \(id), this one, holds data in the list and is a witness by its node.state"
        }
    }
}

extension MembershipRefusal {
    /// Returns the message for the joining node. `isWitness` is true if that node wants to join as a witness.
    package func explanation(isWitness: Bool) -> String {
        switch self {
        case .idTaken(let id, let other):
            """
            id \(id) is taken by the node at \(other); start the joining node on an empty data directory, with another \
            --id or with none
            """
        case .hasOtherID(let id):
            "this node is node \(id) of this cluster already; start it with that --id, or with none"
        case .noSuchID(let id): "no node can have the id \(id): it must be 1 to \(NodeID.max)"
        case .isMaster:
            "the joining node's data directory is the master's, or a copy of it; it needs an empty data directory"
        case .otherKind(let id):
            isWitness
                ? """
                node \(id) is no longer a witness of this cluster: .remove \(id), and start the witness again in an \
                empty data directory
                """
                : """
                node \(id) is the witness of this cluster; a node with data needs an empty data directory and another \
                id
                """
        case .secondWitness(let id, let other):
            """
            this cluster has a witness, node \(id) at \(other), and two could outvote the data; to have another one \
            .remove \(id) first
            """
        case .removed(let id):
            "node \(id) was removed from this cluster; to join again it needs an empty data directory"
        case .tooMany: "this cluster has as many nodes as it can"
        case .unwritable:
            """
            the node's uuid or address contains spaces or control characters, is empty or is too long; fix its \
            configuration
            """
        case .notYet, .witnessNeedsEven: "the list of members can't be changed yet: \(shortReason)"
        case .unknownNode(let id): "there is no node \(id)"
        case .tooFewLeft, .excluded: shortReason
        }
    }

    /// The reason a change has to wait. For other refusals, the name of the case.
    package var shortReason: String {
        switch self {
        case .notYet(let refusal): refusal.explanation
        case .witnessNeedsEven(let holders):
            Reconfiguration.Refusal.witnessNeedsEvenVoters.explanation + ", of which there are \(holders)"
        case .idTaken, .hasOtherID, .noSuchID, .isMaster, .otherKind, .secondWitness, .removed, .tooMany, .unwritable,
            .unknownNode:
            "\(self)"
        case .excluded: "the master was promoted by force, and has yet to settle with this node whose writes are kept"
        case .tooFewLeft(let away):
            """
            too few of the remaining nodes are reachable: node \(away.map { "\($0)" }.joined(separator: ", node ")) is \
            away; bring it back or remove it first
            """
        }
    }

    package var isRemoval: Bool { if case .removed = self { true } else { false } }

    /// Whether a later retry may succeed.
    package var isTemporary: Bool {
        switch self {
        case .notYet, .witnessNeedsEven, .tooFewLeft, .excluded: true
        case .idTaken, .hasOtherID, .noSuchID, .isMaster, .otherKind, .secondWitness, .removed, .tooMany, .unwritable,
            .unknownNode:
            false
        }
    }
}

extension Reconfiguration.Refusal {
    package var explanation: String {
        switch self {
        case .notInstalled: "the previous membership change has not reached a majority yet"
        case .epochNotCommitted: "this master has not committed anything yet"
        case .logNotCommitted: "too few nodes hold what was written before the last change"
        case .moreThanOneVoter: "one voter at a time"
        case .noVoterLeft: "a cluster needs a node with data"
        case .blockedByWitness: "the voting data nodes can't change while there is a witness: first .remove the witness"
        case .witnessNeedsEvenVoters: "a witness joins an even number of data nodes that vote"
        }
    }
}
