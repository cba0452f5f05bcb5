package import ClusterModel

/// The transactions in the master's binlog that the database may not show yet, oldest first.
///
/// The database commits a transaction some time after the node has released it, and only together with the rest of its
/// group.
package struct PendingCommits: Sendable {
    /// Beyond this number, the oldest transactions are no longer listed. They stay pending until a later one is
    /// confirmed.
    package static let listedMax: Int = 1024

    private var commits: [(position: Position, end: BinlogCoordinates)] = []
    /// The last transaction before the pending ones, or nil if none is pending.
    package private(set) var visibleLimit: Position?

    package init() {}

    /// Adds the transaction that follows `previous` and ends at `end`. A transaction that is read again is ignored.
    package mutating func add(_ position: Position, after previous: Position, endingAt end: BinlogCoordinates) {
        guard commits.last.map({ $0.position < position }) ?? true else { return }
        if commits.count >= Self.listedMax { commits.removeFirst(Self.listedMax / 4) }
        commits.append((position, end))
        visibleLimit = visibleLimit ?? previous
    }

    /// Removes the transactions up to `position`, which is known to be visible. The database commits in binlog order.
    package mutating func remove(upTo position: Position) {
        commits.removeFirst(commits.firstIndex { position < $0.position } ?? commits.count)
        visibleLimit = commits.isEmpty ? nil : visibleLimit.map { max($0, position) }
    }

    /// Removes the transactions that a snapshot at these coordinates contains.
    ///
    /// Only a commit moves the snapshot to the end of a transaction. A rotation or a checkpoint event moves it
    /// elsewhere, even past a commit that still waits. Such a snapshot therefore confirms only the transactions up to
    /// `notWaiting`, which are known not to wait.
    package mutating func remove(inSnapshotAt snapshot: BinlogCoordinates, notWaiting: Position = .start) {
        guard let commit = commits.last(where: { !snapshot.precedes($0.end) }) else { return }
        remove(upTo: commit.end == snapshot ? commit.position : min(commit.position, notWaiting))
    }
}
