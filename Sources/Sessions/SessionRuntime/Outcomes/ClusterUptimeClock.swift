/// Counts the milliseconds during which the cluster had a serving master. It measures the age of records that outlive
/// the process.
///
/// It continues from the last stored time, at the rate of the local monotonic clock. Ages are therefore unaffected by
/// wall clock changes, and by clock skew after a failover. It stops while no master serves, so records are then kept
/// longer.
struct ClusterUptimeClock: Equatable {
    private let startUptimeMs: UInt64
    let startMonotonicMs: Int

    /// - Parameters:
    ///   - last: the latest stored time, or nil if there is none.
    ///   - wallMs: the wall clock time, which is the starting value if no time was stored.
    ///   - nowMs: the current time of the monotonic clock.
    init(after last: UInt64?, wallMs: UInt64, nowMs: Int) {
        startUptimeMs = last ?? wallMs
        startMonotonicMs = nowMs
    }

    /// The current time. It never decreases.
    func uptimeMs(nowMs: Int) -> UInt64 { startUptimeMs &+ UInt64(max(0, nowMs - startMonotonicMs)) }

    /// Returns the time before which a record is older than `keepMs`.
    func expiryCutoffMs(keepMs: UInt64, nowMs: Int) -> UInt64 {
        let now = uptimeMs(nowMs: nowMs)
        return now - min(now, keepMs)
    }
}
