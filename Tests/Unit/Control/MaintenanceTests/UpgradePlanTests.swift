import AdminAPI
import ClusterModel
import Telemetry
import Testing

@testable import Maintenance

struct UpgradePlanTests {
    private static let new = ServerSeries(11, 8)
    private static let now = Moment(seconds: 1_000_000)

    /// Each letter is a node's series, and the capital one is master.
    private func cluster(_ layout: String) -> ClusterOverview {
        var cluster = ClusterOverview.healthy
        cluster.members = layout.enumerated().map { index, letter in
            var node = ClusterOverview.Member(id: index + 1, address: "db\(index + 1):7001")
            node.votes = true
            node.databaseVersion = letter.lowercased() == "o" ? "10.11.19" : "11.8.10"
            node.state = letter.isUppercase ? .serving : .streaming
            node.isMaster = letter.isUppercase
            node.isServing = true
            node.lagMs = 0
            return node
        }
        return cluster
    }

    private func plan(
        _ request: UpgradePlan.Request,
        _ cluster: ClusterOverview,
        _ change: (inout UpgradePlan.Facts) -> Void = { _ in }
    ) throws
        -> UpgradePlan
    {
        var facts = UpgradePlan.Facts(now: Self.now)
        facts.record.backedUpAt = Self.now
        change(&facts)
        return try UpgradePlan(request, in: cluster, facts)
    }

    @Test func `the slaves are upgraded first, and each is verified`() throws {
        #expect(
            try plan(.advance, cluster("Ooo")) { $0.record.backedUpAt = Moment(seconds: 0) }.steps == [
                .backUp, .verify,
            ]
        )
        let second = try plan(.advance, cluster("Ono"))
        #expect(second.steps == [.verify] && !second.needsConfirmation && second.next[0].hasPrefix("On node 3"))
        var ready = cluster("Onn")
        ready.members[2].applied = Position(GTID(domain: 0, server: 1, sequence: 9))
        let last = try plan(.advance, ready)
        #expect(last.steps == [.verify, .choose(Self.new), .switchover(from: 1, to: 3), .awaitNewBackup])
        #expect(last.needsConfirmation)
        #expect(try plan(.advance, cluster("Nnn")).next.isEmpty)
    }

    @Test func `a cluster without backups needs the operator's word`() throws {
        func lack(_ facts: inout UpgradePlan.Facts) {
            facts.record.backedUpAt = nil
            facts.hasBackups = false
        }
        #expect(throws: OperationPlan.Refusal.self) { try plan(.advance, cluster("Ooo"), lack) }
        let skipping = try plan(.advance, cluster("Ooo")) {
            lack(&$0)
            $0.skipsBackup = true
        }
        #expect(skipping.steps == [.verify])
    }

    @Test func `nothing runs while a node is down`() throws {
        var broken = cluster("Onn")
        broken.members[2].state = nil
        let result = try plan(.advance, broken)
        #expect(result.isBlocked && result.steps.isEmpty)
    }

    @Test func `the way back is open until the older node fails or the operator gives it up`() throws {
        var switched = cluster("oNn")
        func choose(_ facts: inout UpgradePlan.Facts) { facts.record.chosenSeries = Self.new }
        #expect(
            try plan(.revert, switched, choose).steps == [
                .verify, .switchover(from: 2, to: 1), .forget, .awaitNewBackup,
            ]
        )
        #expect(throws: OperationPlan.Refusal.self) {
            try plan(.revert, switched) {
                $0.record.chosenSeries = Self.new
                $0.record.isFinished = true
            }
        }
        #expect(throws: OperationPlan.Refusal.self) { try plan(.finish, switched) }
        switched.members[0].state = .applyFailed
        #expect(try plan(.advance, switched, choose).isWayBackOpen == false)
        #expect(throws: OperationPlan.Refusal.self) { try plan(.revert, switched, choose) }
        #expect(try plan(.finish, switched, choose).steps == [.finish])
        #expect(try plan(.finish, switched).steps == [.choose(Self.new), .finish])
        switched.members[0].state = nil
        switched.members[0].databaseVersion = ""
        #expect(try plan(.finish, switched).isBlocked)
    }

    @Test func `a lag or an outage of the older node does not close the way back`() throws {
        var lagging = cluster("oNn")
        lagging.members[0].lagMs = 60_000
        var down = cluster("oNn")
        down.members[0].state = nil
        for switched in [lagging, down] {
            let result = try plan(.advance, switched) { $0.record.chosenSeries = Self.new }
            #expect(result.isWayBackOpen != false && !result.standing.joined().contains("has closed"))
        }
    }

    @Test func `an untested series is the target only if it is named or installed`() throws {
        #expect(try plan(.advance, cluster("Ooo")).target == Self.new)
        #expect(try plan(.advance, cluster("Nnn")).target == nil)
        #expect(try plan(.advance, cluster("Nnn")) { $0.installed[2] = .latest }.target == .latest)
        let named = try plan(.advance, cluster("Nnn")) { $0.wanted = .latest }
        #expect(named.target == .latest && named.standing.joined().contains("not tested"))
        #expect(throws: OperationPlan.Refusal.self) {
            try plan(.advance, cluster("Nnn")) { $0.wanted = ServerSeries(10, 11) }
        }
    }

    @Test func `a switchover stays within the master's series if it can`() throws {
        #expect(try OperationPlan(.switchover(to: nil), in: cluster("Ono")).steps == [.switchover(from: 1, to: 3)])
        #expect(throws: OperationPlan.Refusal.self) { try OperationPlan(.switchover(to: 2), in: cluster("Ono")) }
        #expect(throws: OperationPlan.Refusal.self) { try OperationPlan(.switchover(to: 1), in: cluster("oNn")) }
    }
}
