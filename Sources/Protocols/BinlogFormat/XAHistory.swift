import ClusterModel

/// What the end of a binlog says about XA transactions.
///
/// MariaDB writes an XA statement to the binlog and to InnoDB without a two-phase commit between them, and crash
/// recovery does not compare the two. After a crash, InnoDB may therefore lack an outcome that the binlog has, or hold
/// a transaction that the binlog never prepared.
package struct XAHistory: Sendable {
    private enum Stage: Sendable {
        /// The transaction is prepared, and has logged no row. A replica does not keep it.
        case empty
        case prepared
        case completed
    }

    private struct Entry: Sendable {
        var stage: Stage
        let sequence: UInt64
        /// Whether an earlier transaction had the same identifier, so that InnoDB's list does not say which one it
        /// holds.
        let isReused: Bool
    }

    private var entries: [XID: Entry] = [:]
    /// The transaction whose group is being read.
    private var preparing: XID?

    package init() {}

    package mutating func add(_ event: UnsafeRawBufferPointer, header: EventHeader) throws(BinlogError) {
        if header.type.carriesRows, let xid = preparing.take() { entries[xid]?.stage = .prepared }
        guard header.type == .gtid else { return }
        let group: GTIDEvent = try GTIDEvent(event: event, header: header)
        preparing = nil
        guard let xid = XID(gtidEvent: event, flags: group.flags) else { return }
        if group.flags & GTIDEvent.preparedXAFlag != 0 { preparing = xid }
        entries[xid] = Entry(
            stage: preparing == nil ? .completed : .empty,
            sequence: group.gtid.sequence,
            isReused: entries[xid] != nil
        )
    }

    /// Returns the transactions among InnoDB's `prepared` ones that certainly changed nothing.
    package func emptyTransactions(among prepared: Set<XID>) -> Set<XID> {
        prepared.filter { entries[$0]?.stage == .empty && entries[$0]?.isReused == false }
    }

    /// For a master's binlog: returns the transactions on which it is not known to agree with InnoDB's `prepared` ones.
    ///
    /// A transaction that the binlog does not name counts too, because `XA COMMIT … ONE PHASE` is logged without its
    /// identifier.
    package func disagreements(with prepared: Set<XID>) -> Set<XID> {
        let logged: Set<XID> = Set(entries.filter { $0.value.stage == .prepared }.keys)
        let ambiguous: Set<XID> = logged.filter { entries[$0]?.isReused == true }
        return prepared.subtracting(emptyTransactions(among: prepared)).symmetricDifference(logged).union(ambiguous)
    }

    /// For a replica's binlog: returns whether InnoDB lacks the effect of an XA group that follows the replica's
    /// recorded position.
    package func isAhead(of prepared: Set<XID>, after sequence: UInt64) -> Bool {
        entries.contains { xid, entry in
            entry.sequence > sequence && prepared.contains(xid) != (entry.stage == .prepared)
        }
    }
}
