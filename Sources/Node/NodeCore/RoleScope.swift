package import EventLoop

/// Owns the timers and the pending requests of one role. When the role ends, none of their callbacks runs any more.
@LoopActor package final class RoleScope {
    /// Identifies a timer within its scope.
    package struct Timer: Sendable {
        fileprivate let number: UInt64
    }

    private let loop: EventLoop
    private var timers: [UInt64: TimerID] = [:]
    private var timerCount: UInt64 = 0
    package private(set) var hasEnded: Bool = false

    package init(_ loop: EventLoop) { self.loop = loop }

    /// The action may retain the role, because `end` releases it.
    ///
    /// An action that answers a caller may never run, so the role must also answer when it stops.
    @discardableResult
    package func after(milliseconds: Int, _ action: @escaping @LoopActor () -> Void) -> Timer {
        timerCount += 1
        let timer: Timer = Timer(number: timerCount)
        guard !hasEnded else { return timer }
        timers[timer.number] = loop.after(milliseconds: milliseconds) { [self] in
            timers[timer.number] = nil
            action()
        }
        return timer
    }

    package func cancel(_ timer: Timer?) {
        if let timer { loop.cancel(timers.removeValue(forKey: timer.number)) }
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
