import Glibc

/// The clock for the deadlines of blocking code. An event loop has its own.
package enum MonotonicClock {
    package static func nowMs() -> UInt64 {
        var now: timespec = timespec()
        clock_gettime(CLOCK_MONOTONIC, &now)
        return UInt64(now.tv_sec) * 1000 + UInt64(now.tv_nsec) / 1_000_000
    }
}
