import ClusterModel
import DataDirectory
import EventLoop
import JSONCoding
import Monitoring
import NodeConfig
import NodeLogging
import SystemIO
import Telemetry

/// Lets a gateway speak for itself. It keeps the cluster's receiver in its data directory, because it may start while
/// there is no master.
@LoopActor final class GatewayAlarms {
    private struct Record: Equatable, Codable {
        var cluster: String
        var receiver: AlarmReceiver?
        var delayMs: Int
    }

    private let name: String = "gateway \(ProcessEnvironment.hostName)"
    private let file: BackgroundFile
    private let settings: @LoopActor () -> NodeSettings
    private var record: Record?
    private var speaker: AlarmSpeaker?

    init(_ loop: EventLoop, directory: String, log: NodeLog, settings: @escaping @LoopActor () -> NodeSettings) {
        let path: String = directory + "/gateway.alarms"
        self.settings = settings
        file = BackgroundFile(loop, path: path, log: log, failureMessage: "the receiver of alarms can't be stored")
        do throws(TextFile.Problem) {
            if case .checked(let text)? = try TextFile.readChecksummed(path) { record = JSON.decode(text.utf8) }
        } catch {
            log.warning(
                "the receiver of alarms is unknown until a master names it",
                ["file": path, "error": "\(error)"]
            )
        }
        speaker = AlarmSpeaker(loop, directory: directory, log: log) {
            settings().events
        } identity: { [unowned self] in
            AlarmSpeaker.Identity(name: name, nodeID: "", cluster: record?.cluster ?? settings().cluster.name)
        }
        speaker?.receiver = record?.receiver
    }

    var healthProblem: String? { speaker?.healthProblem }

    func masterNamed(_ receiver: AlarmReceiver?, delayMs: Int, cluster: String) {
        let new: Record = Record(cluster: cluster, receiver: receiver, delayMs: delayMs)
        guard new != record else { return }
        // A cluster that has never had a receiver leaves no file.
        if receiver != nil || record?.receiver != nil { file.replace(with: JSON.line(new) + "\n") }
        record = new
        speaker?.receiver = receiver
    }

    /// Call this about once a second.
    func check(_ problems: [HealthProblem]) {
        guard let speaker else { return }
        let own: Int = settings().events.alarmDelayMs
        let observations: [AlarmWatch.Observation] = (speaker.hasListener ? problems : []).map {
            AlarmWatch.Observation(Alarm(HealthProblem($0.kind, "The \(name) reports: \($0.text)"), of: name))
        }
        speaker.check(observations, delayMs: own == EventSettings.defaultAlarmDelayMs ? record?.delayMs ?? own : own)
    }

    /// `done` gets the failure of `GatewayMessage.alarmTested`.
    func test(_ receiver: AlarmReceiver?, done: @escaping @LoopActor (String?) -> Void) {
        guard let speaker, receiver != nil || speaker.hasListener else { return done(nil) }
        speaker.test(receiver) { done($0.failure?.description ?? "") }
    }
}
