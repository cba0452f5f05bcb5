import ClusterHarness
import Glibc
import Synchronization
import Testing

extension ClusterTier {
    /// A driver's work continues on a new master without an error, or fails without any effect.
    @Suite struct TransactionReplayTests {
        private static let schema = [
            "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v DOUBLE, at DATETIME(6) NULL)",
            "CREATE TABLE k (id INT PRIMARY KEY, v INT)", "INSERT INTO k SELECT seq, 0 FROM seq_1_to_20",
            "CREATE TABLE plain (id INT) ENGINE=MyISAM",
        ]

        @Test(arguments: ["kill", "database", "switchover"])
        func `open transactions keep their IDs, times and random numbers`(_ change: String) throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let nodes = change == "kill" ? Array(cluster.slaves) : cluster.nodes
                let drivers = try (nodes + nodes).map { try Driver($0, database: "d") }
                var seen: [[String]] = []
                for (index, driver) in drivers.enumerated() {
                    try driver.run("SET time_zone = '+03:00'")
                    try driver.run(index < nodes.count ? "BEGIN" : "SET autocommit = 0")
                    try driver.run("INSERT INTO t (id, v) VALUES (\(100 * index + 100), 0)")
                    try driver.prepare("INSERT INTO t (v, at) VALUES (RAND() + ?, NOW(6))").run(["1"])
                    let id = driver.insertID
                    let returned = try driver.run("INSERT INTO t (v) VALUES (2) RETURNING id")
                    try driver.refused(1062, "INSERT INTO t (id) VALUES (\(id))")
                    seen.append(try driver.run("SELECT * FROM t WHERE id IN (\(id), \(returned[0]))"))
                }
                try cluster.changeMaster(by: change)
                for (driver, rows) in zip(drivers, seen) {
                    let ids = rows.map { $0.prefix { $0 != "|" } }
                    #expect(
                        try driver.run("SELECT LAST_INSERT_ID(), @@time_zone") == ["\(ids[1])|+03:00"]
                            && driver.isInTransaction
                    )
                    try driver.run("COMMIT")
                    #expect(try driver.run("SELECT * FROM t WHERE id IN (\(ids.joined(separator: ",")))") == rows)
                    #expect(try driver.run("SELECT NOW(6) > MAX(at) FROM t") == ["1"])
                }
                // No pinned value is left in a connection.
                for driver in drivers {
                    try driver.run("INSERT INTO t (v) VALUES (7), (7)")
                    #expect(driver.insertID > 100 * drivers.count)
                    try driver.run("ROLLBACK")
                    try driver.run("DELETE FROM t WHERE v = 7")
                    try driver.run("COMMIT")
                }
                #expect(drivers.map(\.isAutocommit) == drivers.indices.map { $0 < nodes.count })
                #expect(try Driver(cluster.waitForLeader()).run("SELECT COUNT(*) FROM d.t") == ["\(3 * drivers.count)"])
            }
        }

        @Test func `a transaction that cannot be repeated is rolled back with error 1213`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let reasons = [
                    "SELECT v FROM k WHERE id = 20", "SELECT UUID()", "INSERT INTO plain VALUES (1)",
                    "DO '\(String(repeating: "x", count: 1 << 20))'",
                ]
                let drivers = try reasons.indices.map { try Driver(cluster.slave(1 + $0 % 2), database: "d") }
                for (index, driver) in drivers.enumerated() {
                    for sql in ["BEGIN", "UPDATE k SET v = 1 WHERE id = \(index + 1)", reasons[index]] {
                        try driver.run(sql)
                    }
                }
                try Driver(cluster.master).run("UPDATE d.k SET v = 5 WHERE id = 20")
                try cluster.replaceMaster()
                // The row in the MyISAM table stays, which 1213 would deny.
                try drivers[2].refused(1927, "UPDATE k SET v = 1 WHERE id = 10")
                for driver in drivers where driver !== drivers[2] {
                    try driver.refused(1213, "UPDATE k SET v = 1 WHERE id = 10")
                    #expect(throws: DriverError.self) { try driver.run("UPDATE k SET v = 1 WHERE id = 11") }
                    try driver.run("ROLLBACK")
                    #expect(try driver.run("SELECT SUM(v), (SELECT COUNT(*) FROM plain) FROM k FOR UPDATE") == ["5|1"])
                }
            }
        }

        @Test(arguments: ["kill", "database"]) func `a statement that is lost between its rows and its end runs again`(
            _ change: String
        ) throws {
            // The server sends the first rows of each statement, and then waits for the last row's lock.
            let columns = "id, REPEAT('x', 8000)"
            let statements = [
                "REPLACE INTO r0 SELECT seq FROM seq_1_to_20 RETURNING \(columns)",
                "DELETE FROM r1 ORDER BY id RETURNING \(columns)", "SELECT \(columns) FROM r2 FOR UPDATE",
            ]
            let tables = statements.indices.map {
                "CREATE TABLE r\($0) (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_20"
            }
            try Cluster.runWithGateway(tables) { cluster, session in
                let root = try Driver(socket: cluster.master.socket, user: "root")
                try root.run("BEGIN")
                let clients = try statements.enumerated().map { index, sql in
                    try root.run("SELECT * FROM d.r\(index) WHERE id = 20 FOR UPDATE")
                    nonisolated(unsafe) let driver = try session(index == 0 ? "SET autocommit = 0" : "BEGIN")
                    return Background { try driver.run(sql) + driver.run("COMMIT") }
                }
                try waitUntil("all wait") {
                    try root.run("SHOW STATUS LIKE 'Innodb_row_lock_current_waits'")[0].hasSuffix("|3")
                }
                // The node has relayed the rows by the time that it answers a later request.
                _ = try session("DO 1")
                try withExtendedLifetime(root) { try cluster.changeMaster(by: change) }
                let ids = (1...20).map(String.init)
                #expect(try clients.map { try $0.value().map { String($0.prefix { $0 != "|" }) } } == [ids, ids, ids])
                let reader = try session("BEGIN")
                #expect(
                    try statements.indices.flatMap { try reader.run("SELECT COUNT(*) FROM r\($0)") } == [
                        "20", "0", "20",
                    ]
                )
                // These rows exceed what the gateway holds.
                let large = try reader.run("DELETE FROM r0 ORDER BY id RETURNING id, REPEAT('x', 30000)")
                #expect(large.elementsEqual(ids.map { "\($0)|" + String(repeating: "x", count: 30000) }))
            }
        }

        @Test
        func `a lost read gets no promise of a rollback if its view may have written to a non-transactional table`()
            throws
        {
            let function =
                """
                CREATE FUNCTION f() RETURNS INT DETERMINISTIC BEGIN INSERT INTO plain VALUES (1); RETURN SLEEP(60); END
                """
            try Cluster.runWithGateway(Self.schema + [function, "CREATE VIEW writing AS SELECT f()"]) {
                cluster,
                session in
                let clients = try [(1927, "SELECT * FROM writing"), (1213, "SELECT SLEEP(60) FROM k")].map {
                    (number: UInt32, sql: String) in
                    // The transaction is too large for a replay.
                    nonisolated(unsafe) let driver = try session(
                        "BEGIN",
                        "INSERT INTO t VALUES ()",
                        "DO '\(String(repeating: "x", count: 1 << 20))'"
                    )
                    return Background { try driver.refused(number, sql) }
                }
                let sleeping = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"
                try waitUntil("both sleep") { try cluster.master.root(sleeping) == "2" }
                try cluster.replaceMaster()
                for client in clients { _ = try client.value() }
            }
        }

        private final class Tally: Sendable {
            let isOver = Atomic(false)
            let killCount = Atomic(0)
            let completedCount = Atomic(0)
        }

        private struct Work: Sendable {
            var ids: [UInt64] = []
            var inFlightCount = 0
            var errors: [String] = []
            var unknownCount = 0
        }

        /// Each unit adds one row to `t`, and one to the client's counter in `k` if it is a transaction.
        private static func work(_ driver: Driver, client: Int, _ tally: Tally) -> Work {
            var work = Work()
            for _ in 0..<100_000 where !tally.isOver.load(ordering: .relaxed) {
                let before = tally.killCount.load(ordering: .relaxed)
                do throws(DriverError) {
                    if client <= 6 {
                        try driver.run("BEGIN")
                        let count = try driver.run("SELECT v FROM k WHERE id = \(client) FOR UPDATE")[0]
                        try driver.run("INSERT INTO t (v, at) VALUES (\(client), NOW(6))")
                        let id = driver.insertID
                        try driver.run("UPDATE k SET v = \(count) + 1 WHERE id = \(client)")
                        try driver.run("COMMIT")
                        work.ids.append(id)
                    } else {
                        try driver.run("INSERT INTO t (v) VALUES (\(client))")
                        work.ids.append(driver.affected == 1 ? driver.insertID : 0)
                    }
                    tally.completedCount.add(1, ordering: .relaxed)
                } catch {
                    work.errors.append("\(error)")
                    if error.number != 1213 { work.unknownCount += 1 }
                    _ = try? driver.run("ROLLBACK")
                }
                if tally.killCount.load(ordering: .relaxed) != before { work.inFlightCount += 1 }
            }
            return work
        }

        /// `DDBNODE_KILLS` sets the number of kills.
        @Test func `clients that never retry get through kills of the master, and nothing is applied twice`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                var inFlightCount = 0
                var errors = [String]()
                let kills = getenv("DDBNODE_KILLS").flatMap { Int(String(cString: $0)) } ?? 3
                for _ in 0..<kills {
                    let leader = try cluster.waitForLeader()
                    let tally = Tally()
                    let others = cluster.nodes.filter { $0 !== leader }
                    for sql in ["DELETE FROM d.t", "UPDATE d.k SET v = 0"] { try Driver(leader).run(sql) }
                    let clients = try (1...8).map { client in
                        nonisolated(unsafe) let driver = try Driver(others[client % 2], database: "d")
                        return Background { Self.work(driver, client: client, tally) }
                    }
                    try waitUntil("the clients work") { tally.completedCount.load(ordering: .relaxed) > 40 }
                    tally.killCount.add(1, ordering: .relaxed)
                    try cluster.replaceMaster()
                    tally.isOver.store(true, ordering: .relaxed)
                    let results = try clients.map { try $0.value() }
                    let checker = try Driver(cluster.waitForLeader(), database: "d")
                    for (client, work) in zip(1..., results) {
                        let stored = try checker.run("SELECT id FROM t WHERE v = \(client)").compactMap { UInt64($0) }
                        #expect(Set(stored).isSuperset(of: work.ids) && Set(work.ids).count == work.ids.count)
                        #expect(stored.count <= work.ids.count + work.unknownCount, "\(work.errors)")
                        if client <= 6 {
                            #expect(try checker.run("SELECT v FROM k WHERE id = \(client)") == ["\(stored.count)"])
                        }
                        inFlightCount = inFlightCount + work.inFlightCount
                        errors = errors + work.errors
                    }
                }
                print("replay: \(kills) kills, \(inFlightCount) units in flight, \(errors.count) errors \(Set(errors))")
                #expect(errors.count <= max(2, inFlightCount / 20), "\(errors)")
            }
        }
    }
}
