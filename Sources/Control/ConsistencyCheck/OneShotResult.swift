package import EventLoop
package import TableChecksums

/// A one-shot result with a single waiter. Results after the first are ignored.
@LoopActor package final class OneShotResult<Value: Sendable> {
    private var result: Result<Value, VerifyError>?
    private var waiter: CheckedContinuation<Result<Value, VerifyError>, Never>?

    package func resolve(_ result: Result<Value, VerifyError>) {
        guard self.result == nil else { return }
        self.result = result
        waiter?.resume(returning: result)
        waiter = nil
    }

    package func value() async throws(VerifyError) -> Value {
        if let result { return try result.get() }
        let found = await withCheckedContinuation { waiter = $0 }
        return try found.get()
    }
}
