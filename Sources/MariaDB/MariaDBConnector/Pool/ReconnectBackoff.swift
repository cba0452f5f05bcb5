import ClusterModel
import EventLoop

/// Schedules the next attempt to connect to a database.
final class ReconnectBackoff {
    private let loop: EventLoop
    private var backoff: Backoff = Backoff(initialMs: 20, maxMs: 1000)
    private var timer: TimerID?
    /// The error of the last attempt, or nil if it succeeded.
    private(set) var lastError: DatabaseError?
    var isRetryScheduled: Bool { timer != nil }

    init(_ loop: EventLoop) { self.loop = loop }

    func resetDelay() { backoff.reset() }

    func recordSuccess() {
        lastError = nil
        resetDelay()
    }

    /// Records a failure and calls `next` after the delay, unless a retry is already scheduled.
    func recordFailure(_ error: DatabaseError, next: @escaping () -> Void) {
        self.lastError = error
        guard timer == nil else { return }
        timer = loop.after(milliseconds: backoff.next()) { [weak self] in
            self?.timer = nil
            next()
        }
    }

    func cancelRetry() { loop.cancel(timer.take()) }
}
