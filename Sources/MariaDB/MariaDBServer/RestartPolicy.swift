import ClusterModel

/// Decides whether and when to restart a server that exited unexpectedly.
struct RestartPolicy: Equatable {
    private static let backoff: Backoff = Backoff(initialMs: 200, maxMs: 10_000)
    /// An exit after this much uptime resets the count of consecutive failures.
    static let healthyAfterMs: UInt64 = 60_000
    /// The number of start attempts for a server that has never been ready. Waiting is unlikely to fix such a failure.
    static let initialAttemptsMax = 3

    enum Decision: Equatable {
        case restart(inMs: UInt64)
        case giveUp
    }

    private(set) var wasEverReady = false
    private(set) var failuresInARow = 0

    mutating func becameReady() {
        wasEverReady = true
    }

    /// - Parameter healthyMs: how long the server was ready in this run, or 0 if it never was.
    mutating func decideAfterExit(healthyMs: UInt64) -> Decision {
        failuresInARow = healthyMs >= Self.healthyAfterMs ? 1 : failuresInARow + 1
        if !wasEverReady, failuresInARow >= Self.initialAttemptsMax { return .giveUp }
        return .restart(inMs: UInt64(Self.backoff.delayMs(afterFailures: failuresInARow)))
    }
}
