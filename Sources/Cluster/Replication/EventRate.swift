/// Measures a rate by counting occurrences in short intervals.
package struct EventRate: Sendable {
    private static let spanMs = 20
    private var spanBeganMs = 0
    private var counted = 0
    /// The rate in the last completed interval. Occurrences since then are not included.
    package private(set) var perSecond = 0

    package init() {}

    package mutating func count(_ number: Int = 1, nowMs: Int) {
        let elapsed = nowMs - spanBeganMs
        if elapsed >= Self.spanMs {
            perSecond = counted * 1000 / elapsed
            spanBeganMs = nowMs
            counted = 0
        }
        counted += number
    }
}
