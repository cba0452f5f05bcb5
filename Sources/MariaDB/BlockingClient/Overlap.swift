import Dispatch
import Synchronization

/// Runs one step at a time in the background, while its caller prepares the next.
package final class Overlap: Sendable {
    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.overlap")
    private let failure: Mutex<OperationFailure?> = Mutex(nil)

    package init() {}

    /// Waits for the previous step first.
    package func start(_ step: @escaping @Sendable () throws(OperationFailure) -> Void) throws(OperationFailure) {
        try wait()
        queue.async { [self] in
            do throws(OperationFailure) { try step() } catch { failure.withLock { $0 = error } }
        }
    }

    /// Throws if any step has failed.
    package func wait() throws(OperationFailure) {
        queue.sync {}
        if let error = failure.withLock(\.self) { throw error }
    }
}
