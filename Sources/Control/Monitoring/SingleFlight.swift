package import EventLoop

/// Coalesces and rate-limits requests for an expensive value. Each caller gets a value whose computation began after its request.
@LoopActor package final class SingleFlight<Value: Sendable> {
    package typealias Done = @LoopActor @Sendable (Value) -> Void

    private let loop: EventLoop
    private let restMs: Int
    private let find: @LoopActor (@escaping Done) -> Void
    private var waiting: [Done] = []
    private var isBusy = false
    private var nextMs = 0

    /// - Parameter restMs: the minimum time between the end of one computation and the start of the next.
    init(_ loop: EventLoop, restMs: Int, _ find: @escaping @LoopActor (@escaping Done) -> Void) {
        (self.loop, self.restMs) = (loop, restMs)
        self.find = find
    }

    package func get(_ done: @escaping Done) {
        waiting.append(done)
        next()
    }

    private func next() {
        guard !isBusy, !waiting.isEmpty else { return }
        isBusy = true
        let rest = nextMs - EventLoop.nowMs()
        if rest > 0 { loop.after(milliseconds: rest) { [self] in run() } } else { run() }
    }

    private func run() {
        let askers = waiting
        waiting = []
        find { [self] value in
            (isBusy, nextMs) = (false, EventLoop.nowMs() + restMs)
            for done in askers { done(value) }
            next()
        }
    }
}
