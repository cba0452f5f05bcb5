import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// A change of master takes nothing from a session, or says what it took.
    @Suite struct SessionSurvivalTests {
        private static let schema = ["CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 0)"]

        private func ddbnode(_ arguments: String) -> Processes.Ended {
            Processes.shell("timeout 100 \(Processes.quoted(NodeProcess.binary)) \(arguments)")
        }

        @Test func `a master that was suspended with its gateway answers no read from old data`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let readers = try (0..<8).map { _ in try sessions("SELECT v FROM t") }
                let frozen = [sessions.pid, cluster.master.runningPID].compactMap(\.self)
                for pid in frozen { try Processes.hold(pid) }
                defer { for pid in frozen { kill(pid, SIGCONT) } }
                try waitUntil("a successor has acknowledged a write") {
                    guard let successor = cluster.slaves.first(where: { $0.statusField("role") == "master" }) else {
                        return false
                    }
                    return (try? Driver(successor).run("UPDATE d.t SET v = 1")) != nil
                }
                for reader in readers { try reader.send("SELECT v FROM t") }
                for pid in frozen { kill(pid, SIGCONT) }
                #expect(try readers.map { try $0.receive() } == Array(repeating: ["1"], count: 8))
            }
        }

        @Test func `a transaction with its own isolation level keeps its session if its commit is in flight`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let opening = ["SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "START TRANSACTION"]
                let driver = try sessions(opening[0], opening[1], "UPDATE t SET v = v + 1")
                let before = try cluster.master.root("SELECT @@gtid_binlog_pos")
                for slave in cluster.slaves { try slave.hold() }
                do {
                    defer { for slave in cluster.slaves { slave.signal(SIGCONT) } }
                    try driver.send("COMMIT")
                    try waitUntil("the commit is logged") {
                        try cluster.master.root("SELECT @@gtid_binlog_pos") != before
                    }
                    cluster.master.kill()
                }
                _ = try driver.receive()
                for sql in opening + ["UPDATE t SET v = v + 10", "COMMIT"] { try driver.run(sql) }
                #expect(try driver.run("SELECT v FROM t") == ["11"])
            }
        }

        @Test func `a session keeps a database that one of its roles has granted`() throws {
            let accounts = [
                "CREATE DATABASE a", "CREATE DATABASE b", "CREATE TABLE a.t (i INT)", "CREATE TABLE b.t (i INT)",
                "CREATE ROLE for_a, for_b", "GRANT ALL ON a.* TO for_a", "GRANT ALL ON b.* TO for_b",
                "CREATE USER app@localhost IDENTIFIED BY 'p'", "GRANT for_a TO app@localhost",
                "GRANT for_b TO app@localhost",
            ]
            try Cluster.withAccounts(making: accounts) { cluster in
                let scripts = [["SET ROLE for_b", "USE b"], ["SET ROLE for_a", "USE a", "SET ROLE for_b"]]
                let expected = ["b|for_b", "a|for_b"]
                var drivers: [Driver] = []
                for node in cluster.nodes {
                    for script in scripts {
                        drivers.append(try Driver(node, user: "app", password: "p"))
                        for sql in script { try drivers.last?.run(sql) }
                    }
                }
                for round in 0..<3 {
                    let master = try #require(cluster.nodes.first { (try? $0.status(of: "boss", "role")) == "master" })
                    try waitUntil("the master changes") { try master.login("boss").run(".switchover").error == nil }
                    for (driver, state) in zip(drivers, expected + expected) {
                        try driver.run("INSERT INTO b.t VALUES (\(round))")
                        #expect(try driver.run("SELECT DATABASE(), CURRENT_ROLE()") == [state])
                    }
                }
            }
        }

        @Test func `a switchover lets a running event finish, or names it when it is forced`() throws {
            let event = """
                CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DO BEGIN UPDATE t SET v = v + 1; DO GET_LOCK('go', 60); \
                UPDATE t SET v = v + 10; END
                """
            try Cluster.runWithSchema(Self.schema + ["SET GLOBAL event_scheduler = ON"]) { cluster in
                func beginEvent(until value: String) throws -> Driver {
                    let holder = try Driver(try cluster.waitForLeader(), database: "d")
                    for sql in ["DO GET_LOCK('go', 0)", "DROP EVENT IF EXISTS nightly", event] { try holder.run(sql) }
                    try waitUntil("the event runs") { try holder.run("SELECT v FROM t") == [value] }
                    return holder
                }
                let holder = try beginEvent(until: "1")
                let asker = try Driver(cluster.master)
                try asker.send(".switchover 2")
                try Driver(cluster.master).run("INSERT INTO d.t VALUES (2, 0)")
                try holder.run("DELETE FROM t WHERE id = 2")
                #expect(try cluster.master.status("role") == "master")
                try holder.run("DO RELEASE_LOCK('go')")
                _ = try asker.receive()
                #expect(try Driver(try cluster.waitForLeader()).run("SELECT v FROM d.t") == ["11"])

                let second = try beginEvent(until: "12")
                let forced = ddbnode("switchover \(cluster.slave(1).data) --force --yes")
                #expect(forced.code == 0 && forced.output.contains("event:d.nightly"), "\(forced.output)")
                #expect(cluster.slave(1).logText.contains("the event d.nightly"))
                withExtendedLifetime(second) {}
            }
        }

        @Test func `a switchover in the second of an event's first run does not repeat that run`() throws {
            try Cluster.runWithSchema(Self.schema + ["SET GLOBAL event_scheduler = ON"]) { cluster in
                // Returns at the start of a second, after at least one second in which a repeated run would show.
                func connectToMaster() throws -> Driver {
                    let client = try Driver(try cluster.waitForLeader(), database: "d")
                    try waitUntil("events run") { try client.run("SELECT @@event_scheduler") == ["ON"] }
                    try client.run("DO SLEEP(2 - MICROSECOND(NOW(6)) / 1e6)")
                    return client
                }
                var client = try connectToMaster()
                for round in 1...2 {
                    try client.run("CREATE EVENT e\(round) ON SCHEDULE EVERY 1 DAY DO UPDATE t SET v = v + 1")
                    try waitUntil("it has run") { try client.run("SELECT v FROM t") == ["\(round)"] }
                    try client.run(".switchover")
                    client = try connectToMaster()
                    try #require(try client.run("SELECT v FROM t") == ["\(round)"])
                }
            }
        }

        @Test func `a switchover refuses to cut a dump, and a rolling restart names it`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let dump = try sessions("START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT v FROM t")
                let refused = ddbnode("switchover \(cluster.master.data) --yes")
                #expect(refused.code == 1, "\(refused.output)")
                #expect(
                    refused.output.contains(/a consistent snapshot \(session \d+ of account \w+: SELECT v FROM t\)/),
                    "\(refused.output)"
                )
                #expect(try dump.run("SELECT v FROM t") == ["0"])
                let restarted = ddbnode("restart \(cluster.master.data) --rolling --yes")
                #expect(restarted.code == 0 && restarted.output.contains("snapshot:"), "\(restarted.output)")
            }
        }

        @Test func `a forced switchover names a global read lock, and cuts a snapshot whose query runs`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let dump = try sessions("START TRANSACTION WITH CONSISTENT SNAPSHOT")
                try dump.send("SELECT REPEAT('x', 1000) FROM seq_1_to_1000000")
                let locker = try sessions("FLUSH TABLES WITH READ LOCK")
                let forced = ddbnode("switchover \(cluster.master.data) --force --yes")
                #expect(forced.code == 0 && forced.output.contains("snapshot:"), "\(forced.output)")
                #expect(forced.output.contains("table-locks:"), "\(forced.output)")
                withExtendedLifetime((dump, locker)) {}
            }
        }

        @Test func `a switchover fails no replay that is slow, and names only the one that is too slow`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let holder = try sessions("BEGIN", "UPDATE t SET v = 1 WHERE id = 1", "DO SLEEP(1.5)")
                let slowest = try sessions(
                    "BEGIN",
                    "INSERT INTO t VALUES (2, 2)",
                    "DO SLEEP(5.1)",
                    "SELECT 1 FROM DUAL"
                )
                let refused = ddbnode("switchover \(cluster.master.data) --yes")
                #expect(refused.output.contains(/ms 1 transactions .*FROM DUAL/), "\(refused.output)")
                try slowest.run("COMMIT")
                try cluster.changeMaster(by: "switchover")
                try holder.run("COMMIT")
                #expect(try holder.run("SELECT SUM(v) FROM t") == ["3"])
            }
        }

        @Test func `doctor names the sessions that a failover would end, and their node logs and counts them`() throws {
            try Cluster.runWithSchema(Self.schema, ["http": #"{"listen": "127.0.0.1:0"}"#]) { cluster in
                let node = cluster.slave(1)
                let plain = try Driver(node, database: "d")
                let fragile = try Driver(node, database: "d")
                for sql in ["SET sql_mode = ''", "UPDATE t SET v = 1"] { try plain.run(sql) }
                #expect(!ddbnode("doctor \(node.data)").output.contains("would end"))
                try fragile.run("CREATE TEMPORARY TABLE own (i INT)")
                try waitUntil("doctor names it") {
                    ddbnode("doctor \(node.data)").output.contains(/would end 1 open session of .*: temporary-tables/)
                }
                try cluster.replaceMaster()
                try plain.run("UPDATE t SET v = 2")
                try fragile.refused(1927, "SELECT * FROM own")
                try waitUntil("it is logged") {
                    node.logText.contains(/state is lost.* account=\w+ lost=temporary-tables/)
                }
                #expect(node.metric(#"sessions_ended_total{lost="temporary-tables"}"#) == 1)
            }
        }
    }
}
