import ClusterModel
import DequeModule
import MySQLProtocol
import NodeConfig

/// Reads a client's requests ahead of their replies, within the limits on their number and on the memory of all clients.
struct RequestPipeline {
    /// This much of each client's requests is not counted, so that small requests are served even when the memory is used up.
    static let uncountedBytes = 16 << 10
    private static let bytesMax = 1 << 20

    private let environment: SessionEnvironment
    private var waiting: Deque<ClientRequest> = []
    private var waitingBytes = 0
    private var runningBytes = 0
    /// This client's share of `SharedClientState.requestBytes`.
    private var countedBytes = 0
    /// Whether a login is queued. The limits for the requests after it depend on its result.
    private var awaitsLogin = false
    /// The number of the last request that was read, and of the last one that was begun.
    private(set) var received: UInt64 = 0, begun: UInt64 = 0

    init(_ environment: SessionEnvironment) { self.environment = environment }

    var isEmpty: Bool { waiting.isEmpty }
    var isFull: Bool { awaitsLogin || waiting.count >= environment.settings.limits.pipelinedRequests || waitingBytes > Self.bytesMax }

    /// The next request, if it is a text statement.
    var nextStatement: [UInt8]? { if case .statement(let sql, .text)? = waiting.first { sql } else { nil } }

    /// Queues the request, or an error in its place if the memory for requests is used up.
    mutating func append(_ request: ClientRequest) {
        let bytes = request.byteCount
        let fits = bytes <= Self.uncountedBytes || environment.common.requestBytes - countedBytes + bytes <= environment.requestMemoryBytes
        guard fits else { return appendMemoryError() }
        (waitingBytes, received) = (waitingBytes + bytes, received + 1)
        waiting.append(request)
        if request.isLogin { awaitsLogin = true }
    }

    mutating func appendMemoryError() {
        environment.reportShortage(of: .requestMemory)
        let reason = "the requests of all clients together take \(environment.requestMemoryBytes) bytes (limits.allRequestBytes)"
        append(.malformed(ReplyError(.memoryLimit, "\(reason); this one was skipped, send it again later")))
    }

    mutating func beginNext() -> ClientRequest? {
        guard let request = waiting.popFirst() else { return nil }
        let bytes = request.byteCount
        (waitingBytes, runningBytes, begun) = (waitingBytes - bytes, runningBytes + bytes, begun + 1)
        return request
    }

    /// All begun requests have their replies.
    mutating func answered(unreadBytes: @autoclosure () -> Int) {
        runningBytes = 0
        if countedBytes > 0 { recount(unreadBytes: unreadBytes()) }
        if waiting.isEmpty { awaitsLogin = false }
    }

    /// - Parameter unreadBytes: the bytes that the front end holds of incomplete requests.
    mutating func recount(unreadBytes: Int) {
        let held = max(0, unreadBytes + waitingBytes + runningBytes - Self.uncountedBytes)
        environment.common.count(requestBytes: held - countedBytes)
        countedBytes = held
    }

    /// Whether this client contributes to an excess over the memory limit.
    var isOverBudget: Bool { countedBytes > 0 && environment.common.requestBytes > environment.requestMemoryBytes }

    mutating func dropAll() {
        (waiting, waitingBytes, runningBytes) = ([], 0, 0)
        recount(unreadBytes: 0)
    }
}
