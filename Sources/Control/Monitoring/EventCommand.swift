import DataDirectory
import EventLoop
import MariaDBServer
import NodeConfig
import NodeCore
import NodeLogging
import Telemetry

/// Runs `events.command` in the background for each incident, in order.
@LoopActor final class EventCommand {
    private static let waitingMax = 100

    /// How long `health` reports a failed command. The example Prometheus alert uses the same duration.
    private static let troubleMs = 300_000

    private let context: NodeContext
    private var failedMs: Int?
    /// The incidents that wait for the command. The command is currently running for the first one.
    private var incidents: [Incident] = []

    init(_ context: NodeContext) { self.context = context }

    var trouble: String? {
        guard let failedMs, EventLoop.nowMs() - failedMs < Self.troubleMs else { return nil }
        return "events.command has failed, so an event was not passed on; see events.log in the data directory."
    }

    func add(_ incident: Incident) {
        guard incidents.count <= Self.waitingMax else { return failed(incident, "\(Self.waitingMax) events are already queued") }
        incidents.append(incident)
        if incidents.count == 1 { next() }
    }

    private func next() {
        let (settings, folder) = (context.settings.events, context.directory.path)
        guard let incident = incidents.first, !settings.command.isEmpty else { return incidents = [] }
        let variables = ["DDBNODE_EVENT=\(incident.what)", "DDBNODE_NODE=\(incident.node)", "DDBNODE_SUMMARY=\(incident.summary)"]
        BoundedCommand.run(
            variables + settings.command, input: incident.document.bytes + [0x0a], in: folder, log: folder + "/events.log",
            milliseconds: settings.timeoutMs
        ) { [self] problem in
            LoopActor.post { [self] in
                if let problem { failed(incident, problem) }
                incidents.removeFirst()
                next()
            }
        }
    }

    private func failed(_ incident: Incident, _ why: String) {
        context.measures.commandsFailed += 1
        failedMs = EventLoop.nowMs()
        context.log.warning("events.command failed; what it printed is in events.log in the data directory", ["event": incident.what, "why": why])
    }
}
