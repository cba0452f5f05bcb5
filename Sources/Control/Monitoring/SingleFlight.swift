package import EventLoop

/// Coalesces and rate-limits requests for an expensive value. Each caller gets a value whose computation began after
/// its request.
@LoopActor package final class SingleFlight<Value: Sendable> {
    package typealias Done = @LoopActor @Sendable (Value) -> Void

    private let loop: EventLoop
    private let cooldownMs: Int
    private let computeValue: @LoopActor (@escaping Done) -> Void
    private var waitingCallbacks: [Done] = []
    private var isBusy = false
    private var earliestStartMs = 0

    /// - Parameter restMs: the minimum time between the end of one computation and the start of the next.
    package init(_ loop: EventLoop, restMs: Int, _ find: @escaping @LoopActor (@escaping Done) -> Void) {
        self.loop = loop
        self.cooldownMs = restMs
        self.computeValue = find
    }

    package func get(_ done: @escaping Done) {
        waitingCallbacks.append(done)
        scheduleComputation()
    }

    private func scheduleComputation() {
        guard !isBusy, !waitingCallbacks.isEmpty else { return }
        isBusy = true
        let rest = earliestStartMs - EventLoop.nowMs()
        if rest > 0 { loop.after(milliseconds: rest) { [self] in startComputation() } } else { startComputation() }
    }

    private func startComputation() {
        let askers = waitingCallbacks
        waitingCallbacks = []
        computeValue { [self] value in
            isBusy = false
            earliestStartMs = EventLoop.nowMs() + cooldownMs
            for done in askers { done(value) }
            scheduleComputation()
        }
    }
}
