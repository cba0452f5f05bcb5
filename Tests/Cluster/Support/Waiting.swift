import Glibc

/// What a test waited for did not come.
struct NotInTime: Error, CustomStringConvertible {
    let description: String
}

/// Looks again and again until there is something; fails after so many seconds, saying what was waited for.
@discardableResult func waitFor<T>(_ what: String, within seconds: Double = 30, _ look: () throws -> T?) throws -> T {
    let deadline = ContinuousClock.now + .seconds(seconds)
    // A look costs the nodes processor time that other suites need, so the pause grows from 5 to 50 ms.
    var pauseMs: UInt32 = 5
    while true {
        if let found = try look() { return found }
        guard ContinuousClock.now < deadline else { throw NotInTime(description: "not within \(seconds) s: \(what)") }
        usleep(pauseMs * 1000)
        pauseMs = min(pauseMs + 3, 50)
    }
}

/// The same for a condition.
func waitUntil(_ what: String, within seconds: Double = 30, _ isSo: () throws -> Bool) throws {
    try waitFor(what, within: seconds) { try isSo() ? true : nil }
}

/// How long something took.
func timed(_ body: () throws -> Void) rethrows -> Duration {
    let start = ContinuousClock.now
    try body()
    return ContinuousClock.now - start
}
