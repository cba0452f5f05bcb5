package import AdminAPI
package import ClusterModel
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeLogging

/// Removes the oldest binlog files of a database that the node manages, once they are old enough and not retained, or the binlog is too large.
@LoopActor package final class BinlogPurge {
    private typealias File = BinlogAdmin.File

    private static let everyMs = 10_000
    /// The file that is being written stays, and so does the one before it, because a reader may be at its end.
    private static let kept = 2

    /// The binlog has every transaction after this position. Nil until the first purge has run.
    package private(set) var first: Position?
    private unowned let owner: ReplicationLog
    /// The position that precedes each file.
    private var starts: [String: Position] = [:]
    /// The loop time at which each file was first seen complete. Ages therefore ignore the wall clock, and restart with the node.
    private var completedMs: [String: Int] = [:]
    private var lastMs = EventLoop.nowMs()
    private var isRunning = false
    private var count = 0
    private var bytes = 0

    init(_ owner: ReplicationLog) { self.owner = owner }

    private var settings: ReplicationSettings { owner.settings }
    private var binlog: BinlogAdmin { owner.database.binlog }

    package func tick() {
        guard owner.database.isPrivate, !isRunning, EventLoop.nowMs() - lastMs >= min(Self.everyMs, settings.binlogKeepMs / 2 + 500) else { return }
        isRunning = true
        binlog.files { [weak self] result in
            if case .success(let files) = result { self?.purgeOldest(of: files[...]) } else { self?.finish() }
        }
    }

    private func finish() { (isRunning, lastMs) = (false, EventLoop.nowMs()) }

    private func purgeOldest(of files: ArraySlice<File>) {
        (count, bytes) = (files.count, files.reduce(0) { $0 + $1.bytes })
        let names = Set(files.map(\.name))
        (starts, completedMs) = (starts.filter { names.contains($0.key) }, completedMs.filter { names.contains($0.key) })
        for file in files.dropLast() where completedMs[file.name] == nil { completedMs[file.name] = EventLoop.nowMs() }
        guard let oldest = files.first else { return finish() }
        findStart(of: oldest) { [self] start in
            first = start
            guard files.count > Self.kept, let next = files.dropFirst().first else { return finish() }
            findStart(of: next) { [self] end in
                guard let end, mayRemove(oldest, endingAt: end) else { return finish() }
                binlog.purge(before: next) { [self] result in
                    if case .failure(let error) = result {
                        owner.log.warning("a file of the binlog could not be removed", ["file": oldest.name, "error": "\(error)"])
                        return finish()
                    }
                    owner.log.info("a file of the binlog was removed", ["file": oldest.name, "upto": "\(end)"])
                    purgeOldest(of: files.dropFirst())
                }
            }
        }
    }

    private func mayRemove(_ file: File, endingAt end: Position) -> Bool {
        // Whatever the size limit says, a transaction stays until a quorum has it.
        guard owner.purge === self, end <= owner.database.applied.value else { return false }
        let ageMs = completedMs[file.name].map { EventLoop.nowMs() - $0 } ?? 0
        return bytes > settings.binlogBytesMax || end <= owner.pinned ?? end && ageMs >= settings.binlogKeepMs
    }

    private func findStart(of file: File, done: @escaping @LoopActor (Position?) -> Void) {
        if let known = starts[file.name] { return done(known) }
        binlog.start(of: file) { [self] position in
            starts[file.name] = position
            done(position)
        }
    }

    package var statusFields: [StatusField] {
        guard let first else { return [] }
        return [StatusField("binlog.files", count), StatusField("binlog.bytes", bytes), StatusField("binlog.after", first)]
    }
}
