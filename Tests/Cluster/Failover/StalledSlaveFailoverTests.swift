import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// The master dies while databases of slaves can't apply what they hold.
    @Suite struct StalledSlaveFailoverTests {
        private func run(_ body: (Cluster) throws -> Void) throws {
            try Cluster.run(["failover": #"{"mode": "automatic", "electionTimeoutMs": 1000, "clientWaitMs": 20000}"#]) {
                cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.master.connect().ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                try body(cluster)
            }
        }

        /// Its database can't apply the row that is written next.
        private func spoil(_ slaves: [NodeProcess], row: Int) throws {
            for slave in slaves { try slave.root("SET sql_log_bin=0; INSERT INTO d.t VALUES (\(row))") }
        }

        private func waitUntilStuck(_ slave: NodeProcess) throws {
            try waitUntil("\(slave.name) can't apply") { try slave.status("applier").contains("1062") }
        }

        @Test func `a slave that can't apply and alone has the last write passes it on to one that can`() throws {
            try run { cluster in
                let stuck = cluster.slave(1)
                let well = cluster.slave(2)
                try spoil([stuck], row: 5)
                well.kill()
                try cluster.master.connect().ok("INSERT INTO d.t VALUES (5)")
                try waitUntilStuck(stuck)
                cluster.master.kill()
                try well.launch()
                try waitUntil("the other is master", within: 40) { cluster.leader === well }
                #expect(try well.connect().rows("SELECT v FROM d.t") == ["5"])
                #expect(stuck.logs("handing over to a node whose database works"))
                try well.connect().ok("INSERT INTO d.t VALUES (6)")
                try cluster.master.launch()
                try cluster.master.waitUntilServing()
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a slave with manual failover is not given the role back by a winner with a backlog`() throws {
            try run { cluster in
                let manual = cluster.slave(1)
                let other = cluster.slave(2)
                try manual.reload(["failover": #"{"mode": "manual", "electionTimeoutMs": 1000, "clientWaitMs": 20000}"#]
                )
                try waitUntil("it has reloaded") { try manual.status("failover").hasPrefix("manual") }
                other.kill()
                try cluster.master.connect().ok(
                    "CREATE TABLE d.large (i INT PRIMARY KEY) SELECT seq AS i FROM d.seq_1_to_400000"
                )
                try waitUntil("it has applied the table") {
                    try manual.status("applied") == cluster.master.status("applied")
                }
                cluster.master.kill()
                try other.launch()
                try waitUntil("the other is master", within: 90) { cluster.leader === other }
                #expect(!manual.logText.contains("serving as master"))
            }
        }

        @Test func `a slave with manual failover that alone has the last write hands its log over, and does not serve`()
            throws
        {
            try run { cluster in
                let manual = cluster.slave(1)
                let other = cluster.slave(2)
                try manual.reload(["failover": #"{"mode": "manual", "electionTimeoutMs": 1000, "clientWaitMs": 20000}"#]
                )
                try waitUntil("it has reloaded") { try manual.status("failover").hasPrefix("manual") }
                other.kill()
                try cluster.master.connect().ok("INSERT INTO d.t VALUES (5)")
                cluster.master.kill()
                try other.launch()
                try waitUntil("the other is master", within: 40) { cluster.leader === other }
                #expect(try other.connect().rows("SELECT v FROM d.t") == ["5"])
                #expect(manual.logs("handing the log over") && !manual.logText.contains("serving as master"))
                try other.connect().ok("INSERT INTO d.t VALUES (6)")
                #expect(try manual.status("failover").hasPrefix("manual"))
            }
        }

        @Test func `where no slave can apply the last write the elected one says why, and the old master goes on`()
            throws
        {
            try run { cluster in
                let old = cluster.master
                try spoil(Array(cluster.slaves), row: 5)
                try old.connect().ok("INSERT INTO d.t VALUES (5)")
                for slave in cluster.slaves { try waitUntilStuck(slave) }
                old.kill()
                let words = try waitFor("the elected one says so") {
                    try cluster.slaves.map { try $0.status("health") }.first {
                        $0.hasPrefix("No node can be master now")
                    }
                }
                #expect(words.contains("1062") && words.contains("Bring back"), "\(words)")
                let elected = try #require(
                    try cluster.slaves.first { try $0.connect().ok(".role").word("role") == "candidate" }
                )
                #expect(try elected.connect().refused("NOT-MASTER", ".switchover").contains("1062"))
                try old.launch()
                try waitUntil("the old master goes on", within: 40) { cluster.leader === old }
                try old.connect().ok("INSERT INTO d.t VALUES (6)")
                for slave in cluster.slaves {
                    try waitUntil("\(slave.name) is rebuilt", within: 60) { try slave.status("rebuilds") == "1" }
                }
                try cluster.requireSameEverywhere()
                #expect(try old.connect().rows("SELECT v FROM d.t ORDER BY v") == ["5", "6"])
            }
        }

        @Test func `a slave whose database does not start and alone has the last write passes it on`() throws {
            try run { cluster in
                let broken = cluster.slave(1)
                let well = cluster.slave(2)
                try broken.stop()
                try #require(Processes.shell("echo no > \(broken.data)/mariadb/ibdata1").code == 0)
                try broken.launch()
                try waitUntil("it says so", within: 60) {
                    (try? broken.status("health"))?.contains("does not start") ?? false
                }
                well.kill()
                try cluster.master.connect().ok("INSERT INTO d.t VALUES (5)")
                cluster.master.kill()
                try well.launch()
                try waitUntil("the other is master", within: 40) { cluster.leader === well }
                #expect(try well.connect().rows("SELECT v FROM d.t") == ["5"])
                #expect(broken.logs("handing over to a node whose database works"))
            }
        }
    }
}
