import ClusterHarness
import Glibc
import Synchronization
import Testing

extension ClusterTier {
    /// Applications' drivers take a node for a MariaDB server.
    @Suite struct DriverTests {
        @Test func `a driver finds on every node what it finds at a server`() throws {
            try Cluster.run(slaves: 1) { cluster in
                for node in cluster.nodes {
                    let name = "d_\(node.port)"
                    try cluster.master.connect().ok("CREATE DATABASE \(name)")
                    try cluster.waitForSlaves()
                    let driver = try Driver(node, database: name)
                    try driver.run(
                        """
                        CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(200), d DATETIME(6), n \
                        DECIMAL(9,2))
                        """
                    )
                    try driver.run(
                        "INSERT INTO t (v, d, n) VALUES ('é', '2026-01-02 03:04:05.000006', 1.5), (NULL, NULL, NULL)"
                    )
                    #expect(driver.insertID == 1 && driver.affected == 2)
                    let rows = ["1|é|2026-01-02 03:04:05.000006|1.50", "2|-|-|-"]
                    #expect(try driver.run("SELECT * FROM t") == rows)
                    #expect(try driver.prepare("SELECT * FROM t WHERE id <= ?").run(["2"]) == rows)
                    #expect(try driver.columns(of: "t") == ["id", "v", "d", "n"])
                    try driver.run("SELECT 1/0")
                    #expect(driver.warnings == 1)
                    #expect(try driver.run("SHOW WARNINGS") == ["Warning|1365|Division by 0"])
                    #expect(try driver.refused(1146, "SELECT * FROM missing").hasSuffix("doesn't exist"))
                    try driver.run("SET @a = 'kept'")
                    #expect(try driver.run("SELECT @a") == ["kept"])
                    try driver.reset()
                    #expect(try driver.run("SELECT @a, DATABASE()") == ["-|\(name)"])
                }
                #expect(try Driver(cluster.slave(1)).refused(1227, "DROP TABLE d.t").hasPrefix("DROP-REFUSED: "))
                #expect(try Driver(cluster.slave(1)).run(".nodes").count == 2)
                #expect(try Driver(cluster.slave(1)).refused(1064, ".id first\nBEGIN").contains("a request of its own"))
                #expect(throws: DriverError(number: 1049, state: "42000", text: "Unknown database 'missing'")) {
                    try Driver(cluster.master, database: "missing")
                }
            }
        }

        @Test func `prepared statements run with values, in pieces, and by cursors, on both roles`() throws {
            try Cluster.run(slaves: 1) { cluster in
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.waitForSlaves()
                for node in cluster.nodes {
                    let driver = try Driver(node, database: "d")
                    try driver.run("CREATE OR REPLACE TABLE d.t (id INT PRIMARY KEY, v LONGTEXT)")
                    let insert = try driver.prepare("INSERT INTO t VALUES (?, ?)")
                    for id in 1...9 { try insert.run(["\(id)", id == 9 ? nil : "v\(id)"]) }
                    #expect(insert.affected == 1)
                    let read = try driver.prepare("SELECT id FROM t WHERE id > ? ORDER BY id", fetching: 2)
                    #expect(try read.run(["4"]) == ["5", "6", "7", "8", "9"])
                    #expect(try read.run(["7"]) == ["8", "9"])
                    let long = String(repeating: "x", count: 3_000_000)
                    #expect(try driver.prepare("SELECT LENGTH(?)").run([long], long: true) == ["3000000"])
                    #expect(throws: DriverError.self) { try driver.prepare("SELECT * FROM missing WHERE a = ?") }
                    // Where it was prepared, there its tables are.
                    let here = try driver.prepare("SELECT COUNT(*) FROM t")
                    try driver.run("USE mysql")
                    #expect(try here.run() == ["9"])
                    #expect(try driver.run("SELECT DATABASE()") == ["mysql"])
                    try insert.run(["10", "x"])
                }
            }
        }

        @Test func `a driver's own file is loaded through any node, also compressed`() throws {
            try Cluster.run(slaves: 1) { cluster in
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.waitForSlaves()
                let file = cluster.root + "/rows"
                try Processes.write((1...200_000).map { "\($0)\tvalue \($0)\n" }.joined(), to: file)
                for (number, node) in cluster.nodes.enumerated() {
                    let driver = try Driver(node, database: "d")
                    try driver.run("CREATE TABLE t\(number) (id INT PRIMARY KEY, v VARCHAR(100))")
                    try driver.run("LOAD DATA LOCAL INFILE '\(file)' INTO TABLE t\(number)")
                    #expect(driver.affected == 200_000)
                    #expect(try driver.run("SELECT COUNT(*), MAX(v) FROM t\(number)") == ["200000|value 99999"])
                    #expect(throws: DriverError.self) {
                        try driver.run("LOAD DATA LOCAL INFILE '\(file).missing' INTO TABLE t\(number)")
                    }
                    #expect(try driver.run("SELECT 1") == ["1"])
                }
                let packed = try Driver(cluster.slave(1), database: "d", flags: Driver.compression)
                #expect(
                    try packed.run("SELECT REPEAT('x', 3000000) UNION SELECT 'y'").map(\.utf8.count) == [3_000_000, 1]
                )
                try packed.run("CREATE TABLE packed (id INT PRIMARY KEY, v VARCHAR(100))")
                try packed.run("LOAD DATA LOCAL INFILE '\(file)' INTO TABLE packed")
                #expect(try packed.run("SELECT COUNT(*) FROM packed; ").count == 1)
                // Lines of text can't hand over a file, and the node's are not theirs.
                try cluster.master.connect().refused(
                    "FILES-REFUSED",
                    "LOAD DATA LOCAL INFILE '\(file)' INTO TABLE d.t0"
                )
            }
        }

        @Test func `several statements, a procedure's results, and rows found rather than changed`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let several = try Driver(cluster.master, flags: Driver.multiStatements)
                #expect(
                    try several.run(
                        """
                        CREATE DATABASE d; USE d; CREATE TABLE t (a INT); INSERT INTO t VALUES (1); SELECT a FROM t; \
                        SELECT 2
                        """
                    ) == [
                        "1", "2",
                    ]
                )
                #expect(throws: DriverError.self) {
                    try several.run("INSERT INTO t VALUES (2); SELECT * FROM missing; INSERT INTO t VALUES (3)")
                }
                #expect(try several.run("SELECT a FROM t") == ["1", "2"])
                try several.refused(1227, "SELECT 1; RESET MASTER")
                let one = try Driver(cluster.master, database: "d")
                try one.refused(1064, "SELECT 1; SELECT 2")
                try one.run("CREATE PROCEDURE p() BEGIN SELECT 1; SELECT 2, 3; END")
                #expect(try one.run("CALL p()") == ["1", "2|3"])
                try one.run("UPDATE t SET a = 1 WHERE a = 1")
                #expect(one.affected == 0)
                let finding = try Driver(cluster.master, database: "d", flags: Driver.foundRows)
                try finding.run("UPDATE t SET a = 1 WHERE a = 1")
                #expect(finding.affected == 1)
                #expect(throws: DriverError.self) { try finding.run("SELECT COUNT (*)") }
                #expect(try Driver(cluster.master, flags: Driver.ignoresSpace).run("SELECT COUNT (*)") == ["1"])
                #expect(try one.run("SELECT 1" + String(repeating: ",1", count: 70_000)).first?.utf8.count == 140_001)
            }
        }

        private func launchWithSocket(_ cluster: Cluster, port: UInt16) throws -> NodeProcess {
            let node = cluster.master
            try node.stop()
            node.settings["mysql"] = #"{"listen": "127.0.0.1:\#(port)", "socket": "\#(node.driverSocket)"}"#
            try node.launch()
            try waitUntil("it serves") { (try? Driver(node, user: "boss", password: "p")) != nil }
            return node
        }

        @Test func `a unix_socket account gets in by the Unix socket alone, and only its own user`() throws {
            let user = String(cString: getpwuid(geteuid()).pointee.pw_name)
            let accounts = ["CREATE USER IF NOT EXISTS '\(user)'@localhost IDENTIFIED VIA unix_socket"]
            try Cluster.withAccounts(slaves: 0, making: accounts) { cluster in
                let port = Ports.next()
                let node = try launchWithSocket(cluster, port: port)
                let own = try Driver(node, user: user)
                #expect(try own.run("SELECT CURRENT_USER()") == ["\(user)@localhost"])
                try own.refused(1227, "SET sql_log_bin = 0")
                // Root has it already.
                if geteuid() != 0 { try node.root("GRANT REPLICATION MASTER ADMIN ON *.* TO '\(user)'@localhost") }
                let operating = try waitFor("it operates") {
                    let driver = try Driver(node, user: user)
                    return (try? driver.run(".events")) == nil ? nil : driver
                }
                try node.root("CREATE USER another@localhost")
                try waitUntil("its rights are in doubt") { (try? operating.run(".events")) == nil }
                let client = "mariadb --no-defaults -u \(user) -e 'SELECT 1'"
                #expect(Processes.shell("\(client) -h 127.0.0.1 -P \(port)").output.contains("not for clients"))
                try node.connect().refused("AUTH", ".auth \(user) p")
            }
        }

        @Test(.enabled(if: geteuid() == 0, "only root may become another user"))
        func `another user of the machine cannot use the node's own unix_socket account`() throws {
            try Cluster.withAccounts(slaves: 0, making: []) { cluster in
                let node = try launchWithSocket(cluster, port: Ports.next())
                let client = "mariadb --no-defaults -u root -e 'SELECT 1'"
                let other = Processes.shell(
                    "chmod 711 \(cluster.root) \(node.home); setpriv --reuid 65534 \(client) -S \(node.driverSocket)"
                )
                #expect(other.output.contains("not for clients"), "\(other.output)")
            }
        }

        @Test func `accounts are MariaDB's`() throws {
            let accounts = [
                "CREATE USER u@localhost IDENTIFIED BY 'p'", "GRANT SELECT ON *.* TO u@localhost",
                "CREATE USER open@localhost", "CREATE USER far@'10.1.%' IDENTIFIED BY 'p'",
                "CREATE USER system@localhost IDENTIFIED VIA unix_socket",
                "CREATE USER locked@localhost IDENTIFIED BY 'p' ACCOUNT LOCK",
                "CREATE USER few@localhost IDENTIFIED BY 'p' WITH MAX_USER_CONNECTIONS 1",
                "CREATE USER late@localhost IDENTIFIED BY 'p' PASSWORD EXPIRE",
            ]
            try Cluster.withAccounts(slaves: 1, making: accounts) { cluster in
                for node in cluster.nodes {
                    let driver = try Driver(node, user: "u", password: "p")
                    #expect(try driver.run("SELECT CURRENT_USER()") == ["u@localhost"])
                    try driver.refused(1142, "INSERT INTO mysql.user VALUES ()")
                    #expect(try Driver(node, user: "open").run("SELECT CURRENT_USER()") == ["open@localhost"])
                    for (user, password, number) in [
                        ("u", "wrong", 1045), ("u", "", 1045), ("nobody", "p", 1045), ("far", "p", 1045),
                        ("system", "", 1045), ("locked", "p", 4151), ("ddbnode_admin", "", 1045),
                    ] as [(String, String, UInt32)] {
                        do throws(DriverError) {
                            _ = try Driver(node, user: user, password: password)
                            Issue.record("\(user) got in")
                        } catch {
                            // Where no password could help, MariaDB has another number for the same.
                            #expect(
                                error.number == number || number == 1045 && error.number == 1698,
                                "\(user): \(error)"
                            )
                        }
                    }
                    for _ in 0..<2 {
                        try driver.run("SIGNAL SQLSTATE '01000'")
                        try driver.changeUser("boss", "p", "mysql")
                        let left = try driver.run("SHOW WARNINGS")
                        #expect(left == [], "\(node.name)")
                    }
                    #expect(try driver.run("SELECT CURRENT_USER(), DATABASE()") == ["boss@localhost|mysql"])
                    #expect(throws: DriverError.self) { try driver.changeUser("u", "wrong", nil) }
                    #expect(try driver.run("SELECT CURRENT_USER()") == ["boss@localhost"])
                }
                let late = try Driver(cluster.master, user: "late", password: "p")
                try late.refused(1820, "SELECT 1")
                try late.refused(1820, ".switchover 2")
                try late.run("SET PASSWORD=PASSWORD('q')")
                #expect(try late.run("SELECT 1") == ["1"])
                #expect(try Driver(cluster.master, user: "late", password: "q").run("SELECT 1") == ["1"])
                // What a slave forwards runs as that account, too.
                let boss = try Driver(cluster.slave(1), user: "boss", password: "p")
                try cluster.master.login("boss").ok("CREATE DATABASE d")
                try cluster.follow()
                try boss.run("CREATE TABLE d.t (who VARCHAR(100) DEFAULT CURRENT_USER())")
                try boss.run("INSERT INTO d.t VALUES ()")
                #expect(try boss.run("SELECT * FROM d.t") == ["boss@localhost"])
            }
        }

        /// `writes`: on the master, though its client is connected to the slave.
        /// Nil: it is let in.
        private static func refusal(_ node: NodeProcess, _ password: String) -> UInt32? {
            do throws(DriverError) { _ = try Driver(node, user: "u", password: password) } catch { return error.number }
            return nil
        }

        @Test func `a position goes from one node to any other`() throws {
            try Cluster.run(slaves: 1) { cluster in
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.waitForSlaves()
                let drivers = try cluster.nodes.map { try Driver($0, database: "d") }
                try drivers[0].run("CREATE TABLE t (a INT)")
                for writer in drivers {
                    try writer.run("INSERT INTO t VALUES (1)")
                    let position = try #require(try writer.run("SELECT @@last_gtid").first)
                    for reader in drivers {
                        #expect(try reader.run("SELECT MASTER_GTID_WAIT('\(position)', 20)") == ["0"])
                    }
                }
                let several = try Driver(cluster.master, database: "d", flags: Driver.multiStatements)
                #expect(
                    try several.run(
                        "SELECT MASTER_GTID_WAIT('0-1-1', 20); INSERT INTO t VALUES (2); SELECT COUNT(*) FROM t"
                    ).last == "3"
                )
                for reader in drivers { #expect(try reader.run("select master_gtid_wait('0-1-9999', 0.1);") == ["-1"]) }
            }
        }

        @Test func `a client hears what it asked for of its session's changes, the position of its writes among it`()
            throws
        {
            try Cluster.run(slaves: 1) { cluster in
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.waitForSlaves()
                for node in cluster.nodes {
                    let driver = try Driver(node)
                    try driver.run("USE d")
                    #expect(driver.toldDatabase == ["d"])
                    try driver.run("SET time_zone='+01:00', lock_wait_timeout=9")
                    #expect(driver.toldVariables == ["time_zone", "+01:00"])
                    for value in ["OFF", "ON"] {
                        try driver.run("SET autocommit=\(value)")
                        #expect(driver.toldVariables == ["autocommit", value])
                    }
                    try driver.run("CREATE OR REPLACE TABLE t (v INT)")
                    #expect(driver.toldVariables == [])
                    try driver.run(
                        """
                        SET session_track_system_variables=CONCAT(@@session_track_system_variables, ',last_gtid'), \
                        session_track_schema=0
                        """
                    )
                    try driver.run("INSERT INTO t VALUES (1)")
                    let told = driver.toldVariables
                    #expect(try told == ["last_gtid", driver.run("SELECT @@last_gtid")[0]])
                    try driver.run("USE d")
                    #expect(driver.toldDatabase == [])
                }
            }
        }

        @Test func `a changed account counts at once, however often it was let in`() throws {
            try Cluster.withAccounts(slaves: 1, making: ["CREATE USER u@localhost IDENTIFIED BY 'p0'"]) { cluster in
                for change in 1...3 {
                    let password = "p\(change - 1)"
                    for node in cluster.nodes {
                        for _ in 0..<5 {
                            #expect(try Driver(node, user: "u", password: password).run("SELECT 1") == ["1"])
                        }
                    }
                    let number = change < 3 ? 1045 : 4151 as UInt32
                    try Driver(cluster.master, user: "boss", password: "p").run(
                        "ALTER USER u@localhost \(change < 3 ? "IDENTIFIED BY 'p\(change)'" : "ACCOUNT LOCK")"
                    )
                    #expect(Self.refusal(cluster.master, password) == number)
                    // Another node notices a moment after it has applied it.
                    try cluster.follow()
                    try waitUntil("it is refused", within: 3) { Self.refusal(cluster.slave(1), password) == number }
                }
            }
        }

        @Test(arguments: [false, true]) func `a session is ended from any node by the number that its driver was given`(
            writes: Bool
        ) throws {
            try Cluster.run(slaves: 1) { cluster in
                let first = try Driver(cluster.master)
                let second = try Driver(cluster.slave(1))
                let thread = second.threadID
                #expect(first.threadID != thread)
                let socket = cluster.slave(1).driverSocket
                let ids = Box<UInt>()
                let sleeper = Background {
                    let driver = try Driver(socket: socket)
                    ids.set(driver.threadID)
                    // Broken off, SLEEP gives 1.
                    return try driver.run("SELECT SLEEP(30), 'on'\(writes ? " FOR UPDATE" : "")")
                }
                let place = try Driver(writes ? cluster.master : cluster.slave(1))
                try waitUntil("it sleeps") { try place.run("SHOW PROCESSLIST").contains { $0.contains("SLEEP(30)") } }
                try first.run("KILL QUERY \(try #require(ids.value))")
                #expect(throws: DriverError.self) { try sleeper.value() }
                try first.run("BEGIN")
                #expect(first.isInTransaction)
                try first.kill(thread)
                #expect(first.isInTransaction, "the node's own answer changes nothing of the session")
                try first.run("ROLLBACK")
                #expect(throws: DriverError.self) { try second.run("SELECT 1") }
                try first.refused(1094, "KILL \(thread)")
            }
        }

        @Test func `a session lives through a change of master`() throws {
            try Cluster.run(["failover": #"{"mode": "automatic", "clientWaitMs": 20000}"#]) { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.waitForSlaves()
                let drivers = try cluster.slaves.map { try Driver($0, database: "d") }
                try drivers[0].run("CREATE TABLE t (a INT PRIMARY KEY)")
                let inserts = try drivers.map { try $0.prepare("INSERT INTO t VALUES (?)") }
                for (index, insert) in inserts.enumerated() { try insert.run(["\(index)"]) }
                let open = try Driver(cluster.slave(1), database: "d")
                try open.run("BEGIN")
                try open.run("INSERT INTO t VALUES (99)")
                cluster.master.kill()
                for (index, insert) in inserts.enumerated() { try insert.run(["\(index + 10)"]) }
                for driver in drivers { #expect(try driver.run("SELECT COUNT(*) FROM t WHERE a < 10") == ["2"]) }
                try open.run("INSERT INTO t VALUES (98)")
                try open.run("COMMIT")
                #expect(try open.run("SELECT COUNT(*) FROM t WHERE a > 90") == ["2"])
            }
        }
    }
}

/// A value that another thread sets once.
private final class Box<Value: Sendable>: Sendable {
    private let held = Mutex<Value?>(nil)
    var value: Value? { held.withLock { $0 } }
    func set(_ value: Value) { held.withLock { $0 = value } }
}
