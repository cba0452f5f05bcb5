import ClusterHarness
import Synchronization
import Testing

extension LongTier {
    /// A driver's session has one state and one identity, whichever node it is connected to.
    @Suite struct SessionStateTests {
        private static let table = "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT, at TIMESTAMP NULL)"

        @Test func `a setting is evaluated once, wherever it is made, and survives a change of master`() throws {
            try Cluster.runWithSchema([Self.table]) { cluster in
                let read =
                    """
                    SELECT @@time_zone, @@sql_select_limit, @@div_precision_increment, @@tx_isolation, DATABASE(), \
                    '\\' FROM seq_1_to_1
                    """
                let drivers = try cluster.nodes.map { try Driver($0) }
                var expected: [[String]] = []
                for driver in drivers {
                    try driver.prepare("SET time_zone = ?").run(["+05:00"])
                    try driver.run("SET sql_select_limit = CAST(1000 + RAND() * 1000000 AS UNSIGNED)")
                    // These run on the master.
                    for sql in [
                        "SET autocommit = 0", "USE d",
                        "SET div_precision_increment = 3 + 4, sql_mode = CONCAT('NO_BACKSLASH', '_ESCAPES')",
                    ] {
                        try driver.run(sql)
                    }
                    for sql in ["SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET autocommit = 1"] {
                        try driver.run(sql)
                    }
                    expected.append(try driver.run(read))
                    #expect(
                        expected.last?.first?.wholeMatch(of: /\+05:00\|\d+\|7\|READ-COMMITTED\|d\|\\/) != nil,
                        "\(expected)"
                    )
                    #expect(try driver.run(read + " FOR UPDATE") == expected.last)
                    try driver.run("SET autocommit = 0")
                }
                try cluster.switchOver(to: cluster.slave(1))
                for (driver, values) in zip(drivers, expected) {
                    #expect(try driver.run(read) == values && !driver.isAutocommit)
                    try driver.run("SET autocommit = 1")
                    #expect(try driver.run(read) == values)
                }
            }
        }

        @Test func `the process list shows that DDL waits for a table between its attempts`() throws {
            try Cluster.runWithSchema([Self.table]) { cluster in
                let holder = try Driver(cluster.master, database: "d")
                for sql in ["BEGIN", "SELECT * FROM t"] { try holder.run(sql) }
                nonisolated(unsafe) let driver = try Driver(cluster.master, database: "d")
                let alter = Background { _ = try driver.run("ALTER TABLE t ADD added INT") }
                let state = "SELECT STATE FROM information_schema.PROCESSLIST WHERE ID = \(driver.threadID)"
                try waitUntil("it waits") { try holder.run(state) == ["Waiting for table metadata lock"] }
                try holder.run("COMMIT")
                try alter.value()
            }
        }

        @Test func `a session has one ID in the greeting, its functions, the process list and KILL`() throws {
            try Cluster.runWithSchema([Self.table, "INSERT INTO t (v) VALUES (0)"]) { cluster in
                let killer = try Driver(cluster.slave(2))
                for node in [cluster.master, cluster.slave(1)] {
                    nonisolated(unsafe) let driver = try Driver(node, database: "d")
                    let id = driver.threadID
                    #expect(id < 1 << 31)
                    #expect(
                        try driver.run("SELECT CONNECTION_ID()")
                            + driver.run("SELECT CONNECTION_ID() FROM t FOR UPDATE") == ["\(id)", "\(id)"]
                    )
                    #expect(try driver.prepare("SELECT CONNECTION_ID()").run() == ["\(id)"])
                    #expect(
                        try killer.run("SHOW PROCESSLIST").contains {
                            $0.hasPrefix("\(id)|") && $0.contains("|d|Sleep|")
                        }
                    )

                    try driver.run("SELECT GET_LOCK('job', 0)")
                    #expect(try killer.run("SELECT IS_FREE_LOCK('job'), IS_USED_LOCK('job')") == ["0|\(id)"])
                    #expect(
                        try driver.run("SELECT IS_USED_LOCK('job') = CONNECTION_ID(), RELEASE_LOCK('job')") == ["1|1"]
                    )

                    let write = Background { _ = try driver.refused(1317, "UPDATE t SET v = 1 + SLEEP(20)") }
                    let running =
                        """
                        SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'UPDATE t%' AND STATE = 'User \
                        sleep'
                        """
                    try waitUntil("the write is listed") { try killer.run(running) == ["\(id)"] }
                    try killer.prepare("KILL QUERY ?").run(["\(id)"])
                    try write.value()
                    try killer.run("SET @id = \(id)")
                    try killer.run("KILL @id")
                    #expect(throws: DriverError.self) { try driver.run("SELECT 1") }
                    try killer.reset()
                }
            }
        }

        @Test func `an account without PROCESS sees only its own sessions`() throws {
            try Cluster.withAccounts(making: [
                "CREATE USER one IDENTIFIED BY 'p'", "CREATE USER every IDENTIFIED BY 'p'",
                "GRANT PROCESS ON *.* TO every",
            ]) {
                cluster in
                let one = try Driver(cluster.slave(1), user: "one", password: "p")
                let every = try Driver(cluster.master, user: "every", password: "p")
                let users =
                    "SELECT DISTINCT USER FROM information_schema.PROCESSLIST WHERE USER IN ('one', 'every') ORDER BY 1"
                #expect(try one.run(users) == ["one"])
                #expect(try every.run(users) == ["every", "one"])
            }
        }

        @Test func `a slave's session is writable, and sees the writes of the node's other sessions`() throws {
            try Cluster.runWithSchema([Self.table, "CREATE TABLE blocked (i INT PRIMARY KEY)"]) { cluster in
                let writer = try Driver(cluster.slave(1), database: "d")
                let reader = try Driver(cluster.slave(1), database: "d")
                #expect(try reader.run("SELECT @@GLOBAL.read_only, @@SESSION.tx_read_only") == ["0|0"])
                #expect(
                    try reader.run("SHOW VARIABLES WHERE Variable_name IN ('read_only', 'tx_read_only')") == [
                        "read_only|OFF", "tx_read_only|OFF",
                    ]
                )
                try reader.run("SET @@session.tx_read_only = 1")
                #expect(try reader.run("SELECT @@tx_read_only") == ["1"])
                try reader.refused(1792, "INSERT INTO t (v) VALUES (0)")
                for number in 1...200 {
                    try writer.run("INSERT INTO t (v) VALUES (\(number))")
                    #expect(try reader.run("SELECT MAX(v) FROM t") == ["\(number)"])
                }

                // A reader's metadata lock keeps the slave from applying the ALTER TABLE, and everything after it.
                let blocker = try Driver(cluster.slave(1), database: "d")
                for sql in ["START TRANSACTION READ ONLY", "SELECT * FROM blocked"] { try blocker.run(sql) }
                for sql in ["ALTER TABLE blocked ADD j INT", "INSERT INTO t (v) VALUES (1000)"] { try writer.run(sql) }
                #expect(
                    try reader.run("SELECT MAX(v) FROM t") + writer.run("SELECT MAX(v) FROM t") == ["1000", "1000"]
                )
                #expect(try blocker.run("SELECT MAX(v) FROM t") == ["200"])
            }
        }

        @Test func `a dump's snapshot and the binlog position are the slave's own`() throws {
            try Cluster.runWithSchema([
                Self.table, "INSERT INTO t (v) VALUES (1)", "FLUSH BINARY LOGS", "FLUSH BINARY LOGS",
            ]) { cluster in
                let slave = cluster.slave(2)
                let begin = [
                    "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
                    "START TRANSACTION /*!40100 WITH CONSISTENT SNAPSHOT */",
                ]
                let dump = try Driver(slave, database: "d")
                let writer = try Driver(slave, database: "d")
                let replica = try Driver(slave)
                try replica.run("SET autocommit = 0")
                // A slave rotates its binlog by itself.
                func ownFile() throws -> Substring { try slave.root("SHOW MASTER STATUS").prefix { !$0.isWhitespace } }
                let before = try ownFile()
                let file = try replica.run("SHOW MASTER STATUS")[0].prefix { $0 != "|" }
                let after = try ownFile()
                #expect((before...after).contains(file))
                #expect(!replica.isAutocommit)

                for sql in begin + ["UNLOCK TABLES", "SAVEPOINT sp"] { try dump.run(sql) }
                for sql in begin + ["INSERT INTO t (v) VALUES (2)", "ROLLBACK"] + begin + [
                    "SELECT * FROM t", "INSERT INTO t (v) VALUES (3)", "COMMIT",
                ] {
                    try writer.run(sql)
                }
                try cluster.switchOver(to: cluster.slave(1))
                #expect(try dump.run("SELECT v FROM t") == ["1"])
                try dump.refused(1213, "INSERT INTO t (v) VALUES (4)")
                for sql in ["ROLLBACK"] + begin + ["SELECT v FROM t", "INSERT INTO t (v) VALUES (4)", "COMMIT"] {
                    try dump.run(sql)
                }
                #expect(try dump.run("SELECT v FROM t") == ["1", "3", "4"])
            }
        }

        @Test func `a session keeps its connection only while it has state`() throws {
            let routines = [
                "CREATE PROCEDURE plain() INSERT INTO t (v) VALUES (1), (2)",
                "CREATE PROCEDURE assigns() SELECT 7 INTO @kept", "CREATE PROCEDURE nested() CALL assigns()",
            ]
            try Cluster.runWithSchema([Self.table] + routines, ["pool": #"{"connectionsMax": 6}"#]) { cluster in
                let histories = [
                    ["CALL plain()"],
                    [
                        "SELECT GET_LOCK('a', 0)", "SELECT GET_LOCK('a', 0)", "SELECT RELEASE_LOCK('a')",
                        "DO RELEASE_LOCK('a')",
                    ], ["CREATE TEMPORARY TABLE x (i INT)", "DROP TABLE x"],
                    ["SET TRANSACTION READ ONLY", "BEGIN", "COMMIT"], ["SELECT CONNECTION_ID()"],
                ]
                var idle: [Driver] = []
                for history in histories + histories {
                    for node in cluster.nodes {
                        let driver = try Driver(node, database: "d")
                        for sql in history { try driver.run(sql) }
                        idle.append(driver)
                    }
                }
                #expect(try idle[2].run("SELECT LAST_INSERT_ID()") == ["5"])
                let stateful = try Driver(cluster.slave(2), database: "d")
                try stateful.run("CALL plain()")
                #expect(try stateful.run("SELECT ROW_COUNT()") == ["2"])
                try stateful.run("CALL nested()")
                for driver in idle { try driver.run("SELECT 1 FROM t FOR UPDATE") }
                #expect(try stateful.run("SELECT @kept") == ["7"])

                try cluster.switchOver(to: cluster.slave(1))
                for (index, driver) in idle.enumerated() {
                    #expect(throws: Never.self, "\(histories[index / 3 % 5]) on node \(index % 3 + 1)") {
                        try driver.run("INSERT INTO t (v) VALUES (3)")
                    }
                }
            }
        }

        @Test func `more sessions than a plain server accepts can keep state at once`() throws {
            try Cluster.withAccounts(making: ["CREATE USER app@localhost IDENTIFIED BY 'p'"]) { cluster in
                let drivers = try (0..<160).map { try Driver(cluster.nodes[$0 % 2], password: "p") }
                for (number, driver) in drivers.enumerated() { try driver.run("SET @n = \(number)") }
                #expect(try drivers.flatMap { try $0.run("SELECT @n") } == (0..<160).map { "\($0)" })
            }
        }

        @Test func `the holder of a named lock is disconnected before another session gets the lock`() throws {
            try Cluster.runWithSchema([]) { cluster in
                func requireDisconnected(_ holders: [Driver], locks: [String]) throws {
                    let other = try Driver(cluster.slave(2))
                    for lock in locks {
                        try waitUntil("\(lock) is free") { (try? other.run("SELECT GET_LOCK('\(lock)', 0)")) == ["1"] }
                    }
                    // A ping is answered by the node itself, so it fails only on a closed connection.
                    for holder in holders { #expect(throws: DriverError.self) { try holder.ping() } }
                }
                // A switchover moves a lock only if a reply has shown that its session has it.
                let holders = try cluster.nodes.map { try Driver($0) }
                for (number, holder) in holders.enumerated() { try holder.run("DO GET_LOCK('l\(number)', 0)") }
                try cluster.switchOver(to: cluster.slave(1))
                try requireDisconnected(holders, locks: ["l0", "l1", "l2"])

                let holder = try Driver(cluster.master)
                #expect(try holder.run("SELECT GET_LOCK('last', 0)") == ["1"])
                cluster.slave(1).kill()
                try requireDisconnected([holder], locks: ["last"])
            }
        }

        @Test func `a client that writes under a named lock, and releases it in time, notices no switchover`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)"]) { cluster in
                nonisolated(unsafe) let driver = try Driver(cluster.slave(2), database: "d")
                let isEnding = Mutex(false)
                let worker = Background {
                    var count = 0
                    while count < 100_000, !isEnding.withLock({ $0 }) {
                        for sql in [
                            "SELECT GET_LOCK('job', 0)", "INSERT INTO t VALUES ()", "SELECT RELEASE_LOCK('job')",
                        ] { try driver.run(sql) }
                        count += 1
                    }
                    return count
                }
                for target in [cluster.slave(1), cluster.master, cluster.slave(1)] {
                    let before = try cluster.slave(2).root("SELECT COUNT(*) FROM d.t")
                    try waitUntil("it writes") { try cluster.slave(2).root("SELECT COUNT(*) FROM d.t") != before }
                    try cluster.switchOver(to: target)
                }
                isEnding.withLock { $0 = true }
                let count = try worker.value()
                #expect(try driver.run("SELECT COUNT(*) FROM t") == ["\(count)"])
            }
        }

        @Test func `the master port of a slave runs migrations, and follows the master`() throws {
            try Cluster.runWithSchema([]) { cluster in
                let port = Ports.next()
                let socket = "\(cluster.root)/slave3/sql"
                let node = try cluster.add(
                    "slave3",
                    ["mysql": #"{"listen": "off", "socket": "\#(socket)", "masterListen": "127.0.0.1:\#(port)"}"#]
                )
                try node.launch()
                try node.waitUntilServing()
                #expect(
                    try Driver(node).refused(1227, "DROP TABLE d.t").contains(
                        "127.0.0.1:\(port), this node's master port"
                    )
                )

                let driver = try Driver(socket: nil, port: port)
                #expect(try driver.run("SELECT @@port, @@socket, @@read_only") == ["\(port)||0"])
                for sql in [
                    "CREATE DATABASE m", "USE m", "SET time_zone = '+03:00'", "CREATE TABLE t (a INT, b INT)",
                    "CREATE USER migrated",
                ] {
                    try driver.run(sql)
                }
                try driver.refused(1227, "SET sql_log_bin = 0")
                try cluster.switchOver(to: cluster.slave(1))
                try driver.run("ALTER TABLE t DROP COLUMN b")
                cluster.slave(1).kill()
                let leader = try cluster.waitForLeader()
                #expect(
                    try driver.run("SELECT @@server_id, @@time_zone") == ["\(leader.root("SELECT @@server_id"))|+03:00"]
                )
                for sql in ["DROP TABLE t", "DROP DATABASE m", "DROP USER migrated", "USE d"] { try driver.run(sql) }
            }
        }
    }
}
