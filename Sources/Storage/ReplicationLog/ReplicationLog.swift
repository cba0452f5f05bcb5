package import ClusterModel
package import Consensus
package import DataDirectory
package import EventLoop
import Glibc
package import LocalDatabase
import MariaDBConnector
package import MariaDBServer
package import NodeConfig
package import NodeLogging
import Replication
import SystemIO

/// The node's copy of the cluster's log, wherever it is stored.
///
/// A master writes the log to its database's binlog, and a slave receives it into its journal. Older files of both
/// kinds are in `retained`. Read the log with `committedTransactions`, and keep it from being purged with `retainLog`.
@LoopActor package final class ReplicationLog {
    package var settings: ReplicationSettings
    /// Nil unless the database is a replica of the journal, as on a slave and during a takeover.
    package private(set) var journal: Journal?
    package private(set) lazy var binlogPurge = BinlogPurge(self)
    package private(set) lazy var crashRecovery: CrashRecovery = CrashRecovery(
        loop,
        database,
        directory,
        binlogDirectory: binlogDirectory,
        log: log
    )
    let loop: EventLoop
    let log: NodeLog
    let directory: NodeDirectory
    let database: LocalDatabase
    fileprivate var pins: [RetentionPin] = []
    private var retentionForPeers: RetentionPin?
    package internal(set) var retained: RetainedLog
    /// The loop time until which clients may need the database's binlog to be complete.
    package private(set) var binlogNeededUntilMs: Int = 0
    /// After a restart, readers of the binlog get this time to reconnect.
    private static let reconnectGraceMs: Int = 120_000

    package init(
        _ loop: EventLoop,
        _ directory: NodeDirectory,
        _ database: LocalDatabase,
        _ settings: ReplicationSettings,
        log: NodeLog
    ) {
        self.loop = loop
        self.directory = directory
        self.database = database
        self.settings = settings
        self.log = log
        retained = RetainedLog(directory: directory.path + "/retained", nowMs: EventLoop.nowMs())
        if !directory.state.hasPartialBinlog, directory.state.wasMaster || directory.state.hasJournalMark {
            binlogNeededUntilMs = EventLoop.nowMs() + min(Self.reconnectGraceMs, settings.binlogRetentionMs)
        }
    }

    /// The directory of a private database's binlog files.
    package var binlogDirectory: String { directory.path + "/mariadb" }

    // MARK: Reading

    /// Reads the transactions after `position` that a quorum has, and follows the log as it grows. No failover can undo
    /// them.
    ///
    /// A slave's binlog must be complete first, and `committedFile` has what precedes it.
    ///
    /// - Parameter readerID: a server ID that no node and no other reader of this database uses.
    package func committedTransactions(
        after position: Position,
        readerID: UInt32,
        consume: @escaping CommittedLogReader.Consumer,
        failed: @escaping @LoopActor (String) -> Void
    ) -> CommittedLogReader {
        CommittedLogReader(self, after: position, readerID: readerID, consume: consume, failed: failed)
    }

    /// Returns the retained file or the journal file that has the transaction after `position`, limited to applied
    /// transactions.
    package func committedFile(after position: Position) -> LogFile? {
        if let file = retained.file(after: position) { return file }
        let applied = database.appliedPosition.value
        guard let file = journalFiles.first(where: { $0.startsAfter <= position && position < min($0.end, applied) })
        else { return nil }
        return LogFile(path: file.path, after: file.startsAfter, end: min(file.end, applied))
    }

    private var journalFiles: [LogFile] {
        guard let journal else { return [] }
        return journal.index.segments.map {
            LogFile(path: JournalFiles.path(journal.directory, $0), after: $0.startsAfter, end: $0.lastPosition)
        }
    }

    /// Records that a client reads the database's binlog, or asks about it.
    package func recordBinlogUse() {
        binlogNeededUntilMs = EventLoop.nowMs() + max(settings.binlogRetentionMs, Self.reconnectGraceMs)
    }

    // MARK: Retention

    /// Keeps the transactions after `position()` until the pin is released. Only `replication.binlogBytesMax` overrides
    /// a pin.
    package func retainLog(_ position: @escaping @LoopActor () -> Position) -> RetentionPin {
        let pin = RetentionPin(self, position)
        pins.append(pin)
        return pin
    }

    /// Restarts retention when the node changes role. `peers` returns the lowest position that another node may resume
    /// from.
    package func beginRetention(forPeers peers: @escaping @LoopActor () -> Position) {
        retentionForPeers?.release()
        // Start a new `BinlogPurge`, because a rollback may have replaced the files whose positions the old one cached.
        retentionForPeers = retainLog(peers)
        binlogPurge = BinlogPurge(self, after: binlogPurge)
    }

    /// Retains the journal files that end at or before `position`, before the journal removes them.
    package func retainJournalFiles(upTo position: Position, includingNewest: Bool) {
        retain(journalFiles.dropLast(includingNewest ? 0 : 1).filter { $0.end <= position })
    }

    /// Retains the part of a stopped database's binlog that precedes the journal.
    package func retainBinlogFiles() {
        guard !directory.state.hasPartialBinlog, let journal, let files = try? BinlogFiles(binlogDirectory) else {
            return
        }
        retain(files.logFiles(upTo: journal.index.startsAfter ?? journal.writtenPosition))
    }

    /// Call this before the database or the journal continues with another history, or after a gap.
    package func discardRetainedFiles() { retained.removeAll() }

    private func retain(_ files: [LogFile]) {
        guard database.isPrivate else { return }
        do throws(JournalProblem) { try retained.add(files, nowMs: EventLoop.nowMs()) } catch {
            log.warning(
                "a file of the log could not be retained, so a node that needs it takes a snapshot",
                ["error": "\(error)"]
            )
        }
    }

    /// Nil if nothing is pinned.
    package var lowestPinnedPosition: Position? { pins.map { $0.position() }.min() }

    // MARK: Changing stores

    package func openJournal(done: @escaping @LoopActor @Sendable (Result<Journal, JournalProblem>) -> Void) {
        let path = directory.path + "/journal"
        Journal.open(
            loop,
            directory: path,
            segmentBytes: settings.journalSegmentBytes,
            isMarked: directory.state.hasJournalMark
        ) { [self] result in
            journal = try? result.get()
            done(result)
        }
    }

    /// Call this before RESET MASTER. If it fails, a gateway only refuses readers by file and offset.
    package func placeBinlogPlaceholder() -> BinlogPlaceholder? {
        database.isPrivate ? try? BinlogPlaceholder(in: binlogDirectory) : nil
    }

    /// Replaces the binlog of a stopped replica by an empty one that continues `history`, and is complete from there
    /// on.
    package func restartBinlog(after history: LogHistory, done: @escaping @LoopActor (StepResult) -> Void) {
        let placeholder: BinlogPlaceholder
        do throws(SystemError) { placeholder = try BinlogPlaceholder(in: binlogDirectory) } catch {
            return done(.failure("\(error)"))
        }
        database.restartBinlog(state: history.gtidState.suffix(JournalFiles.headerWritersMax)) { [self] result in
            placeholder.remove()
            do {
                try result.get()
                try directory.store(hasPartialBinlog: false)
                done(.succeeded)
            } catch {
                done(.failure("\(error)"))
            }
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
