import ClusterHarness
import Glibc
import Synchronization
import Testing

extension ClusterTier {
    /// A driver gets an error only if something is lost or unknown, and an outage looks like one.
    @Suite struct NeedlessErrorTests {
        private static let schema = [
            "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)", "CREATE TABLE u (i INT PRIMARY KEY)",
        ]

        /// The numbers are CR_SERVER_GONE_ERROR and CR_SERVER_LOST.
        private func expectLostConnection(_ driver: Driver, at location: SourceLocation = #_sourceLocation) {
            do { try driver.run("DO 1") } catch {
                return #expect([2006, 2013].contains(error.number), "\(error)", sourceLocation: location)
            }
            Issue.record("the statement has succeeded", sourceLocation: location)
        }

        @Test func `a rollback or a read that is in flight at the loss of the master succeeds`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, connect in
                let sessions: [(driver: Driver, request: String, reply: [String])] = [
                    (try connect("BEGIN", "INSERT INTO u VALUES (1)"), "ROLLBACK", []),
                    (try connect("SET autocommit = 0", "INSERT INTO u VALUES (2)", "COMMIT"), "ROLLBACK", []),
                    (try connect("SET autocommit = 0", "INSERT INTO u VALUES (3)"), "ROLLBACK", []),
                    (try connect("INSERT INTO t VALUES ()"), "SELECT LAST_INSERT_ID()", ["1"]),
                    (try connect(), "SHOW VARIABLES LIKE 'time_zone'", ["time_zone|SYSTEM"]),
                    (try connect(), "SELECT SQL_CALC_FOUND_ROWS SLEEP(0), @v", ["0|-"]),
                ]
                try cluster.master.hold()
                let replies = sessions.map { session in
                    nonisolated(unsafe) let driver = session.driver
                    return Background { [request = session.request] in try driver.run(request) }
                }
                for (session, reply) in zip(sessions, replies) {
                    #expect(try reply.value(within: 60) == session.reply, "\(session.request)")
                }
                cluster.master.kill()
                // Autocommit is still off.
                for session in sessions[1...2] {
                    for sql in ["INSERT INTO u VALUES (4)", "ROLLBACK"] { try session.driver.run(sql) }
                }
                #expect(try sessions[0].driver.run("SELECT i FROM u") == ["2"])
            }
        }

        @Test func `reads and writes survive a database that dies under its node`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, connect in
                nonisolated(unsafe) let drivers = try (0..<12).map { _ in try connect() }
                let isOver = Atomic(false), count = Atomic(0)
                let requests = [
                    ["SELECT COUNT(*) FROM u"], ["SELECT i FROM u WHERE i > 1"], ["INSERT INTO t VALUES ()"],
                    ["SET time_zone = '+01:00'"], ["SET autocommit = 0", "SELECT 1", "ROLLBACK"],
                    ["START TRANSACTION", "DELETE FROM u", "COMMIT"],
                ]
                let clients = (0..<12).map { index in
                    Background {
                        for _ in 0..<20_000 where !isOver.load(ordering: .relaxed) {
                            for sql in requests[index % 6] { try drivers[index].run(sql) }
                            count.add(1, ordering: .relaxed)
                        }
                    }
                }
                defer { isOver.store(true, ordering: .relaxed) }
                for _ in 0..<3 {
                    let goal = count.load(ordering: .relaxed) + 300
                    try waitUntil("the clients work") { count.load(ordering: .relaxed) >= goal }
                    let master = try cluster.waitForLeader()
                    try #require(Processes.shell("kill -9 $(cat \(master.data)/mariadb/mariadb.pid)").code == 0)
                    try waitUntil("it follows") { try master.status("role") == "slave" }
                    try waitUntil("all is well") {
                        cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                    }
                }
                isOver.store(true, ordering: .relaxed)
                for client in clients { #expect(throws: Never.self) { try client.value(within: 60) } }
            }
        }

        @Test func `a COMMIT that arrives between the database's death and the node's reaction succeeds`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, connect in
                let commits = try (0..<20).map { try connect("BEGIN", "INSERT INTO u VALUES (\($0))") }
                try #require(Processes.shell("kill -9 $(cat \(cluster.master.data)/mariadb/mariadb.pid)").code == 0)
                let replies = commits.map { session in
                    nonisolated(unsafe) let driver = session
                    // The commits are spread over the time that the node needs.
                    usleep(5000)
                    return Background { try driver.run("COMMIT") }
                }
                for reply in replies { #expect(throws: Never.self) { try reply.value(within: 60) } }
                #expect(try connect().run("SELECT COUNT(*) FROM u") == ["20"])
            }
        }

        @Test func `a ROLLBACK succeeds after a single master has restarted its database`() throws {
            try Cluster.run(slaves: 0) { cluster in
                try Machines.run { machines in
                    let connect = GatewaySessions(port: Ports.next())
                    try Driver(cluster.master).run("CREATE DATABASE d")
                    try machines.startGateway(port: connect.port, through: cluster.master, waitMs: 30_000)
                    try connect(Self.schema[1])
                    let driver = try connect("SET autocommit = 0", "INSERT INTO u VALUES (1)")
                    try #require(Processes.shell("kill -9 $(cat \(cluster.master.data)/mariadb/mariadb.pid)").code == 0)
                    try waitUntil("it serves again") { cluster.master.logText.contains("serving again") }
                    try driver.run("ROLLBACK")
                    #expect(try driver.run("SELECT @@autocommit, COUNT(*) FROM u") == ["0|0"])
                }
            }
        }

        @Test func `a chain of transactions moves with a switchover, unless it may have inherited characteristics`()
            throws
        {
            try Cluster.runWithGateway(Self.schema) { cluster, connect in
                let links = ["COMMIT;BEGIN", "DO 1; COMMIT; START TRANSACTION;", "COMMIT AND CHAIN", "BEGIN"]
                func begin(_ number: Int, _ statements: [String]) throws -> Driver {
                    let driver = try Driver(
                        socket: nil,
                        port: connect.port,
                        database: "d",
                        flags: Driver.multiStatements
                    )
                    for sql in statements + ["INSERT INTO u VALUES (\(number + 10))"] { try driver.run(sql) }
                    return driver
                }
                let drivers = try links.enumerated().map {
                    try begin($0, ["BEGIN", "INSERT INTO u VALUES (\($0))", $1])
                }
                try cluster.switchOver(to: cluster.slave(1))
                for (number, driver) in drivers.enumerated() { try driver.run(number < 2 ? "COMMIT" : "ROLLBACK") }
                #expect(try connect().run("SELECT i FROM u") == ["0", "1", "2", "3", "10", "11"])

                let serializable = try begin(
                    10,
                    ["SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "BEGIN", "COMMIT AND CHAIN"]
                )
                try waitUntil("all is well") {
                    cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                }
                cluster.slave(1).kill()
                try serializable.refused(1213, "DO 1")
            }
        }

        @Test func `only the routines that a session has reached decide whether its variables move`() throws {
            let routines = [
                "CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 5",
                "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW SET @known = f()",
                "CREATE PROCEDURE inner_one() CREATE TEMPORARY TABLE scratch (i INT)",
                "CREATE PROCEDURE outer_one() CALL inner_one()",
            ]
            try Cluster.runWithGateway(Self.schema + routines) { cluster, connect in
                let (plain, holder) = try (
                    connect("INSERT INTO t VALUES ()"), connect("INSERT INTO t VALUES ()", "CALL outer_one()")
                )
                try cluster.switchOver(to: cluster.slave(1))
                #expect(try plain.run("SELECT @known") == ["5"])
                try holder.refused(1927, "SELECT * FROM scratch")
            }
        }

        @Test func `requests wait for a master that falls silent and returns`() throws {
            try Cluster.run(slaves: 0) { cluster in
                try Machines.run { machines in
                    let port = Ports.next()
                    try machines.startGateway(port: port, through: cluster.master, waitMs: 30_000)
                    nonisolated(unsafe) let driver = try Driver(socket: nil, port: port)
                    try driver.run("DO GET_LOCK('l', 0)")
                    let notices = machines.log("gateway").ranges(of: "has no master").count
                    try cluster.master.hold()
                    let request = Background { try driver.run("CREATE DATABASE d") }
                    try waitUntil("the gateway has noticed") {
                        machines.log("gateway").ranges(of: "has no master").count > notices
                    }
                    cluster.master.signal(SIGCONT)
                    _ = try request.value(within: 60)
                    #expect(try driver.run("SELECT RELEASE_LOCK('l')") == ["1"])
                }
            }
        }

        @Test
        func
            `without a master a driver loses its connection if it should, and a ping finds a session that cannot go on`()
            throws
        {
            try Cluster.run(slaves: 0) { cluster in
                try Machines.run { machines in
                    let port = Ports.next()
                    let errorPort = Ports.next()
                    try machines.startGateway(
                        port: port,
                        through: cluster.master,
                        waitMs: 3000,
                        ["DDBNODE_FAILOVER_WHEN_UNAVAILABLE=disconnect"]
                    )
                    try machines.startGateway("released", port: errorPort, through: cluster.master, waitMs: 3000)
                    var drivers: [Driver] = []
                    for port in [port, port, errorPort, errorPort] {
                        drivers.append(try Driver(socket: nil, port: port))
                    }
                    try drivers[0].run("BEGIN")
                    try drivers[1].refused(1064, "SELEKT")
                    cluster.master.kill()
                    for name in ["gateway", "released"] {
                        try waitUntil("it has noticed") { machines.log(name).contains("is unreachable") }
                    }
                    for driver in [drivers[0], drivers[1]] { expectLostConnection(driver) }
                    #expect(#expect(throws: DriverError.self) { try Driver(socket: nil, port: port) }?.number == 2013)
                    #expect(machines.log("gateway").contains("no master could serve it"))
                    try drivers[2].refused(1205, "SET autocommit = 0")
                    try drivers[3].refused(1205, "DO 1")
                    #expect((try? drivers[2].ping()) == nil)
                    try drivers[3].ping()
                }
            }
        }

        @Test func `an idle timeout closes a driver's connection without a packet`() throws {
            try Cluster.run(slaves: 0, ["limits": #"{"idleMs": 1000}"#]) { cluster in
                let driver = try Driver(cluster.master)
                try waitUntil("its session has ended") {
                    try !cluster.master.connect().rows(".sessions").contains { $0.contains("|\(driver.threadID)|") }
                }
                expectLostConnection(driver)
            }
        }
    }
}
