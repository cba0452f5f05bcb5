import ClusterHarness
import Replication
import Testing

extension ClusterTier {
    /// Nodes that were taken out of their cluster and run on.
    @Suite struct RemovalTests {
        /// With a secret nobody is believed who can't prove to be of the cluster.
        @Test(arguments: [[:], ["cluster": #"{"name": "c", "secret": "0123456789abcdef"}"#]])
        func `a removed node serves nothing and passes nothing on, and says how it joins again`(
            settings: [String: String]
        ) throws {
            try Cluster.run(settings) { cluster in
                let master = try cluster.master.connect()
                try master.ok("CREATE DATABASE d")
                try master.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                let gone = cluster.slave(1)
                let away = cluster.slave(2)
                let writer = try gone.connect()
                try writer.ok("BEGIN")
                try writer.ok("INSERT INTO d.t VALUES (1)")
                // One is told, the other finds out when it comes back.
                let ids = try [gone, away].map { try $0.status("node") }
                away.kill()
                for id in ids { try waitUntil("\(id) is removed") { try master.run(".remove \(id)").error == nil } }
                try away.launch()
                for node in [gone, away] {
                    try waitUntil("\(node.name) knows") {
                        try (try? node.connect())?.run("SELECT 1").error?.code == "REMOVED"
                    }
                    let client = try node.connect()
                    for sql in ["SELECT * FROM d.t", "INSERT INTO d.t VALUES (2)", "BEGIN", ".outcome x"] {
                        let words = try client.refused("REMOVED", sql)
                        #expect(words.contains("empty its data directory (\(node.data))"), "\(words)")
                    }
                    try client.ok(".ping")
                    #expect(try node.status("health").contains("removed"))
                }
                #expect(try writer.run("COMMIT").error != nil)
                #expect(try master.value("SELECT COUNT(*) FROM d.t") == "0")
                // It knows without asking.
                try gone.stop()
                cluster.master.kill()
                try gone.launch()
                try waitUntil("it is back") { (try? gone.connect().ok(".ping")) != nil }
                try gone.connect().refused("REMOVED", "SELECT 1")
            }
        }

        @Test func `a node whose removal no other node stored serves as the next master`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (id INT PRIMARY KEY)"]) { cluster in
                // Only this slave has the whole log, so it wins the election.
                let removed = cluster.slave(1)
                let other = cluster.slave(2)
                try other.stop()
                try cluster.master.connect().ok("INSERT INTO d.t VALUES (1)")
                for node in [cluster.master, removed] { node.kill() }
                // The first line is an optional checksum.
                let state = removed.data + "/node.state"
                let changed = Processes.shell("sed -i 1d \(state) && echo removed=yes >> \(state)")
                try #require(changed.code == 0, "\(changed.output)")
                for node in [removed, other] { try node.launch() }
                #expect(try cluster.waitForLeader() === removed)
                try removed.connect().ok("INSERT INTO d.t VALUES (2)")
                #expect(Files.text(state)?.contains("removed=yes") == false)
            }
        }

        @Test func `a stranger on the master's port takes no node out that has a secret`() throws {
            // By TLS it would not get as far as to say anything.
            let settings = ["cluster": #"{"name": "c", "secret": "0123456789abcdef"}"#, "tls": #"{"nodes": "prefer"}"#]
            try Cluster.run(slaves: 1, settings) { cluster in
                let slave = cluster.slave(1)
                cluster.master.kill()
                var refusal: [UInt8] = []
                Frame.refused(LinkRefusal(.removed, "you were removed")).encode(into: &refusal)
                let liar = try FalseMaster(port: cluster.master.port, link: refusal)
                defer { liar.stop() }
                try waitUntil("it was told so") { slave.logText.contains("you were removed") }
                try slave.connect().ok("SELECT 1")
                #expect(Files.text(slave.data + "/node.state")?.contains("removed=yes") == false)
            }
        }
    }
}
