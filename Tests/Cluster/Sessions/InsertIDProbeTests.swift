import ClusterHarness
import Testing

extension ClusterTier {
    @Suite struct InsertIDProbeTests {
        @Test func `repeated inserts keep LAST_INSERT_ID() right, and one without an ID keeps its count for a view`()
            throws
        {
            try Cluster.run(slaves: 1) { cluster in
                let setup = try Driver(cluster.master)
                for sql in [
                    "CREATE DATABASE d", "CREATE TABLE d.a (id INT AUTO_INCREMENT PRIMARY KEY)",
                    "CREATE TABLE d.b (id INT PRIMARY KEY)", "CREATE VIEW d.counted AS SELECT ROW_COUNT() AS n",
                ] { try setup.run(sql) }
                try cluster.waitForSlaves()
                for (base, node) in [(100, cluster.master), (200, cluster.slave(1))] {
                    let driver = try Driver(node)
                    try driver.run("BEGIN")
                    // These have one shape, so all but the first are followed by a probe.
                    for id in [base, 0, 0, base + 50] { try driver.run("INSERT INTO d.a VALUES (\(id))") }
                    #expect(try driver.run("SELECT CONCAT(ROW_COUNT(), ' ', LAST_INSERT_ID())") == ["1 \(base + 2)"])
                    try driver.run("INSERT INTO d.a VALUES (0)")
                    try driver.run("INSERT INTO d.b VALUES (\(base)), (\(base + 1))")
                    #expect(try driver.run("SELECT n FROM d.counted") == ["2"])
                    try driver.run("COMMIT")
                }
            }
        }
    }
}
