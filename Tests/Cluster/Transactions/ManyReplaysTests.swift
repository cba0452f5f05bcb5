import ClusterHarness
import Testing

extension ClusterTier {
    /// These replays need all cores to end within the grace period, so `scripts/test.sh` runs this suite alone.
    @Suite struct ManyReplaysTests {
        @Test func `many sessions continue on a new master, with their settings`() throws {
            try Cluster.runWithGateway(["CREATE TABLE t (i INT PRIMARY KEY)"]) { cluster, connect in
                let drivers = try (0..<100).map {
                    try connect("SET time_zone = '+01:00'", "SET NAMES latin1", "BEGIN", "INSERT INTO t VALUES (\($0))")
                }
                cluster.master.kill()
                for driver in drivers {
                    try driver.run("COMMIT")
                    #expect(try driver.run("SELECT @@time_zone, @@character_set_client") == ["+01:00|latin1"])
                }
                #expect(try connect().run("SELECT COUNT(*) FROM t") == ["100"])
            }
        }

        @Test func `many open transactions keep their generated IDs`() throws {
            let tables = ["orders", "items"]
            let schema = tables.map { "CREATE TABLE \($0) (id INT AUTO_INCREMENT PRIMARY KEY, session INT)" }
            try Cluster.runWithGateway(schema) { cluster, connect in
                let drivers = try (0..<50).map { _ in try connect("BEGIN") }
                var expected: [String: [String]] = [:]
                for (number, driver) in drivers.enumerated() {
                    for table in tables {
                        try driver.run("INSERT INTO \(table) (session) VALUES (\(number))")
                        expected[table, default: []].append("\(driver.insertID)|\(number)")
                    }
                }
                cluster.master.kill()
                for driver in drivers { try driver.run("COMMIT") }
                for table in tables {
                    let rows = try connect().run("SELECT * FROM \(table) ORDER BY session")
                    #expect(rows == expected[table])
                }
            }
        }
    }
}
