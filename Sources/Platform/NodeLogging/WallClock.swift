import CSystem
import Glibc

/// The wall clock, for display and for other nodes. Never measure intervals with it, because it can jump by any amount
/// at any time.
package enum WallClock {
    /// Milliseconds since the Unix epoch.
    package static func unixTimeMs() -> UInt64 { unixTimeMicroseconds() / 1000 }

    package static func unixTimeMicroseconds() -> UInt64 {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return UInt64(now.tv_sec) * 1_000_000 + UInt64(now.tv_nsec) / 1000
    }

    /// A time in UTC, in the format `2026-01-31T12:34:56.789Z`.
    package static func iso8601Timestamp(_ now: UInt64 = unixTimeMs()) -> String {
        var seconds = time_t(now / 1000)
        var parts = tm()
        gmtime_r(&seconds, &parts)
        func pad(_ value: Int32, _ width: Int = 2) -> String {
            let digits = String(value)
            return String(repeating: "0", count: max(0, width - digits.count)) + digits
        }
        let date = "\(pad(parts.tm_year + 1900, 4))-\(pad(parts.tm_mon + 1))-\(pad(parts.tm_mday))"
        return date + "T\(pad(parts.tm_hour)):\(pad(parts.tm_min)):\(pad(parts.tm_sec)).\(pad(Int32(now % 1000), 3))Z"
    }
}
