package import AdminAPI
package import ClusterModel
import DataDirectory
import Dispatch
package import EventLoop
import Glibc
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeLogging
import Replication

/// Removes the oldest retained files and binlog files, once they are old enough and not pinned, or the log is too
/// large.
@LoopActor package final class BinlogPurge {
    private typealias File = BinlogAdmin.File

    private static let purgeIntervalMs = 10_000
    /// The file that is being written stays, and so does the one before it, because a reader may be at its end.
    private static let keptFilesMin = 2

    private static let unlinkQueue: DispatchQueue = DispatchQueue(label: "ddbnode.log-purge")

    /// The position that precedes the oldest binlog file. Nil until the first purge has run.
    private var binlogStartsAfter: Position?
    private unowned let replicationLog: ReplicationLog
    /// The position that precedes each file.
    private var startPositionByFile: [String: Position] = [:]
    /// The loop time at which each file was first seen complete. Ages therefore ignore the wall clock, and restart with
    /// the node.
    private var completedAtMsByFile: [File: Int] = [:]
    private var lastPurgeMs = EventLoop.nowMs()
    private var isRunning = false
    private var fileCount = 0
    private var totalBytes = 0

    /// - Parameter former: the purge of the node's previous role. A file keeps its age if it still has the same size.
    init(_ owner: ReplicationLog, after former: BinlogPurge? = nil) {
        replicationLog = owner
        completedAtMsByFile = former?.completedAtMsByFile ?? [:]
    }

    private var settings: ReplicationSettings { replicationLog.settings }
    private var binlog: BinlogAdmin { replicationLog.database.binlog }

    private var isBinlogPartial: Bool { replicationLog.directory.state.hasPartialBinlog }

    /// The node has every transaction after this position. Nil until the first purge has run.
    package var logStartsAfter: Position? {
        guard let binlogStartsAfter else { return nil }
        let journalStart = replicationLog.journal?.startsAfter
        let start =
            isBinlogPartial
            ? journalStart ?? binlogStartsAfter : min(binlogStartsAfter, journalStart ?? binlogStartsAfter)
        let retainedEnd: Position = replicationLog.retained.end ?? .start
        guard let oldest = replicationLog.retained.entries.first, start <= retainedEnd else {
            return start
        }
        return min(start, oldest.file.startsAfter)
    }

    package func purgeIfDue() {
        guard replicationLog.database.isPrivate, !isRunning,
            EventLoop.nowMs() - lastPurgeMs >= min(Self.purgeIntervalMs, settings.binlogRetentionMs / 2 + 500)
        else { return }
        isRunning = true
        binlog.listFiles { [weak self] result in
            if case .success(let files) = result { self?.purgeOldest(of: files[...]) } else { self?.finish() }
        }
    }

    private func finish() {
        isRunning = false
        lastPurgeMs = EventLoop.nowMs()
    }

    private func purgeOldest(of files: ArraySlice<File>) {
        fileCount = files.count
        totalBytes = files.reduce(0) { $0 + $1.bytes }
        purgeRetainedFiles()
        let names = Set(files.map(\.name))
        startPositionByFile = startPositionByFile.filter { names.contains($0.key) }
        completedAtMsByFile = Dictionary(
            files.dropLast().map { ($0, completedAtMsByFile[$0] ?? EventLoop.nowMs()) },
            uniquingKeysWith: max
        )
        guard let oldest = files.first else { return finish() }
        findStart(of: oldest) { [self] start in
            binlogStartsAfter = start
            guard files.count > Self.keptFilesMin, let next = files.dropFirst().first else { return finish() }
            findStart(of: next) { [self] end in
                guard let end, mayRemove(oldest, endingAt: end) else { return finish() }
                binlog.purge(before: next) { [self] result in
                    if case .failure(let error) = result {
                        replicationLog.log.warning(
                            "a file of the binlog could not be removed",
                            ["file": oldest.name, "error": "\(error)"]
                        )
                        return finish()
                    }
                    replicationLog.log.info(
                        "a file of the binlog was removed",
                        ["file": oldest.name, "upto": "\(end)"]
                    )
                    purgeOldest(of: files.dropFirst())
                }
            }
        }
    }

    private func mayRemove(_ file: File, endingAt end: Position) -> Bool {
        // Whatever the size limit says, a transaction stays until a quorum has it.
        guard replicationLog.binlogPurge === self, end <= replicationLog.database.appliedPosition.value else {
            return false
        }
        return isBinlogPartial
            || isExpired(end, completedAtMs: completedAtMsByFile[file] ?? EventLoop.nowMs(), logBytes: totalBytes)
    }

    private func purgeRetainedFiles() {
        while let oldest = replicationLog.retained.entries.first,
            isExpired(oldest.file.end, completedAtMs: oldest.seenAtMs, logBytes: logBytes)
        {
            let path = replicationLog.retained.takeOldest()
            Self.unlinkQueue.async { unlink(path) }
            replicationLog.log.info("a retained file of the log was removed", ["upto": "\(oldest.file.end)"])
        }
    }

    private var logBytes: Int { replicationLog.retained.totalBytes + (isBinlogPartial ? 0 : totalBytes) }

    private func isExpired(_ end: Position, completedAtMs: Int, logBytes: Int) -> Bool {
        let isTooLarge: Bool = logBytes > settings.binlogBytesMax
        let isNeeded: Bool = replicationLog.lowestPinnedPosition.map { $0 < end } ?? false
        let isOld: Bool = EventLoop.nowMs() - completedAtMs >= settings.binlogRetentionMs
        return isTooLarge || isOld && !isNeeded
    }

    private func findStart(of file: File, done: @escaping @LoopActor (Position?) -> Void) {
        if let known = startPositionByFile[file.name] { return done(known) }
        binlog.readStartPosition(of: file) { [self] position in
            startPositionByFile[file.name] = position
            done(position)
        }
    }

    package var statusFields: [StatusField] {
        guard let logStartsAfter else { return [] }
        let retained = replicationLog.retained
        return [
            StatusField("binlog.files", fileCount + retained.entries.count),
            StatusField("binlog.bytes", totalBytes + retained.totalBytes), StatusField("binlog.after", logStartsAfter),
        ]
    }
}
