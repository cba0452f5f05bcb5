package import ClusterModel

/// The record of a forced promotion, which every member list of the forced side carries.
///
/// The promotion splits the cluster into the forced side and the excluded nodes, which may have a master of their own.
/// The two sides exchange no epochs, votes, member lists or log entries until a `SplitVerdict` moves a node from one
/// side to the other.
package struct Split: Hashable, Sendable {
    /// The promoted node and its epoch, which identify the promotion.
    package let id: WriterID
    /// The forced side's own writes begin in this epoch. It is earlier than that of `id` if an earlier split was still
    /// open.
    package let firstEpoch: Epoch
    /// The promoted node had every write that was acknowledged before this epoch.
    package let firstEpochAtRisk: Epoch
    /// The time of the promotion on the promoted node's clock.
    package let beganAtUnixMs: Int
    /// The nodes that have not joined the forced side. A node stays in this set if it is removed before it joins.
    package internal(set) var excluded: Set<NodeID>
    /// Whether the operator has declared the excluded nodes lost, so that the forced side never gives way to them.
    package internal(set) var isFinal: Bool = false

    package init(id: WriterID, firstEpoch: Epoch, firstEpochAtRisk: Epoch, beganAtUnixMs: Int, excluded: Set<NodeID>) {
        self.id = id
        self.firstEpoch = firstEpoch
        self.firstEpochAtRisk = firstEpochAtRisk
        self.beganAtUnixMs = beganAtUnixMs
        self.excluded = excluded
    }

    /// The fields, separated by dashes. The text has no dot and is not a number, which tells it from the other words of
    /// a stamp.
    package var text: String {
        ([
            isFinal ? "splitfinal" : "split", "\(id.serverID)", "\(firstEpoch)", "\(firstEpochAtRisk)",
            "\(beganAtUnixMs)",
        ]
            + excluded.sorted().map { "\($0)" })
            .joined(separator: "-")
    }

    package init?(text: some StringProtocol) {
        let words: [String] = text.split(separator: "-").map { String($0) }
        guard words.count >= 5, ["split", "splitfinal"].contains(words[0]),
            let id = UInt32(words[1]).flatMap(WriterID.init(server:)), let first = UInt64(words[2]),
            let atRisk = UInt64(words[3]), let began = Int(words[4])
        else { return nil }
        let excluded: [NodeID] = words[5...].compactMap { NodeID($0) }
        guard excluded.count == words.count - 5 else { return nil }
        self.init(
            id: id,
            firstEpoch: Epoch(rawValue: first),
            firstEpochAtRisk: Epoch(rawValue: atRisk),
            beganAtUnixMs: began,
            excluded: Set(excluded)
        )
        isFinal = words[0] == "splitfinal"
    }
}

extension MemberList {
    /// The members that have yet to join the forced side.
    package var excludedMembers: [Member] { memberSet.members.filter { split?.excluded.contains($0.id) == true } }

    /// Returns the list with which a node leads without a majority. All other members are learners until they have
    /// joined it and caught up.
    ///
    /// - Parameter firstEpochAtRisk: The epoch of the node's last log entry, or its new epoch if it is known to have
    ///   every acknowledged write.
    package func forcing(_ promoted: WriterID, firstEpochAtRisk: Epoch, nowUnixMs: Int, isFinal: Bool = false)
        -> MemberList
    {
        let members: [Member] = memberSet.members.map { $0.withKind($0.id == promoted.node ? .voter : .learner) }
        let open: Split? = excludedMembers.isEmpty ? nil : split
        // Gateways order promotions by their times.
        let beganAtUnixMs: Int = max(nowUnixMs, (split?.beganAtUnixMs ?? -1) + 1)
        var next = Split(
            id: promoted,
            firstEpoch: open?.firstEpoch ?? promoted.epoch,
            firstEpochAtRisk: min(firstEpochAtRisk, open?.firstEpochAtRisk ?? firstEpochAtRisk),
            beganAtUnixMs: beganAtUnixMs,
            excluded: Set(members.map(\.id)).union(split?.excluded ?? []).subtracting([promoted.node])
        )
        next.isFinal = isFinal
        let stamp = MemberSetStamp(epoch: promoted.epoch, version: memberSet.stamp.version + 1)
        return MemberList(
            MemberSet(stamp: stamp, members: members, policy: memberSet.policy),
            removed: removedMembers,
            isForced: members.count > 1,
            split: next
        )
    }

    /// Returns the list with a `Split` if it was stored by release 0.2.0, which forced it and left learners, which may
    /// have a master of their own.
    package func addingMissingSplit(master: NodeID, nowUnixMs: Int) -> MemberList? {
        let learners: [NodeID] = memberSet.members.filter { $0.kind == .learner }.map(\.id)
        guard isFromForcedPromotion, split == nil, !learners.isEmpty,
            let id = WriterID(epoch: memberSet.stamp.epoch, node: master)
        else {
            return nil
        }
        let added = Split(
            id: id,
            firstEpoch: .first,
            firstEpochAtRisk: .first,
            beganAtUnixMs: max(0, nowUnixMs),
            excluded: Set(learners)
        )
        return MemberList(memberSet, removed: removedMembers, isForced: true, split: added)
    }
}
