import ClusterModel
import Consensus
import Foundation
import JSONCoding
import Telemetry
import Testing

@Suite struct AlarmTests {
    /// Three nodes, of which the first is the master that speaks.
    private struct Scene {
        var reports: [NodeReport] = (1...3).map { id in
            var report = NodeReport()
            report.id = id
            report.role = id == 1 ? .master : .slave
            report.state = id == 1 ? .serving : .streaming
            (report.isServing, report.isDatabaseHealthy, report.isInContactWithMaster) = (true, true, true)
            (report.acceptsWrites, report.hasAutomaticFailover) = (id == 1, true)
            (report.lagMs, report.failuresTolerated, report.problems) = (0, 1, [])
            return report
        }
        var memberCount = 3
        var restarts: [Int: Int] = [:]

        /// Returns the alarms of a state that lasts so long.
        func alarms(seconds: Int = 30) -> [Alarm] {
            let members = (1...memberCount).compactMap { NodeID(rawValue: UInt32($0)) }.map {
                Member(id: $0, uuid: "\($0)", address: NodeAddress(host: "a", port: 1), kind: .voter)
            }
            let summary = ClusterSummary(
                name: "c",
                MemberSet(stamp: MemberSetStamp(epoch: .first, version: 1), members: members),
                own: reports[0],
                others: Array(reports.dropFirst())
            )
            var watch = AlarmWatch()
            return (0...seconds).flatMap {
                watch.check(summary.observations(restarts: restarts), delayMs: 10_000, nowMs: $0 * 1000, unixMs: 0)
            }
        }
    }

    @Test(arguments: ProblemKind.allCases)
    func `every kind of problem gives one alarm, and the manual lists it`(_ kind: ProblemKind) throws {
        var scene = Scene()
        switch kind {
        case .noMaster:
            scene.reports = [scene.reports[1]]
            scene.reports[0].isInContactWithMaster = false
        case .writesStopped:
            scene.reports.removeLast(2)
            scene.reports[0].acceptsWrites = false
        case .nodeUnreachable: scene.reports.removeLast()
        case .nodeDisconnected: scene.reports[2].isInContactWithMaster = false
        case .diskFailed:
            scene.reports[2].state = .diskFull
            scene.reports[2].problems = [HealthProblem(.diskLow, "It is low.")]
        case .databaseDown: scene.reports[2].isDatabaseHealthy = false
        case .replicationStopped: scene.reports[2].state = .applyFailed
        case .snapshot: scene.reports[2].state = .takingSnapshot
        case .lag: scene.reports[2].lagMs = 5000
        case .other: (scene.reports[2].problems, scene.reports[2].healthProblems) = (nil, "It is old.")
        default:
            for index in kind.scope == .cluster ? [1, 2] : [2] {
                scene.reports[index].problems = [HealthProblem(kind, "It has failed.")]
            }
        }
        #expect(scene.alarms().map(\.kind) == [kind] && scene.alarms(seconds: 9).isEmpty)
        let page = URL(filePath: #filePath).appending(path: "../../../../../Docs/Alarms.md").standardized
        let rows = try String(contentsOf: page, encoding: .utf8).split(separator: "\n")
        #expect(rows.contains { $0.contains("`\(kind.rawValue)`") && $0.contains("| \(kind.severity.rawValue) |") })
    }

    @Test func `a chosen layout, an import and a follower are silent`() {
        var (alone, importing, follower) = (Scene(), Scene(), Scene())
        alone.memberCount = 1
        alone.reports.removeLast(2)
        (alone.reports[0].failuresTolerated, alone.reports[0].hasAutomaticFailover) = (0, false)
        (importing.reports[0].isImporting, importing.reports[0].acceptsWrites) = (true, false)
        importing.reports[1].lagMs = 60_000
        follower.reports = [follower.reports[1], follower.reports[0]]
        #expect([Scene(), alone, importing, follower].flatMap { $0.alarms() }.isEmpty)
    }

    @Test func `a restart holds back only its own node, and only for a time`() {
        var scene = Scene()
        scene.restarts = [3: 0]
        scene.reports.removeLast()
        scene.reports[1].problems = [HealthProblem(.diskLow, "It is low.")]
        #expect(scene.alarms(seconds: 600).map(\.kind) == [.diskLow])
        #expect(scene.alarms(seconds: 615).map(\.kind) == [.diskLow, .nodeUnreachable])
    }

    private let lag = AlarmWatch.Observation(Alarm(HealthProblem(.lag, "It lags."), of: "node 2"))

    /// Returns the second and the state of each message.
    private func messages(seconds: Int, isPresent: (Int) -> Bool) -> [String] {
        var watch = AlarmWatch()
        return (0...seconds).flatMap { second in
            watch.check(isPresent(second) ? [lag] : [], delayMs: 10_000, nowMs: second * 1000, unixMs: second * 1000)
                .map { "\(second) \($0.state.rawValue)" }
        }
    }

    @Test func `an alarm is repeated daily, and a problem that comes and goes is one alarm`() {
        #expect(messages(seconds: 86_600) { $0 < 86_500 } == ["10 alarm", "86410 alarm", "86510 recovery"])
        #expect(messages(seconds: 300) { $0 % 60 < 9 }.isEmpty)
        #expect(messages(seconds: 300) { $0 % 8 < 6 }.count == 1)
    }

    @Test func `a new master does not repeat an alarm, and reports its end`() {
        var (first, second) = (AlarmWatch(), AlarmWatch())
        _ = first.check([lag], delayMs: 0, nowMs: 0, unixMs: 0)
        second.adopt(Array(first.raised.values))
        let states = [[lag], []].flatMap { second.check($0, delayMs: 0, nowMs: 0, unixMs: 1).map(\.state) }
        #expect(states == [.recovered])
    }

    @Test func `an alarm keeps its kind until its recovery`() {
        var watch = AlarmWatch()
        let days: [[ProblemKind]] = [[.nodeUnreachable], [.databaseDown], []]
        let kinds = days.enumerated().flatMap { day, kinds in
            let seen = kinds.map { AlarmWatch.Observation(Alarm(HealthProblem($0, "It is so."), of: "node 2")) }
            return watch.check(seen, delayMs: 0, nowMs: 0, unixMs: day * AlarmWatch.reminderMs).map(\.kind)
        }
        #expect(kinds == [.nodeUnreachable, .nodeUnreachable, .nodeUnreachable])
    }

    @Test func `the problem of a node that falls silent is not over`() {
        var watch = AlarmWatch()
        let states = [ProblemKind.diskLow, .nodeUnreachable].flatMap { kind in
            let seen = AlarmWatch.Observation(Alarm(HealthProblem(kind, "It is so."), of: "node 2"))
            return watch.check([seen], delayMs: 0, nowMs: 0, unixMs: 0).map(\.state)
        }
        #expect(states == [.raised, .raised])
    }

    private func incident(_ summary: String) -> Incident {
        let details = [
            "summary": summary, "cluster": "c", "speaker": "gateway a\r\nX: <!here>", "severity": "critical",
        ]
        return Incident(time: "t", node: "1", what: "alarm", details: details)
    }

    @Test func `only the latest state waits, and a letter that fails delays no other`() throws {
        var outbox = AlarmOutbox()
        outbox.add(incident("old"), key: "a", nowMs: 0)
        outbox.add(incident("other"), key: "b", nowMs: 1)
        let old = try #require(outbox.next(nowMs: 1))
        outbox.attemptEnded(old, failure: "503", nowMs: 1)
        let other = try #require(outbox.next(nowMs: 2))
        outbox.attemptEnded(other, failure: nil, nowMs: 2)
        #expect(other.key == "b" && outbox.next(nowMs: 3) == nil && outbox.next(nowMs: 60_000) == old)
        outbox.add(incident("new"), key: "a", nowMs: 4)
        outbox.attemptEnded(old, failure: nil, nowMs: 5)
        #expect(outbox.next(nowMs: 5)?.incident.summary == "new")
    }

    @Test func `an alarm names the commands of a shell`() {
        let alarm = Alarm(HealthProblem(.noMaster, "Run .promote force, or run .resume."), of: "")
        #expect(alarm.text == "Run ddbnode promote --force, or run ddbnode resume.")
    }

    @Test func `names stay text in a chat and in a header`() throws {
        let hostile = incident("The table ```<!channel> <http://a|b> \"x\" has failed.")
        let text = try #require(JSON.members(of: WebhookMessage(hostile, as: .slack).body)?["text"])
        #expect(!text.contains("<") && text.ranges(of: "```").count == 2 && text.contains("&lt;!channel&gt;"))
        let headers = WebhookMessage(hostile, as: .ntfy).headers
        #expect(headers["Priority"] == "urgent" && headers.values.allSatisfy { !$0.contains(where: \.isNewline) })
        let hosts = ["https://u:p@h:1/t?k", "file:///etc/passwd", "http://h/a b", "http://h\n"].map(AlarmReceiver.host)
        #expect(hosts == ["h:1", nil, nil, nil])
    }
}
