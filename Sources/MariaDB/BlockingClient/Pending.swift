import Dispatch
import Synchronization
import SystemIO

/// Blocking work that runs on a thread of its own, from its creation on.
///
/// The thread ends with the work. Dispatch would keep the threads of a burst, because it wakes its idle ones in turn.
package final class Pending<Value: Sendable>: Sendable {
    private let running: DispatchGroup = DispatchGroup()
    private let result: Mutex<Result<Value, OperationFailure>> = Mutex(.failure(OperationFailure("nothing has run")))

    package init(_ work: @escaping @Sendable () throws(OperationFailure) -> Value) {
        let run: @Sendable () -> Void = { [self] in
            let outcome: Result<Value, OperationFailure> = Result(catching: work)
            result.withLock { $0 = outcome }
            running.leave()
        }
        running.enter()
        // At the limit of threads, Dispatch waits for one. The caller must not, because the work may depend on it.
        if SystemThread.spawn(run) != nil { DispatchQueue(label: "ddbnode.pending").async(execute: run) }
    }

    /// Waits for the work.
    package func value() throws(OperationFailure) -> Value {
        running.wait()
        return try result.withLock(\.self).get()
    }
}

extension Sequence where Element: Sendable {
    /// Runs `work` for up to `width` elements at a time, and passes the results to `use` in order. After a failure, the
    /// work that has begun ends in the background.
    package func overlapping<Value: Sendable>(
        _ width: Int,
        _ work: @escaping @Sendable (Element) throws(OperationFailure) -> Value,
        use: (Value) throws(OperationFailure) -> Void = { _ in }
    ) throws(OperationFailure) {
        var running: [Pending<Value>] = []
        for element in self {
            running.append(Pending { () throws(OperationFailure) in try work(element) })
            if running.count >= width { try use(try running.removeFirst().value()) }
        }
        for pending in running { try use(try pending.value()) }
    }

    package func concurrentMap<Value: Sendable>(_ work: @escaping @Sendable (Element) throws(OperationFailure) -> Value)
        throws(OperationFailure)
        -> [Value]
    {
        var values: [Value] = []
        try overlapping(8, work) { values.append($0) }
        return values
    }
}
