import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import SchemaCatalog

/// On a master, replicates the mark of a sequence before a client learns a value below it.
///
/// MariaDB logs the refill of a sequence's cache only when the refilling statement ends, while other statements draw
/// from the cache at once. It may also log two refills in the wrong order. The log alone therefore does not show which
/// values have been given out.
///
/// One round reads the sequences of all statements that wait, and stores the marks that have changed. Its writes wait
/// for a quorum.
@LoopActor final class SequenceKeeper {
    private typealias Completion = @LoopActor (SequenceWatch.Outcome) -> Void

    @LoopActor private final class Waiter {
        let use: SequenceUse
        var done: Completion?
        var timer: TimerID?

        init(_ use: SequenceUse, _ done: @escaping Completion) {
            self.use = use
            self.done = done
        }
    }

    /// ER_LOCK_WAIT_TIMEOUT
    private static let lockedErrorNumber: UInt32 = 1205
    private static let retryMs: Int = 20

    private let context: NodeContext
    private let connection: ControlConnection
    /// The rows of the table. Nil until they are read, and after a write whose outcome is unknown.
    private var marks: [ObjectName: SequenceMark]?
    private var hasTable: Bool = false
    private var waiters: [Waiter] = []
    private var isInRound: Bool = false, isStoring: Bool = false, isStopped: Bool = false

    /// The keeper serves one run of the database.
    init(_ context: NodeContext, _ shared: SharedClientState, _ target: DatabaseTarget) {
        self.context = context
        connection = ControlConnection(context.loop)
        connection.setTarget(target)
        shared.sequences.publish { [self] in replicateMarks(for: $0, done: $1) }
    }

    private var schema: SharedSchema { context.database.schema.shared }

    /// The keeper stays published, and fails the statements that still need a mark.
    func stop() {
        isStopped = true
        connection.setTarget(nil)
    }

    private func replicateMarks(for use: SequenceUse, done: @escaping Completion) {
        let waiter: Waiter = Waiter(use, done)
        startTimer(of: waiter)
        enqueue(waiter)
    }

    private func startTimer(of waiter: Waiter) {
        let progress: Int = context.appliedPosition.quorumProgress
        waiter.timer = context.loop.after(milliseconds: context.settings.replication.ackTimeoutMs) { [self] in
            if isStoring, progress != context.appliedPosition.quorumProgress { return startTimer(of: waiter) }
            waiters.removeAll { $0 === waiter }
            finish(waiter, .failed(reason: "the sequence is locked, or too few nodes have answered"))
        }
    }

    private func enqueue(_ waiter: Waiter) {
        if waiter.done != nil { waiters.append(waiter) }
        beginRound()
    }

    private func finish(_ waiter: Waiter, _ outcome: SequenceWatch.Outcome) {
        context.loop.cancel(waiter.timer.take())
        waiter.done.take()?(outcome)
    }

    // MARK: A round

    private func beginRound() {
        guard !isInRound, !waiters.isEmpty else { return }
        isInRound = true
        let round: [Waiter] = waiters
        waiters = []
        guard !isStopped,
            round.contains(where: { !schema.sequences(reachedBy: $0.use.mentions).isComplete || $0.use.isDDL })
        else {
            return prepare(round)
        }
        context.database.schema.afterReading { [self] in prepare(round) }
    }

    private func prepare(_ round: [Waiter]) {
        guard let marks else {
            return query(SequenceMarks.selectSQL, round) { [self] rows in
                self.marks = SequenceMarks.marks(rows ?? [])
                hasTable = rows != nil
                prepare(round)
            }
        }
        let reached: [(names: Set<ObjectName>, isComplete: Bool)] = round.map {
            schema.sequences(reachedBy: $0.use.mentions)
        }
        if isStopped, reached.contains(where: { !$0.isComplete }) { return fail(round, .closed) }
        let used: [Set<ObjectName>] = reached.map(\.names)
        var wanted: Set<ObjectName> = Set(used.joined())
        // The mark of a dropped sequence would advance a later one of that name.
        if round.contains(where: \.use.isDDL) {
            wanted.formUnion(Set(marks.keys).subtracting(schema.objects(with: .sequence).map(\.name)))
        }
        readStates(Array(wanted)[...], into: marks, locked: [], round) { [self] found, locked in
            // Sessions report their states in any order.
            let new: [ObjectName: SequenceMark] = round.flatMap(\.use.lockedStates).reduce(into: found) {
                marks,
                state in
                if locked.contains(state.key) { marks[state.key] = state.value.mark(notBefore: marks[state.key]) }
            }
            let writes: [String] = SequenceMarks.storeSQL(new, over: marks)
            isStoring = true
            connection.runInOrder((hasTable || writes.isEmpty ? [] : [SequenceMarks.createSQL]) + writes) {
                [self] result in
                isStoring = false
                if case .failure(let error) = result { return fail(round, error) }
                self.marks = new
                hasTable = hasTable || !writes.isEmpty
                for (waiter, sequences) in zip(round, used) {
                    let unread: [ObjectName] = sequences.filter {
                        locked.contains($0) && waiter.use.lockedStates[$0] == nil
                    }
                    if unread.isEmpty || waiter.use.mayHoldLocks {
                        finish(waiter, .replicated)
                    } else if waiter.use.canReadLocked, !waiter.use.requested.isSuperset(of: unread) {
                        finish(waiter, .locked(unread))
                    } else {
                        context.loop.after(milliseconds: Self.retryMs) { [self] in enqueue(waiter) }
                    }
                }
                endRound()
            }
        }
    }

    /// Calls `done` with the updated marks, and with the sequences that could not be read because they are locked.
    private func readStates(
        _ sequences: ArraySlice<ObjectName>,
        into marks: [ObjectName: SequenceMark],
        locked: Set<ObjectName>,
        _ round: [Waiter],
        done: @escaping @LoopActor ([ObjectName: SequenceMark], Set<ObjectName>) -> Void
    ) {
        guard let sequence = sequences.first else { return done(marks, locked) }
        connection.query(SequenceMarks.stateSQL(sequence)) { [self] result in
            var marks: [ObjectName: SequenceMark] = marks
            var locked: Set<ObjectName> = locked
            switch result {
            case .success(let found): marks[sequence] = found.rows.first.flatMap(SequenceState.init)?.mark
            case .failure(let error) where error.isMissingSequence: marks[sequence] = nil
            case .failure(let error) where error.number == Self.lockedErrorNumber: locked.insert(sequence)
            case .failure(let error): return fail(round, error)
            }
            readStates(sequences.dropFirst(), into: marks, locked: locked, round, done: done)
        }
    }

    /// Calls `done` with nil if the table does not exist. Any other error ends the round.
    private func query(_ sql: String, _ round: [Waiter], done: @escaping @LoopActor ([[String?]]?) -> Void) {
        connection.query(sql) { [self] result in
            if case .failure(let error) = result, !error.isMissingTable {
                fail(round, error)
            } else {
                done((try? result.get())?.rows)
            }
        }
    }

    private func fail(_ round: [Waiter], _ error: DatabaseError) {
        if !error.lostConnection {
            context.log.error("the mark of a sequence could not be stored", ["error": "\(error)"])
        }
        marks = nil
        for waiter in round { finish(waiter, .failed(reason: error.messageText)) }
        endRound()
    }

    private func endRound() {
        isInRound = false
        beginRound()
    }
}
