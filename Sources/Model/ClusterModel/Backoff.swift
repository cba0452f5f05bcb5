/// A delay that doubles up to a limit.
package struct Backoff: Equatable, Sendable {
    package let initialMs: Int
    package let maxMs: Int
    /// The delay that `next` returns.
    package private(set) var currentMs: Int

    package init(initialMs: Int, maxMs: Int) {
        self.initialMs = initialMs
        self.maxMs = maxMs
        currentMs = min(initialMs, maxMs)
    }

    /// Returns the current delay, and doubles it.
    @discardableResult package mutating func next() -> Int {
        defer { currentMs = currentMs > maxMs / 2 ? maxMs : 2 * currentMs }
        return currentMs
    }

    package mutating func reset() { currentMs = min(initialMs, maxMs) }

    /// Skips to the longest delay, after a failure that needs an operator.
    package mutating func saturate() { currentMs = maxMs }

    /// The delay after this many consecutive failures, for a caller that counts them itself.
    package func delayMs(afterFailures count: Int) -> Int {
        var backoff: Backoff = Backoff(initialMs: initialMs, maxMs: maxMs)
        for _ in stride(from: 1, to: min(count, Int.bitWidth), by: 1) { backoff.next() }
        return backoff.currentMs
    }
}
