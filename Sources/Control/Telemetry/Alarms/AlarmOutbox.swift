import ClusterModel

/// The alarms that wait for one receiver. Only the latest state of each waits, and one that fails delays no other.
package struct AlarmOutbox: Sendable {
    package struct Letter: Equatable, Sendable {
        package let key: String
        package let incident: Incident
    }

    private struct Entry {
        let letter: Letter
        var dueAtMs: Int
        var failureCount: Int = 0
    }

    private static let backoff: Backoff = Backoff(initialMs: 2000, maxMs: 60_000)

    private var entries: [Entry] = []
    /// The reason why the last attempt has failed, until nothing waits or an attempt succeeds.
    package private(set) var failure: String?

    package init() {}

    package func isWaiting(_ key: String) -> Bool { entries.contains { $0.letter.key == key } }

    package mutating func add(_ incident: Incident, key: String, nowMs: Int) {
        remove([key])
        entries.append(Entry(letter: Letter(key: key, incident: incident), dueAtMs: nowMs))
    }

    package mutating func remove(_ keys: [String]) {
        entries.removeAll { keys.contains($0.letter.key) }
        if entries.isEmpty { failure = nil }
    }

    /// Returns the letter that has been due for the longest time.
    package func next(nowMs: Int) -> Letter? {
        entries.filter { $0.dueAtMs <= nowMs }.min { $0.dueAtMs < $1.dueAtMs }?.letter
    }

    /// A later state of the same alarm stays, whatever has become of this letter.
    package mutating func attemptEnded(_ letter: Letter, failure: String?, nowMs: Int) {
        guard let index = entries.firstIndex(where: { $0.letter == letter }) else { return }
        self.failure = failure
        guard failure != nil else { return _ = entries.remove(at: index) }
        entries[index].failureCount += 1
        entries[index].dueAtMs = nowMs + Self.backoff.delayMs(afterFailures: entries[index].failureCount)
    }
}
