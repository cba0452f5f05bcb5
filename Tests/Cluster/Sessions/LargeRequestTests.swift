import ClusterHarness
import Testing

extension ClusterTier {
    @Suite struct LargeRequestTests {
        @Test func `a request that fills the queue still gets its permit, its file and its kill`() throws {
            try Cluster.runWithGateway(["CREATE TABLE t (n INT)"]) { cluster, sessions in
                let padding = "/* \(String(repeating: "x", count: 1_200_000)) */"
                let file = cluster.root + "/rows"
                try Processes.write(String(repeating: "1\n", count: 300_000), to: file)
                let places: [() throws -> Driver] = [
                    { try sessions() }, { try Driver(cluster.master, database: "d") },
                    { try Driver(cluster.slave(1), database: "d") },
                ]
                let sleeping = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"
                for connect in places {
                    let driver = try connect()
                    try driver.run("ALTER TABLE t \(padding) COMMENT 'changed'")
                    try driver.run("LOAD DATA LOCAL INFILE '\(file)' \(padding) INTO TABLE t")
                    #expect(driver.affected == 300_000)
                    try driver.send("INSERT INTO t \(padding) VALUES (SLEEP(600))")
                    try waitUntil("it sleeps") { try cluster.master.root(sleeping) == "1" }
                    try connect().run("KILL QUERY \(driver.threadID)")
                    let error = #expect(throws: DriverError.self) { try driver.receive() }
                    #expect(error?.number == 1317)
                }
                try cluster.requireSameEverywhere()
            }
        }
    }
}
