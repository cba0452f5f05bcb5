import BinlogFormat
package import ClusterModel
package import Consensus
import Dispatch
package import EventLoop
package import Replication

/// The event loop's interface to a slave's durable copy of the master's events. Disk I/O runs on a dedicated queue, except for short syncs
/// on a disk that is known to be fast (see `SyncLatencyTracker`).
@LoopActor package final class Journal: TurnEndWork {
    private static let queue = DispatchQueue(label: "ddbnode.journal")
    private static let markQueue = DispatchQueue(label: "ddbnode.journal-mark")
    /// Set while the master's commits wait for this journal.
    package var isAwaited = false
    /// The sync interval of an asynchronous slave. No commit waits for it, and the disk is often shared.
    private static let syncEveryMs = 100
    /// Bounds how stale the `JournalMark` can be after a machine crash. No commit waits for this sync.
    private static let syncMarkEveryMs = 1000

    private let loop: EventLoop
    package let directory: String
    private let files: JournalFiles
    package private(set) var state: JournalState
    private var failures = 0
    private var isSyncing = false
    private var isSyncingMark = false
    private var lastSyncMs = 0
    private var pending: [JournalCommand] = []
    package private(set) var pendingBytes = 0
    private var isWriting = false
    /// The number of queued jobs whose completion has not reached the loop yet.
    private var jobs = 0
    var pace = SyncLatencyTracker()
    private var whenSettled: [@LoopActor () -> Void] = []

    /// Called when more of the journal can be read.
    package var grew: (@LoopActor () -> Void)?
    /// Called when more of the journal is durable.
    package var becameDurable: (@LoopActor () -> Void)?
    /// Called with the duration of a sync in nanoseconds.
    package var synced: (@LoopActor (UInt64) -> Void)?
    /// Called when a write, even of a partial transaction, or a purge has freed capacity.
    package var drained: (@LoopActor () -> Void)?
    /// Called when a write has failed. Data that was not durable is gone from the journal and must be sent again.
    package var failed: (@LoopActor (JournalProblem) -> Void)?

    private init(_ loop: EventLoop, _ directory: String, _ files: JournalFiles) {
        self.loop = loop
        self.directory = directory
        self.files = files
        state = files.state
    }

    package static func open(
        _ loop: EventLoop, directory: String, segmentBytes: Int, isMarked: Bool = false,
        done: @escaping @LoopActor @Sendable (Result<Journal, JournalProblem>) -> Void
    ) {
        loop.run(on: queue) {
            Result { () throws(JournalProblem) in try JournalFiles.open(directory: directory, segmentBytes: segmentBytes, isMarked: isMarked).0 }
        } done: { result in
            done(result.map { Journal(loop, directory, $0) })
        }
    }

    /// The index of the written, and therefore readable, data.
    package var index: JournalIndex { state.index }
    /// The last transaction that can be read.
    package var written: Position { state.written }
    /// The last durable transaction. Nothing beyond it may be acknowledged.
    package var received: Position { state.durable }
    /// The writers of the journal and of the log that precedes it.
    package var history: LogHistory { state.history }
    /// Whether the journal has never held data or been given a start position.
    package var isEmptyAndNew: Bool { state.isNew }

    /// The highest position that the node has acknowledged. If it is beyond the end of the log, the disk lost data.
    package var promise: JournalMark.Promise { state.promise }
    /// The problems found when the files were opened.
    package var findings: [JournalFinding] { state.findings }

    /// Whether no writes are pending.
    package var isSettled: Bool { !isWriting && pending.isEmpty }

    package func add(_ command: JournalCommand) {
        pending.append(command)
        pendingBytes += command.bytes
        writeNext()
    }

    /// Calls `body` once no writes are pending.
    package func settled(_ body: @escaping @LoopActor () -> Void) {
        if isSettled { return body() }
        whenSettled.append(body)
    }

    private func writeNext() {
        guard !isWriting else { return }
        guard !pending.isEmpty else {
            // Run one callback at a time, because it may start work that the next must wait for.
            while isSettled, !whenSettled.isEmpty { whenSettled.removeFirst()() }
            return
        }
        isWriting = true
        // Write and sync everything from this loop turn as one batch.
        if isAwaited, jobs == 0, pace.isFast { return loop.atTurnEnd(self) }
        let write = takePending()
        onQueue(write) { [self] in wrote($0) }
    }

    /// Writes the batch synchronously if it needs only a short sync on a fast disk, which is cheaper than two thread switches.
    package func turnEnded() {
        guard isWriting else { return }
        let (commands, write, files) = (pending, takePending(), files)
        // Write synchronously only if no job is queued. A queued job would later overwrite this write's state with an older one.
        guard jobs == 0, Self.queue.sync(execute: { files.isShort(commands) }) else { return onQueue(write) { [self] in wrote($0) } }
        wrote(Self.queue.sync { write(files) })
    }

    private struct Written: Sendable {
        let problem: JournalProblem?
        let state: JournalState
        let bytes: Int
        /// The time taken to make the write durable, or nil if nothing was synced.
        let syncNs: UInt64?
    }

    private func takePending() -> @Sendable (JournalFiles) -> Written {
        let (commands, bytes, failures, isAwaited) = (pending, pendingBytes, failures, isAwaited)
        pending = []
        return { files in
            let start = EventLoop.now()
            var problem = files.write(commands, failures: failures, isAwaited: isAwaited)
            // A partial transaction is not synced until it is complete.
            let syncs = isAwaited && problem == nil && files.isBehind
            if syncs { problem = files.makeDurable() }
            return Written(problem: problem, state: files.state, bytes: bytes, syncNs: syncs ? EventLoop.now() - start : nil)
        }
    }

    /// Retracts acknowledgements beyond `position`, which are not part of the cluster's log.
    package func promise(only position: Position, done: @escaping @LoopActor @Sendable (JournalProblem?) -> Void) {
        alone { files throws(JournalProblem) in
            try files.promise(only: position)
        } done: { result in
            if case .failure(let problem) = result { done(problem) } else { done(nil) }
        }
    }

    package func forgetPromise(done: @escaping @LoopActor @Sendable (JournalProblem?) -> Void) {
        alone { files throws(JournalProblem) in
            try files.forgetPromise()
        } done: { result in
            if case .failure(let problem) = result { done(problem) } else { done(nil) }
        }
    }

    /// Runs `body` on the journal's queue and `done` on the loop.
    private func onQueue<Value: Sendable>(_ body: @escaping @Sendable (JournalFiles) -> Value, done: @escaping @LoopActor @Sendable (Value) -> Void) {
        let files = files
        jobs += 1
        loop.run(on: Self.queue) {
            body(files)
        } done: { [self] value in
            jobs -= 1
            done(value)
        }
    }

    private func wrote(_ written: Written) {
        isWriting = false
        // A sync that failed in the meantime may have reset `pendingBytes` to 0 already.
        pendingBytes = max(0, pendingBytes - written.bytes)
        if let took = written.syncNs {
            pace.synced(in: took)
            synced?(took)
        }
        changed(written.problem, written.state)
        syncLater()
        writeNext()
        drained?()
    }

    private func changed(_ problem: JournalProblem?, _ new: JournalState) {
        let old = state
        state = new
        if new.promise != old.promise { syncMarkLater() }
        if new.durable != old.durable { becameDurable?() }
        if new.index != old.index { grew?() }
        guard let problem else { return }
        failures += 1
        // The pending commands depend on the lost data.
        pending = []
        pendingBytes = 0
        failed?(problem)
    }

    private func syncLater() {
        guard !isSyncing, received < written else { return }
        isSyncing = true
        loop.after(milliseconds: max(0, lastSyncMs + Self.syncEveryMs - EventLoop.nowMs())) { [self] in
            lastSyncMs = EventLoop.nowMs()
            onQueue({ (beganNs: EventLoop.now(), problem: $0.makeDurable(), state: $0.state, endedNs: EventLoop.now()) }) { [self] in
                synced?($0.endedNs - $0.beganNs)
                isSyncing = false
                changed($0.problem, $0.state)
                syncLater()
            }
        }
    }

    private func syncMarkLater() {
        guard !isSyncingMark else { return }
        isSyncingMark = true
        loop.after(milliseconds: Self.syncMarkEveryMs) { [self] in
            let files = files
            // Clear the flag before syncing, so that a later acknowledgement schedules another sync.
            isSyncingMark = false
            Self.markQueue.async {
                do throws(JournalProblem) { try files.syncMark() } catch {
                    LoopActor.post { self.failed?(error) }
                }
            }
        }
    }

    /// Removes the files that hold nothing past `position`.
    package func purge(upTo position: Position) {
        guard index.canPurge(upTo: position) else { return }
        onQueue { files in
            files.purge(upTo: position)
            return files.state
        } done: { [self] in
            state = $0
            drained?()
        }
    }

    /// Discards the journal and restarts it after `position`. `history` describes the preceding log. Without it only `position` is known.
    package func startOver(
        after position: Position, history: LogHistory? = nil, done: @escaping @LoopActor @Sendable (JournalProblem?) -> Void
    ) {
        alone { files throws(JournalProblem) in
            try files.startOver(after: position, history: history)
        } done: { result in
            switch result {
            case .success: done(nil)
            case .failure(let problem): done(problem)
            }
        }
    }

    /// Durably truncates the journal after `position`, which must be one of its transactions or its start. The removed part is first saved
    /// as a binlog file at `path`, or under a similar name if that exists. The newest ten `.binlog` files in that directory are kept.
    ///
    /// An incomplete transaction is dropped, so no replication link may write until this completes, or continue its earlier stream afterwards.
    package func cut(to position: Position, savingTo path: String?, done: @escaping @LoopActor @Sendable (Result<JournalCut, JournalProblem>) -> Void)
    {
        alone({ files throws(JournalProblem) in try files.cut(to: position, savingTo: path) }, done: done)
    }

    /// Replaces the journal with a former master's binlog from its recovery checkpoint on. Repeat the import after an error or a crash.
    package func importBinlog(
        from databaseDirectory: String, mayHaveHoles: Bool = false,
        done: @escaping @LoopActor @Sendable (Result<BinlogImport.Outcome, JournalProblem>) -> Void
    ) {
        alone({ files throws(JournalProblem) in try BinlogImport.run(from: databaseDirectory, into: files, mayHaveHoles: mayHaveHoles) }, done: done)
    }

    /// Rescans and repairs all files as `open` does, and updates `findings`. Replication must restart its stream afterwards.
    package func rescan(done: @escaping @LoopActor @Sendable (JournalProblem?) -> Void) {
        alone { files throws(JournalProblem) in
            try files.rescan()
        } done: { result in
            if case .failure(let problem) = result { done(problem) } else { done(nil) }
        }
    }

    /// Runs `body` with exclusive access to the files, once no writes are pending.
    private func alone<Value: Sendable>(
        _ body: @escaping @Sendable (JournalFiles) throws(JournalProblem) -> Value,
        done: @escaping @LoopActor @Sendable (Result<Value, JournalProblem>) -> Void
    ) {
        settled { [self] in
            isWriting = true
            onQueue { files in
                (Result { () throws(JournalProblem) in try body(files) }, files.state, files.failures)
            } done: { [self] result, state, failures in
                isWriting = false
                self.failures = failures
                self.state = state
                done(result)
                writeNext()
            }
        }
    }
}
