import CSystem
import Glibc

/// A cancellation flag that any thread can set, permanently, and that a thread can poll with other descriptors.
package final class StopRequest: Sendable {
    /// An eventfd that stays readable once a stop is requested, or -1 if no descriptor was available.
    package let descriptor: Int32

    package init() { descriptor = ddb_event() }

    deinit { if descriptor >= 0 { close(descriptor) } }

    package func signal() {
        var one: UInt64 = 1
        _ = write(descriptor, &one, MemoryLayout<UInt64>.size)
    }

    package var isRequested: Bool { wait(ms: 0) }

    /// Waits up to `ms` for a stop request and returns whether there is one.
    package func wait(ms: UInt64) -> Bool {
        WaitOutcome.waitForFirst(stop: self, untilMs: MonotonicClock.nowMs() + ms) == .stop
    }
}
