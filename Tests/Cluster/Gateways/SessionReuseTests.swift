import ClusterHarness
import Testing

extension ClusterTier {
    /// Sessions run one after another on a connection to the master.
    @Suite struct SessionReuseTests {
        private static let schema = [
            "CREATE DATABASE d", "CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY)", "CREATE DATABASE e",
            "CREATE TABLE e.secret (i INT)", "CREATE ROLE reader", "GRANT SELECT ON e.* TO reader",
            "CREATE USER alice@localhost IDENTIFIED BY 'p', bob@localhost IDENTIFIED BY 'p'",
            "GRANT ALL ON d.* TO alice@localhost, bob@localhost", "GRANT reader TO alice@localhost",
        ]
        private static let probes = [
            """
            SELECT CURRENT_USER(), CURRENT_ROLE(), DATABASE(), @v, @@sql_mode, @@time_zone, @@autocommit, \
            @@in_transaction, @@tx_isolation
            """,
            "SELECT LAST_INSERT_ID(), @@character_set_results, @@tx_read_only", "SELECT * FROM d.temporary_one",
            "EXECUTE s", "SELECT * FROM e.secret",
            "SELECT GET_LOCK('l', 20), RELEASE_ALL_LOCKS()", "SELECT COUNT(*) FROM d.t FOR UPDATE",
            "SELECT SLEEP(0.001)",
        ]
        private static let changes = [
            "SET ROLE reader", "USE d", "USE e", "SET @v = 7", "SET sql_mode = 'ANSI'", "SET time_zone = '+05:00'",
            "SET autocommit = 0", "BEGIN", "SET NAMES latin1", "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE",
            "SET SESSION TRANSACTION READ ONLY", "INSERT INTO d.t VALUES ()",
            "CREATE TEMPORARY TABLE d.temporary_one (i INT)", "PREPARE s FROM 'SELECT 1'", "DO GET_LOCK('l', 20)",
            "LOCK TABLES d.t WRITE",
        ]

        private struct Generator: RandomNumberGenerator {
            var state: UInt64

            mutating func next() -> UInt64 {
                state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                return state ^ state >> 29
            }
        }

        /// Returns all that a sequence of sessions has seen. Each leaves state behind, and ends with a close, a reset
        /// or a change of user.
        ///
        /// - Parameter keepsRole: whether the server has MariaDB's fault of giving the former user's role to the next.
        private func transcript(
            keepsRole: Bool = false,
            _ connect: (_ user: String, _ password: String, _ database: String?) throws -> Driver,
            after: () -> Void = {}
        )
            -> [String]
        {
            var random = Generator(state: 1)
            var lines: [String] = []
            func record(_ name: String, _ body: () throws -> [String]) {
                do { lines.append("\(name): \(try body())") } catch {
                    lines.append("\(name): error \((error as? DriverError)?.number ?? 0)")
                }
            }
            var driver: Driver?
            for _ in 0..<120 {
                let user = Bool.random(using: &random) ? "alice" : "bob"
                let database = [nil, "d", "d", "d", "e"].randomElement(using: &random) ?? nil
                let way = Int.random(in: 0..<4, using: &random)
                let isWrong = Int.random(in: 0..<30, using: &random) == 0
                record("way \(way) as \(user) in \(database ?? "-")") {
                    switch (way, driver) {
                    case (0, let driver?) where try driver.run("SELECT DATABASE()") != ["e"]:
                        try driver.run("SET ROLE NONE")
                        try driver.reset()
                    case (1, let driver?):
                        if keepsRole { try driver.run("SET ROLE NONE") }
                        try driver.changeUser(user, "p", "d")
                    default:
                        driver = nil
                        driver = try connect(user, isWrong ? "wrong" : "p", database)
                    }
                    return []
                }
                guard let driver else { continue }
                for sql in Self.probes + Self.changes.shuffled(using: &random).prefix(4) {
                    record(sql) { try driver.run(sql) }
                }
                after()
            }
            return lines
        }

        private func sockets(of pid: Int32) -> Set<String> {
            Set(
                Processes.shell("readlink /proc/\(pid)/fd/*").output.split(separator: "\n").filter {
                    $0.hasPrefix("socket:")
                }.map(String.init)
            )
        }

        @Test func `nothing of a session reaches the next, and few open a connection`() throws {
            try Cluster.withAccounts(slaves: 0, making: Self.schema) { cluster in
                let stock = try ExternalServer(cluster, "stock", [])
                for sql in ["DELETE FROM mysql.global_priv WHERE user = ''", "FLUSH PRIVILEGES"] + Self.schema {
                    try stock.root(sql)
                }
                let expected = transcript(keepsRole: true) {
                    try Driver(socket: stock.socket, user: $0, password: $1, database: $2)
                }
                try Machines.run { machines in
                    let port = Ports.next()
                    let token = try machines.succeed(
                        "ddbnode token create \(cluster.master.data) --gateway | grep -o 'ddb2:[^ ]*' | tr -d '\\n'"
                    )
                    let key = try machines.succeed("ddbnode gateway key \(token) 2>/dev/null | tr -d '\\n'")
                    try machines.startGateway(
                        port: port,
                        through: cluster.master,
                        waitMs: 30_000,
                        ["DDBNODE_GATEWAY_KEY=\(key)"]
                    )
                    _ = try Driver(socket: nil, port: port, user: "bob", password: "p")
                    let pid = try #require(machines.pids["gateway"])
                    var seen = sockets(of: pid)
                    var loginCount = 0
                    var refusalCount = 0
                    let before = seen.count
                    let found = transcript {
                        do {
                            let driver = try Driver(socket: nil, port: port, user: $0, password: $1, database: $2);
                            loginCount += 1; return driver
                        } catch {
                            refusalCount += 1
                            throw error
                        }
                    } after: {
                        seen.formUnion(sockets(of: pid))
                    }
                    #expect(found.count == expected.count)
                    for (index, pair) in zip(found, expected).enumerated() {
                        try #require(pair.0 == pair.1, "after \(found[..<index].suffix(16))")
                    }
                    // Each client has a socket, a refused login ends its connection, and each loop has its own.
                    #expect(seen.count - before - loginCount <= refusalCount + 10)
                }
            }
        }

        @Test func `a KILL of a session that has ended does not reach the next`() throws {
            try Cluster.runWithGateway([]) { cluster, connect in
                let killer = try Driver(cluster.master)
                for round in 0..<40 {
                    let id = try connect("DO 1").threadID
                    let next = try connect()
                    _ = try? killer.run(round % 2 == 0 ? "KILL \(id)" : "KILL QUERY \(id)")
                    #expect(try next.run("SELECT SLEEP(0.01)") == ["0"])
                }
            }
        }
    }
}
