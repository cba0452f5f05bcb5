import DequeModule
import MariaDBConnector
import NodeCore
import TextProtocol

/// A client's requests that wait for those before them, in the order they came in.
struct RequestQueue {
    /// Beyond this, in bytes, no further request is taken off a client's input before one is answered.
    private static let bytesMax = 1 << 20

    private var waiting: Deque<ClientRequest> = []
    private var bytes = 0
    /// Of requests that were begun and are not answered.
    private var begunBytes = 0
    /// How many requests were taken off the client's input; the last one's number.
    private(set) var received: UInt64 = 0
    /// The number of the request that was begun last.
    private(set) var begun: UInt64 = 0

    var isEmpty: Bool { waiting.isEmpty }
    var heldBytes: Int { bytes + begunBytes }

    func isFull(requestsMax: Int) -> Bool { waiting.count >= requestsMax || bytes > Self.bytesMax }

    /// The statement that is next; nil where that is a command, comes with values of its own, or nothing waits.
    var nextStatement: [UInt8]? {
        guard case .statement(let sql, .text)? = waiting.first else { return nil }
        return sql
    }

    mutating func append(_ request: ClientRequest) {
        bytes += request.byteCount
        received += 1
        waiting.append(request)
    }

    mutating func beginNext() -> ClientRequest? {
        guard !waiting.isEmpty else { return nil }
        let request = waiting.removeFirst()
        bytes -= request.byteCount
        begunBytes += request.byteCount
        begun += 1
        return request
    }

    /// All that was begun is answered.
    mutating func settled() { begunBytes = 0 }

    /// Nobody waits for answers any more.
    mutating func drop() {
        waiting = []
        (bytes, begunBytes) = (0, 0)
    }
}
