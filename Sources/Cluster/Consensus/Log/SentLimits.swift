package import ClusterModel

/// What a master knows about the transactions that it has not sent to a slave.
///
/// A master that resumes its epoch continues its GTIDs. If its machine has been reverted to a snapshot, it issues some
/// of them again, and only this knowledge tells a slave's transactions from the new ones.
package struct SentLimits: Equatable, Sendable {
    /// The slave has not received any later transaction of that writer from this data directory.
    private var limits: [NodeID: GTID] = [:]
    /// No node has received a later transaction, not even one that is missing from a reverted member list.
    package private(set) var overall: GTID?
    /// The slaves that have shown such a transaction all the same.
    package private(set) var forked: Set<NodeID> = []

    package init() {}

    /// An earlier limit stays, because the slave has not been compared since.
    package mutating func limit(_ id: NodeID, to last: GTID) { limits[id] = limits[id] ?? last }

    /// An earlier limit stays, because no slave has been admitted since.
    package mutating func limitAll(to last: GTID) { overall = overall ?? last }

    /// Compares a slave's log with its limit. Returns false if it has a transaction that this master has not sent.
    ///
    /// - Parameter ends: the last GTID of each writer of the slave's log. It is empty if the slave has a new database.
    package mutating func admit(_ id: NodeID, ends: [GTID]) -> Bool {
        if let limit = limits[id],
            ends.contains(where: { $0.serverID == limit.serverID && $0.sequence > limit.sequence })
        {
            forked.insert(id)
        }
        guard !forked.contains(id) || ends.isEmpty else { return false }
        limits[id] = nil
        overall = nil
        forked.remove(id)
        return true
    }

    /// Returns the position up to which this former master's log is really the same as its leader's, which has the same
    /// GTIDs up to `common`.
    package func commonPosition(_ common: Position) -> Position {
        guard let limit = forked.compactMap({ limits[$0] }).min(by: { $0.sequence < $1.sequence }) ?? overall,
            common.gtid?.serverID == limit.serverID, common.sequence > limit.sequence
        else { return common }
        return limit.sequence == 0 ? .start : Position(limit)
    }

    /// Each slave has a word `id:gtid`, which ends with `:forked` if it is. The overall limit is `all:gtid`.
    package var text: String {
        let slaves: [String] = limits.sorted { $0.key < $1.key }.map {
            "\($0):\($1)" + (forked.contains($0) ? ":forked" : "")
        }
        return (slaves + (overall.map { ["all:\($0)"] } ?? [])).joined(separator: " ")
    }

    package init?(text: Substring) {
        for word in text.split(separator: " ") {
            let parts: [Substring] = word.split(separator: ":")
            guard parts.count >= 2, let limit = GTID(parts[1]) else { return nil }
            if parts[0] == "all" {
                overall = limit
                continue
            }
            guard let id = NodeID(parts[0]) else { return nil }
            limits[id] = limit
            if parts.last == "forked" { forked.insert(id) }
        }
    }
}
