import ClusterHarness
import Testing

extension ClusterTier {
    /// Error 1213 makes applications repeat a transaction, so it must mean that nothing of the transaction is stored.
    @Suite struct RollbackPromiseTests {
        private static let schema = [
            "CREATE TABLE plain (i INT PRIMARY KEY) SELECT 1 AS i", "CREATE TABLE isam (i INT) ENGINE=MyISAM",
            "CREATE TABLE aria (i INT) ENGINE=Aria", "CREATE TABLE logged (i INT PRIMARY KEY) SELECT 1 AS i",
            "CREATE SEQUENCE s",
            "CREATE TRIGGER attempt BEFORE INSERT ON logged FOR EACH ROW INSERT INTO aria VALUES (NEW.i)",
        ]

        @Test(arguments: ["all", "off"])
        func `a lost transaction gets 1213 only if it has reached no non-transactional table`(replay: String) throws {
            let settings = ["failover": #"{"mode": "automatic", "clientWaitMs": 30000, "replay": "\#(replay)"}"#]
            try Cluster.runWithGateway(Self.schema, settings) { cluster, gateway in
                // No replay can repeat the first reply.
                func begin(_ statements: String...) throws -> [Driver] {
                    try [gateway(), Driver(cluster.slave(1), database: "d"), Driver(cluster.slave(2), database: "d")]
                        .map { driver in
                            for sql in ["SET autocommit = 0", "SELECT UUID() FROM plain LOCK IN SHARE MODE"] {
                                try driver.run(sql)
                            }
                            for sql in statements { _ = try? driver.run(sql) }
                            return driver
                        }
                }
                func interrupt(_ sql: String) throws -> [Background<UInt32?>] {
                    try begin().map { session in
                        nonisolated(unsafe) let driver = session
                        return Background {
                            do throws(DriverError) { try driver.run(sql) } catch { return error.number }
                            return nil
                        }
                    }
                }
                let lasting =
                    try begin("INSERT INTO isam VALUES (1)") + begin("INSERT INTO logged VALUES (1)", "SELECT 1")
                let clean =
                    try begin("INSERT INTO plain VALUES (1)") + begin("SELECT NEXTVAL(s)") + begin("SELECT * FROM isam")
                let repeated = try begin(
                    "INSERT INTO isam VALUES (3)",
                    "COMMIT",
                    "SELECT UUID() FROM plain LOCK IN SHARE MODE"
                )
                let running = try (
                    interrupt("INSERT INTO plain VALUES (SLEEP(60) + 5)"),
                    interrupt("INSERT INTO isam VALUES (SLEEP(60))")
                )
                try waitUntil("the statements run") {
                    try cluster.master.root("SHOW PROCESSLIST").ranges(of: "SLEEP(60)").count == 6
                }
                cluster.master.kill()
                #expect(try running.0.map { try $0.value() } == [1213, 1213, 1213])
                #expect(try running.1.map { try $0.value() } == [1927, 1927, 1927])
                for driver in lasting { #expect(try driver.refused(1927, "COMMIT").contains("non-transactional")) }
                for driver in clean + repeated { try driver.refused(1213, "COMMIT") }
                #expect(
                    try gateway().run(
                        "SELECT (SELECT COUNT(*) FROM isam), (SELECT COUNT(*) FROM aria), COUNT(*) FROM plain"
                    ) == ["6|3|1"]
                )
            }
        }

        @Test func `the same holds on the master when its connection is killed`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                for (table, number) in [("plain", 1213), ("isam", 1927)] as [(String, UInt32)] {
                    let driver = try Driver(cluster.master, database: "d")
                    for sql in ["BEGIN", "INSERT INTO plain VALUES (2)", "INSERT INTO \(table) VALUES (3)"] {
                        try driver.run(sql)
                    }
                    try cluster.master.root("KILL " + driver.run("SELECT CONNECTION_ID() AS trx_mysql_thread_id")[0])
                    try driver.refused(number, "UPDATE plain SET i = i + 10")
                }
            }
        }
    }
}
