import ClusterHarness
import Testing

extension LongTier {
    /// The member list comes with the log. If a heartbeat comes first, a new node begins its snapshot without one.
    @Suite struct FirstSnapshotTests {
        /// The body starts a node of another site, whose link carries no log until it has decided on a snapshot.
        private func withNewNode(_ body: (Cluster, NodeProcess, LinkProxy) throws -> Void) throws {
            try Cluster.run(slaves: 1, ["site": #""a""#]) { cluster in
                let client = try cluster.master.connect()
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)", "INSERT INTO d.t VALUES (1)"] {
                    try client.ok(sql)
                }
                try cluster.waitForSlaves()
                let proxy = try LinkProxy(to: cluster.master.port, losesFrames: true)
                defer { proxy.stop() }
                proxy.withholdLog(true)
                let node = try cluster.add(
                    "new",
                    ["site": #""b""#, "replication": #"{"snapshotAfterTransactions": 1}"#],
                    through: proxy.port
                )
                try body(cluster, node, proxy)
                proxy.withholdLog(false)
                proxy.limitConnections(to: .max)
                try waitUntil("the new node votes", within: 90) {
                    try cluster.master.status("members") == "1=voter 2=voter 3=voter"
                }
                try cluster.requireWellAndSameEverywhere()
            }
        }

        @Test func `a node of another site joins although the master's binlog is purged`() throws {
            try withNewNode { cluster, node, proxy in
                proxy.withholdLog(false)
                try cluster.master.purgeBinlog()
                try node.launch()
            }
        }

        @Test func `a node without a member list fetches the configuration, and restarts with it`() throws {
            try withNewNode { cluster, node, _ in
                let set = Processes.shell(
                    """
                    timeout 60 \(Processes.quoted(NodeProcess.binary)) config set 127.0.0.1:\(cluster.master.port) \
                    database.options.back_log 77
                    """
                )
                try #require(set.code == 0, "\(set.output)")
                try node.launch()
                try waitUntil("it has restarted with the value", within: 90) {
                    (try? node.connect().rows("SELECT @@back_log")) == ["77"]
                }
            }
        }

        @Test(arguments: [Int.max, 1])
        func `a node without a member list takes its snapshot, whether or not it reaches the master again`(
            connections: Int
        ) throws {
            try withNewNode { _, node, proxy in
                proxy.limitConnections(to: connections)
                try node.launch()
                try waitUntil("it takes a snapshot", within: 60) { node.logText.contains("taking a snapshot") }
            }
        }
    }
}
