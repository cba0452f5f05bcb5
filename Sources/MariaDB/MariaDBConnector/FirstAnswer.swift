/// A connection that breaks fails every request under way; who waits for them all is told once.
final class FirstAnswer {
    private var done: ((Result<SmallResult, DatabaseError>) -> Void)?

    init(_ done: @escaping (Result<SmallResult, DatabaseError>) -> Void) { self.done = done }

    func heard(_ result: Result<SmallResult, DatabaseError>) {
        let done = self.done
        self.done = nil
        done?(result)
    }
}
