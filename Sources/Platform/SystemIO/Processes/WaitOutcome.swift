import Glibc

/// The event that ended a wait.
package enum WaitOutcome: Equatable {
    case stop, exit, readable, timeout

    /// Blocks until an event occurs or the deadline passes. Simultaneous events have the priority exit, stop, readable.
    package static func waitForFirst(
        stop: StopRequest?,
        exitOf process: Int32 = -1,
        readable: Int32 = -1,
        untilMs: UInt64
    ) -> WaitOutcome {
        while true {
            var watched = [process, stop?.descriptor ?? -1, readable].map {
                pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
            }
            let now = MonotonicClock.nowMs()
            let ready = poll(&watched, nfds_t(watched.count), Int32(clamping: untilMs > now ? untilMs - now : 0))
            if watched[0].revents != 0, ready > 0 { return .exit }
            if watched[1].revents != 0, ready > 0 { return .stop }
            if watched[2].revents != 0, ready > 0 { return .readable }
            if MonotonicClock.nowMs() >= untilMs { return .timeout }
        }
    }
}
