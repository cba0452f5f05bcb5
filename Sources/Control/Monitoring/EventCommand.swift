import ClusterModel
import EventLoop
import JSONCoding
import MariaDBServer
import NodeConfig
import NodeLogging
import SystemIO
import Telemetry

/// Runs `events.command` in the background, for one incident at a time.
@LoopActor final class EventCommand {
    typealias Done = @LoopActor (StepResult) -> Void

    private static let queuedEventsMax: Int = 100
    /// How long `health` reports a failed command. The example Prometheus alert uses the same duration.
    private static let failureReportDurationMs: Int = 300_000

    private let directory: String
    private let log: NodeLog
    private let settings: @LoopActor () -> EventSettings
    private var lastFailureAtMs: Int?
    private var isRunning: Bool = false
    private var queue: [(incident: Incident, done: Done?)] = []
    private(set) var failureCount: Int = 0

    init(directory: String, log: NodeLog, settings: @escaping @LoopActor () -> EventSettings) {
        self.directory = directory
        self.log = log
        self.settings = settings
    }

    var isConfigured: Bool { !settings().hookCommand.isEmpty }

    var healthProblem: String? {
        guard let lastFailureAtMs, EventLoop.nowMs() - lastFailureAtMs < Self.failureReportDurationMs else {
            return nil
        }
        return "events.command has failed, so an event was not passed on; see events.log in the data directory."
    }

    /// Passes an ordinary event on, with one attempt.
    func enqueue(_ incident: Incident) {
        guard !settings().passesOnlyAlarms else { return }
        guard queue.count < Self.queuedEventsMax else {
            return recordFailure(incident, "\(Self.queuedEventsMax) events are already queued")
        }
        queue.append((incident, nil))
        runNext()
    }

    /// Passes an alarm on before the events that wait.
    func send(_ incident: Incident, done: @escaping Done) {
        queue.insert((incident, done), at: 0)
        runNext()
    }

    private func runNext() {
        guard !isRunning, !queue.isEmpty else { return }
        let (incident, done) = queue.removeFirst()
        let words: [String] = settings().hookCommand
        guard let program = words.first else {
            runNext()
            return done?(.succeeded) ?? ()
        }
        let variables: [String: String?] = [
            "DDBNODE_EVENT": incident.eventName, "DDBNODE_NODE": incident.node, "DDBNODE_SUMMARY": incident.summary,
            "DDBNODE_SEVERITY": incident.severity.rawValue,
            "DDBNODE_KIND": done == nil ? nil : incident.details["kind"],
        ]
        isRunning = true
        BoundedCommand.run(
            ProcessCommand(program, Array(words.dropFirst()), environment: variables, in: directory),
            input: incident.json.encodedBytes + [0x0a],
            log: directory + "/events.log",
            milliseconds: settings().hookTimeoutMs
        ) { [self] result in
            LoopActor.post { [self] in
                if let failure = result.failure { recordFailure(incident, failure.description) }
                isRunning = false
                runNext()
                done?(result)
            }
        }
    }

    private func recordFailure(_ incident: Incident, _ why: String) {
        failureCount += 1
        lastFailureAtMs = EventLoop.nowMs()
        log.warning(
            "events.command failed; what it printed is in events.log in the data directory",
            ["event": incident.eventName, "why": why]
        )
    }
}
