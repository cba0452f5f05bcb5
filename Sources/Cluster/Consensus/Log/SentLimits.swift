package import ClusterModel

/// What a master knows about the transactions that it has not sent to a slave.
///
/// A master that resumes its epoch continues its GTIDs. If its machine has been reverted to a snapshot, it issues some of them again, and only
/// this knowledge tells a slave's transactions from the new ones.
package struct SentLimits: Equatable, Sendable {
    /// The slave has not received any later transaction of that writer from this data directory.
    private var limits: [NodeID: GTID] = [:]
    /// The slaves that have shown such a transaction all the same.
    package private(set) var forked: Set<NodeID> = []

    package init() {}

    /// An earlier limit stays, because the slave has not been compared since.
    package mutating func limit(_ id: NodeID, to last: GTID) { limits[id] = limits[id] ?? last }

    /// Compares a slave's log with its limit. Returns false if it has a transaction that this master has not sent.
    ///
    /// - Parameter ends: the last GTID of each writer of the slave's log. It is empty if the slave has a new database.
    package mutating func admit(_ id: NodeID, ends: [GTID]) -> Bool {
        if let limit = limits[id], ends.contains(where: { $0.serverID == limit.serverID && $0.sequence > limit.sequence }) { forked.insert(id) }
        guard !forked.contains(id) || ends.isEmpty else { return false }
        limits[id] = nil
        forked.remove(id)
        return true
    }

    /// Returns the position up to which this former master's log is really the same as its leader's, which has the same GTIDs up to `common`.
    ///
    /// - Parameter others: the other members with data. The leader may have its transactions from any of them.
    package func commonPosition(_ common: Position, others: [NodeID]) -> Position {
        let relevant: [GTID] = (forked.isEmpty ? others : Array(forked)).compactMap { limits[$0] }
        guard !forked.isEmpty || relevant.count == others.count,
            let limit = forked.isEmpty ? relevant.max(by: Self.isEarlier) : relevant.min(by: Self.isEarlier),
            common.gtid?.serverID == limit.serverID, common.sequence > limit.sequence
        else { return common }
        return Position(limit)
    }

    private static func isEarlier(_ one: GTID, _ other: GTID) -> Bool { one.sequence < other.sequence }

    /// Each slave has a word `id:gtid`, which ends with `:forked` if it is.
    package var text: String {
        limits.sorted { $0.key < $1.key }.map { "\($0):\($1)" + (forked.contains($0) ? ":forked" : "") }.joined(separator: " ")
    }

    package init?(text: Substring) {
        for word in text.split(separator: " ") {
            let parts: [Substring] = word.split(separator: ":")
            guard parts.count >= 2, let id = NodeID(parts[0]), let limit = GTID(parts[1]) else { return nil }
            limits[id] = limit
            if parts.last == "forked" { forked.insert(id) }
        }
    }
}
