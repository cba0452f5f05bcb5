package import ClusterModel
package import EventLoop
import MariaDBConnector

/// Polls the database's position: often while a client waits or the database lags, and rarely otherwise.
@LoopActor package final class PositionPoll {
    private static let intervalWithWaitersMs = 2
    private static let intervalWhenBehindMs = 20
    private static let waitingCommitsVariable: String = "rpl_semi_sync_master_wait_sessions"

    private let loop: EventLoop
    private let control: ControlConnection
    private let appliedPosition: AppliedPosition
    private let sql: String
    private let idleIntervalMs: Int
    private var timer: TimerID?
    private var isQueryInFlight = false
    private var isStopped = true
    private var isAtIdleInterval = false

    /// Returns the position that the database should reach, if known. Polling is frequent until it does.
    package var targetPosition: @LoopActor () -> Position = { .start }

    package var onAdvance: (@LoopActor () -> Void)?
    package var onWaitBegan: (@LoopActor () -> Void)?

    /// On a master, polls the end of the binlog. On a slave, polls the last applied transaction.
    package init(_ database: LocalDatabase, as role: Role, idleMs: Int) {
        loop = database.loop
        control = database.positionConnection
        appliedPosition = database.appliedPosition
        self.idleIntervalMs = idleMs
        sql = role == .master ? "SELECT @@GLOBAL.gtid_binlog_pos" : "SELECT @@GLOBAL.gtid_slave_pos"
        observeWaits()
    }

    /// Registers this poller, replacing any other, to be notified when a wait begins.
    package func observeWaits() {
        appliedPosition.setWaitObserver { [weak self] in LoopActor.post { self?.pollNow() } }
    }

    package func start() {
        isStopped = false
        observeWaits()
        queryPosition()
    }

    package func stop() {
        isStopped = true
        loop.cancel(timer)
        timer = nil
    }

    private func pollNow() {
        onWaitBegan?()
        guard !isStopped, !isQueryInFlight else { return }
        loop.cancel(timer)
        queryPosition()
    }

    /// Call this when `targetPosition` has advanced, so that polling becomes frequent again.
    package func targetAdvanced() {
        guard isAtIdleInterval, !isQueryInFlight, !isStopped else { return }
        loop.cancel(timer)
        scheduleNextPoll()
    }

    private func queryPosition() {
        guard !isQueryInFlight else { return }
        isQueryInFlight = true
        guard appliedPosition.needsSnapshot else { return readPosition() }
        readStatus(like: "binlog_snapshot_%") { [self] status in
            guard let file = status["binlog_snapshot_file"],
                let offset = status["binlog_snapshot_position"].flatMap({ UInt64($0) })
            else {
                return readPosition()
            }
            let snapshot: BinlogCoordinates = BinlogCoordinates(file: Array(file.utf8), offset: offset)
            appliedPosition.recordSnapshot(at: snapshot, noCommitWaits: false)
            guard appliedPosition.needsSnapshot else { return readPosition() }
            readStatus(like: Self.waitingCommitsVariable) { [self] status in
                if status[Self.waitingCommitsVariable] == "0" {
                    appliedPosition.recordSnapshot(at: snapshot, noCommitWaits: true)
                }
                readPosition()
            }
        }
    }

    /// Reads status variables by their lowercase names. The result is empty after an error or after `stop`. Unlike a
    /// WHERE clause, a pattern keeps the server from computing the other variables.
    private func readStatus(like pattern: String, done: @escaping @LoopActor ([String: String]) -> Void) {
        control.query("SHOW GLOBAL STATUS LIKE '\(pattern)'") { [self] result in
            let rows: [[String?]] = isStopped ? [] : (try? result.get())?.rows ?? []
            done(Dictionary(rows.namedValues.map { ($0.name.lowercased(), $0.value ?? "") }) { first, _ in first })
        }
    }

    private func readPosition() {
        control.query(sql) { [weak self] result in
            guard let self else { return }
            self.isQueryInFlight = false
            // The result of a query from before `stop` may be stale, because the database may have been changed since.
            guard !self.isStopped else { return }
            if case .success(let found) = result, let text = found.firstField, let position = Position(list: text) {
                let before = self.appliedPosition.value
                self.appliedPosition.recordPolledPosition(to: position)
                if self.appliedPosition.value > before { self.onAdvance?() }
            }
            self.scheduleNextPoll()
        }
    }

    private func scheduleNextPoll() {
        guard !isStopped else { return }
        let pause =
            appliedPosition.hasWaiters
            ? Self.intervalWithWaitersMs
            : appliedPosition.value < targetPosition() ? Self.intervalWhenBehindMs : idleIntervalMs
        isAtIdleInterval = pause == idleIntervalMs
        timer = loop.after(milliseconds: pause) { [weak self] in self?.queryPosition() }
    }
}
