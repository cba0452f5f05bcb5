package import ClusterModel
package import Consensus
import Dispatch
package import EventLoop
package import Replication

/// The event loop's interface to a slave's durable copy of the master's events. Disk I/O runs on a dedicated queue,
/// except for short syncs on a disk that is known to be fast (see `SyncLatencyTracker`).
@LoopActor package final class Journal: IterationEndWork {
    private static let queue = DispatchQueue(label: "ddbnode.journal")
    private static let ackMarkQueue = DispatchQueue(label: "ddbnode.journal-mark")
    /// Set while the master's commits wait for this journal.
    package var syncsEveryBatch = false
    /// The sync interval of an asynchronous slave. No commit waits for it, and the disk is often shared.
    private static let asyncSyncIntervalMs = 100
    /// Bounds how stale the `JournalMark` can be after a machine crash. No commit waits for this sync.
    private static let ackMarkSyncIntervalMs = 1000

    private let loop: EventLoop
    package let directory: String
    private let files: JournalFiles
    package private(set) var state: JournalState
    private var failureCount = 0
    private var isSyncScheduled = false
    private var isMarkSyncScheduled = false
    private var lastSyncMs = 0
    private var pendingCommands: [JournalCommand] = []
    package private(set) var pendingBytes = 0
    private var isWriting = false
    /// The number of queued jobs whose completion has not reached the loop yet.
    private var queuedJobCount = 0
    var syncLatency = SyncLatencyTracker()
    private var idleCallbacks: [@LoopActor () -> Void] = []

    /// Called when more of the journal can be read.
    package var onGrew: (@LoopActor () -> Void)?
    /// Called when more of the journal is durable.
    package var onBecameDurable: (@LoopActor () -> Void)?
    /// Called with the duration of a sync in nanoseconds.
    package var onSynced: (@LoopActor (UInt64) -> Void)?
    /// Called when a write, even of a partial transaction, or a purge has freed capacity.
    package var onCapacityFreed: (@LoopActor () -> Void)?
    /// Called when a write has failed. Data that was not durable is gone from the journal and must be sent again.
    package var onWriteFailed: (@LoopActor (JournalProblem) -> Void)?

    private init(_ loop: EventLoop, _ directory: String, _ files: JournalFiles) {
        self.loop = loop
        self.directory = directory
        self.files = files
        state = files.state
    }

    package static func open(
        _ loop: EventLoop,
        directory: String,
        segmentBytes: Int,
        isMarked: Bool = false,
        done: @escaping @LoopActor @Sendable (Result<Journal, JournalProblem>) -> Void
    ) {
        loop.run(on: queue) {
            Result { () throws(JournalProblem) in
                try JournalFiles.open(directory: directory, segmentBytes: segmentBytes, isMarked: isMarked).0
            }
        } done: { result in
            done(result.map { Journal(loop, directory, $0) })
        }
    }

    /// The index of the written, and therefore readable, data.
    package var index: JournalIndex { state.index }
    /// The position after which the oldest file begins, or the journal's end if it has no file.
    package var startsAfter: Position { index.startsAfter ?? writtenPosition }
    /// The last transaction that can be read.
    package var writtenPosition: Position { state.writtenPosition }
    /// The last durable transaction. Nothing beyond it may be acknowledged.
    package var durablePosition: Position { state.durablePosition }
    /// The writers of the journal and of the log that precedes it.
    package var history: LogHistory { state.history }
    /// Whether the journal has never held data or been given a start position.
    package var isEmptyAndNew: Bool { state.isNew }

    /// The highest position that the node has acknowledged. If it is beyond the end of the log, the disk lost data.
    package var acknowledgedLimit: JournalMark.AcknowledgedLimit { state.acknowledgedLimit }
    /// The problems found when the files were opened.
    package var findings: [JournalFinding] { state.findings }

    /// Whether no writes are pending.
    package var isIdle: Bool { !isWriting && pendingCommands.isEmpty }

    package func add(_ command: JournalCommand) {
        pendingCommands.append(command)
        pendingBytes += command.estimatedBytes
        writeNext()
    }

    /// Calls `body` once no writes are pending.
    package func whenIdle(_ body: @escaping @LoopActor () -> Void) {
        if isIdle { return body() }
        idleCallbacks.append(body)
    }

    private func writeNext() {
        guard !isWriting else { return }
        guard !pendingCommands.isEmpty else {
            // Run one callback at a time, because it may start work that the next must wait for.
            while isIdle, !idleCallbacks.isEmpty { idleCallbacks.removeFirst()() }
            return
        }
        isWriting = true
        // Write and sync everything from this loop turn as one batch.
        if syncsEveryBatch, queuedJobCount == 0, syncLatency.isFast { return loop.runAtIterationEnd(self) }
        let write = takePendingBatch()
        runOnJournalQueue(write) { [self] in writeFinished($0) }
    }

    /// Writes the batch synchronously if it needs only a short sync on a fast disk, which is cheaper than two thread
    /// switches.
    package func loopIterationEnded() {
        guard isWriting else { return }
        let commands = pendingCommands
        let write = takePendingBatch()
        let files = files
        // Write synchronously only if no job is queued. A queued job would later overwrite this write's state with an
        // older one.
        guard queuedJobCount == 0, Self.queue.sync(execute: { files.needsOnlyShortSync(commands) }) else {
            return runOnJournalQueue(write) { [self] in writeFinished($0) }
        }
        writeFinished(Self.queue.sync { write(files) })
    }

    private struct WriteResult: Sendable {
        let problem: JournalProblem?
        let state: JournalState
        let bytes: Int
        /// The time taken to make the write durable, or nil if nothing was synced.
        let syncNs: UInt64?
    }

    private func takePendingBatch() -> @Sendable (JournalFiles) -> WriteResult {
        let commands = pendingCommands
        let bytes = pendingBytes
        let failures = failureCount
        let isAwaited = syncsEveryBatch
        pendingCommands = []
        return { files in
            let start = EventLoop.nowNanoseconds()
            var problem = files.write(commands, failures: failures, isAwaited: isAwaited)
            // A partial transaction is not synced until it is complete.
            let syncs = isAwaited && problem == nil && files.hasUnsyncedTransactions
            if syncs { problem = files.makeDurable() }
            return WriteResult(
                problem: problem,
                state: files.state,
                bytes: bytes,
                syncNs: syncs ? EventLoop.nowNanoseconds() - start : nil
            )
        }
    }

    /// Retracts acknowledgements beyond `position`, which are not part of the cluster's log.
    package func acknowledgedLimit(
        only position: Position,
        done: @escaping @LoopActor @Sendable (JournalProblem?) -> Void
    ) {
        runExclusively { files throws(JournalProblem) in
            try files.limitAcknowledged(only: position)
        } done: { result in
            if case .failure(let problem) = result { done(problem) } else { done(nil) }
        }
    }

    package func markAcknowledgedUnknown(done: @escaping @LoopActor @Sendable (JournalProblem?) -> Void) {
        runExclusively { files throws(JournalProblem) in
            try files.markAcknowledgedUnknown()
        } done: { result in
            if case .failure(let problem) = result { done(problem) } else { done(nil) }
        }
    }

    /// Runs `body` on the journal's queue and `done` on the loop.
    private func runOnJournalQueue<Value: Sendable>(
        _ body: @escaping @Sendable (JournalFiles) -> Value,
        done: @escaping @LoopActor @Sendable (Value) -> Void
    ) {
        let files = files
        queuedJobCount += 1
        loop.run(on: Self.queue) {
            body(files)
        } done: { [self] value in
            queuedJobCount -= 1
            done(value)
        }
    }

    private func writeFinished(_ written: WriteResult) {
        isWriting = false
        // A sync that failed in the meantime may have reset `pendingBytes` to 0 already.
        pendingBytes = max(0, pendingBytes - written.bytes)
        if let took = written.syncNs {
            syncLatency.recordSync(in: took)
            onSynced?(took)
        }
        updateState(written.problem, written.state)
        scheduleSync()
        writeNext()
        onCapacityFreed?()
    }

    private func updateState(_ problem: JournalProblem?, _ new: JournalState) {
        let old = state
        state = new
        if new.acknowledgedLimit != old.acknowledgedLimit { scheduleAckMarkSync() }
        if new.durablePosition != old.durablePosition { onBecameDurable?() }
        if new.index != old.index { onGrew?() }
        guard let problem else { return }
        failureCount += 1
        // The pending commands depend on the lost data.
        pendingCommands = []
        pendingBytes = 0
        onWriteFailed?(problem)
    }

    private func scheduleSync() {
        guard !isSyncScheduled, durablePosition < writtenPosition else { return }
        isSyncScheduled = true
        loop.after(milliseconds: max(0, lastSyncMs + Self.asyncSyncIntervalMs - EventLoop.nowMs())) { [self] in
            lastSyncMs = EventLoop.nowMs()
            runOnJournalQueue({
                (
                    beganNs: EventLoop.nowNanoseconds(), problem: $0.makeDurable(), state: $0.state,
                    endedNs: EventLoop.nowNanoseconds()
                )
            }) { [self] in
                onSynced?($0.endedNs - $0.beganNs)
                isSyncScheduled = false
                updateState($0.problem, $0.state)
                scheduleSync()
            }
        }
    }

    private func scheduleAckMarkSync() {
        guard !isMarkSyncScheduled else { return }
        isMarkSyncScheduled = true
        loop.after(milliseconds: Self.ackMarkSyncIntervalMs) { [self] in
            let files = files
            // Clear the flag before syncing, so that a later acknowledgement schedules another sync.
            isMarkSyncScheduled = false
            Self.ackMarkQueue.async {
                do throws(JournalProblem) { try files.syncAckMark() } catch {
                    LoopActor.post { self.onWriteFailed?(error) }
                }
            }
        }
    }

    /// Removes the files that hold nothing past `position`.
    package func purge(upTo position: Position) {
        guard index.canPurge(upTo: position) else { return }
        runOnJournalQueue { files in
            files.purge(upTo: position)
            return files.state
        } done: { [self] in
            state = $0
            onCapacityFreed?()
        }
    }

    /// Discards the journal and restarts it after `position`. `history` describes the preceding log. Without it only
    /// `position` is known.
    package func startOver(
        after position: Position,
        history: LogHistory? = nil,
        done: @escaping @LoopActor @Sendable (JournalProblem?) -> Void
    ) {
        runExclusively { files throws(JournalProblem) in
            try files.startOver(after: position, history: history)
        } done: { result in
            switch result {
            case .success: done(nil)
            case .failure(let problem): done(problem)
            }
        }
    }

    /// Durably truncates the journal after `position`, which must be one of its transactions or its start. The removed
    /// part is first saved as a binlog file at `path`, or under a similar name if that exists. The newest ten `.binlog`
    /// files in that directory are kept.
    ///
    /// An incomplete transaction is dropped, so no replication link may write until this completes, or continue its
    /// earlier stream afterwards.
    package func truncate(
        to position: Position,
        savingTo path: String?,
        done: @escaping @LoopActor @Sendable (Result<JournalCut, JournalProblem>) -> Void
    ) {
        runExclusively({ files throws(JournalProblem) in try files.truncate(to: position, savingTo: path) }, done: done)
    }

    /// Replaces the journal with a former master's binlog from its recovery checkpoint on. Repeat the import after an
    /// error or a crash.
    package func importBinlog(
        from databaseDirectory: String,
        mayHaveHoles: Bool = false,
        done: @escaping @LoopActor @Sendable (Result<BinlogImport.Outcome, JournalProblem>) -> Void
    ) {
        runExclusively(
            { files throws(JournalProblem) in
                try BinlogImport.run(from: databaseDirectory, into: files, mayHaveHoles: mayHaveHoles)
            },
            done: done
        )
    }

    /// Rescans and repairs all files as `open` does, and updates `findings`. Replication must restart its stream
    /// afterwards.
    package func rescan(done: @escaping @LoopActor @Sendable (JournalProblem?) -> Void) {
        runExclusively { files throws(JournalProblem) in
            try files.rescan()
        } done: { result in
            if case .failure(let problem) = result { done(problem) } else { done(nil) }
        }
    }

    /// Runs `body` with exclusive access to the files, once no writes are pending.
    private func runExclusively<Value: Sendable>(
        _ body: @escaping @Sendable (JournalFiles) throws(JournalProblem) -> Value,
        done: @escaping @LoopActor @Sendable (Result<Value, JournalProblem>) -> Void
    ) {
        whenIdle { [self] in
            isWriting = true
            runOnJournalQueue { files in
                (Result { () throws(JournalProblem) in try body(files) }, files.state, files.failureCount)
            } done: { [self] result, state, failures in
                isWriting = false
                self.failureCount = failures
                self.state = state
                done(result)
                writeNext()
            }
        }
    }
}
