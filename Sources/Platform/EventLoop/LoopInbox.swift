import CSystem
import Glibc
import Synchronization
import SystemIO

/// A FIFO queue through which other threads submit work to a loop.
package final class LoopInbox: Sendable {
    enum Item {
        case runClosure(@Sendable () -> Void)
        /// The number is the ID that `EventLoop.registerCallback` returned.
        case runCallback(UInt64)
        case releaseCallback(UInt64)
    }

    private let items = Mutex<[Item]>([])
    /// An eventfd that is readable while items are queued.
    let wakeDescriptor: Int32

    init() throws(SystemError) {
        wakeDescriptor = ddb_event()
        guard wakeDescriptor >= 0 else { throw SystemError("eventfd") }
    }

    /// Runs `body` on the loop, like an event handler.
    package func post(_ body: @escaping @Sendable () -> Void) { post(.runClosure(body)) }

    func post(_ item: Item) {
        let isFirst = items.withLock {
            $0.append(item)
            return $0.count == 1
        }
        guard isFirst else { return }
        var one: UInt64 = 1
        _ = write(wakeDescriptor, &one, MemoryLayout<UInt64>.size)
    }

    func dequeueAll() -> [Item] {
        // Reset the eventfd first, so that an item posted from now on wakes the loop again.
        var count: UInt64 = 0
        _ = read(wakeDescriptor, &count, MemoryLayout<UInt64>.size)
        return items.withLock { items in
            defer { items = [] }
            return items
        }
    }
}
