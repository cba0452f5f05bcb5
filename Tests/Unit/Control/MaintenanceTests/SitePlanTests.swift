import AdminAPI
import ClusterModel
import Telemetry
import Testing

@testable import Maintenance

extension ClusterOverview {
    /// Each letter is a node's site, and a capital one votes. Node 1 is master.
    fileprivate static func inSites(_ layout: String, preferring preferred: String? = nil, lost: String = "")
        -> ClusterOverview
    {
        var cluster = healthy
        cluster.members = layout.enumerated().map { index, letter in
            var node = Member(id: index + 1, address: "db\(index + 1):7001")
            node.site = letter.lowercased()
            node.votes = letter.isUppercase
            node.isNonVoter = letter.isLowercase
            guard node.site != lost else { return node }
            node.state = index == 0 ? .serving : .streaming
            node.isMaster = index == 0
            node.isServing = true
            node.lagMs = 0
            return node
        }
        let voters = cluster.members.count(where: \.votes)
        cluster.preferredSite = preferred
        cluster.hasAutomaticFailover = voters >= 3
        cluster.requiredCopies = voters >= 3 ? voters / 2 + 1 : 1
        return cluster
    }
}

struct SitePlanTests {
    @Test(arguments: [
        ("AAA", ""), ("ABC", "go go go"), ("AAB", "stop! go"), ("ABB", "go stop"), ("AABB", "stop stop"),
        ("AAAb", "stop! go"), ("AABBC", "go go go"), ("Ab", "stop! go"),
    ])
    func `the cost of each site's loss follows from its votes`(layout: String, expected: String) {
        let losses = ClusterOverview.inSites(layout).siteLosses.map {
            ($0.writesContinue ? "go" : "stop") + ($0.mayLoseWrites ? "!" : "")
        }
        #expect(losses.joined(separator: " ") == expected)
    }

    @Test func `a node that is down counts as lost too`() {
        var cluster = ClusterOverview.inSites("ABC")
        cluster.members[2].state = nil
        #expect(cluster.siteLosses.map(\.writesContinue) == [false, false, true])
        #expect(
            ClusterOverview.inSites("AAAb", lost: "b").siteLosses.first?.sentence.contains("no current copy") == true
        )
    }

    @Test func `a planned move takes the votes along only if the site has none`() throws {
        func steps(_ cluster: ClusterOverview) throws -> [OperationPlan.Step] {
            try OperationPlan(.switchoverToSite("b"), in: cluster).steps
        }
        #expect(try steps(.inSites("AABb", preferring: "a")) == [.switchover(from: 1, to: 3), .preferSite("b")])
        #expect(try steps(.inSites("AAAb")) == [.setVote(4, true), .switchover(from: 1, to: 4)])
        #expect(
            try steps(.inSites("AAAbbbb")) == (4...6).map { .setVote($0, true) } + [.switchover(from: 1, to: 4)]
                + (1...3).map { .setVote($0, false) }
        )
        for cluster in [ClusterOverview.inSites("AAA"), .inSites("BAA"), .inSites("AAAb", lost: "b")] {
            #expect(throws: OperationPlan.Refusal.self) { try steps(cluster) }
        }
    }

    @Test func `the survivors of a lost site get its votes`() throws {
        #expect(
            try OperationPlan(
                .promote(5, force: true, isSiteLost: true),
                in: .inSites("AAAbbb", preferring: "a", lost: "a")
            ).steps
                == [.promote(5, force: true, isSiteLost: true)] + (1...3).map { .setVote($0, false) } + [
                    .preferSite("b")
                ]
                + [5, 4, 6].map { .setVote($0, true) }
        )
        #expect(throws: OperationPlan.Refusal.self) {
            try OperationPlan(.promote(4, force: false), in: .inSites("AAAb", lost: "a"))
        }
    }

    @Test func `a restart keeps the master in its site, and a switchover elsewhere warns`() throws {
        #expect(try OperationPlan(.restart(1), in: .inSites("ABAb")).steps.first == .switchover(from: 1, to: 3))
        #expect(
            try OperationPlan(.switchover(to: 2), in: .inSites("ABA", preferring: "a")).warnings.first?.contains(
                "hand back"
            ) == true
        )
    }

    @Test func `doctor finds what a node lacks to do the master's work`() {
        var master = Inspection()
        var slave = Inspection()
        slave[.configurationVersion] = 0
        slave[.keylessTableCount] = 0
        for (name, kind) in [
            "ed25519": "plugin", "mariadb-backup": "program", "backup.repository": "setting",
            "tls.certificate": "setting",
        ] {
            master[.feature, name] = kind
        }
        master[.fingerprint, "backup"] = "1"
        slave[.fingerprint, "backup"] = "2"
        #expect(
            TakeoverReadiness(node: 2, facts: slave, master: master).findings.map(\.check)
                == ["backup", "takeover-backup", "takeover-plugin", "takeover-program", "takeover-setting"]
        )
    }
}
