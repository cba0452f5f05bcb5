import EventLoop

/// Keeps a session from being parked between the statements of one request, so that each finds the warnings of those
/// before it.
final class ConnectionHold {
    /// The node that splits the request may end it early, and does not say so.
    private static let holdMsMax: Int = 1000

    /// Whether the session must not give its connection to another session.
    private(set) var isActive: Bool = false
    /// Whether another statement of the request follows the running one.
    private(set) var isStatementFollowed: Bool = false
    private let environment: SessionEnvironment
    private var timer: TimerID?

    init(_ environment: SessionEnvironment) { self.environment = environment }

    /// Call this before each statement of a request but the last.
    func statementWillBeFollowed() {
        environment.loop.cancel(timer.take())
        isActive = true
        isStatementFollowed = true
    }

    func statementEnded(hasFailed: Bool) {
        environment.loop.cancel(timer.take())
        isActive = isStatementFollowed && !hasFailed
        isStatementFollowed = false
        guard isActive else { return }
        timer = environment.loop.after(milliseconds: Self.holdMsMax) { [self] in
            timer = nil
            isActive = false
        }
    }
}
