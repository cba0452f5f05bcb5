import EventLoop

/// Pauses, each twice as long as the one before, between attempts to reach a database.
final class RetryPause {
    private static let firstMs = 20
    private static let lastMs = 1000

    private let loop: EventLoop
    private var milliseconds = firstMs
    private var timer: TimerID?
    /// Why the last attempt failed; nil: it did not.
    private(set) var error: DatabaseError?
    var isOn: Bool { timer != nil }

    init(_ loop: EventLoop) { self.loop = loop }

    /// The next pause is a short one.
    func startOver() { milliseconds = Self.firstMs }

    func reached() {
        error = nil
        startOver()
    }

    /// `next` is called after the pause; not where one is on already.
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
