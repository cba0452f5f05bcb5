package import Dispatch
import Synchronization

/// A handle with which any thread can run a closure on a loop, any number of times. Releasing the handle releases the
/// closure.
package final class LoopCallback: Sendable {
    private let inbox: LoopInbox
    private let callbackID: UInt64

    fileprivate init(_ inbox: LoopInbox, _ number: UInt64) {
        self.inbox = inbox
        self.callbackID = number
    }

    deinit { inbox.post(.releaseCallback(callbackID)) }

    package func call() { inbox.post(.runCallback(callbackID)) }
}

/// A one-shot promise. Any thread may supply the value, which is delivered to a callback on the loop.
package final class LoopPromise<Value: Sendable>: Sendable {
    fileprivate final class Box: Sendable {
        let value = Mutex<Value?>(nil)
    }

    private let box: Box
    private let callback: LoopCallback

    fileprivate init(_ box: Box, _ callback: LoopCallback) {
        self.box = box
        self.callback = callback
    }

    package func fulfill(_ value: Value) {
        box.value.withLock { $0 = value }
        callback.call()
    }
}

/// Lets any thread send values to one handler on a loop, which receives them in order.
package final class LoopMailbox<Value: Sendable>: Sendable {
    private final class Box: Sendable {
        let values: Mutex<[Value]> = Mutex([])
    }

    private let box: Box = Box()
    private let callback: LoopCallback

    package init(_ loop: EventLoop, receive: @escaping (Value) -> Void) {
        callback = loop.makeCallback { [box] in
            for value in box.values.withLock({ exchange(&$0, with: []) }) { receive(value) }
        }
    }

    package func send(_ value: Value) {
        box.values.withLock { $0.append(value) }
        callback.call()
    }
}

extension EventLoop {
    /// Returns a handle that runs `body` on this loop each time it is called.
    package func makeCallback(_ body: @escaping () -> Void) -> LoopCallback {
        LoopCallback(inbox, registerCallback(body))
    }

    /// Returns a promise whose value is passed to `done` on this loop. If the promise is released without a value,
    /// `done` is never called.
    package func makePromise<Value: Sendable>(_ done: @escaping (Value) -> Void) -> LoopPromise<Value> {
        let box = LoopPromise<Value>.Box()
        let callback = makeCallback {
            let value = box.value.withLock { value in
                defer { value = nil }
                return value
            }
            if let value { done(value) }
        }
        return LoopPromise(box, callback)
    }

    /// Runs `work` on another queue, then calls `done` with the result on this loop.
    package func run<Value: Sendable>(
        on queue: DispatchQueue,
        _ work: @escaping @Sendable () -> Value,
        done: @escaping (Value) -> Void
    ) {
        let awaited = self.makePromise(done)
        queue.async { awaited.fulfill(work()) }
    }
}
