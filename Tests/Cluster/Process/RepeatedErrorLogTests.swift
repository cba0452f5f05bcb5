import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// What the log says, and how often, while something is tried again and again.
    @Suite struct RepeatedErrorLogTests {
        /// How many of the log's lines have that in them.
        private func count(_ words: String, _ node: NodeProcess) -> Int {
            node.logText.split(separator: "\n").count { $0.contains(words) }
        }

        private func slave(_ cluster: Cluster, of port: UInt16) throws -> NodeProcess {
            let node = try NodeProcess(
                name: "lost",
                port: Ports.next(),
                in: cluster.root,
                role: "slave",
                master: port,
                settings: [:]
            )
            try DatabaseTemplate.copy(into: node.data)
            return node
        }

        @Test
        func
            `a slave whose master is not there, or says nothing, tells so within two seconds, and then ever more seldom`()
            throws
        {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let silent = Ports.next()
            let listener = try Client.listener(port: silent)
            defer { close(listener) }
            for port in [Ports.next(), silent] {
                let node = try slave(cluster, of: port)
                try node.launch()
                defer { node.kill(); Processes.shell("rm -rf \(node.home)") }
                try waitUntil("it listens") { node.logText.contains("msg=listening") }
                let words = port == silent ? "no answer yet from the master" : "no link to the master; trying again"
                // The database comes first, which takes a while on a busy machine.
                try waitUntil("it looks for its master", within: 30) { (try? node.status("database")) == "up" }
                try waitUntil("it says what it tries") {
                    count(words, node) > 0 && node.logText.contains("127.0.0.1:\(port)")
                }
                guard port != silent else { continue }
                sleep(10)
                #expect((2...6).contains(count(words, node)), "\(node.logText)")
            }
        }

        @Test func `an external database that is not there is told of at once`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let node = try cluster.add(
                "master",
                [
                    "database":
                        #"{"mode": "external", "socket": "\#(cluster.root)/nowhere", "user": "u", "password": "p"}"#
                ]
            )
            try node.launch()
            try waitUntil("it listens") { node.logText.contains("msg=listening") }
            try waitUntil("it says so") { count("no connection to the database; trying again", node) > 0 }
            sleep(5)
            #expect((2...4).contains(count("no connection to the database", node)), "\(node.logText)")
        }

        @Test func `a former master whose address has changed finds the new one`() throws {
            try Cluster.run(["failover": #"{"mode": "automatic"}"#]) { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                let old = cluster.master
                old.kill()
                let new = try cluster.waitForLeader()
                let port = Ports.next()
                try old.launch(["--listen", "127.0.0.1:\(port)"])
                try waitUntil("it follows at its new address") {
                    try new.connect().rows(".nodes").contains { $0.contains("127.0.0.1:\(port)|streaming") }
                }
            }
        }

        @Test func `a former master that is alone says what it lacks, and promises no reads that it refuses`() throws {
            try Cluster.run(["failover": #"{"mode": "automatic", "clientWaitMs": 1000}"#]) { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.waitForSlaves()
                let old = cluster.master
                old.kill()
                _ = try cluster.waitForLeader()
                for node in cluster.slaves { node.kill() }
                try old.launch()
                try waitUntil("it says so") {
                    (try? old.status("health"))?.contains("finds no master: node 2 at ") ?? false
                }
                let client = try old.connect()
                let words = try #require(try client.run("CREATE TABLE d.t (a INT)").error).message
                let reads = try client.run("SELECT 1").error
                #expect(reads != nil && !words.contains("reads still work"), "\(words)")
            }
        }

        @Test func `a node that comes back on an empty folder takes its old place`() throws {
            let settings = [
                "failover": #"{"mode": "automatic"}"#, "replication": #"{"heartbeatMs": 200, "peerTimeoutMs": 2000}"#,
            ]
            try Cluster.run(settings) { cluster in
                let master = cluster.master
                let lost = cluster.slave(1)
                try waitUntil("all vote") { try master.status("members") == "1=voter 2=voter 3=voter" }
                let client = try master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (a INT PRIMARY KEY)")
                lost.kill()
                try waitUntil("its database is gone") { lost.databasePID.map { Processes.isGone($0) } ?? true }
                Processes.shell("rm -rf \(lost.data)")
                try DatabaseTemplate.copy(into: lost.data)
                try client.ok("INSERT INTO d.t VALUES (1)")
                try lost.launch()
                try waitUntil("it has taken its place") { try master.status("members") == "1=voter 3=voter 4=voter" }
                #expect(try master.status("failover").contains("2 of 3 nodes"))
                try lost.waitUntilServing()
                // One of three may go.
                cluster.slave(2).kill()
                try client.ok("INSERT INTO d.t VALUES (2)")
                try cluster.slave(2).launch()
                try cluster.slave(2).waitUntilServing()
                try cluster.requireSameEverywhere()
            }
        }
    }
}
