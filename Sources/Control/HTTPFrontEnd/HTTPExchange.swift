import EventLoop
import HTTPProtocol
import Monitoring
import NodeConfig
import SessionRuntime
import TLS
import Telemetry

/// Routes one HTTP request, and answers those that need no authentication.
struct HTTPExchange {
    /// The node counts as unavailable if its main loop does not respond within this time.
    private static let aliveMs = 5000
    /// The policy for the dashboard. It forbids scripts from other origins and embedding in a frame.
    private static let policy =
        "default-src 'none'; script-src 'self'; style-src 'unsafe-inline'; img-src data:; connect-src 'self'; frame-ancestors 'none'"

    let door: HTTPAcceptor
    let connection: HTTPConnection
    let request: HTTPRequest
    var service: ClientService { door.service }

    init(_ door: HTTPAcceptor, _ connection: HTTPConnection, _ request: HTTPRequest) {
        (self.door, self.connection, self.request) = (door, connection, request)
    }

    func begin() {
        guard service.environment.common.encryption.lets(connection.channel) else {
            return refuse(.forbidden, "this node accepts only TLS connections (tls.clients is \"require\"): use https")
        }
        guard !service.environment.common.encryption.hasRevoked(connection.channel.transport) else { return connection.channel.close() }
        let operating = OperatorRequest(environment: service.environment, connection: connection, request: request)
        if let route = AdminRoute(rawValue: request.path) { return allowing(["POST"]) { operating.perform(route) } }
        let looking = ["GET", "HEAD", "OPTIONS"]
        if let probe = Probe(path: request.path) { return allowing(looking) { tell(probe) } }
        switch request.path {
        case "/dashboard.js":
            allowing(looking) { connection.answer(HTTPResponse(.ok, type: "text/javascript; charset=utf-8", body: PackageResources.dashboard_js)) }
        case "/metrics":
            let type = "text/plain; version=0.0.4; charset=utf-8"
            allowing(looking) { tell({ $0.metrics }, as: { HTTPResponse(.ok, type: type, body: $0.bytes) }) }
        case "/cluster": allowing(looking) { tell({ $0.cluster }, as: { HTTPResponse(.ok, $0.document(isForOperator: false)) }) }
        case "/history": allowing(looking) { operating.authorize { _ in tell({ $0.events }, as: { HTTPResponse(.ok, Monitor.history($0)) }) } }
        case "/live": allowing(["GET"]) { operating.authorize { operating.stream(door.feed, to: $0) } }
        default: refuse(.notFound, "there is nothing here; try /, /primary, /replica, /health, /cluster, /history or /metrics")
        }
    }

    func refuse(_ status: HTTPStatus, _ explanation: String) { connection.answer(HTTPResponse(status, error: explanation)) }

    private func allowing(_ methods: [String], _ body: () -> Void) {
        if methods.contains(request.method) { return body() }
        let list = methods.joined(separator: ", ")
        connection.answer(HTTPResponse(.methodNotAllowed, error: "this path allows only \(list)").with("Allow", list))
    }

    /// Fetches a value on the node's main event loop, then encodes and sends the response on the HTTP event loop.
    private func tell<Value>(
        _ source: @escaping @LoopActor @Sendable (Monitor) -> SingleFlight<Value>, as response: @escaping (Value) -> HTTPResponse
    ) {
        var isLate = false
        let timer = service.environment.loop.after(milliseconds: Self.aliveMs) {
            isLate = true
            refuse(.unavailable, "the node's own loop has not answered for \(Self.aliveMs) ms")
        }
        let found = service.environment.loop.await { (value: Value) in
            guard !isLate else { return }
            service.environment.loop.cancel(timer)
            if connection.channel.isOpen { connection.answer(response(value)) }
        }
        LoopActor.post { [observer = door.observer] in source(observer).get { found.give($0) } }
    }

    /// Answers a health probe. As in Patroni, `/` succeeds only on the master. A browser that requests `/` gets the dashboard on any node.
    private func tell(_ probe: Probe) {
        let lag = request.query["lag"].flatMap { LagLimit($0) }
        if lag == nil, request.query["lag"] != nil { return refuse(.badRequest, "lag is a size or a time, such as 1048576, 16MB, 500ms or 5s") }
        if request.path == "/", request.headers["accept"]?.contains("text/html") ?? false { return connection.answer(page(.ok)) }
        tell({ $0.report }) { node in
            let hasTags = probe.matches(tags: service.environment.settings.http.tags, query: request.query)
            let status: HTTPStatus =
                hasTags && probe.passes(node, lag: lag, replicationState: request.query["replication_state"]) ? .ok : .unavailable
            return request.path == "/" ? page(status) : HTTPResponse(status, node.document)
        }
    }

    private func page(_ status: HTTPStatus) -> HTTPResponse {
        HTTPResponse(status, type: "text/html; charset=utf-8", body: PackageResources.dashboard_html).with("Content-Security-Policy", Self.policy)
    }
}
