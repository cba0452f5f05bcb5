import Dispatch
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging

/// On a master, replicates the mark of a sequence before a client learns a value below it.
///
/// MariaDB logs the refill of a sequence's cache only when the refilling statement ends, while other statements draw from the cache at once.
/// It may also log two refills in the wrong order. The log alone therefore does not show which values have been given out.
///
/// One round reads the sequences of all statements that wait, and stores the marks that have changed. Its writes wait for a quorum.
@LoopActor package final class SequenceKeeper {
    private typealias Completion = @LoopActor (SequenceWatch.Outcome) -> Void

    @LoopActor private final class Waiter {
        let use: SequenceUse
        var done: Completion?
        var timer: TimerID?

        init(_ use: SequenceUse, _ done: @escaping Completion) { (self.use, self.done) = (use, done) }
    }

    /// ER_LOCK_WAIT_TIMEOUT
    private static let lockedErrorNumber: UInt32 = 1205
    private static let retryMs: Int = 20
    /// The definitions are read again no sooner than this after DDL, and for at most a tenth of the time.
    private static let reloadDelayMsMin: Int = 100
    private static let reachQueue: DispatchQueue = DispatchQueue(label: "ddbnode.sequences")
    private static let definitionsSQL: String = [
        ("db", "name", "body_utf8", 0, "mysql.proc WHERE db"),
        ("EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE", "ACTION_STATEMENT", 0, "information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA"),
        ("TABLE_SCHEMA", "TABLE_NAME", "VIEW_DEFINITION", 1, "information_schema.VIEWS WHERE TABLE_SCHEMA"),
        ("TABLE_SCHEMA", "TABLE_NAME", "COLUMN_DEFAULT", 0, "information_schema.COLUMNS WHERE COLUMN_DEFAULT LIKE '%val(%' AND TABLE_SCHEMA"),
    ].map { database, name, body, isView, source in
        let texts: [String] = [database, name, body].map { "CONVERT(\($0) USING utf8mb4) COLLATE utf8mb4_bin" }
        return "SELECT \(texts.joined(separator: ", ")), \(isView) FROM \(source) NOT IN ('information_schema', 'performance_schema', 'sys')"
    }.joined(separator: " UNION ALL ")

    private let context: NodeContext
    private let shared: SharedClientState
    /// The definitions have a connection of their own, because no statement waits for them.
    private let connection: ControlConnection, definitionsConnection: ControlConnection
    /// Nil until the sequences are listed.
    private var reach: SequenceReach? { didSet { publish() } }
    /// The rows of the table. Nil until they are read, and after a write whose outcome is unknown.
    private var marks: [SequenceName: SequenceMark]?
    private var hasTable: Bool = false
    private var waiters: [Waiter] = []
    private var isInRound: Bool = false, isReloading: Bool = false, isStopped: Bool = false
    private var reloadDelayMs: Int = SequenceKeeper.reloadDelayMsMin

    /// The keeper serves one run of the database.
    init(_ context: NodeContext, _ shared: SharedClientState, _ target: DatabaseTarget) {
        self.context = context
        self.shared = shared
        connection = ControlConnection(context.loop)
        definitionsConnection = ControlConnection(context.loop)
        connection.linkedConnections = [definitionsConnection]
        connection.setTarget(target)
        reach = context.database.sequences.map { SequenceReach($0) }
        publish()
    }

    private func publish() { if !isStopped { shared.sequences.publish(reach) { [self] in replicateMarks(for: $0, done: $1) } } }

    /// The keeper stays published, and fails the statements that still need a mark.
    func stop() {
        isStopped = true
        connection.setTarget(nil)
    }

    /// Call this after the node itself may have created sequences.
    package func forgetList() { if !isInRound { reach = nil } else { context.loop.after(milliseconds: Self.retryMs) { [self] in forgetList() } } }

    private func replicateMarks(for use: SequenceUse, done: @escaping Completion) {
        let waiter: Waiter = Waiter(use, done)
        waiter.timer = context.loop.after(milliseconds: context.settings.replication.ackTimeoutMs) { [self] in
            waiters.removeAll { $0 === waiter }
            finish(waiter, .failed(reason: "the sequence is locked, or too few nodes have answered"))
        }
        enqueue(waiter)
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
        if round.contains(where: \.use.changesList) { reach = nil }
        prepare(round)
    }

    private func prepare(_ round: [Waiter]) {
        guard let reach else {
            return query(SequenceMarks.listSQL, round) { [self] rows in
                self.reach = SequenceReach((rows ?? []).map(SequenceName.init))
                prepare(round)
            }
        }
        guard let marks else {
            return query(SequenceMarks.selectSQL, round) { [self] rows in
                (self.marks, hasTable) = (SequenceMarks.marks(rows ?? []), rows != nil)
                prepare(round)
            }
        }
        let isCurrent: Bool = reach.generation == shared.routineGeneration
        if !isCurrent, !reach.sequences.isEmpty { scheduleReload() }
        let used: [[SequenceName]] = round.map { isCurrent ? $0.use.words.map(reach.sequences) ?? reach.sequences : reach.sequences }
        // The mark of a dropped sequence would advance a later one of that name.
        let wanted: Set<SequenceName> = Set(used.joined()).union(isCurrent ? [] : Array(marks.keys))
        readStates(Array(wanted)[...], into: marks, locked: [], round) { [self] found, locked in
            // Sessions report their states in any order.
            let new: [SequenceName: SequenceMark] = round.flatMap(\.use.lockedStates).reduce(into: found) { marks, state in
                if locked.contains(state.key) { marks[state.key] = state.value.mark(notBefore: marks[state.key]) }
            }
            let writes: [String] = SequenceMarks.storeSQL(new, over: marks)
            connection.runInOrder((hasTable || writes.isEmpty ? [] : [SequenceMarks.createSQL]) + writes) { [self] result in
                if case .failure(let error) = result { return fail(round, error) }
                (self.marks, hasTable) = (new, hasTable || !writes.isEmpty)
                for (waiter, sequences) in zip(round, used) {
                    let unread: [SequenceName] = sequences.filter { locked.contains($0) && waiter.use.lockedStates[$0] == nil }
                    if unread.isEmpty || waiter.use.drawsOnlyUnderLocks {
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
        _ sequences: ArraySlice<SequenceName>, into marks: [SequenceName: SequenceMark], locked: Set<SequenceName>, _ round: [Waiter],
        done: @escaping @LoopActor ([SequenceName: SequenceMark], Set<SequenceName>) -> Void
    ) {
        guard let sequence = sequences.first else { return done(marks, locked) }
        connection.query(SequenceMarks.stateSQL(sequence)) { [self] result in
            var (marks, locked): ([SequenceName: SequenceMark], Set<SequenceName>) = (marks, locked)
            switch result {
            case .success(let found): marks[sequence] = found.rows.first.flatMap(SequenceMark.init)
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
            if case .failure(let error) = result, !error.isMissingTable { fail(round, error) } else { done((try? result.get())?.rows) }
        }
    }

    private func fail(_ round: [Waiter], _ error: DatabaseError) {
        if !error.lostConnection { context.log.error("the mark of a sequence could not be stored", ["error": "\(error)"]) }
        marks = nil
        for waiter in round { finish(waiter, .failed(reason: error.messageText)) }
        endRound()
    }

    private func endRound() {
        isInRound = false
        beginRound()
    }

    // MARK: Definitions

    /// Until the definitions are read, every statement that may draw a value waits for the marks of all sequences.
    private func scheduleReload() {
        guard !isReloading else { return }
        isReloading = true
        context.loop.after(milliseconds: reloadDelayMs) { [self] in
            let (beganMs, generation): (Int, Int) = (EventLoop.nowMs(), shared.routineGeneration)
            definitionsConnection.query(Self.definitionsSQL) { [self] result in
                reloadDelayMs = max(Self.reloadDelayMsMin, 10 * (EventLoop.nowMs() - beganMs))
                guard case .success(let found) = result, let sequences = reach?.sequences else { return isReloading = false }
                context.loop.run(on: Self.reachQueue) {
                    let definitions: [SequenceReach.Definition] = found.rows.map {
                        SequenceReach.Definition(database: $0[0] ?? "", name: $0[1] ?? "", body: $0[2] ?? "execute", isView: $0[3] == "1")
                    }
                    return SequenceReach(sequences, definitions: definitions, generation: generation)
                } done: { [self] loaded in
                    isReloading = false
                    if reach?.sequences == loaded.sequences { reach = loaded }
                }
            }
        }
    }
}
