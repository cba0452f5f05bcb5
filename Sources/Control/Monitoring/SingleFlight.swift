package import EventLoop

/// Something that takes work to find out: it is done once at a time and not too often, however many ask. Nobody gets an answer older than the question.
@LoopActor package final class SingleFlight<Value: Sendable> {
    package typealias Done = @LoopActor @Sendable (Value) -> Void

    private let loop: EventLoop
    private let restMs: Int
    private let find: @LoopActor (@escaping Done) -> Void
    private var waiting: [Done] = []
    private var isBusy = false
    private var nextMs = 0

    /// - Parameter restMs: between one's end and the next.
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
