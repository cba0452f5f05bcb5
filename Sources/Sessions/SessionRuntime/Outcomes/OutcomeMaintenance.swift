package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging

/// Maintains the outcomes table on the master: stores the GTIDs of committed transactions, and deletes expired rows.
///
/// Its writes wait for a quorum like any others, so it has its own connection.
@LoopActor package final class OutcomeMaintenance: TransactionIDKeeper {
    private static let tickIntervalMs = 1000
    private static let rowsPerStatementMax = 500
    private static let expiryIntervalMs = 60_000
    private static let dayMs: UInt64 = 86_400_000
    /// These settings keep the maintenance from blocking clients' transactions for long.
    private static let connectionSetupSQL = ["SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET SESSION innodb_lock_wait_timeout=1"]

    private let context: NodeContext
    private let outcomes: OutcomeRegistry
    /// Whether a write would block now.
    private let writesWouldBlock: @LoopActor () -> Bool
    private let connection: ControlConnection
    private var timer: TimerID?
    /// Increases at each start and stop, so that the results of earlier queries are ignored.
    private var generation = 0
    private var isQueryRunning = false
    private var nextExpiryAtMs = 0

    init(_ context: NodeContext, _ outcomes: OutcomeRegistry, writesWouldBlock: @escaping @LoopActor () -> Bool) {
        self.context = context
        self.outcomes = outcomes
        self.writesWouldBlock = writesWouldBlock
        connection = ControlConnection(context.loop)
    }

    /// Starts the `ClusterUptimeClock` from the latest time in the table. `done` receives an error message, or nil on success.
    package func loadClusterUptime(_ done: @escaping @LoopActor (String?) -> Void) {
        context.database.control.query(OutcomeTable.latestTimeSQL) { [outcomes] result in
            switch result {
            case .success(let found):
                outcomes.uptimeClock = ClusterUptimeClock(
                    after: found["latest"].flatMap { UInt64($0) }, wallMs: WallClock.unixTimeMs(), nowMs: EventLoop.nowMs())
                done(nil)
            // The account of an external database may lack the privileges to create the table. `health` reports that.
            case .failure(let error) where error.isMissingTable:
                outcomes.uptimeClock = ClusterUptimeClock(after: nil, wallMs: WallClock.unixTimeMs(), nowMs: EventLoop.nowMs())
                done(nil)
            case .failure(let error): done("cannot read the latest time from ddbnode.outcomes: \(error)")
            }
        }
    }

    /// Starts the periodic maintenance.
    package func startMaintenance() {
        disconnect()
        guard var target = context.adminTarget else { return }
        target.setupStatements += Self.connectionSetupSQL
        connection.setTarget(target)
        scheduleTick()
    }

    package func stopMaintenance() {
        // The database's connections end when the server stops, so none of them can still be committing.
        outcomes.clearAllLostConnections()
        disconnect()
    }

    private func disconnect() {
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
        outcomes.removeClosedTransactions()
        guard !isQueryRunning, !writesWouldBlock() else { return }
        let (entries, end) = outcomes.unstoredEntries(atMost: Self.rowsPerStatementMax)
        if !entries.isEmpty { return storeGTIDs(entries, end) }
        outcomes.markStored(upTo: end)
        if EventLoop.nowMs() >= nextExpiryAtMs { deleteExpiredRows() } else { deleteAutomaticRows() }
    }

    /// Continues without a pause while there are more, because clients may add thousands a second.
    private func deleteAutomaticRows() {
        guard let time = outcomes.uptimeClock else { return }
        isQueryRunning = true
        let sql = OutcomeTable.deleteAutomaticSQL(
            unixTimeMs: WallClock.unixTimeMs(), uptimeMs: time.uptimeMs(nowMs: EventLoop.nowMs()), rowsMax: Self.rowsPerStatementMax)
        query(sql) { [self] result in
            isQueryRunning = false
            if (try? result.get())?.rows.count == Self.rowsPerStatementMax { tick() }
        }
    }

    private func storeGTIDs(_ entries: [OutcomeCache.Entry], _ end: Int) {
        isQueryRunning = true
        query(OutcomeTable.updateGTIDsSQL(entries)) { [self] result in
            isQueryRunning = false
            switch result {
            case .success: outcomes.markStored(upTo: end)
            case .failure(let error): context.log.info("GTIDs of transactions with ids could not be stored yet", ["error": "\(error)"])
            }
        }
    }

    private func deleteExpiredRows() {
        guard let time = outcomes.uptimeClock else { return }
        isQueryRunning = true
        let keepMs = UInt64(context.settings.outcomes.retentionMs)
        let now = time.uptimeMs(nowMs: EventLoop.nowMs())
        let horizon = time.expiryCutoffMs(keepMs: keepMs, nowMs: EventLoop.nowMs())
        // A former master's last rows, whose GTIDs it never stored, may be ahead of the clock by up to the retention time.
        query(OutcomeTable.deleteExpiredSQL(before: horizon, after: now &+ keepMs &+ Self.dayMs, nowMs: now, rowsMax: Self.rowsPerStatementMax)) {
            [self] result in
            isQueryRunning = false
            let isFull = (try? result.get()).map { $0.rows.count == Self.rowsPerStatementMax } ?? false
            nextExpiryAtMs = EventLoop.nowMs() + (isFull ? Self.tickIntervalMs : min(Self.expiryIntervalMs, Int(keepMs) / 4))
        }
    }
}
