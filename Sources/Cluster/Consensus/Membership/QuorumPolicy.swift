package import ClusterModel

/// The operator's choices that decide about the safety of commits and elections. They are part of the member list, so
/// all nodes judge by the same.
package struct QuorumPolicy: Hashable, Sendable {
    /// The value of `replication.acks` that is in force. During a change there are two: commits meet both, and
    /// elections rely on neither alone. It is empty in a list of release 0.3.0, where each node has only its own
    /// setting.
    package var acks: [CommitAcks]
    /// The learners from which an operator has taken the vote.
    package var nonVoters: Set<NodeID>

    package init(acks: [CommitAcks] = [], nonVoters: Set<NodeID> = []) {
        self.acks = acks
        self.nonVoters = nonVoters
    }

    /// These words have no dot and are no numbers, so earlier releases ignore them as part of a list's stamp.
    package var words: [String] {
        [["acks"] + acks.map(\.word), ["novote"] + nonVoters.sorted().map { "\($0)" }].filter { $0.count > 1 }.map {
            $0.joined(separator: "-")
        }
    }

    /// Ignores the words that do not belong to a policy.
    package init?(words: [Substring]) {
        func values(_ name: Substring) -> [Substring] {
            words.map { $0.split(separator: "-") }.first { $0.first == name }.map { Array($0.dropFirst()) } ?? []
        }
        self.init(
            acks: values("acks").compactMap { CommitAcks(word: $0) },
            nonVoters: Set(values("novote").compactMap { NodeID($0) })
        )
        guard acks.count == values("acks").count, nonVoters.count == values("novote").count else { return nil }
    }
}
