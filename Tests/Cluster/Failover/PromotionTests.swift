import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Nodes whose master an operator chooses.
    @Suite struct PromotionTests {
        @Test(arguments: [1, 2])
        func `where nodes don't choose by themselves the master is changed as well, and no client sees an error`(
            slaves: Int
        ) throws {
            try Cluster.run(slaves: slaves) { cluster in
                try waitUntil("all vote") {
                    try cluster.master.status("members").split(separator: " ").count { $0.hasSuffix("=voter") }
                        == slaves + 1
                }
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.master.connect().ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                let load = try cluster.nodes.enumerated().map { number, node in
                    try Writer(node, from: (number + 1) * 100_000)
                }
                for next in [2, 1, 2] {
                    let reply = try cluster.waitForLeader().connect().ok(".switchover \(next)")
                    #expect(
                        reply.word("master") == "\(next)" && reply.word("took_ms").flatMap { Int($0) } ?? .max < 2000
                    )
                    try waitUntil("node \(next) leads, and all follow") {
                        try cluster.waitForLeader() === cluster.nodes[next - 1]
                            && cluster.nodes.allSatisfy {
                                try $0.connect().ok(".role").word("master")
                                    == "127.0.0.1:\(cluster.nodes[next - 1].port)"
                            }
                            && cluster.nodes[next - 1].connect().rows(".nodes").count { $0.contains("|streaming") }
                                == slaves
                    }
                }
                for writer in load { #expect(try writer.end() > 0) }
                let master = try cluster.waitForLeader()
                for node in cluster.nodes {
                    try waitUntil("\(node.name) has all") { try node.status("applied") == master.status("applied") }
                }
                let count = try master.connect().value("SELECT COUNT(*) FROM d.t")
                #expect(count == "\(load.map(\.acknowledged).reduce(0, +))")
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a switchover whose request for a vote gets no answer still ends in its first round`() throws {
            try Cluster.run(slaves: 0, ["failover": #"{"electionTimeoutMs": 5000, "clientWaitMs": 20000}"#]) {
                cluster in
                let master = cluster.master
                let proxy = try LinkProxy(to: cluster.master.port)
                defer { proxy.stop() }
                try master.stop()
                master.settings["advertise"] = "\"127.0.0.1:\(proxy.port)\""
                try master.launch()
                let slave = try cluster.add("slave", ["failover": #"{"electionTimeoutMs": 5000}"#], through: proxy.port)
                try slave.launch()
                try waitUntil("it votes") { (try? master.status("members")) == "1=voter 2=voter" }
                try waitUntil("it is current") {
                    try master.connect().rows(".nodes").contains { $0.contains("|streaming") }
                }
                let epoch = try #require(Int(master.status("epoch")))

                proxy.hold(.forth)
                let switchover = Background { [port = master.port] in
                    try Client(port: port).run(".switchover 2").word("master")
                }
                try waitUntil("the master has heard of the new epoch by itself") {
                    master.logText.contains("no longer master")
                }
                proxy.cut()
                #expect(try switchover.value() == "2" && slave.status("epoch") == "\(epoch + 1)")
            }
        }

        @Test func `a switchover whose first round of votes fails still ends with a master`() throws {
            try Cluster.run(slaves: 1, ["failover": #"{"mode": "manual", "clientWaitMs": 1000}"#]) { cluster in
                try waitUntil("both vote") { try cluster.master.status("members") == "1=voter 2=voter" }
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.master.connect().ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                // A node that cannot store its new epoch does not ask for votes, but it has left its master.
                let obstacle = cluster.slave(1).data + "/node.state.new"
                #expect(mkdir(obstacle, 0o700) == 0)
                #expect(
                    try cluster.master.connect().refused("NOT-READY", ".switchover 2").contains(
                        "node 2 was not elected"
                    )
                )
                #expect(rmdir(obstacle) == 0)
                try waitUntil("a node accepts a write in a later epoch") {
                    cluster.nodes.contains {
                        $0.standing?.epoch ?? 0 > 1
                            && (try? $0.connect().ok("INSERT IGNORE INTO d.t VALUES (1)")) != nil
                    }
                }
            }
        }

        @Test func `of two nodes one is made master by force, and the other comes back to it`() throws {
            try Cluster.run(slaves: 1, ["failover": #"{"mode": "automatic", "clientWaitMs": 1000}"#]) { cluster in
                let old = cluster.master
                let new = cluster.slave(1)
                try waitUntil("both vote") { try old.status("members") == "1=voter 2=voter" }
                #expect(try old.status("failover").hasPrefix("manual: of two voting nodes"))
                let client = try old.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                #expect(try new.connect().refused("BAD-REQUEST", ".promote").contains("run .switchover 2 there"))
                old.kill()
                #expect(try new.connect().refused("NO-QUORUM", ".promote").contains(".promote force"))
                let reply = try new.connect().ok(".promote force")
                #expect(
                    reply.word("epoch") == "2" && reply.word("without") == "1" && reply.word("keeps") == "0-1-2",
                    "\(reply)"
                )
                try new.connect().ok("INSERT INTO d.t VALUES (1)")
                try old.launch()
                try old.waitUntilServing()
                try waitUntil("it follows, and votes again") { try new.status("members") == "1=voter 2=voter" }
                #expect(try old.connect().ok(".role").word("role") == "slave")
                try waitUntil("it has all") { try old.connect().value("SELECT COUNT(*) FROM d.t") == "1" }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `of three nodes the one that has most is made master, and nothing is lost`() throws {
            try Cluster.run { cluster in
                let old = cluster.master
                try waitUntil("all vote") { try old.status("members") == "1=voter 2=voter 3=voter" }
                let client = try old.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                try cluster.slave(2).hold()
                try client.ok("INSERT INTO d.t VALUES (1)")
                old.kill()
                // What was on its way to it is gone.
                cluster.slave(2).kill()
                try cluster.slave(2).launch()
                try cluster.slave(2).waitUntilServing()
                #expect(
                    try cluster.slave(2).connect().refused("NOT-READY", ".promote").contains(
                        "has a longer log than this one"
                    )
                )
                #expect(try cluster.slave(1).connect().ok(".promote").word("epoch") == "2")
                try cluster.slave(2).connect().ok("INSERT INTO d.t VALUES (2)")
                try old.launch()
                try old.waitUntilServing()
                #expect(try old.connect().ok(".role").word("role") == "slave")
                try waitUntil("it has all") { try old.connect().value("SELECT COUNT(*) FROM d.t") == "2" }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a master whose machine went down, and that others may have more from, does not go on unasked`()
            throws
        {
            try Cluster.run(["failover": #"{"mode": "automatic"}"#]) { cluster in
                let old = cluster.master
                try waitUntil("all vote") { try old.status("members") == "1=voter 2=voter 3=voter" }
                try old.connect().ok("CREATE DATABASE d")
                try old.connect().ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                let state = old.data + "/node.state"
                #expect(Files.text(state)?.contains("ahead=yes\n") ?? false, "slaves get it before the disk has it")
                for node in cluster.nodes { node.kill() }
                old.settings["failover"] = #"{"mode": "manual"}"#
                try old.launch()
                try waitUntil("it goes on") { (try? old.connect().ok(".role").word("role")) == "master" }
                #expect(
                    Files.text(state)?.contains("ahead=yes\n") == false,
                    "the machine runs on, so the disk has it by now"
                )
                old.kill()
                // Its first line is a checksum, which files of earlier releases lack.
                let changed = Processes.shell(
                    "sed -i -e 1d -e s/^boot=.*/boot=an-earlier-one/ \(state) && echo ahead=yes >> \(state)"
                )
                try #require(changed.code == 0, "\(changed.output)")
                try old.launch()
                try waitUntil("it is up") { (try? old.connect().ok(".role").word("role")) == "slave" }
                try waitUntil("it says why") { old.logText.contains("does not resume that role") }
                try waitUntil("it is made master") { try old.connect().run(".promote force").error == nil }
                try old.connect().ok("INSERT INTO d.t VALUES (1)")
            }
        }
    }
}
