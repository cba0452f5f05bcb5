package import Dispatch
import Synchronization
package import SystemIO

/// Runs an actor's jobs on an event loop. Accessing the actor's state from another thread then fails to compile or
/// traps.
package final class LoopExecutor: SerialExecutor {
    /// The queue on which the loop runs. A running loop rarely yields it, so other threads use `post`.
    package let queue: DispatchQueue
    private let inbox = Mutex<LoopInbox?>(nil)

    package init(_ label: String) { queue = DispatchQueue(label: label) }

    /// Creates this executor's only loop, which lives as long as the process.
    package func makeLoop() throws(SystemError) -> EventLoop {
        let loop = try EventLoop(on: queue)
        inbox.withLock { $0 = loop.inbox }
        return loop
    }

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        post { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
    }

    /// Runs `body` on the loop, or directly on the queue if the loop does not exist yet. Closures run in the order in
    /// which they are posted.
    package func post(_ body: @escaping @Sendable () -> Void) {
        if let inbox = inbox.withLock({ $0 }) { inbox.post(body) } else { queue.async(execute: body) }
    }

    package func checkIsolated() { dispatchPrecondition(condition: .onQueue(queue)) }
}

/// The global actor for the node's control logic: replication, elections, role changes and operator commands. A process
/// has one such loop.
///
/// Clients are served on separate loops. Channels, timers and database connections are not Sendable, so the compiler
/// confines each of them to the loop that it was created for.
@globalActor package actor LoopActor {
    package static let shared = LoopActor()
    package static let executor = LoopExecutor("ddbnode.loop")

    package static func makeLoop() throws(SystemError) -> EventLoop { try executor.makeLoop() }

    package static var queue: DispatchQueue { executor.queue }

    package nonisolated var unownedExecutor: UnownedSerialExecutor { Self.executor.asUnownedSerialExecutor() }

    /// Runs `body` on the loop, in posting order. Safe to call from any thread.
    package static func post(_ body: @escaping @LoopActor @Sendable () -> Void) {
        executor.post { assumeIsolated(body) }
    }

    /// Enters the actor's isolation from a callback that runs on the loop's queue. Traps on any other queue.
    ///
    /// The standard library offers this only for MainActor, and uses the same cast. The cast is safe because the types
    /// differ only in isolation.
    package static func assumeIsolated<T: Sendable>(_ body: @LoopActor () -> T) -> T {
        dispatchPrecondition(condition: .onQueue(queue))
        return withoutActuallyEscaping(body) { unsafeBitCast($0, to: (() -> T).self)() }
    }
}

extension EventLoop {
    /// Suspends a task of the node's loop. Cancelling the task does not end the sleep.
    @LoopActor package func sleep(milliseconds: Int) async {
        await withCheckedContinuation { (waiter: CheckedContinuation<Void, Never>) in
            after(milliseconds: milliseconds) { waiter.resume() }
        }
    }
}
