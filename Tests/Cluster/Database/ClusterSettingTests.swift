import ClusterHarness
import Testing

extension ClusterTier {
    /// Global variables and scheduled events belong to the cluster, not to one master.
    @Suite struct ClusterSettingTests {
        @Test func `a server without a thread pool stores no size for it, which every node would refuse`() throws {
            try Cluster.runWithSchema([]) { cluster in
                let master = try Driver(cluster.master)
                try master.run("SET GLOBAL thread_pool_size = 4, group_concat_max_len = 1000")
                #expect(try master.run("SELECT @@thread_pool_size") == ["0"])
                #expect(try master.run(".settings") == ["group_concat_max_len|1000"])
            }
        }

        @Test func `SET GLOBAL reaches every node, lasts, and is removed by DEFAULT`() throws {
            try Cluster.runWithSchema(
                [],
                ["database": #"{"options": {"group_concat_max_len": 777, "innodb_log_file_size": "32M"}}"#]
            ) { cluster in
                let read =
                    "SELECT @@time_zone, @@group_concat_max_len, @@tx_isolation, @@long_query_time, @@lc_messages"
                let master = try Driver(cluster.master)
                let pinned = try Driver(cluster.slave(1))
                try pinned.run("SET lc_messages = 'de_DE'")
                for sql in [
                    "SET GLOBAL time_zone = '+05:45', group_concat_max_len = 1000",
                    "SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED", "SET @@global.long_query_time = 0.5",
                    "SET GLOBAL general_log = OFF",
                ] { try master.run(sql) }
                #expect(
                    try master.run(".settings") == [
                        "group_concat_max_len|1000", "long_query_time|0.500000", "time_zone|+05:45",
                        "tx_isolation|READ-COMMITTED",
                    ]
                )
                func expectEverywhere(_ values: String) throws {
                    for node in cluster.nodes {
                        try waitUntil("\(node.name) has \(values)") {
                            try Driver(node).run(read) == [values + "|en_US"]
                        }
                    }
                }
                try expectEverywhere("+05:45|1000|READ-COMMITTED|0.500000")
                try waitUntil("an older session has them") {
                    try pinned.run(read) == ["+05:45|1000|READ-COMMITTED|0.500000|de_DE"]
                }

                try cluster.replaceMaster()
                #expect(try Driver(cluster.master).run(read) == ["+05:45|1000|READ-COMMITTED|0.500000|en_US"])
                try Driver(cluster.waitForLeader()).run(
                    "SET GLOBAL group_concat_max_len = DEFAULT, time_zone = DEFAULT"
                )
                try expectEverywhere("SYSTEM|777|READ-COMMITTED|0.500000")
                #expect(try Driver(cluster.master).run(".settings").count == 2)
            }
        }

        @Test func `after a change of master, every write has the new master's server ID`() throws {
            let schema = [
                "CREATE TABLE d.t (v INT PRIMARY KEY)", "CREATE TABLE d.m (v INT) ENGINE=MEMORY",
                "INSERT INTO d.m VALUES (1)",
            ]
            try Cluster.runWithSchema(schema) { cluster in
                for (round, next) in [cluster.slave(1), cluster.slave(2), cluster.master].enumerated() {
                    // These sessions hold connections that the node opened as a slave.
                    let sessions = try ["SET lc_messages = 'de_DE'", "SELECT @v := 1", "START TRANSACTION READ ONLY"]
                        .map { sql in
                            let session = try Driver(next)
                            try session.run(sql)
                            return session
                        }
                    try cluster.switchOver(to: next)
                    for (number, session) in sessions.enumerated() {
                        for sql in [
                            "ROLLBACK", "SET SESSION TRANSACTION READ WRITE",
                            "INSERT INTO d.t VALUES (\(10 * round + number))",
                        ] {
                            _ = try? session.run(sql)
                        }
                    }
                    let client = try Driver(next)
                    for sql in [
                        "SET GLOBAL long_query_time = \(round + 3)", "CREATE USER u\(round)", "FLUSH PRIVILEGES",
                        "CREATE EVENT d.e\(round) ON SCHEDULE EVERY 1 DAY DISABLE DO DO 0",
                    ] { try client.run(sql) }
                    let writers = try next.root("SELECT @@gtid_binlog_state").split(separator: ",").compactMap {
                        UInt32($0.split(separator: "-")[1])
                    }
                    #expect(!writers.isEmpty && writers.allSatisfy { $0 < 0xffff_ff00 }, "\(writers)")
                }
                try cluster.requireSameEverywhere()
                for node in cluster.nodes { #expect(!node.logText.contains("taking a snapshot"), "\(node.name)") }
            }
        }

        @Test func `a statement that has not run changes no cluster setting`() throws {
            try Cluster.withAccounts(slaves: 0, making: ["CREATE USER app@localhost IDENTIFIED BY 'p'"]) { cluster in
                let boss = try cluster.master.login("boss")
                let app = try Driver(cluster.master, user: "app", password: "p", flags: 1 << 16)
                try boss.ok("SET GLOBAL time_zone = '+02:00'")
                let set = "SET GLOBAL time_zone = DEFAULT"
                for sql in [set, "SELECT 1; \(set)", "IF 0 THEN \(set); END IF", "/*M!999999 \(set) */"] {
                    _ = try? app.run(sql)
                }
                #expect(try boss.rows(".settings") == ["time_zone|+02:00"])
            }
        }

        @Test func `events run on the master only, and keep their status through changes of master`() throws {
            try Cluster.runWithSchema([
                "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, what CHAR(5), server INT UNSIGNED)"
            ]) { cluster in
                let master = try Driver(cluster.master, database: "d")
                for name in ["tick", "never"] {
                    try master.run(
                        """
                        CREATE EVENT \(name) ON SCHEDULE EVERY 1 SECOND DO INSERT INTO t VALUES (NULL, '\(name)', \
                        @@GLOBAL.server_id)
                        """
                    )
                    #expect(master.warnings == 1)
                }
                try master.run("ALTER EVENT never DISABLE")
                let list =
                    """
                    SELECT EVENT_NAME, STATUS, DEFINER, CHARACTER_SET_CLIENT, COLLATION_CONNECTION FROM \
                    information_schema.EVENTS ORDER BY 1
                    """
                let events = try master.run(list)
                #expect(try master.run("SELECT @@event_scheduler, COUNT(*) FROM t") == ["OFF|0"])
                try master.run("SET GLOBAL event_scheduler = ON")
                for change in [{}, { try cluster.switchOver(to: cluster.slave(1)) }, cluster.replaceMaster]
                    as [() throws -> Void]
                {
                    try change()
                    let leader = try Driver(cluster.waitForLeader(), database: "d")
                    try waitUntil("the event runs") {
                        try leader.run("SELECT 1 FROM t WHERE server = @@GLOBAL.server_id LIMIT 1") == ["1"]
                    }
                    #expect(try leader.run(list) == events && leader.run("SELECT DISTINCT what FROM t") == ["tick"])
                    for node in cluster.nodes {
                        let driver = try Driver(node)
                        try driver.run(".consistency local")
                        #expect(
                            try driver.run("SELECT @@event_scheduler") == [node === cluster.leader ? "ON" : "OFF"],
                            "\(node.name)"
                        )
                    }
                }
                for node in cluster.nodes {
                    try waitUntil("\(node.name) is healthy") { node.health?.hasPrefix("All is well") == true }
                }
            }
        }

        @Test func `a switch of the event scheduler counts although a read lock delays its storing`() throws {
            let cases = [("ON", "ON"), ("@off", "OFF"), ("2 - 1", "ON"), ("ON, GLOBAL event_scheduler = 0", "OFF")]
            try Cluster.run(slaves: 1) { cluster in
                let locker = try Driver(cluster.master)
                let client = try Driver(cluster.master)
                for (number, (value, expected)) in cases.enumerated() {
                    try client.run("SET @off = 'OFF'")
                    try locker.run("FLUSH TABLES WITH READ LOCK")
                    try client.run("SET GLOBAL event_scheduler = \(value)")
                    #expect(try client.run("SELECT @@event_scheduler") == [expected], "\(value)")
                    try locker.run("UNLOCK TABLES")
                    try client.run("SET GLOBAL max_error_count = \(100 + number)")
                    let stored = "SELECT value, @@event_scheduler FROM ddbnode.settings WHERE name = 'event_scheduler'"
                    #expect(try cluster.master.root(stored) == "\(expected)\t\(expected)", "\(value)")
                }
            }
        }

        /// A DEFAULT makes the node apply all settings again. The wait for the purge keeps the client's statement
        /// running after its first assignments.
        @Test func `the node overwrites no variable while a client assigns it, even through another`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (i INT PRIMARY KEY)", "INSERT INTO t VALUES (1)"]) { cluster in
                let client = try Driver(cluster.master, database: "d")
                let holder = try Driver(cluster.master)
                for option in ["group_concat_max_len 1000", "long_query_time 5"] {
                    let command = "config set 127.0.0.1:\(cluster.master.port) database.options.\(option)"
                    try #require(Processes.shell("\(Processes.quoted(NodeProcess.binary)) \(command)").code == 0)
                }
                try holder.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
                try client.run("UPDATE t SET i = 2")
                try client.send(
                    """
                    SET GLOBAL log_slow_query_time = 7, GLOBAL group_concat_max_len = 2000, GLOBAL \
                    innodb_max_purge_lag_wait = 0
                    """
                )
                try waitFor(maxLength: 2000, on: [cluster.master])
                try Driver(cluster.master).run("SET GLOBAL time_zone = DEFAULT")
                try holder.run("ROLLBACK")
                _ = try client.receive()
                try #require(
                    try client.run(".settings") == ["group_concat_max_len|2000", "log_slow_query_time|7.000000"]
                )
                try waitFor(maxLength: 2000, on: cluster.nodes)
            }
        }

        @Test func `a value that had to wait for a client's assignment takes effect if that fails`() throws {
            let schema = ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)", "INSERT INTO d.t VALUES (1)"]
            let options = ["database": #"{"options": {"group_concat_max_len": 777}}"#]
            try Cluster.withAccounts(options, making: schema) { cluster in
                let client = try Driver(cluster.master, user: "boss", password: "p")
                let holder = try Driver(cluster.master, user: "boss", password: "p")
                let lock = "SELECT i FROM d.t FOR UPDATE"
                try client.run("SET GLOBAL character_set_server = latin1, GLOBAL collation_server = latin1_bin")
                for sql in ["BEGIN", lock] { try holder.run(sql) }
                try client.send("SET @i = (\(lock)), GLOBAL character_set_server = 'many'")
                try waitUntil("the statement waits") {
                    try cluster.master.root("SHOW STATUS LIKE 'Innodb_row_lock_current_waits'").hasSuffix("\t1")
                }
                try cluster.master.login("boss").ok("SET GLOBAL group_concat_max_len = DEFAULT")
                try holder.run("ROLLBACK")
                #expect(throws: DriverError.self) { try client.receive() }
                try waitFor(maxLength: 777, on: cluster.nodes)
                try waitUntil("the later setting has won") {
                    try cluster.nodes.allSatisfy { try $0.root("SELECT @@GLOBAL.collation_server") == "latin1_bin" }
                }
            }
        }

        @Test func `an assignment whose client has left is undone`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (i INT PRIMARY KEY)", "INSERT INTO t VALUES (1)"]) { cluster in
                let holder = try Driver(cluster.master)
                var client: Driver? = try Driver(cluster.master, database: "d")
                try holder.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")
                try client?.run("UPDATE t SET i = 2")
                try client?.run("SET GLOBAL event_scheduler = ON, GLOBAL group_concat_max_len = 1000")
                try client?.send(
                    """
                    SET GLOBAL event_scheduler = OFF, GLOBAL group_concat_max_len = 2000, GLOBAL \
                    innodb_max_purge_lag_wait = 0
                    """
                )
                try waitFor(maxLength: 2000, on: [cluster.master])
                client = nil
                try waitFor(maxLength: 1000, on: cluster.nodes)
                try waitUntil("the scheduler runs") { try cluster.master.root("SELECT @@event_scheduler") == "ON" }
                try holder.run("ROLLBACK")
            }
        }

        /// The server checks the privilege after the first assignment's value, so any account can cause an undo.
        @Test func `an undo keeps coupled variables, and those of an external server's operator`() throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let server = try ExternalServer(cluster, "db", ExternalServer.right + ["--server-id=1"])
            let node = try cluster.add("master", server.settings)
            try node.launch()
            try node.waitUntilServing()
            let holder = try node.connect()
            for sql in [
                "SET GLOBAL character_set_server = latin1, GLOBAL collation_server = latin1_bin",
                "SET GLOBAL group_concat_max_len = 1000", "CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)",
                "INSERT INTO d.t VALUES (1)", "BEGIN", "SELECT i FROM d.t FOR UPDATE",
            ] { try holder.ok(sql) }
            try server.root("SET GLOBAL max_error_count = 99, GLOBAL group_concat_max_len = 2000")
            var client: Driver? = try Driver(node)
            try client?.send(
                """
                SET @i = (SELECT i FROM d.t FOR UPDATE), GLOBAL character_set_server = ascii, GLOBAL max_error_count = \
                1, GLOBAL group_concat_max_len = 3000
                """
            )
            try waitUntil("the statement waits") {
                try server.root("SHOW STATUS LIKE 'Innodb_row_lock_current_waits'").hasSuffix("\t1")
            }
            client = nil
            try waitUntil("the undo is complete") { try server.root("SELECT @@GLOBAL.group_concat_max_len") == "1000" }
            #expect(try server.root("SELECT @@GLOBAL.collation_server, @@GLOBAL.max_error_count") == "latin1_bin\t99")
            #expect(node.logs("a SET GLOBAL was abandoned, so its variables get the cluster's values again"))
            #expect(node.logs("may have changed this node alone"))
        }

        private func waitFor(maxLength: Int, on nodes: [NodeProcess]) throws {
            try waitUntil("group_concat_max_len is \(maxLength)") {
                try nodes.allSatisfy { try $0.root("SELECT @@GLOBAL.group_concat_max_len") == "\(maxLength)" }
            }
        }

        @Test func `clients that set different variables at the same time lose no value`() throws {
            try Cluster.runWithGateway([]) { cluster, session in
                let setter = try session()
                let resetter = try Driver(cluster.master)
                for value in 1000..<1100 {
                    try resetter.send("SET GLOBAL time_zone = DEFAULT")
                    try setter.run("SET GLOBAL group_concat_max_len = \(value)")
                    _ = try resetter.receive()
                    try #require(try resetter.run(".settings") == ["group_concat_max_len|\(value)"])
                }
            }
        }

        @Test func `MariaDB's own procedures work without an account`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (i INT)"]) { cluster in
                let client = "--no-defaults -S \(cluster.master.driverSocket) -uany"
                for command in [
                    "mariadb-tzinfo-to-sql /usr/share/zoneinfo/Australia | mariadb \(client) mysql",
                    "mariadb-slap \(client) --auto-generate-sql", "mariadb-check \(client) --all-databases",
                    "mariadb-dump \(client) --all-databases",
                ] {
                    let result = Processes.shell(command)
                    #expect(result.code == 0, "\(command): \(result.output.suffix(300))")
                }
                let master = try Driver(cluster.master, database: "d")
                try master.run(
                    """
                    /*!50001 CREATE */ /*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */ /*!50001 VIEW v AS \
                    SELECT i FROM t */
                    """
                )
                #expect(try master.refused(1227, "CREATE DEFINER=app@localhost PROCEDURE p() DO 1").contains("DEFINER"))
                try cluster.waitForSlaves()
                let read =
                    """
                    SELECT CONVERT_TZ('2024-01-01 12:00:00', '+00:00', 'Perth'), DEFINER FROM information_schema.VIEWS \
                    WHERE TABLE_NAME = 'v'
                    """
                for node in cluster.nodes {
                    #expect(try Driver(node).run(read) == ["2024-01-01 20:00:00|ddbnode_client@localhost"])
                }
            }
        }
    }
}
