import AdminAPI
import ClusterModel
import Consensus
import Foundation
import JSONCoding
import PeerProtocol
import TableChecksums
import Telemetry
import Testing

/// The names of Swift's cases and properties are on the wire, so a rename must fail here. `Golden/control-messages.txt`
/// has one message on each line.
struct ControlMessageTests {
    private static let file = URL(filePath: #filePath).deletingLastPathComponent().appending(
        path: "Golden/control-messages.txt"
    )

    private func samples() throws -> [any Codable] {
        let node = try #require(NodeID(rawValue: 2))
        let address = NodeAddress(host: "h", port: 1)
        let gtid = try #require(GTID("0-258-9"))
        let epoch = Epoch(rawValue: 2)
        let time = Moment(seconds: 86_400)
        let table = TableName(database: "d", table: "t")
        let end = LogEnd(epoch: epoch, sequence: 9)
        let name = QualifiedName(database: "d", table: "t")
        let history = try #require(LogHistory(wireText: "0-258-9"))
        let record = ClusterConfiguration.Change(
            time: time,
            author: "a",
            command: "config set",
            key: "k",
            value: "1",
            formerValue: "0"
        )
        let document = ClusterConfiguration().setting(["k": "1", "gone": nil]).recording([record])
        let change = ConfigChange(["k": "1", "gone": nil], isForced: true)
        let kill = SessionKill(7, isQuery: true, by: "u")
        let source = ImportSource(address: address, user: "u", password: "p")
        var setting = ConfigReport.Setting("k", origin: "cluster")
        var report = NodeReport()
        setting.value = "1"
        setting.nextValue = "2"
        setting.clusterValue = "2"
        setting.reason = "r"
        setting.provenValue = "1"
        report.role = .slave
        report.lagMs = 1
        report.settings = SettingsSummary()
        report.features = [.controlMessages, .orderedConfiguration]
        report.gateways = [GatewayStatus(name: "g", address: "h:1", keyID: "k", version: "v", clientCount: 1)]
        let receiver = AlarmReceiver(webhook: "http://w", format: .ntfy, heartbeat: "http://h")
        let admin: [AdminRequest] = [
            .features, .config(.get), .config(.variable(name: "v")), .config(.history), .config(.change(change)),
            .config(.check(change)), .config(.backupKey),
            .config(.probeBackup(change, probe: RepositoryProbe(.write, token: .max, nodes: [1]))),
            .config(.merge(document, isBackupAccess: false)), .backup(.status(job: "j")), .backup(.archiveEnd),
            .backup(.drill(history: "h")), .backup(.create(isNewRepository: true)), .backup(.prove),
            .backup(.search(LogQuery(table: "d.t", kind: "drop", since: time, limit: 9))),
            .backup(
                .restoreTable(
                    TableRestoreRequest(table: name, copy: name, target: .before(gtid), history: "h", skipped: [gtid])
                )
            ),
            .importing(.check(source)), .importing(.start(source)), .importing(.status),
            .importing(.verify(id: "c", accepted: ["a"])), .importing(.recopy(name)),
            .importing(.cutover(CutoverOptions(reverse: true))), .importing(.abort), .importing(.revert),
            .importing(.finish(force: true)), .rotate(.use, secret: "s"), .upgradeState, .sessions,
            .activity(since: time, until: time), .importing(.allow(accounts: ["a"], addresses: ["h"])),
            .importing(.allow(accounts: ["a"], addresses: ["h"], reportsNoChange: true)),
            .alarms(.describe(comparing: nil)), .alarms(.store(receiver)), .alarms(.test(nil)),
            .alarms(.dismissGateways("g")), .seriesCheck(from: ServerSeries(10, 11), to: ServerSeries(11, 8)),
        ]
        let done = BackupJobStatus.done(
            bases: [CreatedBase(position: "p", history: "h")],
            tables: [RestoredTable(rowCount: 1, position: "p", time: "t")],
            changes: [LoggedChange(time: "t", gtid: "g", table: "t", kind: "k", rowCount: 1, history: "h")]
        )
        let answers: [AdminReply] = [
            .features([.controlMessages, .orderedConfiguration]),
            .settings(ConfigReport(revision: 1, settings: [setting], reloadError: "e")),
            .history([record]), .changed(revision: 1), .jobStarted(id: "j"), .job(.running(progress: "p")),
            .job(.failed("e")), .job(done),
            .archiveEnd(last: gtid, checkedAt: time),
            .findings([ImportFinding(.obstacle, check: "c", message: "m", fix: "f")]), .importStatus(ImportReport()),
            .values(["body": "1", "_0": "2"]),
        ]
        let period = try #require(ActivityLevel.covering(since: 10, until: 20, now: 30))
        var totals = ActivityTotals()
        totals.statements["s", default: DigestActivity()].durations.add(microseconds: 20)
        totals.statements["s"]?.time.add(.rowLock, microseconds: 20)
        totals.marks = [ActivityMark(unixSeconds: 1, .schema, "t")]
        let range = KeyRange(after: Key(["1"]), through: Key(["2"]))
        let elections: [ElectionRequest] = [
            .vote(
                VoteRequest(kind: .preVote, epoch: epoch, logEnd: end, stamp: MemberSetStamp(epoch: epoch, version: 1))
            ), .timeoutNow(epoch), .announceHandover(waitedMs: 1, trouble: "t"), .announceLeader(epoch),
            .memberList("l"), .peerStatus, .announceLockClaims,
            .neverServed(writer: 2, predecessor: Predecessor(writer: 1, lastHeardTerm: MasterTerm(rawValue: 3))),
            .lockClaimsSettled(epoch),
            .claim(SplitClaim(epoch: epoch, ageMs: 1, lastWrite: 9, history: history), memberList: "l"),
        ]
        let monitoring: [MonitoringRequest] = [
            .report, .samples(afterMs: 1), .events, .digests(most: 1), .sessions, .pause(node), .pause(nil),
            .acknowledge, .incident(time: "t", what: "failover", details: "{}"), .restarting(startedAtUnixMs: 1),
        ]
        let verifying: [VerifyRequest] = [
            .listNodes, .prepareSnapshot, .listTables(database: "d", table: "t", after: table),
            .readSchema(table, atLeast: 1), .pauseApplying, .snapshot(atLeast: 1), .snapshotAt(1), .endSnapshot,
            .findBoundary(table: table, range: range, row: 1),
            .checksum(table: table, range: range),
            .listRows(table: table, range: range, rowsMax: 1), .beginInBackground,
            .storeResult(summary: "s", isComplete: true),
        ]
        let requests: [PeerRequest] = [
            .kill(kill), .processes, .command(line: ".status", operatorName: "o"), .admin(.features, operatorName: "o"),
            .readConfiguration(epoch: epoch),
            .storeConfiguration(document),
            .fetchConfiguration(copy: ClusterConfiguration(), labels: ["node.2.site": nil]), .identify(instance: "i"),
            .activity(.now), .activity(.store(totals, at: 1)), .activity(.read(period)),
        ]
        let votes: [ElectionReply] = [
            .vote(VoteReply(isPreVote: true, asked: epoch, epoch: epoch, isGranted: true)), .memberList("l"),
            .epoch(epoch), .peerStatus(PeerStatus(id: node, epoch: epoch, logEnd: end, acknowledged: .unknown)),
            .side(hasYielded: true, undone: WriterID(server: 258)), .verdict(.join, history: history),
        ]
        let replies: [PeerReply] = [
            .election(votes), .killed(.done), .report(report), .rows([["a", nil]]),
            .verify(VerifyReply(nil, sequence: 1)), .verifyFailed(.busy),
            .command(.fields([.bareKey("k"), .text("t", "1"), .number("n", 1)])),
            .command(.table(AdminTable(["c"], [["1"]]))), .refused(code: "NOT-READY", message: "m"),
            .configuration(ClusterConfiguration()), .instance("i"), .failed,
            .sessions([SessionActivity()]), .activity([1: ActivityReport(period)], failure: "f"),
        ]
        let link: [GatewayMessage] = [
            .features([.controlMessages, .orderedConfiguration]),
            .report(.init(instance: "i", name: "n", version: "v", slot: 1, clientCount: 1)),
            .standing(.init(uuid: "u", promotion: .init(id: 1, atUnixMs: 2), undonePromotionID: 3, removed: ["r"])),
            .killed(request: 1, outcome: .done),
            .heartbeat(.init(epoch: 2, knowsMaster: true, electionTimeoutMs: 1000, slot: 1)),
            .members(cluster: "c", addresses: ["u": address]),
            .defaults(version: "v", replay: "all", variables: ["a": "b"]), .kill(request: 1, kill: kill),
            .renewedKey("k"), .revoked, .lockClaimsSettled(epoch: 2), .stopping,
            .alarms(receiver: receiver, delayMs: 1), .testAlarm(request: 1, receiver: nil),
            .alarmTested(request: 1, failure: ""),
        ]
        let nested: [PeerRequest] =
            elections.map { .election($0) } + monitoring.map { .monitoring($0) } + verifying.map { .verify($0) }
        let groups: [[any Codable]] = [admin, answers, nested, requests, replies, link]
        return groups.flatMap(\.self)
    }

    private func again<Message: Codable>(_ line: String, like: Message) -> String? {
        JSON.decode(line.utf8, as: Message.self).map { JSON.line($0) }
    }

    @Test func `every message keeps its encoding`() throws {
        let samples = try samples()
        let golden = try String(contentsOf: Self.file, encoding: .utf8).split(separator: "\n").map(String.init)
        let lines = samples.map { JSON.line($0) }
        let added = lines.filter { !golden.contains($0) }
        #expect(added.isEmpty, "The file lacks these lines:\n\(added.joined(separator: "\n"))")
        #expect(golden.filter { !lines.contains($0) } == [])
        for (line, sample) in zip(lines, samples) {
            #expect(again(line, like: sample) == line && !line.contains("\"_1\""))
        }
    }

    @Test func `unknown fields are ignored, and values out of range are refused`() {
        func request(_ text: String) -> PeerRequest? {
            JSON.decode(text.utf8, as: PeerRequest.self).flatMap { $0.isWellFormed ? $0 : nil }
        }
        #expect(request(#"{"identify":{"instance":"i","later":1}}"#) == .identify(instance: "i"))
        for text in [
            #"{"later":{}}"#, #"{"monitoring":{"body":{"pause":{"body":0}}}}"#,
            #"{"monitoring":{"body":{"digests":{"most":-1}}}}"#,
            #"{"election":{"body":{"announceLeader":{"body":18446744073709551615}}}}"#,
            String(repeating: "[", count: 100_000),
        ] { #expect(request(text) == nil, "\(text.prefix(80))") }
        #expect(
            Moment(wireText: "2027-02-30T00:00:00Z") == nil
                && Moment(wireText: "2027-01-01T00:00:00Z") == Moment(seconds: 1_798_761_600)
        )
    }
}
