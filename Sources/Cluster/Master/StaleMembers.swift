import ClusterModel
import Consensus

/// Recognizes members that have lost their data directory. Such a member is silent, and another node runs at its
/// address. If it had only moved, it would have reported its new address.
struct StaleMembers {
    let memberSet: MemberSet
    let slaves: [SlaveSummary]

    /// Returns the node that replaces a silent member, once that node has become a voter.
    ///
    /// Acknowledged writes counted on the lost copy, so the promotion and the removal are separate membership changes.
    /// Each is refused until enough of the remaining nodes have the whole log.
    func replacement(for member: Member) -> Member? {
        node(atAddressOf: member).flatMap { $0.kind != .learner || member.kind == .learner ? $0 : nil }
    }

    /// Returns advice about an unreachable member. It is empty if the operator only needs to wait or to restart it.
    func hint(for id: NodeID) -> String {
        guard let successor = memberSet.member(id).flatMap(node(atAddressOf:)), successor.id != id else { return "" }
        let begins: String = " (its data directory is gone: node \(successor.id) runs at its address"
        guard memberSet.witness != nil else { return begins + ", and takes its place when it has all data)" }
        return begins + ", and can't vote while there is a witness: .remove the witness, "
            + "and start it in an empty data directory once .nodes no longer lists node \(id))"
    }

    private func node(atAddressOf member: Member) -> Member? {
        let slave: SlaveSummary? = slaves.first { $0.hasMatchingLog && $0.member.address == member.address }
        return slave.flatMap { memberSet.member($0.member.id) }
    }
}
