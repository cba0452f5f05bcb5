import ClusterModel
import Maintenance
import Telemetry
import Testing

extension ClusterOverview {
    /// Node 1 is master, and node 3 has applied more than node 2.
    static var healthy: ClusterOverview {
        let members = (1...3).map { id in
            var node = Member(id: id, address: "db\(id):7001")
            node.state = id == 1 ? .serving : .streaming
            node.isMaster = id == 1
            node.votes = true
            node.isServing = true
            node.applied = Position(list: "0-1-\(id)")
            node.lagMs = id == 1 ? nil : 0
            node.version = "0.2.0"
            node.databaseVersion = "10.11.19-MariaDB"
            node.diskFreeBytes = 50 << 30
            node.diskSizeBytes = 100 << 30
            node.health = "All is well: it works."
            return node
        }
        var cluster = ClusterOverview(name: "shop", reportedBy: 2, members: members)
        cluster.level = .well
        cluster.verdict = "All is well."
        return cluster
    }

    func without(_ id: Int) -> ClusterOverview {
        var cluster = self
        cluster.members[id - 1] = Member(id: id, address: "db\(id):7001")
        cluster.members[id - 1].votes = true
        cluster.members[id - 1].problem = "does not answer"
        cluster.level = .warning
        return cluster
    }
}

struct OperationPlanTests {
    private func refusal(_ request: OperationPlan.Request, _ cluster: ClusterOverview) -> String {
        #expect(throws: OperationPlan.Refusal.self) { try OperationPlan(request, in: cluster) }?.reason ?? ""
    }

    @Test func `a rolling restart ends with the former master`() throws {
        #expect(
            try OperationPlan(.rollingRestart, in: .healthy).steps == [
                .restart(2), .restart(3), .switchover(from: 1, to: 3), .restart(1),
            ]
        )
        #expect(refusal(.rollingRestart, .healthy.without(2)).hasPrefix("node 2 does not answer"))
    }

    @Test func `a master switches over before it is restarted or removed`() throws {
        #expect(try OperationPlan(.restart(1), in: .healthy).steps == [.switchover(from: 1, to: 3), .restart(1)])
        #expect(
            try OperationPlan(.remove(1), in: .healthy.without(3)).steps == [.switchover(from: 1, to: 2), .remove(1)]
        )
        #expect(refusal(.rebuild(1), .healthy).contains("is the master"))
    }

    @Test func `a plan that makes commits asynchronous says so`() throws {
        var cluster = ClusterOverview.healthy
        cluster.requiredCopies = 2
        for (acks, isAsynchronous) in [(.automatic, true), (.majority, false), (.slaves(1), false)]
            as [(CommitAcks, Bool)]
        {
            cluster.acks = acks
            for request in [.remove(3), .setVote(3, false)] as [OperationPlan.Request] {
                #expect(
                    try OperationPlan(request, in: cluster).warnings.contains { $0.contains("asynchronous") }
                        == isAsynchronous
                )
            }
        }
    }

    @Test func `a plan warns when it endangers the quorum or acknowledged writes`() throws {
        #expect(try OperationPlan(.restart(2), in: .healthy).warnings == [])
        #expect(
            try OperationPlan(.restart(2), in: .healthy.without(3)).warnings.contains { $0.contains("not a majority") }
        )
        #expect(
            try OperationPlan(.remove(3), in: .healthy.without(3)).warnings.contains {
                $0.contains("no automatic failover")
            }
        )
        #expect(
            try OperationPlan(.promote(2, force: true), in: .healthy.without(1)).warnings.contains {
                $0.contains("are lost")
            }
        )
    }

    @Test func `impossible targets are refused`() {
        #expect(refusal(.switchover(to: 9), .healthy) == "the cluster has no node 9; its nodes are 1, 2, 3")
        #expect(refusal(.switchover(to: 1), .healthy) == "node 1 is master already")
        #expect(refusal(.switchover(to: 3), .healthy.without(3)).contains("does not answer"))
        #expect(refusal(.switchover(to: nil), .healthy.without(1)).contains("no master"))
        #expect(refusal(.promote(2, force: true), .healthy).contains("ddbnode switchover --to 2"))
    }

    @Test func `an overview survives its table`() {
        for cluster in [ClusterOverview.healthy, .healthy.without(1)] {
            #expect(ClusterOverview(rows: cluster.rows) == cluster)
        }
        #expect(ClusterOverview(rows: [["1", "role", "master"]]) == nil)
    }
}
