/// Calls a callback at most once. A broken connection fails every request in flight, but their common caller expects
/// one result.
final class OnceCallback {
    private var done: ((Result<SmallResult, DatabaseError>) -> Void)?

    init(_ done: @escaping (Result<SmallResult, DatabaseError>) -> Void) { self.done = done }

    func call(_ result: Result<SmallResult, DatabaseError>) {
        let done = self.done
        self.done = nil
        done?(result)
    }
}
