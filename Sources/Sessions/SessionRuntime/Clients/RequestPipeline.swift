import ClusterModel
import DequeModule
import MySQLProtocol
import NodeConfig

/// Reads a client's requests ahead of their replies, within the limits on their number and on the memory of all
/// clients.
struct RequestPipeline {
    /// This many bytes of each client's requests are exempt from the memory limit, so that small requests are always
    /// served.
    static let budgetExemptBytes = 16 << 10
    private static let queuedBytesMax = 1 << 20

    private let environment: SessionEnvironment
    private var queuedRequests: Deque<ClientRequest> = []
    private var queuedBytes = 0
    private var runningRequestBytes = 0
    /// This client's share of `SharedClientState.requestBytes`.
    private var bytesChargedToBudget = 0
    /// Reading pauses behind a queued login, because the size limit of later requests depends on whether the login
    /// succeeds.
    private var hasQueuedLogin = false
    /// Reading goes on up to this many requests, even if `limits.pipelinedRequests` is lower.
    var queuedCountMin: Int = 0
    /// Requests are numbered from 1, in the order of their arrival.
    private(set) var lastReceivedNumber: UInt64 = 0, lastBegunNumber: UInt64 = 0

    init(_ environment: SessionEnvironment) { self.environment = environment }

    var isEmpty: Bool { queuedRequests.isEmpty }
    var isFull: Bool {
        hasQueuedLogin || queuedRequests.count >= max(queuedCountMin, environment.settings.limits.pipelinedRequestsMax)
            || queuedBytes > Self.queuedBytesMax
    }

    /// The next request, if it is a text statement.
    var nextStatement: [UInt8]? { if case .statement(let sql, .text)? = queuedRequests.first { sql } else { nil } }

    /// Queues the request, or an error in its place if the memory for requests is used up.
    mutating func append(_ request: ClientRequest) {
        let bytes = request.byteCount
        let fits =
            bytes <= Self.budgetExemptBytes
            || environment.sharedState.requestBytes - bytesChargedToBudget + bytes <= environment.allRequestBytesMax
        guard fits else { return appendMemoryError() }
        queuedBytes = queuedBytes + bytes
        lastReceivedNumber = lastReceivedNumber + 1
        queuedRequests.append(request)
        if request.isLogin { hasQueuedLogin = true }
    }

    mutating func appendMemoryError() {
        environment.reportShortage(of: .requestMemory)
        let reason =
            "the requests of all clients together take \(environment.allRequestBytesMax) bytes (limits.allRequestBytes)"
        append(.malformed(ReplyError(.memoryLimit, "\(reason); this one was skipped, send it again later")))
    }

    mutating func beginNextRequest() -> ClientRequest? {
        guard let request = queuedRequests.popFirst() else { return nil }
        let bytes = request.byteCount
        queuedBytes = queuedBytes - bytes
        runningRequestBytes = runningRequestBytes + bytes
        lastBegunNumber = lastBegunNumber + 1
        return request
    }

    /// Numbers a small request that begins without having been queued.
    mutating func beginUnqueuedRequest() -> UInt64 {
        lastReceivedNumber += 1
        lastBegunNumber += 1
        return lastBegunNumber
    }

    mutating func allBegunRequestsAnswered(unreadBytes: @autoclosure () -> Int) {
        runningRequestBytes = 0
        if bytesChargedToBudget > 0 { updateMemoryUsage(unreadBytes: unreadBytes()) }
        if queuedRequests.isEmpty { hasQueuedLogin = false }
    }

    /// - Parameter unreadBytes: the bytes that the front end holds of incomplete requests.
    mutating func updateMemoryUsage(unreadBytes: Int) {
        let held = max(0, unreadBytes + queuedBytes + runningRequestBytes - Self.budgetExemptBytes)
        environment.sharedState.adjustCount(requestBytes: held - bytesChargedToBudget)
        bytesChargedToBudget = held
    }

    /// Whether all clients' requests together exceed the memory limit, and this client's requests count toward it.
    var isOverBudget: Bool {
        bytesChargedToBudget > 0 && environment.sharedState.requestBytes > environment.allRequestBytesMax
    }

    mutating func dropAll() {
        queuedRequests = []
        queuedBytes = 0
        runningRequestBytes = 0
        updateMemoryUsage(unreadBytes: 0)
    }
}
