package import ClusterModel

/// The set of nodes that each store all committed transactions, as recorded on the witness by a leader.
package struct InSyncRecord: Hashable, Sendable {
    /// The epoch of the leader that created the record.
    package let epoch: Epoch
    /// The leader's sequence number for the record.
    package let sequenceNumber: UInt64
    /// Sorted by ID.
    package let members: [NodeID]

    package init(epoch: Epoch, number: UInt64, members: [NodeID]) {
        self.epoch = epoch
        self.sequenceNumber = number
        self.members = members.sorted()
    }

    /// Whether this record supersedes `other` on the witness's disk.
    package func isNewer(than other: InSyncRecord?) -> Bool {
        guard let other else { return true }
        return (epoch, sequenceNumber) > (other.epoch, other.sequenceNumber)
    }
}

/// The leader's side of the in-sync set in a cluster with a witness. A transaction commits only when all nodes in the
/// set store it.
///
/// The witness votes only for nodes in the set on its disk. So the leader stops waiting for a node only after the
/// witness has stored the smaller set, and starts waiting for a new node before the witness learns of it. During a
/// change, the nodes of both sets are required.
package struct InSyncSet: Equatable, Sendable {
    package enum Action: Equatable, Sendable {
        /// Send the record to the witness, which responds once it is durable. Until then, resend it on each new link to
        /// the witness.
        case storeOnWitness(InSyncRecord)
        /// Require all of these nodes to store each transaction from now on, using `QuorumTracker.configure`.
        case requireCopiesOn([NodeID])
    }

    private let ownID: NodeID
    private let epoch: Epoch
    private let epochStart: Position
    private let memberSet: MemberSet
    private var lastRecordNumber: UInt64 = 0
    /// This leader's latest record on the witness, or nil if the witness has stored none yet.
    package private(set) var recorded: InSyncRecord?
    /// The record that is in flight to the witness.
    package private(set) var pendingRecord: InSyncRecord?
    /// The witness was removed from the cluster, so the set no longer changes.
    private var isFrozen = false

    /// A new leader need not know the witness's stored set: all data nodes count until the leader has recorded a set of
    /// its own.
    ///
    /// - Parameters:
    ///   - begun: The epoch's first entry. If there is none, or the witness joined later, the end of the leader's log
    ///     at the time when commits began to require all data nodes.
    package init(own: NodeID, epoch: Epoch, begun: Position, memberSet: MemberSet) {
        self.ownID = own
        self.epoch = epoch
        self.epochStart = begun
        self.memberSet = memberSet
    }

    /// The nodes that must currently all store a transaction.
    package var requiredNodes: [NodeID] {
        Set(recorded?.members ?? memberSet.dataVoters).union(pendingRecord?.members ?? []).sorted()
    }

    /// The minimum size of the set: every majority that excludes the witness must intersect it.
    package var memberCountMin: Int { max(1, memberSet.dataVoters.count - memberSet.majoritySize + 1) }

    /// Proposes these data nodes, which include the leader and are keeping up with it, as the new set (Failover Rule
    /// 7).
    ///
    /// Does nothing while another change is pending, or if too few nodes would remain. It also waits until a majority
    /// has stored this leader's member list. An earlier leader may have left a list without the witness, under which a
    /// node outside the set could be elected.
    ///
    /// - Parameter listHolders: The nodes that have stored the member list.
    package mutating func proposeMembers(_ nodes: Set<NodeID>, quorum: QuorumTracker, listHolders: Set<NodeID>)
        -> [Action]
    {
        guard memberSet.isMajority(listHolders) else { return [] }
        let next = memberSet.dataVoters.filter {
            nodes.contains($0) && (recorded?.members.contains($0) ?? false || storesAllCommitted($0, quorum))
        }
        guard !isFrozen, pendingRecord == nil, next != recorded?.members, next.contains(ownID),
            next.count >= memberCountMin
        else { return [] }
        lastRecordNumber += 1
        let record = InSyncRecord(epoch: epoch, number: lastRecordNumber, members: next)
        pendingRecord = record
        return [.requireCopiesOn(requiredNodes), .storeOnWitness(record)]
    }

    /// The witness has stored the record durably.
    package mutating func recorded(_ record: InSyncRecord) -> [Action] {
        guard record == pendingRecord, !isFrozen else { return [] }
        recorded = record
        pendingRecord = nil
        return [.requireCopiesOn(requiredNodes)]
    }

    /// The witness has a later record of this epoch, written by this leader before a restart. Resends the pending set
    /// with a higher number.
    package mutating func renumberPendingRecord(by kept: InSyncRecord) -> [Action] {
        guard let pendingRecord, kept.epoch == epoch, kept != pendingRecord,
            kept.sequenceNumber >= pendingRecord.sequenceNumber
        else { return [] }
        lastRecordNumber = kept.sequenceNumber + 1
        let record = InSyncRecord(epoch: epoch, number: lastRecordNumber, members: pendingRecord.members)
        self.pendingRecord = record
        return [.storeOnWitness(record)]
    }

    /// Freezes the set. Commits still require its nodes until `canBeDropped` is true.
    package mutating func witnessRemoved() { isFrozen = true }

    /// Whether the member set with the witness can no longer elect a leader. `holders` are the nodes that have stored
    /// the member set without the witness, and therefore vote for no candidate with an older one.
    ///
    /// Once the whole set has the new list, no other node can win: the witness votes only for nodes in the set, and
    /// every majority without the witness includes one of them.
    package func canBeDropped(installedBy holders: Set<NodeID>) -> Bool {
        isFrozen
            && (holders.isSuperset(of: requiredNodes)
                || !memberSet.isMajority(Set(memberSet.voters).subtracting(holders)))
    }

    /// A node joins the set only if it durably stores all committed entries. Any entry before `epochStart` may have
    /// been committed.
    private func storesAllCommitted(_ node: NodeID, _ quorum: QuorumTracker) -> Bool {
        quorum.position(of: node) >= max(quorum.watermark, epochStart)
    }
}

extension InSyncRecord {
    /// `epoch.number:id,id`
    package var text: String { "\(epoch).\(sequenceNumber):" + members.map { "\($0)" }.joined(separator: ",") }

    package init?(text: String) {
        let parts = text.split(separator: ":")
        guard parts.count == 2, let stamp = MemberSetStamp(text: parts[0]) else { return nil }
        let words = parts[1].split(separator: ",")
        let members = words.compactMap { NodeID($0) }
        guard members.count == words.count else { return nil }
        self.init(epoch: stamp.epoch, number: stamp.version, members: members)
    }
}
