import ClusterModel
import DequeModule
import MySQLProtocol
import NodeConfig

/// Reads a client's requests ahead of their replies, within the limits on their number and on the memory of all clients.
struct RequestPipeline {
    /// This many bytes of each client's requests are exempt from the memory limit, so that small requests are always served.
    static let uncountedBytes = 16 << 10
    private static let bytesMax = 1 << 20

    private let environment: SessionEnvironment
    private var waiting: Deque<ClientRequest> = []
    private var waitingBytes = 0
    private var runningBytes = 0
    /// This client's share of `SharedClientState.requestBytes`.
    private var countedBytes = 0
    /// Reading pauses behind a queued login, because the size limit of later requests depends on whether the login succeeds.
    private var awaitsLogin = false
    /// Requests are numbered from 1, in the order of their arrival.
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

    /// Whether all clients' requests together exceed the memory limit, and this client's requests count toward it.
    var isOverBudget: Bool { countedBytes > 0 && environment.common.requestBytes > environment.requestMemoryBytes }

    mutating func dropAll() {
        (waiting, waitingBytes, runningBytes) = ([], 0, 0)
        recount(unreadBytes: 0)
    }
}
