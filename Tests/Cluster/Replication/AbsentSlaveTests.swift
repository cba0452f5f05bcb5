import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// Slaves that are not there, or not quick, for a while.
    @Suite struct AbsentSlaveTests {
        @Test func `a slave that was away goes on where it stopped`() throws {
            try Cluster.run { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, r DOUBLE)")
                try client.ok("INSERT INTO d.t (r) VALUES (RAND())")
                try cluster.waitForSlaves()
                #expect(try cluster.slave(1).stop() == 0)
                for _ in 0..<50 { try client.ok("INSERT INTO d.t (r) VALUES (RAND())") }
                try waitUntil("the master says who is away") { try cluster.master.status("health").contains("away") }
                try cluster.slave(1).launch()
                try cluster.slave(1).waitUntilServing()
                try cluster.requireSameEverywhere()
                try waitUntil("all is well") { try cluster.master.status("health").hasPrefix("All is well") }
            }
        }

        @Test func `.nodes tells how long ago each node was heard, and who is away`() throws {
            try Cluster.run { cluster in
                let master = cluster.master
                let here = cluster.slave(1)
                let away = cluster.slave(2)
                func row(_ node: NodeProcess, on teller: NodeProcess) throws -> [String?]? {
                    try teller.connect().ok(".nodes").rows.first { $0[2] == "127.0.0.1:\(node.port)" }
                }
                func state(_ node: NodeProcess, on teller: NodeProcess) throws -> String? {
                    try row(node, on: teller)?[3]
                }
                func seen(_ node: NodeProcess, on teller: NodeProcess) throws -> String? {
                    try row(node, on: teller)?.last ?? nil
                }
                for teller in [master, here] {
                    try waitUntil("\(teller.name) knows of all") { try teller.connect().ok(".nodes").rows.count == 3 }
                    #expect(try seen(teller, on: teller) == "0")
                    for node in cluster.nodes {
                        #expect(try Int(seen(node, on: teller) ?? "") ?? .max < 5000, "\(node.name) on \(teller.name)")
                    }
                }
                let left = ContinuousClock.now
                try away.stop()
                try waitUntil("the master logs why") { master.logText.contains(#"msg="slave left""#) }
                let why = master.logText.split(separator: "\n").first { $0.contains("slave left") } ?? ""
                #expect(
                    why.contains(#"why="the slave closed the link""#)
                        || why.contains(#"why="closed or reset by the other side""#),
                    "\(why)"
                )
                for teller in [master, here] {
                    try waitUntil("\(teller.name) tells its age") { try Int(seen(away, on: teller) ?? "") ?? 0 > 2000 }
                    let age = try Int(seen(away, on: teller) ?? "") ?? 0
                    let elapsed = ContinuousClock.now - left
                    // It was heard a heartbeat before it was stopped at most.
                    #expect(
                        elapsed > .milliseconds(age - 2000) && elapsed < .milliseconds(age + 30000),
                        "\(age) ms after \(elapsed)"
                    )
                }
                #expect(try state(master, on: here) == "serving" && state(away, on: here) == "away")
                master.kill()
                try waitUntil("the slave knows") { try here.status("link").hasPrefix("away") }
                #expect(try state(master, on: here) == "away")
                try waitUntil("the master grows old") { try Int(seen(master, on: here) ?? "") ?? 0 > 1500 }
                try master.launch()
                try master.waitUntilServing()
                #expect(try seen(away, on: master) == nil)
                try waitUntil("it is told so", within: 10) {
                    try seen(away, on: here) == nil && (Int(seen(master, on: here) ?? "") ?? .max) < 1500
                }
                try waitUntil("it serves again") { try state(master, on: here) == "serving" }
            }
        }

        @Test func `a slave's database that stood still is given all it missed`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT)")
                try cluster.waitForSlaves()
                for _ in 0..<2 {
                    let database = try #require(slave.databasePID)
                    try Processes.hold(database)
                    for _ in 0..<25 {
                        try client.ok("INSERT INTO d.t (v) SELECT REPEAT(MD5(seq), 600) FROM d.seq_1_to_100")
                    }
                    kill(database, SIGCONT)
                    try cluster.requireSameEverywhere()
                }
                #expect(!slave.logText.contains("cannot read the latest time"), "\(slave.logText)")
            }
        }

        @Test func `a slave that stands still slows nobody and costs the master little memory`() throws {
            try Cluster.run { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT PRIMARY KEY, b LONGBLOB)")
                try cluster.waitForSlaves()
                try cluster.slave(1).hold()
                let before = cluster.master.memory
                var most = before
                for number in 0..<75 {
                    try client.ok("INSERT INTO d.t VALUES (\(number), REPEAT(RANDOM_BYTES(1024), 4096))")
                    most = max(most, cluster.master.memory)
                }
                #expect(
                    most - before < 64 << 20,
                    "the master grew by \((most - before) >> 20) MB while 300 MB were written"
                )
                cluster.slave(1).signal(SIGCONT)
                try cluster.waitForSlaves(within: 120)
                let checksum = "CHECKSUM TABLE d.t"
                let wanted = try client.rows(checksum)
                for slave in cluster.slaves { #expect(try slave.connect().rows(checksum) == wanted) }
            }
        }
    }
}
