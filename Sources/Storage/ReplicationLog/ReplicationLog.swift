package import ClusterModel
package import DataDirectory
package import EventLoop
package import LocalDatabase
package import NodeConfig
package import NodeLogging

/// The node's copy of the cluster's log, wherever it is stored.
///
/// A master's log is its database's binlog. A slave receives the log into its journal, and its database's binlog has the part that it has
/// applied. Read the log with `committedTransactions`, and keep it from being purged with `retainLog`.
@LoopActor package final class ReplicationLog {
    package var settings: ReplicationSettings
    /// Nil unless the database is a replica of the journal, as on a slave and during a takeover.
    package private(set) var journal: Journal?
    package private(set) lazy var binlogPurge = BinlogPurge(self)
    let loop: EventLoop
    let log: NodeLog
    let directory: NodeDirectory
    let database: LocalDatabase
    fileprivate var pins: [RetentionPin] = []
    private var retentionForPeers: RetentionPin?

    package init(_ loop: EventLoop, _ directory: NodeDirectory, _ database: LocalDatabase, _ settings: ReplicationSettings, log: NodeLog) {
        (self.loop, self.directory, self.database, self.settings, self.log) = (loop, directory, database, settings, log)
    }

    /// The directory of a private database's binlog files.
    package var binlogDirectory: String { directory.path + "/mariadb" }

    // MARK: Reading

    /// Reads the transactions after `position` that a quorum has, and follows the log as it grows. No failover can undo them.
    ///
    /// - Parameter readerID: a server ID that no node and no other reader of this database uses.
    package func committedTransactions(
        after position: Position, readerID: UInt32, consume: @escaping CommittedLogReader.Consumer, failed: @escaping @LoopActor (String) -> Void
    ) -> CommittedLogReader {
        CommittedLogReader(self, after: position, readerID: readerID, consume: consume, failed: failed)
    }

    // MARK: Retention

    /// Keeps the transactions after `position()` until the pin is released. Only `replication.binlogBytesMax` overrides a pin.
    package func retainLog(_ position: @escaping @LoopActor () -> Position) -> RetentionPin {
        let pin = RetentionPin(self, position)
        pins.append(pin)
        return pin
    }

    /// Restarts retention when the node changes role. `peers` returns the lowest position that another node may resume from.
    package func beginRetention(forPeers peers: @escaping @LoopActor () -> Position) {
        retentionForPeers?.release()
        // Start a new `BinlogPurge`, because a rollback may have replaced the files whose positions the old one cached.
        (retentionForPeers, binlogPurge) = (retainLog(peers), BinlogPurge(self))
    }

    /// Nil if nothing is pinned.
    package var lowestPinnedPosition: Position? { pins.map { $0.position() }.min() }

    // MARK: Changing stores

    package func openJournal(done: @escaping @LoopActor @Sendable (Result<Journal, JournalProblem>) -> Void) {
        let path = directory.path + "/journal"
        Journal.open(loop, directory: path, segmentBytes: settings.journalSegmentBytes, isMarked: directory.state.hasJournalMark) { [self] result in
            journal = try? result.get()
            done(result)
        }
    }

    /// Call this when the database has stopped replicating from the journal.
    package func detachJournal() { journal = nil }

    /// Syncs the end of a stopped database's binlog, if slaves may have received it before it was durable here.
    package func syncBinlog() {
        guard directory.state.sentUnsyncedWrites, !directory.mayHaveLostSentWrites else { return }
        do {
            try BinlogFiles(binlogDirectory).syncNewest()
            try directory.clearSentUnsyncedWrites()
        } catch {
            log.warning("the binlog's end could not be synced", ["error": "\(error)"])
        }
    }
}

/// Keeps the log after a position from being purged. The position may advance.
@LoopActor package final class RetentionPin {
    fileprivate let position: @LoopActor () -> Position
    private weak var owner: ReplicationLog?

    fileprivate init(_ owner: ReplicationLog, _ position: @escaping @LoopActor () -> Position) {
        self.owner = owner
        self.position = position
    }

    package func release() { owner?.pins.removeAll { $0 === self } }
}
