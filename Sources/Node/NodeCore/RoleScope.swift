package import EventLoop

/// Owns the timers and the pending requests of one role. When the role ends, none of their callbacks runs any more.
@LoopActor package final class RoleScope {
    private let loop: EventLoop
    private var timers: [UInt64: TimerID] = [:]
    private var timerCount: UInt64 = 0
    package private(set) var hasEnded: Bool = false

    package init(_ loop: EventLoop) { self.loop = loop }

    /// The action may retain the role, because `end` releases it.
    package func after(milliseconds: Int, _ action: @escaping @LoopActor () -> Void) {
        guard !hasEnded else { return }
        timerCount += 1
        timers[timerCount] = loop.after(milliseconds: milliseconds) { [self, timerCount] in
            timers[timerCount] = nil
            action()
        }
    }

    /// Returns the callback of a request. It does not retain `owner`, and does nothing once the role has ended.
    package func callback<Owner: AnyObject & Sendable, Value>(
        _ owner: Owner,
        _ body: @escaping @LoopActor (Owner, Value) -> Void
    )
        -> @LoopActor (Value) -> Void
    {
        { [self, weak owner] value in if !hasEnded, let owner { body(owner, value) } }
    }

    /// A part of the role may have caused its end and still be running, so the role is released only after the current
    /// callback.
    package func end(_ role: AnyObject) {
        hasEnded = true
        for timer in timers.values { loop.cancel(timer) }
        timers = [:]
        loop.after(milliseconds: 0) { withExtendedLifetime(role) {} }
    }
}
