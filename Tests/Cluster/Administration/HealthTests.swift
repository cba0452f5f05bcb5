import ClusterHarness
import Testing

extension ClusterTier {
    /// `All is well` speaks for the whole cluster, on every node.
    @Suite struct HealthTests {
        private func waitUntilWell(_ cluster: Cluster) throws {
            try waitUntil("all is well", within: 60) {
                cluster.nodes.allSatisfy { (try? $0.status("health"))?.hasPrefix("All is well") ?? false }
            }
        }

        private func waitUntil(all nodes: [NodeProcess], report problem: String) throws {
            for node in nodes {
                try ClusterTests.waitUntil("\(node.name) reports: \(problem)") {
                    try node.status("health").contains(problem)
                }
                #expect(try !node.status("health").hasPrefix("All is well"))
            }
        }

        private func waitUntil(_ what: String, within seconds: Double = 30, _ isSo: () throws -> Bool) throws {
            try ClusterTests.waitUntil(what, within: seconds, isSo)
        }

        @Test func `a default completion_type that chains is reported until it is corrected`() throws {
            try Cluster.run(slaves: 1, ["database": #"{"options": {"completion_type": "CHAIN"}}"#]) { cluster in
                try waitUntil(all: cluster.nodes, report: "completion_type=CHAIN")
                try cluster.master.connect().ok("SET GLOBAL completion_type=NO_CHAIN")
                try waitUntilWell(cluster)
            }
        }

        @Test func `an idle slave in InnoDB's recovery mode is reported`() throws {
            try Cluster.run(slaves: 1) { cluster in
                try waitUntilWell(cluster)
                try cluster.slave(1).reload(["database": #"{"options": {"innodb_force_recovery": "6"}}"#])
                try cluster.slave(1).connect().ok(".restart")
                try waitUntil(all: cluster.nodes, report: "innodb_force_recovery")
            }
        }

        @Test func `every node reports a low disk and a missing node, and probes honour tags and state`() throws {
            try Cluster.run(["http": #"{"listen": "127.0.0.1:0", "tags": {"dc": "east"}}"#]) { cluster in
                let first = cluster.slave(1)
                let second = cluster.slave(2)
                try waitUntilWell(cluster)
                try waitUntil("the disk has been measured") {
                    first.metric("disk_low") == 0 && first.metric("disk_free_bytes") ?? 0 > 0
                }
                try first.reload(["limits": #"{"diskFreeBytesMin": \#(1 << 50)}"#])
                try waitUntil(all: cluster.nodes, report: "MiB free")
                try waitUntil("the metric says so") { first.metric("disk_low") == 1 }
                try first.reload(["limits": "{}"])
                try waitUntilWell(cluster)
                second.kill()
                try waitUntil(all: [cluster.master, first], report: "is away")
                let passing = [
                    "/replica?tag_dc=east", "/replica?replication_state=streaming", "/read-only-synchronous",
                    "/readiness?tag_dc=west",
                ]
                for path in passing { #expect(first.http(path).status == 200, "\(path)") }
                for path in ["/replica?tag_dc=west", "/read-only?tag_rack=1"] {
                    #expect(first.http(path).status == 503, "\(path)")
                }
                cluster.master.kill()
                try waitUntil("it streams no more") { first.http("/replica?replication_state=streaming").status == 503 }
                #expect(first.http("/readiness").status == 200)
            }
        }

        @Test(arguments: [("InnoDB", "rm t.ibd"), ("MyISAM", "truncate -s 0 t.MYI"), ("Aria", "rm t.MAD")])
        func `a table that is unreadable after a crash is reported until it is dropped`(engine: String, damage: String)
            throws
        {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t ENGINE=\(engine) SELECT seq FROM d.seq_1_to_100"] {
                    try client.ok(sql)
                }
                try cluster.waitForSlaves()
                // The clean stop empties the redo logs, from which recovery would recreate the files.
                try slave.stop()
                try slave.launch()
                try waitUntilWell(cluster)
                let database = try #require(slave.databasePID)
                slave.kill()
                try waitUntil("its database ends") { Processes.isGone(database) }
                #expect(Processes.shell("cd \(slave.data)/mariadb/d && \(damage)").code == 0)
                try slave.launch()
                try slave.waitUntilServing()
                #expect(try !slave.status("health").hasPrefix("All is well"))
                try waitUntil(all: cluster.nodes, report: "cannot read `d`.`t`")
                try client.ok("DROP TABLE d.t")
                try waitUntilWell(cluster)
            }
        }

        @Test func `a write at a slave's socket is noticed in its first second`() throws {
            try Cluster.run(slaves: 0) { cluster in
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)"] {
                    try cluster.master.connect().ok(sql)
                }
                let slave = try cluster.add("slave")
                try slave.launch()
                try waitUntil("root writes") { slave.mariadb("INSERT INTO d.t VALUES (1)").code == 0 }
                try waitUntil("it is noticed") { slave.logText.contains("past its node") }
                try waitUntil("the row is gone", within: 60) { slave.mariadb("SELECT COUNT(*) FROM d.t").output == "0" }
            }
        }
    }
}
