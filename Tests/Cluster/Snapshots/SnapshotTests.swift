import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Slaves that can't be filled from the master's binlog copy its database.
    @Suite struct SnapshotTests {
        @Test func `a new slave that can't replay says what it does, gets everything, and follows`() throws {
            try Cluster.run(slaves: 0) { cluster in
                try cluster.fillUnreplayable()
                let slave = try cluster.add("slave1")
                try slave.launch()
                let pid = try cluster.master.holdCopy(to: slave)
                let words = try slave.connect().refused("NOT-READY", "SELECT 1")
                #expect(
                    words.contains("snapshot") && words.contains("receiving") && words.contains("bytes"),
                    "\(words)"
                )
                #expect(try slave.status("link").hasPrefix("taking-snapshot: receiving"))
                #expect(try slave.status("health").contains("takes a snapshot"))
                let expected = try waitFor("its size is told") {
                    try cluster.master.status("snapshot.serving").firstMatch(of: /bytes to 2@.*, of about (\d+) bytes/)
                        .flatMap { Double($0.1) }
                }
                try waitUntil("the master says so") {
                    try cluster.master.connect().rows(".nodes").contains { $0.contains("taking-snapshot") }
                }
                // Written while the copy is under way: in it, or sent after it.
                try cluster.master.connect().ok("INSERT INTO d.t VALUES (100000, 'during')")
                kill(pid, SIGCONT)
                try cluster.requireFollowing()
                #expect(slave.logs("the snapshot is in use"))
                #expect(try cluster.master.status("snapshot.serving") == "none")
                let given = try #require(
                    cluster.master.logText.firstMatch(of: /snapshot given.*bytes=(\d+)/).flatMap { Double($0.1) }
                )
                #expect((0.8...1.2).contains(expected / given))
                try slave.stop()
                try slave.launch()
                try requireFollowingAgain(cluster)
            }
        }

        /// Through a restart, too.
        private func requireFollowingAgain(_ cluster: Cluster) throws {
            try cluster.slave(1).waitUntilServing()
            try cluster.master.connect().ok("INSERT INTO d.t VALUES (100002, 'restarted')")
            try cluster.requireSameEverywhere()
        }

        @Test func `a long history is copied, not replayed`() throws {
            let settings = ["replication": #"{"snapshotAfterTransactions": 4}"#]
            try Cluster.run(slaves: 0, settings) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT PRIMARY KEY, v LONGTEXT)")
                let early = try cluster.add("slave1", settings)
                try early.launch()
                try early.waitUntilServing()
                for number in 0..<5 { try client.ok("INSERT INTO d.t VALUES (\(number), 'x')") }
                let late = try cluster.add("slave2", settings)
                try late.launch()
                try cluster.requireFollowing()
                #expect(
                    !early.logText.contains("taking a snapshot") && early.logText.contains("snapshot given")
                        && late.logText.contains("the snapshot is in use")
                )
            }
        }

        @Test func `a copy that is made under load lacks nothing, and nothing is in it twice`() throws {
            let settings = ["replication": #"{"snapshotAfterTransactions": 4}"#]
            try Cluster.run(slaves: 0, settings) { cluster in
                let load = try Load(on: cluster.master)
                for number in 1...3 {
                    let goal = load.acknowledged + 100
                    try waitUntil("writes go on", within: 60) { load.acknowledged >= goal }
                    let slave = try cluster.add("slave\(number)", settings)
                    try slave.launch()
                    try slave.waitUntilServing(within: 120)
                    #expect(slave.logs("the snapshot is in use"))
                }
                try load.finish(on: cluster)
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `an old slave that the binlog no longer reaches serves what it has, and recovers by itself`() throws
        {
            try Cluster.run(slaves: 1) { cluster in
                let slave = cluster.slave(1)
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE old")
                try client.ok("CREATE TABLE old.t (id INT PRIMARY KEY)")
                try client.ok("INSERT INTO old.t VALUES (1)")
                try cluster.waitForSlaves()
                try slave.stop()
                try client.ok("INSERT INTO old.t VALUES (2)")
                try cluster.fillUnreplayable()
                try slave.launch()
                let pid = try cluster.master.holdCopy(to: slave)
                #expect(try slave.connect().rows("SELECT id FROM old.t") == ["1"], "it answers with what it has")
                #expect(try slave.status("health").contains("takes a snapshot"))
                kill(pid, SIGCONT)
                try waitUntil("it has the copy", within: 60) { slave.logText.contains("the snapshot is in use") }
                try cluster.requireFollowing()
                #expect(slave.logs("the journal is being reset"))
            }
        }

        @Test func `a slave with more than its master has is left as it is`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try client.ok("CREATE DATABASE d")
                for number in 0..<5 { try client.ok("CREATE TABLE d.t\(number) (id INT PRIMARY KEY)") }
                try cluster.waitForSlaves()
                try slave.stop()
                try cluster.master.root("RESET MASTER")
                try cluster.master.stop()
                try cluster.master.launch()
                try cluster.master.waitUntilServing()
                try cluster.master.connect().ok("CREATE TABLE d.other (id INT PRIMARY KEY)")
                try slave.launch()
                try slave.waitUntilServing()
                try waitUntil("it says why") { try slave.status("link").contains("only this node has") }
                #expect(try slave.status("link").hasPrefix("needs-snapshot"))
                #expect(try slave.connect().value("SELECT COUNT(*) FROM d.t4") == "0")
                #expect(cluster.master.copier == nil)
            }
        }
    }
}
