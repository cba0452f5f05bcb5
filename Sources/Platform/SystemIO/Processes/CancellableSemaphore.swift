import CSystem
import Glibc
import Synchronization

/// A counting semaphore whose wait can be interrupted by a `StopRequest`.
package final class CancellableSemaphore: Sendable {
    private let count = Mutex(0)
    private let wakeDescriptor = ddb_event()

    package init() {}

    deinit { if wakeDescriptor >= 0 { close(wakeDescriptor) } }

    package func signal() {
        count.withLock { $0 += 1 }
        var one: UInt64 = 1
        _ = write(wakeDescriptor, &one, MemoryLayout<UInt64>.size)
    }

    /// Waits until the count is positive and decrements it. Returns false if a stop was requested.
    package func wait(orStop stop: StopRequest) -> Bool {
        while true {
            if stop.isRequested { return false }
            let isThere = count.withLock { count in
                guard count > 0 else { return false }
                count -= 1
                return true
            }
            if isThere { return true }
            if WaitOutcome.waitForFirst(stop: stop, readable: wakeDescriptor, untilMs: .max) == .readable {
                var value: UInt64 = 0
                _ = read(wakeDescriptor, &value, MemoryLayout<UInt64>.size)
            }
        }
    }
}
