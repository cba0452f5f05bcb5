import ClusterHarness
import Testing

extension ClusterTier {
    /// Failures in the middle of the steps that a node takes by itself. Docs/Internals/Interventions.md lists those steps.
    @Suite struct InterventionTests {
        private func waitingConnection(on node: NodeProcess, running start: String) throws -> String {
            let sql = "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock' AND INFO LIKE '\(start)%'"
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
                    try cluster.master.root("\(kill) \(try waitingConnection(on: cluster.master, running: "LOCK TABLES"))")
                    #expect(try waiting.value() == nil)
                    for sql in ["COMMIT", "INSERT INTO t VALUES (1)"] { try other.run(sql) }
                    #expect(try other.run("SHOW CREATE TABLE t") == definition)
                }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a read that cannot run again for its warnings gives an error`() throws {
            try Cluster.run(slaves: 0, master: ["pool": #"{"connectionsMax": 1}"#]) { cluster in
                nonisolated(unsafe) let client = try cluster.master.connect()
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t SELECT 0 AS n", "SELECT 1 / n FROM d.t"] { try client.ok(sql) }
                try cluster.master.connect().ok("SHOW WARNINGS")
                let locker = try Driver(socket: cluster.master.socket, user: "root")
                try locker.run("LOCK TABLES d.t WRITE")
                let warnings = Background { try client.refused("DIAGNOSTICS-GONE", "SHOW WARNINGS") }
                // The node repeats a read whose connection it has lost.
                try waitUntil("the node gives up") {
                    for id in try locker.run("SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT 1 / n%'") {
                        _ = try? locker.run("KILL \(id)")
                    }
                    return warnings.isDone
                }
                _ = try warnings.value()
            }
        }

        @Test func `health names a sequence that a new master cannot advance, and the next master advances it`() throws {
            try Cluster.runWithSchema(["CREATE SEQUENCE s"]) { cluster in
                let drawn = try #require(Int(try Driver(cluster.master, database: "d").run("SELECT NEXTVAL(s)")[0]))
                try cluster.waitForSlaves()
                // SETVAL() refuses a value of this size.
                let change = "SET sql_log_bin=0; UPDATE ddbnode.sequences SET next_value = next_value"
                try cluster.slave(1).root("\(change) + 90000000000000000000")
                try cluster.switchOver(to: cluster.slave(1))
                try waitUntil("health says so") { cluster.slave(1).health?.contains("A sequence may repeat values") == true }
                try cluster.slave(1).root("\(change) - 90000000000000000000")
                try cluster.switchOver(to: cluster.slave(2))
                #expect(try #require(Int(try Driver(cluster.slave(2), database: "d").run("SELECT NEXTVAL(s)")[0])) > drawn)
                try cluster.requireWellAndSameEverywhere()
            }
        }
    }
}
