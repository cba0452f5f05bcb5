import EventLoop
import HTTPProtocol
import Monitoring
import NodeConfig
import SessionRuntime
import Telemetry

/// Routes one HTTP request, and answers those that need no authentication.
struct HTTPExchange {
    /// The node counts as unavailable if its main loop does not respond within this time.
    private static let mainLoopTimeoutMs = 5000
    /// The policy for the dashboard. It forbids scripts from other origins and embedding in a frame.
    private static let contentSecurityPolicy =
        """
        default-src 'none'; script-src 'self'; style-src 'unsafe-inline'; img-src data:; connect-src 'self'; \
        frame-ancestors 'none'
        """

    let acceptor: HTTPAcceptor
    let connection: HTTPConnection
    let request: HTTPRequest
    var service: ClientService { acceptor.service }

    init(_ door: HTTPAcceptor, _ connection: HTTPConnection, _ request: HTTPRequest) {
        self.acceptor = door
        self.connection = connection
        self.request = request
    }

    func routeRequest() {
        let operating = OperatorRequest(environment: service.environment, connection: connection, request: request)
        if let route = AdminRoute(rawValue: request.path) {
            return ifMethodAllowed(["POST"]) { operating.perform(route) }
        }
        let looking = ["GET", "HEAD", "OPTIONS"]
        if let probe = Probe(path: request.path) { return ifMethodAllowed(looking) { respond(probe) } }
        switch request.path {
        case "/dashboard.js", "/activity.js":
            let script: [UInt8] =
                request.path == "/activity.js" ? PackageResources.activity_js : PackageResources.dashboard_js
            ifMethodAllowed(looking) {
                connection.sendResponse(HTTPResponse(.ok, type: "text/javascript; charset=utf-8", body: script))
            }
        case "/metrics":
            let type = "text/plain; version=0.0.4; charset=utf-8"
            ifMethodAllowed(looking) {
                respond({ $0.metricsFetcher }, as: { HTTPResponse(.ok, type: type, body: $0.bytes) })
            }
        case "/cluster":
            ifMethodAllowed(looking) {
                respond({ $0.clusterSummaryFetcher }, as: { HTTPResponse(.ok, $0.json(isForOperator: false)) })
            }
        case "/history":
            ifMethodAllowed(looking) {
                operating.authorize { _ in
                    respond({ $0.eventsFetcher }, as: { HTTPResponse(.ok, Monitor.historyJSON($0)) })
                }
            }
        case "/activity": ifMethodAllowed(["GET"]) { operating.reportActivity() }
        case "/live": ifMethodAllowed(["GET"]) { operating.authorize { operating.streamEvents(acceptor.feed, to: $0) } }
        default:
            sendError(
                .notFound,
                "there is nothing here; try /, /primary, /replica, /health, /cluster, /history, /activity or /metrics"
            )
        }
    }

    func sendError(_ status: HTTPStatus, _ explanation: String) {
        connection.sendResponse(HTTPResponse(status, error: explanation))
    }

    private func ifMethodAllowed(_ methods: [String], _ body: () -> Void) {
        if methods.contains(request.method) { return body() }
        let list = methods.joined(separator: ", ")
        connection.sendResponse(
            HTTPResponse(.methodNotAllowed, error: "this path allows only \(list)").addingHeader("Allow", list)
        )
    }

    /// Fetches a value on the node's main event loop, then encodes and sends the response on the HTTP event loop.
    private func respond<Value>(
        _ source: @escaping @LoopActor @Sendable (Monitor) -> SingleFlight<Value>,
        as response: @escaping (Value) -> HTTPResponse
    ) {
        var isLate = false
        let timer = service.environment.loop.after(milliseconds: Self.mainLoopTimeoutMs) {
            isLate = true
            sendError(.unavailable, "the node's own loop has not answered for \(Self.mainLoopTimeoutMs) ms")
        }
        let found = service.environment.loop.makePromise { (value: Value) in
            guard !isLate else { return }
            service.environment.loop.cancel(timer)
            if connection.channel.isOpen { connection.sendResponse(response(value)) }
        }
        LoopActor.post { [observer = acceptor.monitor] in source(observer).get { found.fulfill($0) } }
    }

    /// Answers a health probe. As in Patroni, `/` succeeds only on the master. A browser that requests `/` gets the
    /// dashboard on any node.
    private func respond(_ probe: Probe) {
        let lag = request.query["lag"].flatMap { LagLimit($0) }
        if lag == nil, request.query["lag"] != nil {
            return sendError(.badRequest, "lag is a size or a time, such as 1048576, 16MB, 500ms or 5s")
        }
        if request.path == "/", request.headers["accept"]?.contains("text/html") ?? false {
            return connection.sendResponse(dashboardResponse(.ok))
        }
        if let problem = service.environment.sharedState.watchdog.healthProblem {
            return sendError(.unavailable, problem)
        }
        respond({ $0.reportFetcher }) { node in
            let hasTags = probe.matches(tags: service.environment.settings.http.tags, query: request.query)
            let status: HTTPStatus =
                hasTags && probe.passes(node, lag: lag, replicationState: request.query["replication_state"])
                ? .ok : .unavailable
            return request.path == "/" ? dashboardResponse(status) : HTTPResponse(status, node.json)
        }
    }

    private func dashboardResponse(_ status: HTTPStatus) -> HTTPResponse {
        HTTPResponse(status, type: "text/html; charset=utf-8", body: PackageResources.dashboard_html).addingHeader(
            "Content-Security-Policy",
            Self.contentSecurityPolicy
        )
    }
}
