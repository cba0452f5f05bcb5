import ClusterModel
import DataDirectory
import EventLoop
import JSONCoding
import MariaDBServer
import NodeConfig
import NodeCore
import NodeLogging
import SystemIO
import Telemetry

/// Runs `events.command` in the background for each incident, in order.
@LoopActor final class EventCommand {
    private static let queuedEventsMax = 100

    /// How long `health` reports a failed command. The example Prometheus alert uses the same duration.
    private static let failureReportDurationMs = 300_000

    private let context: NodeContext
    private var lastFailureAtMs: Int?
    /// The incidents that wait for the command. The command is currently running for the first one.
    private var queuedIncidents: [Incident] = []

    init(_ context: NodeContext) { self.context = context }

    var healthProblem: String? {
        guard let lastFailureAtMs, EventLoop.nowMs() - lastFailureAtMs < Self.failureReportDurationMs else {
            return nil
        }
        return "events.command has failed, so an event was not passed on; see events.log in the data directory."
    }

    func enqueue(_ incident: Incident) {
        guard queuedIncidents.count <= Self.queuedEventsMax else {
            return recordFailure(incident, "\(Self.queuedEventsMax) events are already queued")
        }
        queuedIncidents.append(incident)
        if queuedIncidents.count == 1 { runNextCommand() }
    }

    private func runNextCommand() {
        let settings = context.settings.events
        let folder = context.directory.path
        guard let incident = queuedIncidents.first, let program = settings.hookCommand.first else {
            return queuedIncidents = []
        }
        let variables: [String: String?] = [
            "DDBNODE_EVENT": incident.eventName, "DDBNODE_NODE": "\(incident.node)",
            "DDBNODE_SUMMARY": incident.summary,
        ]
        let command: ProcessCommand = ProcessCommand(
            program,
            Array(settings.hookCommand.dropFirst()),
            environment: variables,
            in: folder
        )
        BoundedCommand.run(
            command,
            input: incident.json.encodedBytes + [0x0a],
            log: folder + "/events.log",
            milliseconds: settings.hookTimeoutMs
        ) { [self] result in
            LoopActor.post { [self] in
                if let failure = result.failure { recordFailure(incident, failure.description) }
                queuedIncidents.removeFirst()
                runNextCommand()
            }
        }
    }

    private func recordFailure(_ incident: Incident, _ why: String) {
        context.counters.eventCommandFailures += 1
        lastFailureAtMs = EventLoop.nowMs()
        context.log.warning(
            "events.command failed; what it printed is in events.log in the data directory",
            ["event": incident.eventName, "why": why]
        )
    }
}
