import ClusterHarness
import ClusterModel
import Testing

extension ClusterTier {
    /// Stock MariaDB servers, and readers of changes, that follow a cluster as replicas of one of its nodes.
    @Suite struct StockReplicaTests {
        @Test func `a stock replica follows a node, and another one by GTID when that is gone`() throws {
            let settings = [
                "failover": #"{"mode": "automatic", "clientWaitMs": 20000}"#, "mysql": #"{"listen": "127.0.0.1:0"}"#,
            ]
            try Cluster.run(settings) { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                let client = try cluster.master.connect()
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (v INT PRIMARY KEY)", "INSERT INTO d.t VALUES (1)"] {
                    try client.ok(sql)
                }
                try cluster.waitForSlaves()
                let replica = try ExternalServer(cluster, "replica", ["--server-id=99"])
                // Its files were made by a node.
                try replica.root("DROP DATABASE ddbnode")
                func follow(_ node: NodeProcess) throws {
                    let port = try #require(try node.status("mysql").split(separator: ":").last)
                    try replica.root(
                        """
                        STOP SLAVE; CHANGE MASTER TO master_host='127.0.0.1', master_port=\(port), \
                        master_user='reader', master_connect_retry=1, master_use_gtid=slave_pos; START SLAVE
                        """
                    )
                }
                func wait(for rows: String) throws {
                    try waitUntil("the replica has \(rows)") {
                        replica.mariadb("SELECT GROUP_CONCAT(v ORDER BY v) FROM d.t").output == rows
                    }
                }
                // Of a master it gets what the other nodes hold, too, and of a slave what is applied there.
                try follow(cluster.master)
                try wait(for: "1")
                #expect(try client.rows(".nodes").contains { $0.hasPrefix("99|replica|127.0.0.1|streaming|") })
                cluster.master.kill()
                let survivor = cluster.slave(1)
                try survivor.connect().ok("INSERT INTO d.t VALUES (2)")
                try follow(survivor)
                try wait(for: "1,2")
                // An id is stored by the nodes in the same transaction, in a table that the replica has not.
                try survivor.connect().ok(under: "once", "INSERT INTO d.t VALUES (3)")
                try wait(for: "1,2,3")
                #expect(
                    try replica.root("SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_NAME='epochs'") == "0"
                )
            }
        }
    }
}
