import EventLoop

/// Exponential backoff between attempts to connect to a database.
final class ReconnectBackoff {
    private static let firstMs = 20
    private static let lastMs = 1000

    private let loop: EventLoop
    private var milliseconds = firstMs
    private var timer: TimerID?
    /// The error of the last attempt, or nil if it succeeded.
    private(set) var error: DatabaseError?
    var isOn: Bool { timer != nil }

    init(_ loop: EventLoop) { self.loop = loop }

    func startOver() { milliseconds = Self.firstMs }

    func reached() {
        error = nil
        startOver()
    }

    /// Records a failure and calls `next` after the delay, unless a retry is already scheduled.
    func failed(_ error: DatabaseError, next: @escaping () -> Void) {
        self.error = error
        guard timer == nil else { return }
        timer = loop.after(milliseconds: milliseconds) { [weak self] in
            self?.timer = nil
            next()
        }
        milliseconds = min(milliseconds * 2, Self.lastMs)
    }

    func end() { loop.cancel(timer) }
}
