import BackupMachine
import BackupRepository
import BlockingClient
import ClusterModel
import Consensus
import DataDirectory
import Dispatch
import EventLoop
import LocalDatabase
import NodeCore
import NodeLogging
import ReplicationLog

/// Passes the master's committed transactions to an `ArchiveWriter`, until it is stopped or fails. A slow repository
/// only pauses its reading.
@LoopActor final class Archiver {
    /// No event follows `failed` or `gap`.
    enum Event {
        case advanced(ArchiveEnd)
        case failed(String)
        /// The node's log no longer reaches back to the archive's end.
        case gap
    }

    /// The master's condition at one instant.

    /// Only the archiver's queue uses the writer.
    private final class WriterBox: @unchecked Sendable { var writer: ArchiveWriter? }

    private static let flushIntervalMs: Int = 800
    private static let bufferBytesMax: Int = 4 << 20
    private static let readerID: UInt32 = 0xffff_fd00

    private let context: NodeContext
    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.archive")
    private let box: WriterBox = WriterBox()
    private let hasQuorum: @LoopActor () -> Bool
    private var report: (@LoopActor (Event) -> Void)?
    private var reader: CommittedLogReader?
    private var buffer: [UInt8] = []
    private var isWriting: Bool = false
    private var isFindingGoal: Bool = false
    /// The position up to which the binlog is being read. If it was the last committed one at a time, the archive will
    /// be complete up to then.
    private var goal: (position: Position, time: Moment?)?
    private(set) var history: History
    private var checkedAt: Moment
    /// A moment that somebody waits to be able to restore.
    var awaited: Moment?
    /// The environment of this master's server.
    var environment: ServerEnvironment
    /// The environment that the writer has been given.
    private var described: ServerEnvironment?

    init(
        _ context: NodeContext,
        _ access: BackupAccess,
        _ history: History,
        _ environment: ServerEnvironment,
        hasQuorum: @escaping @LoopActor () -> Bool,
        report: @escaping @LoopActor (Event) -> Void
    ) {
        self.context = context
        self.history = history
        checkedAt = history.endTime
        self.environment = environment
        self.hasQuorum = hasQuorum
        self.report = report
        let box = box
        queue.perform { () throws(OperationFailure) in
            box.writer = try ArchiveWriter(history, binlogStart: access.binlogStart())
        } done: { [self] result in
            if case .failure(let error) = result { end(.failed(error.description)) } else { readNextSource() }
        }
    }

    /// The current second can still get commits, and a master without a quorum may have a successor.
    var currentMoment: Moment? { hasQuorum() ? Moment(seconds: Moment.now.seconds - 1) : nil }
    var isIdle: Bool { !isWriting && goal == nil && !isFindingGoal }

    func covers(_ needed: ArchiveEnd) -> Bool { history.end >= needed.position && history.endTime >= needed.time }

    /// Archives what has been committed, without waiting for the interval.
    func flush(currentAt time: Moment?) {
        awaited = time
        setGoal(currentAt: time)
    }

    private func setGoal(currentAt time: Moment?) {
        isFindingGoal = true
        context.findLastCommit { [self] position in
            isFindingGoal = false
            goal = position.map { ($0, time) } ?? (context.appliedPosition.value, nil)
            advance()
        }
    }

    func stop() {
        report = nil
        reader.take()?.close()
    }

    private func end(_ event: Event) {
        let last = report
        stop()
        last?(event)
    }

    /// Retained files have the transactions that this node received as a slave, and its binlog has the later ones.
    private func readNextSource() {
        guard report != nil else { return }
        guard let file = context.replicationLog.committedFile(after: history.end) else { return followBinlog() }
        let cursor = LogFileCursor(file, after: history.end)
        write(currentAt: nil, then: { [self] in readNextSource() }) { writer throws(OperationFailure) in
            while !cursor.isAtEnd {
                let events: [UInt8]
                do throws(JournalProblem) { events = try cursor.readEvents() } catch {
                    throw OperationFailure("\(error)")
                }
                try writer.append(events)
            }
        }
    }

    /// The reader pauses between intervals, because reading each transaction at its commit costs several wake-ups.
    private func followBinlog() {
        var started: CommittedLogReader?
        started = context.replicationLog.committedTransactions(after: history.end, readerID: Self.readerID) {
            [self] gtid, event, isLast in
            buffer += event
            let wanted: Position = goal?.position ?? .start
            let hasReachedGoal: Bool = isLast && Position(gtid) >= wanted
            guard buffer.count >= Self.bufferBytesMax || hasReachedGoal else { return true }
            flushIfDue()
            return false
        } failed: { [self] reason in
            end(started?.isPositionGone == true ? .gap : .failed(reason))
        }
        reader = started
        scheduleInterval()
    }

    private func scheduleInterval() {
        context.loop.after(milliseconds: Self.flushIntervalMs) { [self] in
            guard report != nil else { return }
            if goal == nil, !isFindingGoal { setGoal(currentAt: currentMoment) } else { advance() }
            scheduleInterval()
        }
    }

    private func advance() {
        flushIfDue()
        if buffer.count < Self.bufferBytesMax { reader?.resume() }
    }

    private func flushIfDue() {
        guard !isWriting, let reader else { return }
        let reached = goal.map { $0.position <= reader.position } == true ? goal.take() : nil
        guard reached != nil || buffer.count >= Self.bufferBytesMax else { return }
        let events = buffer
        buffer = []
        write(currentAt: reached?.time) { [self] in
            if goal != nil { advance() }
        } _: { writer throws(OperationFailure) in
            try writer.append(events)
        }
    }

    private func write(
        currentAt time: Moment?,
        then next: @escaping @LoopActor @Sendable () -> Void,
        _ work: @escaping @Sendable (ArchiveWriter) throws(OperationFailure) -> Void
    ) {
        isWriting = true
        let changed: ServerEnvironment? = environment == described ? nil : environment
        described = environment
        let epoch: Epoch = context.directory.state.hardState.epoch
        queue.perform { [box, awaited] () throws(OperationFailure) -> History in
            guard let writer = box.writer else { throw OperationFailure("the archive is not open") }
            try writer.upgrade()
            if let changed { try writer.describe(changed, from: epoch) }
            try work(writer)
            try writer.flush(currentAt: time, awaited: awaited)
            return writer.history
        } done: { [self] result in
            isWriting = false
            switch result {
            case .failure(let error): end(.failed(error.description))
            case .success(let written):
                history = written
                checkedAt = time ?? checkedAt
                report?(.advanced(ArchiveEnd(position: written.end, time: written.endTime, checkedAt: checkedAt)))
                if report != nil { next() }
            }
        }
    }
}
