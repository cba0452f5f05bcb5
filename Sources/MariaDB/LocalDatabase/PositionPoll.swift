package import ClusterModel
package import EventLoop
import MariaDBConnector

/// Polls the database's position: often while a client waits or the database lags, and rarely otherwise.
@LoopActor package final class PositionPoll {
    private static let waitedForMs = 2
    private static let behindMs = 20

    private let loop: EventLoop
    private let control: ControlConnection
    private let applied: AppliedPosition
    private let sql: String
    private let idleMs: Int
    private var timer: TimerID?
    private var isAsking = false
    private var isStopped = true
    private var isResting = false

    /// Returns the position that the database should reach, if known. Polling is frequent until it does.
    package var goal: @LoopActor () -> Position = { .start }

    package var moved: (@LoopActor () -> Void)?

    /// On a master, polls the end of the binlog. On a slave, polls the last applied transaction.
    package init(_ database: LocalDatabase, as role: Role, idleMs: Int) {
        (loop, control, applied, self.idleMs) = (database.loop, database.positions, database.applied, idleMs)
        sql = role == .master ? "SELECT @@GLOBAL.gtid_binlog_pos" : "SELECT @@GLOBAL.gtid_slave_pos"
        listen()
    }

    /// Registers this poller, replacing any other, to be notified when a wait begins.
    package func listen() { applied.listen { [weak self] in LoopActor.post { self?.hurry() } } }

    package func start() {
        isStopped = false
        listen()
        ask()
    }

    package func stop() {
        isStopped = true
        loop.cancel(timer)
        timer = nil
    }

    private func hurry() {
        guard !isStopped, !isAsking else { return }
        loop.cancel(timer)
        ask()
    }

    /// Call this when `targetPosition` has advanced, so that polling becomes frequent again.
    package func goalMoved() {
        guard isResting, !isAsking, !isStopped else { return }
        loop.cancel(timer)
        schedule()
    }

    private func ask() {
        guard !isAsking else { return }
        isAsking = true
        control.query(sql) { [weak self] result in
            guard let self else { return }
            self.isAsking = false
            // The result of a query from before `stop` may be stale, because the database may have been changed since.
            guard !self.isStopped else { return }
            if case .success(let found) = result, let text = found.first, let position = Position(list: text) {
                let before = self.applied.value
                self.applied.advanced(to: position)
                if self.applied.value > before { self.moved?() }
            }
            self.schedule()
        }
    }

    private func schedule() {
        guard !isStopped else { return }
        let pause = applied.hasWaiters ? Self.waitedForMs : applied.value < goal() ? Self.behindMs : idleMs
        isResting = pause == idleMs
        timer = loop.after(milliseconds: pause) { [weak self] in self?.ask() }
    }
}
