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
        /// It is nil if the master can send the next transactions.
        package var missingLog: MissingLog?

        package init(written: Position, applied: Position, master: Position, gone: String?) {
            self.journalEnd = written
            self.appliedPosition = applied
            self.masterPosition = master
            self.missingLog = gone.map(MissingLog.init)
        }
    }

    /// The maximum number of transactions that an empty slave replays.
    private let replayTransactionsMax: Int

    package init(replaysMax: Int) { self.replayTransactionsMax = replaysMax }

    package func decide(_ facts: Inputs) -> Decision {
        if let missing = facts.missingLog {
            guard missing.cause == .purged else { return .needsOperator(missing.reason) }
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
            return .snapshot(
                "the master's binlog does not hold what comes after \(facts.journalEnd): \(missing.reason)"
            )
        }
        guard facts.journalEnd == .start, facts.appliedPosition == .start,
            facts.masterPosition.sequence > UInt64(replayTransactionsMax)
        else {
            return .replay
        }
        return .snapshot("the master is \(facts.masterPosition.sequence) transactions ahead of this empty slave")
    }
}
