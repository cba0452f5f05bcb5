/// Spaces write transactions evenly at a given rate, in their order of arrival.
package struct WriteAdmission: Sendable {
    /// No write waits longer, however many are waiting.
    package static let delayUsMax: Int = 2_000_000
    /// Unused time is credited up to this amount, because timers fire late.
    private static let burstUs: Int = 20_000

    /// Nil admits every write at once.
    package var perSecond: Double?
    package private(set) var admittedCount: Int = 0
    private var nextTurnUs: Int = 0

    package init() {}

    /// The time until all writes that are waiting have been admitted.
    package func queuedMs(nowUs: Int) -> Int { max(0, nextTurnUs - nowUs) / 1000 }

    /// Returns the time for which a write that arrives now must wait.
    package mutating func admit(nowUs: Int) -> Int {
        admittedCount += 1
        guard let perSecond else { return 0 }
        let turnUs = min(max(nextTurnUs, nowUs - Self.burstUs), nowUs + Self.delayUsMax)
        nextTurnUs = turnUs + Int(1_000_000 / perSecond)
        return max(0, turnUs - nowUs)
    }
}
