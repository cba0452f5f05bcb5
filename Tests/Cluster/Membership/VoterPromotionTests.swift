import ClusterHarness
import Glibc
import Testing

extension LongTier {
    @Suite struct VoterPromotionTests {
        @Test func `a cluster grows to the number of copies that its commits need`() throws {
            let settings = ["failover": #"{"mode": "automatic"}"#, "replication": #"{"acks": 3}"#]
            let cluster = try Cluster()
            defer { cluster.remove() }
            for number in 1...4 {
                try cluster.add(number == 1 ? "master" : "node\(number)", settings).launch()
                try waitUntil("node \(number) votes", within: 60) {
                    (try? cluster.master.status("members"))?.hasSuffix("\(number)=voter") == true
                }
            }
            try waitUntil("the master accepts a write") {
                (try? cluster.master.connect().ok("CREATE DATABASE IF NOT EXISTS d")) != nil
            }
        }

        @Test func `commits stop counting a learner that falls silent during its promotion`() throws {
            let settings = [
                "failover": #"{"mode": "automatic", "electionTimeoutMs": 3000}"#,
                "replication": #"{"peerTimeoutMs": 120000, "ackTimeoutMs": 25000}"#,
            ]
            try Cluster.run(settings) { cluster in
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)"] {
                    try waitUntil(sql) { (try? cluster.master.connect().ok(sql)) != nil }
                }
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                cluster.slave(2).kill()
                let proxy = try LinkProxy(to: cluster.master.port)
                defer { proxy.stop() }
                // With a round trip of 1.5 s, the link's window carries about 90 of these writes a second.
                let writer = try Writer(cluster.master, from: 1, pauseMs: 30)
                let distant = try cluster.add("distant", settings, through: proxy.port)
                distant.settings["failover"] = #"{"mode": "automatic", "electionTimeoutMs": 3000, "votes": false}"#
                try distant.writeConfiguration()
                try distant.launch()
                try distant.waitUntilServing()
                // The promotion takes one round trip, within which the test must silence the learner.
                proxy.delay(by: .milliseconds(750))
                distant.settings["failover"] = settings["failover"]
                try distant.writeConfiguration()
                distant.signal(SIGHUP)
                try waitUntil("commits count the learner", within: 60) {
                    try cluster.master.status("commits").contains("until 3 nodes")
                }
                proxy.hold(.forth)
                try #require(try cluster.master.status("members").hasSuffix("4=learner"))
                let goal = writer.acknowledged + 20
                try waitUntil("commits continue", within: 20) { writer.acknowledged >= goal }
                proxy.letGo(.forth)
                try waitUntil("it votes", within: 60) { try cluster.master.status("members").hasSuffix("4=voter") }
                _ = try writer.end()
            }
        }
    }
}
