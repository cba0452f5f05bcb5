package import ClusterModel

/// Decides whether a slave replays its master's binlog or fetches a snapshot.
package struct SnapshotPolicy: Sendable {
    package enum Decision: Equatable, Sendable {
        /// Replaying the binlog is sufficient.
        case replay
        /// A snapshot is needed. The value is the reason, as a sentence fragment.
        case snapshot(String)
        /// An operator must decide, because a snapshot would discard transactions that only this slave has. The value
        /// is the reason.
        case needsOperator(String)
    }

    /// The inputs to the decision, available once the master has reported its position.
    package struct Inputs: Sendable {
        package var journalEnd: Position
        /// The last transaction that the slave's database has executed.
        package var appliedPosition: Position
        package var masterPosition: Position
        /// The reason that the master cannot send the next transactions, or nil if it can.
        package var binlogMissingReason: String?

        package init(written: Position, applied: Position, master: Position, gone: String?) {
            self.journalEnd = written
            self.appliedPosition = applied
            self.masterPosition = master
            self.binlogMissingReason = gone
        }
    }

    /// MariaDB's words for a GTID that a master has never logged. Its error 1236 also stands for a purged binlog, so
    /// the text is matched.
    package static let unknownTransactionPhrase: String = "which is not in the master's binlog"

    /// The maximum number of transactions that an empty slave replays.
    private let replayTransactionsMax: Int

    package init(replaysMax: Int) { self.replayTransactionsMax = replaysMax }

    package func decide(_ facts: Inputs) -> Decision {
        if let gone = facts.binlogMissingReason {
            guard !gone.contains(Self.unknownTransactionPhrase) else { return .needsOperator(gone) }
            // A snapshot would discard any transactions that the slave has beyond the master's position. Only an
            // operator may decide that.
            guard max(facts.appliedPosition, facts.journalEnd) < facts.masterPosition else {
                return .needsOperator(
                    """
                    this slave is at \(max(facts.appliedPosition, facts.journalEnd)) and its master only at \
                    \(facts.masterPosition)
                    """
                )
            }
            return .snapshot("the master's binlog does not hold what comes after \(facts.journalEnd): \(gone)")
        }
        guard facts.journalEnd == .start, facts.appliedPosition == .start,
            facts.masterPosition.sequence > UInt64(replayTransactionsMax)
        else {
            return .replay
        }
        return .snapshot("the master is \(facts.masterPosition.sequence) transactions ahead of this empty slave")
    }
}
