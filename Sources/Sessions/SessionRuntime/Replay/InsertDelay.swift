import Synchronization

/// Delays inserts on a new master while transactions are replayed, because those need the AUTO_INCREMENT values that
/// they had before.
final class InsertDelay: Sendable {
    /// Sessions that wait for a master find it within this time.
    private static let initialMs: Int = 40
    private static let afterRequestMs: Int = 60
    private static let totalMs: Int = 1000

    private let deadlineMs = Atomic<Int>(0)
    private let quietAtMs = Atomic<Int>(0)
    private let runningCount = Atomic<Int>(0)

    /// - Parameter inTransaction: A replay may be waiting for that transaction's locks, so the transaction waits only
    ///   while replays advance.
    func isActive(nowMs: Int, inTransaction: Bool) -> Bool {
        guard nowMs < deadlineMs.load(ordering: .relaxed) else { return false }
        return nowMs < quietAtMs.load(ordering: .relaxed) || !inTransaction && runningCount.load(ordering: .relaxed) > 0
    }

    func masterBegan(nowMs: Int) {
        quietAtMs.max(nowMs + Self.initialMs, ordering: .relaxed)
        deadlineMs.store(nowMs + Self.totalMs, ordering: .relaxed)
    }

    /// The sessions of a gateway can find the master only after their gateway has.
    func gatewayArrived(nowMs: Int) { quietAtMs.max(nowMs + Self.afterRequestMs, ordering: .relaxed) }

    /// A request of a replay has arrived.
    func requestBegan(nowMs: Int) {
        quietAtMs.max(nowMs + Self.afterRequestMs, ordering: .relaxed)
        runningCount.wrappingAdd(1, ordering: .relaxed)
    }

    func requestEnded(nowMs: Int) {
        quietAtMs.max(nowMs + Self.afterRequestMs, ordering: .relaxed)
        runningCount.wrappingSubtract(1, ordering: .relaxed)
    }
}
