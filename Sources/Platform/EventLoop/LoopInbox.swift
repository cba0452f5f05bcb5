import CSystem
import Glibc
import Synchronization
import SystemIO

/// What other threads leave for a loop: it is taken in the order in which it came.
package final class LoopInbox: Sendable {
    enum Item {
        case work(@Sendable () -> Void)
        /// What the loop keeps under that number is to run, or to go.
        case call(UInt64)
        case forget(UInt64)
    }

    private let items = Mutex<[Item]>([])
    /// Readable while there is something.
    let wake: Int32

    init() throws(SystemError) {
        wake = ddb_event()
        guard wake >= 0 else { throw SystemError("eventfd") }
    }

    /// Runs `body` on the loop, as an event would.
    package func post(_ body: @escaping @Sendable () -> Void) { post(.work(body)) }

    func post(_ item: Item) {
        let isFirst = items.withLock {
            $0.append(item)
            return $0.count == 1
        }
        guard isFirst else { return }
        var one: UInt64 = 1
        _ = write(wake, &one, MemoryLayout<UInt64>.size)
    }

    func take() -> [Item] {
        // Emptied first: what is left from now on wakes the loop again.
        var count: UInt64 = 0
        _ = read(wake, &count, MemoryLayout<UInt64>.size)
        return items.withLock { items in
            defer { items = [] }
            return items
        }
    }
}
