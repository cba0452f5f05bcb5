package import Dispatch
import Synchronization

/// Has something run on a loop, from any thread, as often as it is called. Once nobody holds it, the loop lets go of what it was to run.
package final class LoopCallback: Sendable {
    private let inbox: LoopInbox
    private let number: UInt64

    fileprivate init(_ inbox: LoopInbox, _ number: UInt64) {
        self.inbox = inbox
        self.number = number
    }

    deinit { inbox.post(.forget(number)) }

    package func call() { inbox.post(.call(number)) }
}

/// Somebody on a loop who waits for a value from elsewhere: it may be given by any thread, once.
package final class Awaited<Value: Sendable>: Sendable {
    fileprivate final class Box: Sendable {
        let value = Mutex<Value?>(nil)
    }

    private let box: Box
    private let callback: LoopCallback

    fileprivate init(_ box: Box, _ callback: LoopCallback) {
        self.box = box
        self.callback = callback
    }

    package func give(_ value: Value) {
        box.value.withLock { $0 = value }
        callback.call()
    }
}

extension EventLoop {
    /// `body` runs here whenever it is called.
    package func callback(_ body: @escaping () -> Void) -> LoopCallback { LoopCallback(inbox, remember(body)) }

    /// `done` is called here once the value is given; never, when nobody is left who could give it.
    package func await<Value: Sendable>(_ done: @escaping (Value) -> Void) -> Awaited<Value> {
        let box = Awaited<Value>.Box()
        let callback = callback {
            let value = box.value.withLock { value in
                defer { value = nil }
                return value
            }
            if let value { done(value) }
        }
        return Awaited(box, callback)
    }

    /// Has `work` done on another queue; `done` hears here what came of it.
    package func run<Value: Sendable>(on queue: DispatchQueue, _ work: @escaping @Sendable () -> Value, done: @escaping (Value) -> Void) {
        let awaited = self.await(done)
        queue.async { awaited.give(work()) }
    }
}
