/// Measures a rate by counting occurrences in short intervals.
package struct EventRate: Sendable {
    private static let intervalMs = 20
    private var intervalStartMs = 0
    private var countInInterval = 0
    /// The rate in the last completed interval. Occurrences since then are not included.
    package private(set) var perSecond = 0

    package init() {}

    package mutating func record(_ number: Int = 1, nowMs: Int) {
        let elapsed = nowMs - intervalStartMs
        if elapsed >= Self.intervalMs {
            perSecond = countInInterval * 1000 / elapsed
            intervalStartMs = nowMs
            countInInterval = 0
        }
        countInInterval += number
    }
}
