import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Databases that somebody else runs.
    @Suite struct ExternalDatabaseTests {
        @Test func `wrong settings are refused with the whole list`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let server = try ExternalServer(cluster, "db", ["--log-bin=binlog", "--binlog-format=MIXED"])
            let node = try cluster.add("master", server.settings)
            try node.launch()
            #expect(try node.waitForEnd() == 1)
            for name in ["binlog_format", "gtid_strict_mode", "log_slave_updates", "sync_binlog"] {
                #expect(node.logs("\(name) is "), "\(name): \(node.logText)")
            }
            #expect(!node.logText.contains("gtid_domain_id is"))
        }

        @Test(arguments: [false, true]) func `it is told whether the server hears where clients are`(isLet: Bool) throws
        {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let more =
                ["--server-id=1", "--skip-name-resolve"] + (isLet ? ["--proxy-protocol-networks=localhost"] : [])
            let server = try ExternalServer(cluster, "db", ExternalServer.right + more)
            try server.root("CREATE USER boss@localhost IDENTIFIED BY 'p'")
            try server.root("GRANT ALL ON *.* TO boss@localhost")
            let node = try cluster.add(
                "master",
                server.settings.merging([
                    "authentication": #""accounts""#, "cluster": #"{"secret": "of these tests alone"}"#,
                ]) { $1 }
            )
            try node.launch()
            try waitUntil("it lets accounts in") { (try? node.connect().run(".auth boss p").error == nil) ?? false }
            let boss = try node.connect()
            try boss.ok(".auth boss p")
            let words = try #require(try boss.run(".status").rows.first { $0.first == "authentication" }?.last ?? nil)
            #expect(words.contains("proxy_protocol_networks") == !isLet)
        }

        @Test func `with right settings it serves as master and as slave`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let first = try ExternalServer(cluster, "db1", ExternalServer.right + ["--server-id=1"])
            let second = try ExternalServer(cluster, "db2", ExternalServer.right + ["--server-id=2"])
            for (name, server) in [("master", first), ("slave1", second)] {
                let node = try cluster.add(name, server.settings)
                try node.launch()
                try node.waitUntilServing()
            }
            #expect(cluster.master.logs("nothing but the gate stands before the server"))
            #expect(try cluster.master.status("authentication").contains("the node's own account"))
            let client = try cluster.master.connect()
            try client.ok("CREATE DATABASE d")
            try client.ok("USE d")
            try client.ok("CREATE TABLE d.t (id INT PRIMARY KEY, r DOUBLE)")
            try client.ok("INSERT INTO d.t SELECT seq, RAND() FROM seq_1_to_500")
            try cluster.waitForSlaves()
            #expect(
                try cluster.slave(1).connect().rows("CHECKSUM TABLE d.t") == (try client.rows("CHECKSUM TABLE d.t"))
            )
            try cluster.slave(1).connect().ok("INSERT INTO d.t VALUES (1000, 1)")
            #expect(try client.value("SELECT COUNT(*) FROM d.t") == "501")
        }
    }
}
