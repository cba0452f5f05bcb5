import Authentication
import ClusterModel
package import EventLoop
import HTTPProtocol
import JSONCoding
import NodeConfig
import NodeCore
package import SessionRuntime
package import SystemIO
import Telemetry

/// Answers a gateway's probes and `/metrics`.
package struct GatewayRoutes {
    private let service: ClientService
    private let meters: [LoopMeter]

    package init(_ service: ClientService, meters: [LoopMeter]) {
        self.service = service
        self.meters = meters
    }

    /// Listens on this event loop until the process exits.
    package func listen(_ bound: Listener.BoundSocket) throws(SystemError) {
        try HTTPConnection.listen(bound, service) { $0.sendResponse(response(to: $1)) }
    }

    private var node: NodeFacts { service.environment.node }
    private var hangProblem: String? { service.environment.sharedState.watchdog.healthProblem }
    private var problem: String? { hangProblem ?? node.gatewayProblem }
    private var clientCount: Int { service.environment.sharedState.slots.clientCount }

    private func response(to request: HTTPRequest) -> HTTPResponse {
        guard ["GET", "HEAD", "OPTIONS"].contains(request.method) else {
            return HTTPResponse(.methodNotAllowed, error: "a gateway allows only GET, HEAD, OPTIONS").addingHeader(
                "Allow",
                "GET, HEAD, OPTIONS"
            )
        }
        switch request.path {
        case "/liveness": return HTTPResponse(hangProblem == nil ? .ok : .unavailable, state)
        case "/", "/health", "/readiness": return HTTPResponse(problem == nil ? .ok : .unavailable, state)
        case "/metrics":
            return HTTPResponse(.ok, type: "text/plain; version=0.0.4; charset=utf-8", body: Array(metrics.utf8))
        default:
            return HTTPResponse(
                .notFound,
                error: "there is nothing here; a gateway has /health, /readiness, /liveness and /metrics"
            )
        }
    }

    private var state: JSON {
        .object([
            ("role", .text("gateway")), ("master", .text(node.masterAddress?.description)),
            ("clients", .number(clientCount)), ("problem", .text(problem)),
        ])
    }

    private var metrics: String {
        var out: PrometheusWriter = PrometheusWriter()
        let labels: [String] = [
            PrometheusWriter.formatLabel("cluster", node.settings.cluster.name),
            PrometheusWriter.formatLabel("version", DDBVersion.text),
        ]
        out.writeGauges("gateway_info", "The gateway's identity; always 1.", [(labels.joined(separator: ","), 1)])
        out.writeBooleanGauge("gateway_ready", "Whether the gateway has a master and accepts clients.", problem == nil)
        out.writeGauge(
            "gateway_nodes_reachable",
            "The addresses at which the gateway hears a node.",
            node.gateway?.reachableNodeCount
        )
        let loops: [LoopCounters] = meters.map(\.counters)
        out.writeCounters(
            "gateway_round_trips_saved",
            "Requests for which no client has waited on the master.",
            Shortcut.allCases.map { kind in
                (
                    PrometheusWriter.formatLabel("request", kind.rawValue),
                    loops.reduce(0) { $0 + $1.savedRoundTripCounts[kind, default: 0] }
                )
            }
        )
        out.writeSessionMetrics(
            loops,
            clientCount: clientCount,
            clientsMax: node.settings.limits.connectionsMax
        )
        return out.text
    }
}
