import ClusterHarness
import Testing

extension ClusterTier {
    /// The verifications that the master begins by itself.
    @Suite struct ScheduledVerifyTests {
        private func runScheduled(_ settings: String, rows: Int, _ body: (Cluster) throws -> Void) throws {
            let schema: [String] = [
                "CREATE TABLE d.t (a INT PRIMARY KEY, b VARCHAR(200))",
                "INSERT INTO d.t SELECT seq, REPEAT(seq, 20) FROM d.seq_1_to_\(rows)",
            ]
            try Cluster.runWithSchema(schema, NodeProcess.web) { cluster in
                for node in cluster.nodes { try node.reload(["verify": settings]) }
                try body(cluster)
            }
        }

        @Test func `the schedule finds a diverged slave, every node reports it, and a rebuild ends that`() throws {
            try runScheduled(#"{"schedule": "2s", "loadPercent": 50}"#, rows: 100) { cluster in
                try waitUntil("all have a result") {
                    try cluster.nodes.allSatisfy { try $0.status("verify.last").hasPrefix("same") }
                }
                #expect(
                    cluster.slave(1).metric("verify_last_time_seconds") ?? 0 > 0
                        && cluster.slave(1).metric("verify_incomplete") == 0
                )
                for slave in cluster.slaves { try slave.root("SET sql_log_bin=0; DELETE FROM d.t WHERE a = 7") }
                try waitUntil("all report it") {
                    cluster.nodes.allSatisfy { $0.health?.contains("node 2 (d.t), node 3 (d.t)") == true }
                }
                #expect(
                    try cluster.master.status("verify.last").hasPrefix("differs")
                        && cluster.master.metric("data_differs") == 1
                )
                // Neither slave may be copied from the other, and the report must end without the schedule.
                for node in cluster.nodes { try node.reload(["verify": #"{"schedule": "off"}"#]) }
                for slave in cluster.slaves {
                    try slave.connect().ok(".rebuild")
                    try waitUntil("it is rebuilt", within: 60) { slave.logText.contains("the snapshot is in use") }
                }
                try waitUntil("all is well", within: 60) {
                    cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                }
                #expect(try cluster.master.status("verify.next") == "off")
            }
        }

        @Test
        func
            `a scheduled verification gives way to an operator's and to a switchover, and its record survives restarts`()
            throws
        {
            try runScheduled(#"{"schedule": "1s", "loadPercent": 1}"#, rows: 100_000) { cluster in
                func waitUntilReading(_ node: NodeProcess) throws {
                    try waitUntil("\(node.name) verifies", within: 60) {
                        try node.status("verify").contains(" at d.t,")
                    }
                }
                try waitUntilReading(cluster.master)
                #expect(try cluster.slave(1).connect().ok(".verify d.t").rows.map { $0[4] } == ["same", "same"])
                try waitUntilReading(cluster.master)
                try waitUntil("the slave knows the progress") {
                    try cluster.slave(1).status("verify.next").hasPrefix("continues at d.t")
                }
                try cluster.master.connect().ok(".switchover 2")
                try waitUntilReading(cluster.slave(1))
                for node in cluster.nodes { try node.reload(["verify": #"{"schedule": "24h"}"#]) }
                try cluster.master.waitUntilServing()
                try cluster.slave(2).connect(timeout: 120).ok(".verify")
                let result: String = try cluster.slave(1).status("verify.last")
                #expect(result.hasPrefix("same"))
                try waitUntil("the slave has the result") { try cluster.slave(2).status("verify.last") == result }
                for node in cluster.nodes { node.kill() }
                try cluster.slave(2).launch()
                try waitUntil("it still has it") { cluster.slave(2).statusField("verify.last") == result }
            }
        }
    }
}
