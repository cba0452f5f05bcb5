package import ClusterModel

/// The transactions in the master's binlog that the database may not show yet, oldest first.
///
/// The database commits a transaction some time after the node has released it, and only together with the rest of its group.
package struct PendingCommits: Sendable {
    private struct Run {
        /// The transaction before the run.
        let previous: Position
        var last: Position
        var end: BinlogCoordinates
    }

    /// Beyond this number, further transactions extend the last run, which only delays them.
    package static let runsMax: Int = 1024

    private var runs: [Run] = []

    package init() {}

    /// The last transaction before the pending ones, or nil if none is pending.
    package var visibleLimit: Position? { runs.first?.previous }

    /// Adds the transaction that follows `previous` and ends at `end`. A transaction that is read again is ignored.
    package mutating func add(_ position: Position, after previous: Position, endingAt end: BinlogCoordinates) {
        guard runs.last.map({ $0.last < position }) ?? true else { return }
        guard runs.count >= Self.runsMax else { return runs.append(Run(previous: previous, last: position, end: end)) }
        (runs[runs.count - 1].last, runs[runs.count - 1].end) = (position, end)
    }

    /// Removes the transactions up to `position`, which is known to be visible. The database commits in binlog order.
    package mutating func remove(upTo position: Position) { runs.removeFirst(runs.firstIndex { position < $0.last } ?? runs.count) }

    /// Removes the transactions that a snapshot at these coordinates contains.
    ///
    /// Only a commit moves the snapshot to the end of a transaction. A rotation or a checkpoint event moves it elsewhere, even past a commit
    /// that still waits. Such a snapshot therefore confirms only the transactions up to `notWaiting`, which are known not to wait.
    package mutating func remove(inSnapshotAt snapshot: BinlogCoordinates, notWaiting: Position = .start) {
        guard let run = runs.last(where: { !snapshot.precedes($0.end) }) else { return }
        remove(upTo: run.end == snapshot ? run.last : min(run.last, notWaiting))
    }
}
