import ClusterHarness
import Testing

extension ClusterTier {
    /// All nodes judge commits and elections by the member list.
    @Suite struct AcksAndVotesTests {
        private static let automatic = ["failover": #"{"mode": "automatic"}"#]

        @Test func `a slave's own acks elect nobody, and the master's apply without a restart`() throws {
            try Cluster.run(Self.automatic.merging(["replication": #"{"acks": 0}"#]) { $1 }) { cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                for slave in cluster.slaves {
                    try slave.reload(["replication": #"{"acks": "majority"}"#])
                    try waitUntil("it has reloaded") { slave.logText.contains("changed=replication.acks") }
                    #expect(try slave.status("failover").hasPrefix("manual"))
                    slave.kill()
                }
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY) SELECT 1 AS i"] {
                    try cluster.master.connect().ok(sql)
                }
                try cluster.master.reload(["replication": #"{"acks": "majority"}"#])
                try waitUntil("commits wait") { try cluster.master.status("replication.acks").hasPrefix("1,") }
                #expect(try cluster.master.status("failover").hasPrefix("manual"))
                for slave in cluster.slaves { try slave.launch() }
                try waitUntil("failover is automatic") {
                    cluster.slaves.allSatisfy { (try? $0.status("failover"))?.hasPrefix("automatic") == true }
                }
                cluster.master.kill()
                #expect(try cluster.waitForLeader().connect().rows("SELECT * FROM d.t") == ["1"])
            }
        }

        @Test func `a vote that cannot be taken now is not taken later, and a taken one survives a failover`() throws {
            try Cluster.run(slaves: 3, Self.automatic) { cluster in
                let all = "1=voter 2=voter 3=voter 4=voter"
                try waitUntil("all vote") { try cluster.nodes.allSatisfy { try $0.status("members") == all } }
                for number in [1, 2] { try cluster.slave(number).hold() }
                #expect(try cluster.master.connect().run(".vote 1 off").error != nil)
                for number in [1, 2] { cluster.slave(number).kill() }
                try waitUntil("the master notices") { cluster.master.health?.hasPrefix("All is well") == false }
                #expect(try cluster.master.connect().run(".vote 4 off").error != nil)
                for number in [1, 2] { try cluster.slave(number).launch() }
                try waitUntil("all is well") {
                    cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                }
                let leader = try cluster.waitForLeader()
                #expect(try leader.status("members") == all)
                let id = leader === cluster.slave(3) ? 3 : 4
                try leader.connect().ok(".vote \(id) off")
                leader.kill()
                let next = try cluster.waitForLeader()
                try leader.launch()
                try waitUntil("all is well") {
                    cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                }
                #expect(try next.status("members") == all.replacing("\(id)=voter", with: "\(id)=learner"))
            }
        }
    }
}
