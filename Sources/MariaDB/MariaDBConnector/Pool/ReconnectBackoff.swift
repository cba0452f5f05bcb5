import EventLoop

/// Exponential backoff between attempts to connect to a database.
final class ReconnectBackoff {
    private static let initialDelayMs = 20
    private static let delayMsMax = 1000

    private let loop: EventLoop
    private var nextDelayMs = initialDelayMs
    private var timer: TimerID?
    /// The error of the last attempt, or nil if it succeeded.
    private(set) var lastError: DatabaseError?
    var isRetryScheduled: Bool { timer != nil }

    init(_ loop: EventLoop) { self.loop = loop }

    func resetDelay() { nextDelayMs = Self.initialDelayMs }

    func recordSuccess() {
        lastError = nil
        resetDelay()
    }

    /// Records a failure and calls `next` after the delay, unless a retry is already scheduled.
    func recordFailure(_ error: DatabaseError, next: @escaping () -> Void) {
        self.lastError = error
        guard timer == nil else { return }
        timer = loop.after(milliseconds: nextDelayMs) { [weak self] in
            self?.timer = nil
            next()
        }
        nextDelayMs = min(nextDelayMs * 2, Self.delayMsMax)
    }

    func cancelRetry() { loop.cancel(timer) }
}
