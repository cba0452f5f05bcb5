import ClusterHarness
import Testing

extension ClusterTier {
    /// Failures in the middle of the steps that a node takes by itself. Docs/Internals/Interventions.md lists those
    /// steps.
    @Suite struct InterventionTests {
        private func waitingConnection(on node: NodeProcess, running start: String) throws -> String {
            let sql =
                """
                SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock' AND INFO LIKE \
                '\(start)%'
                """
            return try waitFor("\(start) waits") { try node.root(sql).split(separator: "\n").first.map(String.init) }
        }

        @Test func `DDL that fails at or under the node's table lock changes nothing, and leaves no lock`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (a INT)", "INSERT INTO t VALUES (1), (1)"]) { cluster in
                nonisolated(unsafe) let client = try Driver(cluster.master, database: "d")
                let other = try Driver(cluster.master, database: "d")
                try other.run("SET lock_wait_timeout = 5")
                let definition = try other.run("SHOW CREATE TABLE t")
                let alter = "ALTER TABLE t MODIFY a INT AUTO_INCREMENT PRIMARY KEY"
                try client.refused(1062, alter)
                #expect(try other.run("SHOW CREATE TABLE t") == definition)
                for kill in ["KILL QUERY", "KILL"] {
                    for sql in ["BEGIN", "SELECT * FROM t"] { try other.run(sql) }
                    let waiting = Background { try? client.run(alter) }
                    try cluster.master.root(
                        "\(kill) \(try waitingConnection(on: cluster.master, running: "LOCK TABLES"))"
                    )
                    #expect(try waiting.value() == nil)
                    for sql in ["COMMIT", "INSERT INTO t VALUES (1)"] { try other.run(sql) }
                    #expect(try other.run("SHOW CREATE TABLE t") == definition)
                }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `health names a sequence that a new master cannot advance, and the next master advances it`() throws
        {
            try Cluster.runWithSchema(["CREATE SEQUENCE s"]) { cluster in
                let drawn = try #require(Int(try Driver(cluster.master, database: "d").run("SELECT NEXTVAL(s)")[0]))
                try cluster.waitForSlaves()
                // SETVAL() refuses a value of this size.
                let change = "SET sql_log_bin=0; UPDATE ddbnode.sequences SET next_value = next_value"
                try cluster.slave(1).root("\(change) + 90000000000000000000")
                try cluster.switchOver(to: cluster.slave(1))
                try waitUntil("health says so") {
                    cluster.slave(1).health?.contains("A sequence may repeat values") == true
                }
                try cluster.slave(1).root("\(change) - 90000000000000000000")
                try cluster.switchOver(to: cluster.slave(2))
                #expect(
                    try #require(Int(try Driver(cluster.slave(2), database: "d").run("SELECT NEXTVAL(s)")[0])) > drawn
                )
                try cluster.requireWellAndSameEverywhere()
            }
        }
    }
}
