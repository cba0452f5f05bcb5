/// The requests in flight on a connection, in order. The server's next packet belongs to the first one.
struct RequestQueue {
    struct Request {
        let sink: any ResultSink<DatabaseError>
        /// The number of bytes written to the channel before this request.
        let streamOffset: UInt64
        var kind: RequestKind = .query
    }

    private static let batchSize: Int = 64

    private var requests: [Request] = []
    private var answeredCount: Int = 0

    var count: Int { requests.count - answeredCount }
    var firstSink: (any ResultSink<DatabaseError>)? { count > 0 ? requests[answeredCount].sink : nil }
    /// An idle connection parses the next packet as it would the reply to a query.
    var firstKind: RequestKind { count > 0 ? requests[answeredCount].kind : .query }

    mutating func append(_ request: Request) { requests.append(request) }

    /// The request keeps its sink until `removeAnswered`.
    mutating func firstWasAnswered() { answeredCount += 1 }

    /// Marks all requests as answered, and returns those that were not.
    @discardableResult mutating func takeAll() -> ArraySlice<Request> {
        defer { answeredCount = requests.count }
        return requests[answeredCount...]
    }

    /// Removes answered requests in batches, because many are answered at once.
    mutating func removeAnswered() {
        if count == 0, answeredCount == 1, requests.capacity <= Self.batchSize {
            requests.removeLast()
        } else if count == 0 {
            requests.removeAll(keepingCapacity: requests.capacity <= Self.batchSize)
        } else if answeredCount >= Self.batchSize {
            requests.removeSubrange(..<answeredCount)
        } else {
            return
        }
        answeredCount = 0
    }
}
