package import ClusterModel
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging

/// Maintains the outcomes table on the master: stores the GTIDs of committed transactions, and deletes the rows that
/// have expired or that their senders no longer need.
///
/// Its writes wait for a quorum like any others, so it has its own connection.
@LoopActor package final class OutcomeMaintenance: TransactionIDKeeper {
    private static let tickIntervalMs = 1000
    private static let storedRowsMax: Int = 500
    /// One commit must delete more rows than all clients together can add while it waits.
    private static let deletedRowsMax: Int = 4000
    /// Fewer confirmed IDs are not worth a commit.
    private static let confirmedRowsMin: Int = 1000
    private static let automaticExpiryIntervalMs: Int = 5000
    private static let expiryIntervalMs = 60_000
    private static let dayMs: UInt64 = 86_400_000
    /// These settings keep the maintenance from blocking clients' transactions for long.
    private static let connectionSetupSQL = [
        "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET SESSION innodb_lock_wait_timeout=1",
    ]

    private let context: NodeContext
    private let outcomes: OutcomeRegistry
    /// Whether a write would block now.
    private let writesWouldBlock: @LoopActor () -> Bool
    private let connection: ControlConnection
    private var timer: TimerID?
    /// Increases at each start and stop, so that the results of earlier queries are ignored.
    private var generation = 0
    private var isQueryRunning = false
    private var nextExpiryAtMs: Int = 0, nextAutomaticExpiryAtMs: Int = 0

    init(_ context: NodeContext, _ outcomes: OutcomeRegistry, writesWouldBlock: @escaping @LoopActor () -> Bool) {
        self.context = context
        self.outcomes = outcomes
        self.writesWouldBlock = writesWouldBlock
        connection = ControlConnection(context.loop)
    }

    /// Starts the `ClusterUptimeClock` from the latest time in the table.
    package func loadClusterUptime(_ done: @escaping @LoopActor (StepResult) -> Void) {
        context.database.control.query(OutcomeTable.latestTimeSQL) { [outcomes] result in
            switch result {
            case .success(let found):
                outcomes.uptimeClock = ClusterUptimeClock(
                    after: found["latest"].flatMap { UInt64($0) },
                    wallMs: WallClock.unixTimeMs(),
                    nowMs: EventLoop.nowMs()
                )
                done(.succeeded)
            // The account of an external database may lack the privileges to create the table. `health` reports that.
            case .failure(let error) where error.isMissingTable:
                outcomes.uptimeClock = ClusterUptimeClock(
                    after: nil,
                    wallMs: WallClock.unixTimeMs(),
                    nowMs: EventLoop.nowMs()
                )
                done(.succeeded)
            case .failure(let error): done(.failure("cannot read the latest time from ddbnode.outcomes: \(error)"))
            }
        }
    }

    /// Starts the periodic maintenance.
    package func startMaintenance() {
        stopMaintenance()
        guard var target = context.adminTarget else { return }
        target.setupStatements += Self.connectionSetupSQL
        connection.setTarget(target)
        scheduleTick()
    }

    package func stopMaintenance() {
        generation += 1
        isQueryRunning = false
        context.loop.cancel(timer)
        timer = nil
        connection.setTarget(nil)
    }

    /// Runs a statement. `done` is not called if the maintenance was stopped or restarted meanwhile.
    private func query(_ sql: String, done: @escaping @LoopActor (Result<SmallResult, DatabaseError>) -> Void) {
        let asked = generation
        connection.query(sql) { [weak self] in
            guard let self, self.generation == asked else { return }
            done($0)
        }
    }

    // MARK: Periodic work

    private func scheduleTick() {
        timer = context.loop.after(milliseconds: Self.tickIntervalMs) { [weak self] in
            guard let self else { return }
            self.tick()
            self.scheduleTick()
        }
    }

    private func tick() {
        forgetEndedThreads()
        if !isQueryRunning { runRound() }
    }

    /// It uses another connection, because this one's writes may wait for a quorum.
    private func forgetEndedThreads() {
        let lost: [UInt] = outcomes.allLostConnectionIDs()
        guard !lost.isEmpty else { return }
        context.database.control.query(OutcomeTable.existingThreadsSQL(lost)) { [outcomes] result in
            guard case .success(let found) = result else { return }
            let existing: [UInt] = found.rows.decode { $0.number() }
            outcomes.forgetLostConnections(Set(lost).subtracting(existing))
        }
    }

    /// Each task gets one statement, so that none starves another. The next round follows at once while any has more to
    /// do.
    private func runRound() {
        isQueryRunning = true
        storeGTIDs { [self] hasMoreGTIDs in
            deleteExpiredRows { [self] hasMoreExpired in
                deleteAutomaticRows { [self] hasMoreAutomatic in
                    deleteConfirmedRows { [self] hasMoreConfirmed in
                        isQueryRunning = false
                        if hasMoreGTIDs || hasMoreExpired || hasMoreAutomatic || hasMoreConfirmed { runRound() }
                    }
                }
            }
        }
    }

    private func storeGTIDs(_ done: @escaping @LoopActor (_ hasMore: Bool) -> Void) {
        let (entries, end) = outcomes.unstoredEntries(atMost: Self.storedRowsMax)
        if entries.isEmpty { outcomes.markStored(upTo: end) }
        guard !entries.isEmpty, !writesWouldBlock() else { return done(false) }
        query(OutcomeTable.updateGTIDsSQL(entries)) { [self] result in
            if case .failure(let error) = result {
                context.log.info("GTIDs of transactions with ids could not be stored yet", ["error": "\(error)"])
                return done(false)
            }
            outcomes.markStored(upTo: end)
            done(outcomes.unstoredEntries(atMost: Self.storedRowsMax).end - end == Self.storedRowsMax)
        }
    }

    private func deleteExpiredRows(_ done: @escaping @LoopActor (_ hasMore: Bool) -> Void) {
        guard let time = outcomes.uptimeClock, EventLoop.nowMs() >= nextExpiryAtMs, !writesWouldBlock() else {
            return done(false)
        }
        let keepMs = UInt64(context.settings.outcomes.retentionMs)
        let now = time.uptimeMs(nowMs: EventLoop.nowMs())
        let horizon = time.expiryCutoffMs(keepMs: keepMs, nowMs: EventLoop.nowMs())
        // A former master's last rows may be ahead of the clock by up to the retention time.
        query(
            OutcomeTable.deleteExpiredSQL(
                before: horizon,
                after: now &+ keepMs &+ Self.dayMs,
                nowMs: now,
                rowsMax: Self.deletedRowsMax
            )
        ) {
            [self] result in
            let isFull: Bool = (try? result.get())?.rows.count == Self.deletedRowsMax
            if !isFull { nextExpiryAtMs = EventLoop.nowMs() + min(Self.expiryIntervalMs, Int(keepMs) / 4) }
            done(isFull)
        }
    }

    /// If the statement fails, its rows stay until they expire.
    private func deleteConfirmedRows(_ done: @escaping @LoopActor (_ hasMore: Bool) -> Void) {
        guard !writesWouldBlock() else { return done(false) }
        let ids: [TransactionID] = outcomes.takeConfirmedIDs(Self.confirmedRowsMin...Self.deletedRowsMax)
        guard !ids.isEmpty else { return done(false) }
        query(OutcomeTable.deleteSQL(ids)) { done($0.failure == nil && ids.count == Self.deletedRowsMax) }
    }

    private func deleteAutomaticRows(_ done: @escaping @LoopActor (_ hasMore: Bool) -> Void) {
        let nowMs: Int = EventLoop.nowMs()
        guard let time = outcomes.uptimeClock, nowMs >= nextAutomaticExpiryAtMs,
            !writesWouldBlock()
        else {
            return done(false)
        }
        let sql: String = OutcomeTable.deleteAutomaticSQL(
            unixTimeMs: WallClock.unixTimeMs(),
            uptimeMs: time.uptimeMs(nowMs: nowMs),
            isFormerTermOver: nowMs - time.startMonotonicMs > TransactionID.automaticLifetimeMs,
            rowsMax: Self.deletedRowsMax
        )
        query(sql) { [self] result in
            let isFull: Bool = (try? result.get())?.rows.count == Self.deletedRowsMax
            if !isFull { nextAutomaticExpiryAtMs = EventLoop.nowMs() + Self.automaticExpiryIntervalMs }
            done(isFull)
        }
    }
}
