import ClusterModel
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
    private static let everyMs = 1000
    private static let rowsMax = 500
    private static let expiryEveryMs = 60_000
    private static let dayMs: UInt64 = 86_400_000
    /// These settings keep the maintenance from blocking clients' transactions for long.
    private static let setup = ["SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET SESSION innodb_lock_wait_timeout=1"]

    private let context: NodeContext
    private let outcomes: OutcomeRegistry
    /// Whether a write would block now.
    private let writesWouldBlock: @LoopActor () -> Bool
    private let connection: ControlConnection
    private var timer: TimerID?
    /// Increases at each start and stop, so that the results of earlier queries are ignored.
    private var life = 0
    private var isRunning = false
    private var expiryDueMs = 0

    init(_ context: NodeContext, _ outcomes: OutcomeRegistry, writesWouldBlock: @escaping @LoopActor () -> Bool) {
        self.context = context
        self.outcomes = outcomes
        self.writesWouldBlock = writesWouldBlock
        connection = ControlConnection(context.loop)
    }

    /// Starts the `ClusterUptimeClock` from the latest time in the table. `done` receives an error message, or nil on success.
    package func readTime(_ done: @escaping @LoopActor (String?) -> Void) {
        context.database.control.query(OutcomeTable.latest) { [outcomes] result in
            switch result {
            case .success(let found):
                outcomes.time = ClusterUptimeClock(
                    after: found["latest"].flatMap { UInt64($0) }, wallMs: WallClock.milliseconds(), nowMs: EventLoop.nowMs())
                done(nil)
            // The account of an external database may lack the privileges to create the table. `health` reports that.
            case .failure(let error) where OutcomeTable.missing.contains(error.number):
                outcomes.time = ClusterUptimeClock(after: nil, wallMs: WallClock.milliseconds(), nowMs: EventLoop.nowMs())
                done(nil)
            case .failure(let error): done("cannot read the latest time from ddbnode.outcomes: \(error)")
            }
        }
    }

    /// Starts the periodic maintenance.
    package func serve() {
        end()
        guard var target = context.administrator else { return }
        target.setup += Self.setup
        connection.use(target)
        tickLater()
    }

    package func rest() {
        // The database's connections end when the server stops, so none of them can still be committing.
        outcomes.removeLost()
        end()
    }

    private func end() {
        life += 1
        isRunning = false
        context.loop.cancel(timer)
        timer = nil
        connection.use(nil)
    }

    /// Runs a statement. `done` is not called if the maintenance was stopped or restarted meanwhile.
    private func query(_ sql: String, done: @escaping @LoopActor (Result<SmallResult, DatabaseError>) -> Void) {
        let asked = life
        connection.query(sql) { [weak self] in
            guard let self, self.life == asked else { return }
            done($0)
        }
    }

    // MARK: Periodic work

    private func tickLater() {
        timer = context.loop.after(milliseconds: Self.everyMs) { [weak self] in
            guard let self else { return }
            self.tick()
            self.tickLater()
        }
    }

    private func tick() {
        outcomes.removeClosed()
        guard !isRunning, !writesWouldBlock() else { return }
        let (entries, end) = outcomes.unstored(atMost: Self.rowsMax)
        if !entries.isEmpty { return store(entries, end) }
        outcomes.stored(upTo: end)
        if EventLoop.nowMs() >= expiryDueMs { expire() }
    }

    private func store(_ entries: [OutcomeCache.Entry], _ end: Int) {
        isRunning = true
        query(OutcomeTable.store(entries)) { [self] result in
            isRunning = false
            switch result {
            case .success: outcomes.stored(upTo: end)
            case .failure(let error): context.log.info("GTIDs of transactions with ids could not be stored yet", ["error": "\(error)"])
            }
        }
    }

    private func expire() {
        guard let time = outcomes.time else { return }
        isRunning = true
        let keepMs = UInt64(context.settings.outcomes.keepMs)
        let (now, horizon) = (time.ms(nowMs: EventLoop.nowMs()), time.horizon(keepMs: keepMs, nowMs: EventLoop.nowMs()))
        // A former master's last rows, whose GTIDs it never stored, may be ahead of the clock by up to the retention time.
        query(OutcomeTable.expire(before: horizon, after: now &+ keepMs &+ Self.dayMs, rowsMax: Self.rowsMax)) { [self] result in
            isRunning = false
            let isFull = (try? result.get()).map { $0.rows.count == Self.rowsMax } ?? false
            expiryDueMs = EventLoop.nowMs() + (isFull ? Self.everyMs : min(Self.expiryEveryMs, Int(keepMs) / 4))
        }
    }
}
