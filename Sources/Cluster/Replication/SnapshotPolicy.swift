package import ClusterModel

/// Decides whether a slave replays its master's binlog or fetches a snapshot.
package struct SnapshotPolicy: Sendable {
    package enum Need: Equatable, Sendable {
        /// Replaying the binlog is sufficient.
        case replay
        /// A snapshot is needed. The value is the reason, as a sentence fragment.
        case snapshot(String)
        /// An operator must decide, because a snapshot would discard transactions that only this slave has. The value is the reason.
        case needsOperator(String)
    }

    /// The inputs to the decision, available once the master has reported its position.
    package struct Facts: Sendable {
        package var written: Position
        /// The last transaction that the slave's database has executed.
        package var applied: Position
        package var master: Position
        /// The reason that the master cannot send the next transactions, or nil if it can.
        package var gone: String?

        package init(written: Position, applied: Position, master: Position, gone: String?) {
            self.written = written
            self.applied = applied
            self.master = master
            self.gone = gone
        }
    }

    /// The maximum number of transactions that an empty slave replays.
    private let replaysMax: Int

    package init(replaysMax: Int) { self.replaysMax = replaysMax }

    package func need(_ facts: Facts) -> Need {
        if let gone = facts.gone {
            // The slave has a GTID that the master never logged. MariaDB reports this with error 1236, like a purged binlog, so match the text.
            guard !gone.contains("which is not in the master's binlog") else { return .needsOperator(gone) }
            // A snapshot would discard any transactions that the slave has beyond the master's position. Only an operator may decide that.
            guard max(facts.applied, facts.written) < facts.master else {
                return .needsOperator("this slave is at \(max(facts.applied, facts.written)) and its master only at \(facts.master)")
            }
            return .snapshot("the master's binlog does not hold what comes after \(facts.written): \(gone)")
        }
        guard facts.written == .start, facts.applied == .start, facts.master.sequence > UInt64(replaysMax) else { return .replay }
        return .snapshot("the master is \(facts.master.sequence) transactions ahead of this empty slave")
    }
}
