package import BinlogFormat
import CSystem
package import ClusterModel
package import Consensus
import Digests
import Glibc
package import Replication
import SystemIO

/// A write operation on the journal. Commands run in order.
package enum JournalCommand: Sendable {
    case format(FormatDescription)
    /// All transactions that these bytes complete have the same writer. `through` is the last of them.
    case append([UInt8], through: GTID?, wholeBytes: Int)
    case dropOpenGroup

    package var estimatedBytes: Int { if case .append(let bytes, _, _) = self { bytes.count } else { 64 } }
}

/// The event loop's view of the journal's files.
package struct JournalState: Equatable, Sendable {
    /// The files as a reader sees them: the complete transactions written so far.
    package var index: JournalIndex
    package var writtenPosition: Position
    package var durablePosition: Position
    /// The writers of the journal and of the log that precedes it.
    package var history: LogHistory
    /// Whether the journal has never held data or been given a start position.
    package var isNew: Bool
    /// The highest position that the node has acknowledged.
    package var acknowledgedLimit: JournalMark.AcknowledgedLimit
    /// The problems found by the last scan of the files.
    package var findings: [JournalFinding]
    /// The series of the last master whose log the journal has received.
    package var writerSeries: ServerSeries?
}

/// The journal's files: an append-only copy of the master's events in MariaDB's binlog file format.
///
/// Not thread-safe: one serial queue owns it.
package final class JournalFiles: @unchecked Sendable {
    /// The number of most recent writers listed in a file header. The scanner cannot hold a larger header.
    static let headerWritersMax = 2000
    private static let preallocationBytes = 1 << 20
    /// The most bytes that a sync may write and still run on the event loop.
    private static let shortSyncBytesMax = 256 << 10
    /// Writeback starts after this many bytes of a large transaction, so that the final sync is shorter.
    private static let earlyWritebackBytes = 8 << 20

    package let directory: String
    package private(set) var findings: [JournalFinding]
    private let ackMark: JournalMark
    private let segmentBytes: Int
    /// The index of the durable data.
    package private(set) var index: JournalIndex
    private var descriptor: Int32 = -1
    private var format: FormatDescription? {
        didSet { if let format { writerSeries = ServerSeries(version: format.serverVersion) } }
    }
    private var writerSeries: ServerSeries?
    /// The size of the data in the newest file, and the offset at which its last complete transaction ends.
    private var writeOffset = 0
    private var lastTransactionEnd = 0
    /// The newest file is zero-filled from `writeOffset` to this size. A sync that does not extend the file takes about
    /// half the time.
    private var preallocatedSize = 0
    private var lastTransaction: Position
    private var durableSize = 0
    /// The offset up to which early writeback of an incomplete transaction was started.
    private var earlyWritebackOffset = 0
    private var lastDurableTransaction: Position
    /// The writer history, which ends at `lastTransaction`.
    package private(set) var history: LogHistory
    private var isNew: Bool
    package private(set) var failureCount = 0

    private init(_ opening: JournalRecovery, segmentBytes: Int, start: LogHistory?) throws(JournalProblem) {
        directory = opening.directory
        ackMark = opening.ackMark
        findings = opening.findings
        self.segmentBytes = segmentBytes
        guard let index = JournalIndex(opening.segments) else { throw .notContiguous }
        self.index = index
        isNew = index.lastPosition == nil && start == nil
        history = start ?? opening.history
        if let last = index.lastPosition, history.end != last {
            history = LogHistory(state: last.gtid.map { [$0] } ?? [])
        }
        lastTransaction = index.lastPosition ?? history.end
        lastDurableTransaction = lastTransaction
    }

    deinit {
        if descriptor >= 0 { close(descriptor) }
    }

    // MARK: Opening

    /// Opens and repairs the journal. `findings` lists the problems found. `isMarked` is true if a mark file must
    /// already exist.
    package static func open(directory: String, segmentBytes: Int, isMarked: Bool = false) throws(JournalProblem) -> (
        JournalFiles, JournalIndex
    ) {
        guard mkdir(directory, 0o700) == 0 || errno == EEXIST else { throw .system(directory, SystemError("mkdir")) }
        var opening = JournalRecovery(directory, try JournalMark(directory + ".mark", isExpected: isMarked))
        try opening.scanAndRepair()
        let start = opening.segments.isEmpty ? try opening.readStartHistory() : nil
        let files = try JournalFiles(opening, segmentBytes: segmentBytes, start: start)
        if let newest = opening.segments.last {
            try files.reopen(newest, opening.format)
            try files.syncNewest()
            JournalStart.removeFile(directory)
        }
        try files.initializeAckMark(opening)
        return (files, files.index)
    }

    /// Rescans and repairs the files as `open` does, keeping the same `JournalMark`.
    package func rescan() throws(JournalProblem) {
        try finishWriting()
        var opening = JournalRecovery(directory, ackMark)
        try opening.scanAndRepair()
        guard let index = JournalIndex(opening.segments) else { throw .notContiguous }
        if descriptor >= 0 { close(descriptor) }
        descriptor = -1
        self.index = index
        findings = opening.findings
        if let newest = opening.segments.last {
            try reopen(newest, opening.format)
            try syncNewest()
        } else {
            // The database's position determines where the journal restarts.
            format = nil
            writerSeries = nil
            isNew = true
            writeOffset = 0
            lastTransactionEnd = 0
            durableSize = 0
        }
        history = opening.history
        lastTransaction = index.lastPosition ?? .start
        lastDurableTransaction = lastTransaction
    }

    private func initializeAckMark(_ opening: JournalRecovery) throws(JournalProblem) {
        switch ackMark.stateAtOpen {
        case .valid: try ackMark.raise(lastTransaction)
        // Earlier releases wrote no mark file. They acknowledged exactly what is in the journal, unless damage has
        // removed some of it.
        case .none: try ackMark.writeFirstRecord(opening.hasDamage ? .unknown : .upTo(lastTransaction))
        case .missing, .damaged: try ackMark.writeFirstRecord(.unknown)
        }
    }

    package static func path(_ directory: String, _ segment: JournalSegment) -> String {
        directory + "/" + segment.fileName
    }

    /// Opens the newest file for appending and truncates anything past the segment's end.
    private func reopen(_ segment: JournalSegment, _ format: FormatDescription?) throws(JournalProblem) {
        if descriptor >= 0 { close(descriptor) }
        let path = Self.path(directory, segment)
        descriptor = Glibc.open(path, O_RDWR | O_CLOEXEC)
        guard descriptor >= 0 else { throw .system(path, SystemError("open")) }
        self.format = format
        writeOffset = segment.sizeBytes
        lastTransactionEnd = segment.sizeBytes
        durableSize = segment.sizeBytes
        try truncateNewestFile(to: segment.sizeBytes, path)
    }

    private func truncateNewestFile(to bytes: Int, _ path: String) throws(JournalProblem) {
        guard ftruncate(descriptor, bytes) == 0 else { throw .system(path, SystemError("ftruncate")) }
        preallocatedSize = bytes
    }

    /// Preallocates zeros ahead of the write position. A failure is ignored, because the real write reports a full
    /// disk.
    private func preallocate(for bytes: Int) {
        guard bytes <= Self.preallocationBytes / 4, writeOffset + bytes > preallocatedSize else { return }
        let start = max(writeOffset, preallocatedSize)
        let zeros = [UInt8](repeating: 0, count: Self.preallocationBytes)
        do throws(JournalProblem) {
            try DiskFile.write(zeros, to: descriptor, at: start, currentPath)
            preallocatedSize = start + zeros.count
        } catch {
            _ = ftruncate(descriptor, writeOffset)
            preallocatedSize = writeOffset
        }
    }

    private func syncNewest() throws(JournalProblem) {
        guard fsync(descriptor) == 0 else { throw .system(currentPath, SystemError("fsync")) }
    }

    // MARK: Writing

    /// Runs the commands. After an error the journal is rolled back to its durable end. `failures` is the last
    /// `failureCount` that the caller saw. If it is out of date, the commands depend on rolled-back data and are
    /// skipped.
    ///
    /// `isAwaited` is true if each write will be synced immediately.
    package func write(_ commands: [JournalCommand], failures known: Int = 0, isAwaited: Bool = false)
        -> JournalProblem?
    {
        guard known == failureCount else { return nil }
        return withRollbackOnError { () throws(JournalProblem) in
            for command in commands { try perform(command, isAwaited: isAwaited) }
        }
    }

    var hasUnsyncedTransactions: Bool { descriptor >= 0 && durableSize < lastTransactionEnd }

    /// Whether these commands fit in the newest file and leave little for the following sync to write.
    package func needsOnlyShortSync(_ commands: [JournalCommand]) -> Bool {
        let isSameFormat = commands.allSatisfy {
            if case .format(let new) = $0 { new.bytesForNewReplica == format?.bytesForNewReplica } else { true }
        }
        let end = commands.reduce(writeOffset) { $0 + $1.estimatedBytes }
        return descriptor >= 0 && isSameFormat && end < segmentBytes && end - durableSize <= Self.shortSyncBytesMax
    }

    /// Makes the complete transactions durable. After an error the journal is rolled back to its durable end.
    func makeDurable() -> JournalProblem? {
        withRollbackOnError { () throws(JournalProblem) in try sync() }
    }

    private func withRollbackOnError(_ body: () throws(JournalProblem) -> Void) -> JournalProblem? {
        do throws(JournalProblem) {
            try body()
            return nil
        } catch {
            failureCount += 1
            rollBack()
            return error
        }
    }

    private func perform(_ command: JournalCommand, isAwaited: Bool = false) throws(JournalProblem) {
        switch command {
        case .format(let new):
            if descriptor >= 0, format?.bytesForNewReplica == new.bytesForNewReplica { return }
            try beginSegment(new)
        case .append(let bytes, let through, let wholeBytes):
            if writeOffset == lastTransactionEnd, writeOffset >= segmentBytes, let format { try beginSegment(format) }
            // Do not preallocate for the pieces of a large transaction, which is synced only when it is complete.
            if isAwaited, through != nil { preallocate(for: bytes.count) }
            try DiskFile.write(bytes, to: descriptor, at: writeOffset, currentPath)
            writeOffset += bytes.count
            preallocatedSize = max(preallocatedSize, writeOffset)
            if writeOffset - max(earlyWritebackOffset, durableSize) >= Self.earlyWritebackBytes {
                _ = ddb_begin_sync(descriptor)
                earlyWritebackOffset = writeOffset
            }
            if let through {
                lastTransactionEnd = writeOffset - bytes.count + wholeBytes
                lastTransaction = Position(through)
                history.append(through)
            }
        case .dropOpenGroup:
            guard descriptor >= 0, writeOffset > lastTransactionEnd else { return }
            // Truncate, so that leftover bytes are never read after a shorter transaction overwrites their start.
            try truncateNewestFile(to: lastTransactionEnd, currentPath)
            writeOffset = lastTransactionEnd
        }
    }

    private var currentPath: String { index.segments.last.map { Self.path(directory, $0) } ?? directory }

    /// Starts a new file. Its header is durable before the index refers to it.
    private func beginSegment(_ format: FormatDescription) throws(JournalProblem) {
        try sync()
        if descriptor >= 0, preallocatedSize > lastTransactionEnd {
            try truncateNewestFile(to: lastTransactionEnd, currentPath)
            try syncNewest()
        }
        let segment = JournalSegment(
            number: (index.segments.last?.number ?? 0) + 1,
            after: lastTransaction,
            last: lastTransaction,
            bytes: 0
        )
        let path = Self.path(directory, segment)
        let opened = Glibc.open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard opened >= 0 else { throw .system(path, SystemError("open")) }
        var head: [UInt8] = [0xfe, 0x62, 0x69, 0x6e]
        head += format.bytesForNewReplica
        head += ArtificialEvent.gtidList(
            Array(history.gtidState.suffix(Self.headerWritersMax)),
            serverID: lastTransaction.gtid?.serverID ?? 1,
            checksum: Digests.crc32
        )
        do throws(JournalProblem) {
            try DiskFile.write(head, to: opened, at: 0, path)
            guard fsync(opened) == 0 else { throw .system(path, SystemError("fsync")) }
            try DiskFile.syncDirectory(directory)
        } catch {
            close(opened)
            unlink(path)
            throw error
        }
        if descriptor >= 0 { close(descriptor) }
        descriptor = opened
        self.format = format
        writeOffset = head.count
        lastTransactionEnd = head.count
        durableSize = head.count
        earlyWritebackOffset = 0
        preallocatedSize = writeOffset
        index.appendSegment(segment)
        index.updateNewestSegment(to: lastTransaction, bytes: writeOffset)
        isNew = false
        if index.segments.count == 1 { JournalStart.removeFile(directory) }
    }

    private func sync() throws(JournalProblem) {
        guard hasUnsyncedTransactions else { return }
        guard fdatasync(descriptor) == 0 else { throw .system(currentPath, SystemError("fdatasync")) }
        try ackMark.raise(lastTransaction)
        durableSize = lastTransactionEnd
        lastDurableTransaction = lastTransaction
        index.updateNewestSegment(to: lastTransaction, bytes: lastTransactionEnd)
    }

    private func rollBack() {
        guard descriptor >= 0 else { return }
        if ftruncate(descriptor, durableSize) != 0 {
            // The leftover bytes could later be mistaken for transactions, so write nothing more to this file until it
            // has been rescanned.
            close(descriptor)
            descriptor = -1
        }
        preallocatedSize = durableSize
        writeOffset = durableSize
        lastTransactionEnd = durableSize
        lastTransaction = index.lastPosition ?? lastDurableTransaction
        history.truncate(to: lastTransaction)
    }

    package var state: JournalState {
        var written = index
        if hasUnsyncedTransactions { written.updateNewestSegment(to: lastTransaction, bytes: lastTransactionEnd) }
        return JournalState(
            index: written,
            writtenPosition: lastTransaction,
            durablePosition: index.lastPosition ?? lastDurableTransaction,
            history: history,
            isNew: isNew,
            acknowledgedLimit: ackMark.acknowledgedLimit,
            findings: findings,
            writerSeries: writerSeries
        )
    }

    // MARK: Purging

    /// Removes the files that hold nothing past `position`, oldest first. The newest file is always kept.
    package func purge(upTo position: Position) {
        for segment in index.purge(upTo: position) { unlink(Self.path(directory, segment)) }
    }

    /// Removes all files and restarts the journal after `position`. `history` describes the preceding log. If it does
    /// not end at `position`, it is ignored and nothing older than `position` is known.
    package func startOver(after position: Position, history before: LogHistory? = nil) throws(JournalProblem) {
        let known =
            before.flatMap { $0.end == position ? $0 : nil } ?? LogHistory(state: position.gtid.map { [$0] } ?? [])
        // Write the `JournalStart` file first: it is ignored while any segment exists, and required once none does.
        try JournalStart.write(directory, Array(known.gtidState.suffix(Self.headerWritersMax)))
        try withEndResetOnError { () throws(JournalProblem) in try removeFiles(keeping: 0) }
        index = .empty
        format = nil
        writerSeries = nil
        writeOffset = 0
        lastTransactionEnd = 0
        durableSize = 0
        lastTransaction = position
        lastDurableTransaction = position
        history = known
        isNew = false
        try ackMark.raise(position)
    }

    // MARK: Acknowledged position

    /// Durably retracts acknowledgements beyond `position`, because the cluster no longer has that data or no longer
    /// counts this copy.
    package func limitAcknowledged(only position: Position) throws(JournalProblem) {
        try ackMark.overwrite(.upTo(position))
    }

    /// The change is durable on return.
    package func markAcknowledgedUnknown() throws(JournalProblem) { try ackMark.overwrite(.unknown) }

    /// Raises the acknowledged position to the durable end again.
    func acknowledgeDurableEnd() throws(JournalProblem) { try ackMark.raise(state.durablePosition) }

    /// May be called from another thread.
    func syncAckMark() throws(JournalProblem) { try ackMark.sync() }

    // MARK: Truncating

    /// Makes the complete transactions durable and drops the rest.
    func finishWriting() throws(JournalProblem) {
        try sync()
        try perform(.dropOpenGroup)
    }

    /// Truncates the journal at `position`, which ends at offset `bytes` of file `number`. Call `finishWriting` first.
    func truncateFiles(_ number: UInt32, to position: Position, bytes: Int, _ format: FormatDescription?)
        throws(JournalProblem)
    {
        guard let at = index.segments.firstIndex(where: { $0.number == number }) else {
            preconditionFailure("a cut is in one of the files")
        }
        try withEndResetOnError { () throws(JournalProblem) in
            try removeFiles(keeping: at + 1)
            let held = index.segments[at]
            try reopen(JournalSegment(number: number, after: held.startsAfter, last: position, bytes: bytes), format)
            index.updateNewestSegment(to: position, bytes: bytes)
            try syncNewest()
        }
        resetEnd(at: position)
    }

    /// Removes files newest first, so that a crash in between leaves a contiguous journal.
    private func removeFiles(keeping count: Int) throws(JournalProblem) {
        if descriptor >= 0 { close(descriptor) }
        descriptor = -1
        while index.segments.count > count, let newest = index.segments.last {
            let path = Self.path(directory, newest)
            guard unlink(path) == 0 || errno == ENOENT else { throw .system(path, SystemError("unlink")) }
            index.removeNewest()
        }
        try DiskFile.syncDirectory(directory)
    }

    /// Runs `body`. After an error, resets the in-memory end of the journal to the end of the remaining files.
    private func withEndResetOnError(_ body: () throws(JournalProblem) -> Void) throws(JournalProblem) {
        do throws(JournalProblem) {
            try body()
        } catch {
            // Reopen without a format, so that the next write starts a new file.
            if let newest = index.segments.last { do throws(JournalProblem) { try reopen(newest, nil) } catch {} }
            resetEnd(at: index.lastPosition ?? lastTransaction)
            throw error
        }
    }

    private func resetEnd(at position: Position) {
        lastTransaction = position
        lastDurableTransaction = position
        history.truncate(to: position)
    }
}
