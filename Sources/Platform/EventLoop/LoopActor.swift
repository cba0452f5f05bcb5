package import Dispatch
import Synchronization
package import SystemIO

/// Runs an actor's jobs in the turns of an event loop, so that a call from elsewhere is a compile error, or traps.
package final class LoopExecutor: SerialExecutor {
    /// What the loop's events come by: a target for Dispatch sources.
    package let queue: DispatchQueue
    private let inbox = Mutex<LoopInbox?>(nil)

    package init(_ label: String) { queue = DispatchQueue(label: label) }

    /// The one loop of this executor. It lives as long as the process.
    package func makeLoop() throws(SystemError) -> EventLoop {
        let loop = try EventLoop(on: queue)
        inbox.withLock { $0 = loop.inbox }
        return loop
    }

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        post { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
    }

    /// Runs `body` in a turn of the loop, or on its queue while there is none; in the order in which it is given.
    package func post(_ body: @escaping @Sendable () -> Void) {
        if let inbox = inbox.withLock({ $0 }) { inbox.post(body) } else { queue.async(execute: body) }
    }

    package func checkIsolated() { dispatchPrecondition(condition: .onQueue(queue)) }
}

/// The isolation of all that decides for the node: replication, elections, its role, its operators. One process has one loop of this kind.
///
/// What serves clients has loops of its own. Channels, timers and database connections belong to whatever loop they were made for: they are not Sendable, so
/// the compiler keeps them there.
@globalActor package actor LoopActor {
    package static let shared = LoopActor()
    package static let executor = LoopExecutor("ddbnode.loop")

    package static func makeLoop() throws(SystemError) -> EventLoop { try executor.makeLoop() }

    package static var queue: DispatchQueue { executor.queue }

    package nonisolated var unownedExecutor: UnownedSerialExecutor { Self.executor.asUnownedSerialExecutor() }

    /// Runs `body` on the loop, from any thread, in order of posting.
    package static func post(_ body: @escaping @LoopActor @Sendable () -> Void) { executor.post { assumeIsolated(body) } }

    /// Enters the isolation from a callback that is known to run on the loop's queue; traps when it does not.
    ///
    /// The standard library offers this for MainActor alone, by the same cast: the two closure types differ in isolation only.
    package static func assumeIsolated<T: Sendable>(_ body: @LoopActor () -> T) -> T {
        dispatchPrecondition(condition: .onQueue(queue))
        return withoutActuallyEscaping(body) { unsafeBitCast($0, to: (() -> T).self)() }
    }
}
