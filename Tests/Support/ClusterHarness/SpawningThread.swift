import Dispatch
import Glibc
import Synchronization

/// A thread that lives as long as the process. The kernel kills a child when the thread that started it ends, so this
/// one starts them all.
final class SpawningThread: Sendable {
    private let work = Mutex<(@Sendable () -> Void)?>(nil)
    private let given = DispatchSemaphore(value: 0)
    private let lock = Mutex(())

    init() {
        var thread = pthread_t()
        let code = pthread_create(
            &thread,
            nil,
            { argument in
                guard let argument else { return nil }
                let this = Unmanaged<SpawningThread>.fromOpaque(argument).takeRetainedValue()
                while true {
                    this.given.wait()
                    this.work.withLock { work in
                        defer { work = nil }
                        return work
                    }?()
                }
            },
            Unmanaged.passRetained(self).toOpaque()
        )
        precondition(code == 0, "no thread to start servers from")
    }

    func perform<T: Sendable>(_ body: @escaping @Sendable () -> T) -> T {
        lock.withLock { _ in
            let answer = Mutex<T?>(nil)
            let done = DispatchSemaphore(value: 0)
            let box = Answer(answer, done)
            work.withLock { $0 = { box.give(body()) } }
            given.signal()
            done.wait()
            guard let value = box.value else { preconditionFailure("given before the signal") }
            return value
        }
    }

    private final class Answer<T: Sendable>: Sendable {
        private let slot: Mutex<T?>
        private let done: DispatchSemaphore
        init(_ slot: consuming Mutex<T?>, _ done: DispatchSemaphore) {
            self.slot = slot
            self.done = done
        }
        func give(_ value: T) {
            slot.withLock { $0 = value }
            done.signal()
        }
        var value: T? { slot.withLock { $0 } }
    }
}
