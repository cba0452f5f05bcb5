import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// What runs in the databases ends with its client, or when somebody ends it.
    @Suite struct KillTests {
        private func run(_ body: (Cluster) throws -> Void) throws {
            try Cluster.run(["replication": #"{"ackTimeoutMs": 20000}"#]) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try client.ok("INSERT INTO d.t VALUES (1)")
                try client.ok("CREATE FUNCTION d.sleeps(mark TEXT) RETURNS INT RETURN SLEEP(60)")
                try cluster.waitForSlaves()
                try waitUntil("commits wait") { try cluster.master.status("commits").hasPrefix("commits wait") }
                try body(cluster)
            }
        }

        /// The server's number of the connection that runs it; nil: none does.
        private func runner(of mark: String, on nodes: some Sequence<NodeProcess>) throws -> (
            node: NodeProcess, id: String
        )? {
            for node in nodes {
                let found = try node.root(
                    """
                    SELECT id FROM information_schema.processlist WHERE info LIKE '%\(mark)%' AND id <> CONNECTION_ID()
                    """
                )
                if let id = found.split(separator: "\n").last { return (node, String(id)) }
            }
            return nil
        }

        @Test func `a query that a client leaves running ends, on whichever node it runs`() throws {
            try run { cluster in
                let statements = [
                    "SELECT SLEEP(60), '%'", "SELECT SLEEP(60), '%' FROM d.t FOR UPDATE",
                    "SELECT d.sleeps('%') FROM d.t LOCK IN SHARE MODE",
                ]
                for node in [cluster.master, cluster.slave(1)] {
                    for (number, sql) in statements.enumerated() {
                        let mark = "left-\(node.name)-\(number)"
                        let client = try node.connect()
                        try client.ask(sql.replacing("%", with: mark))
                        try waitUntil("\(sql) runs") { try runner(of: mark, on: cluster.nodes) != nil }
                        if number % 2 == 0 { client.abort() } else { client.close() }
                        try waitUntil("\(sql) ends, which \(node.name) was asked for", within: 10) {
                            try runner(of: mark, on: cluster.nodes) == nil
                        }
                    }
                }
            }
        }

        @Test func `the KILL of a session stops its write, through the master, a slave and a gateway`() throws {
            try run { cluster in
                let killer = try Driver(cluster.master, database: "d")
                let insert = "INSERT INTO t SELECT 2 + SLEEP(60) FROM DUAL WHERE 'doomed' <> ''"
                // A handler and DO absorb the interruption of a statement.
                let pause = "DO SLEEP(60), 'doomed'"
                let next = "INSERT INTO t VALUES (4)"
                try killer.run(
                    """
                    CREATE PROCEDURE adds() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO 0; \(insert); \(next); \
                    END
                    """
                )
                let requests = [
                    [insert], ["CALL adds()"], ["BEGIN", "INSERT INTO t VALUES (3)", insert], ["\(pause); \(next)"],
                ]
                try Machines.run { machines in
                    let port = Ports.next()
                    try machines.startGateway(port: port, through: cluster.master)
                    for socket in [cluster.master.driverSocket, cluster.slave(1).driverSocket, nil] {
                        for statements in requests {
                            nonisolated(unsafe) let victim = try Driver(
                                socket: socket,
                                port: port,
                                database: "d",
                                flags: Driver.multiStatements
                            )
                            let id = victim.threadID
                            let write = Background { (try? statements.map { try victim.run($0) }) == nil }
                            try waitUntil("\(statements) runs") {
                                try runner(of: "doomed", on: [cluster.master]) != nil
                            }
                            try killer.run("KILL \(id)")
                            #expect(try write.value())
                            try waitUntil("\(statements) ends", within: 10) {
                                try runner(of: "doomed", on: [cluster.master]) == nil
                            }
                            #expect(try killer.run("SELECT v FROM t FOR UPDATE") == ["1"])
                        }
                    }
                }
            }
        }

        @Test func `a KILL stops a statement that the database has not read completely`() throws {
            try run { cluster in
                let master = cluster.master
                let killer = try Driver(master)
                nonisolated(unsafe) let victim = try Driver(master)
                let id = victim.threadID
                try victim.run("DELETE FROM d.t WHERE v = 0")
                try waitUntil("its connection is idle") { try master.status("pool.in_use") == "0" }
                try master.holdDatabase()
                defer { master.signalDatabase(SIGCONT) }
                let text = String(repeating: "x", count: 4 << 20)
                let insert = Background {
                    try victim.refused(1317, "INSERT INTO d.t SELECT LENGTH('\(text)') + SLEEP(60)")
                }
                try waitUntil("it is being sent") { try master.status("pool.in_use") == "1" }
                try killer.run("KILL QUERY \(id)")
                master.signalDatabase(SIGCONT)
                _ = try insert.value(within: 20)
                #expect(try victim.run("SELECT v, SLEEP(0.5) FROM d.t") == ["1|0"])
            }
        }

        @Test func `a statement that is killed at a full pool gets the released error, and does not run`() throws {
            try Cluster.run(slaves: 1, master: ["pool": #"{"connectionsMax": 1}"#]) { cluster in
                let master = cluster.master
                let holder = try Driver(master)
                try holder.run("CREATE DATABASE d")
                try holder.run("CREATE TABLE d.t (v INT PRIMARY KEY)")
                let killer = try Driver(master)
                try Machines.run { machines in
                    let port = Ports.next()
                    try machines.startGateway(port: port, through: master)
                    for socket in [master.driverSocket, cluster.slave(1).driverSocket, nil] {
                        nonisolated(unsafe) let victim = try Driver(socket: socket, port: port)
                        try holder.run("BEGIN")
                        try holder.run("INSERT INTO d.t VALUES (1)")
                        let insert = Background { try victim.refused(1205, "INSERT INTO d.t VALUES (2)") }
                        try waitUntil("it waits") { try master.status("pool.waiting") == "1" }
                        try killer.run("KILL QUERY \(victim.threadID)")
                        _ = try insert.value(within: 5)
                        try holder.run("ROLLBACK")
                        #expect(try victim.run("SELECT COUNT(*) FROM d.t") == ["0"])
                    }
                }
            }
        }

        @Test func `a statement that is killed while its connection is being opened blames no shortage`() throws {
            try run { cluster in
                let master = cluster.master
                let killer = try Driver(master)
                // The last of them finds no idle connection.
                let victims = try (0..<4).map { _ in try Driver(master) }
                try master.holdDatabase()
                defer { master.signalDatabase(SIGCONT) }
                let inserts = victims.map { driver in
                    nonisolated(unsafe) let victim = driver
                    return Background { try victim.refused(1317, "INSERT INTO d.t SELECT 2 + SLEEP(60)") }
                }
                try waitUntil("all have begun, and one waits") {
                    try master.status("pool.in_use") == "4" && master.status("pool.waiting") != "0"
                }
                for victim in victims { try killer.run("KILL QUERY \(victim.threadID)") }
                master.signalDatabase(SIGCONT)
                for insert in inserts { _ = try insert.value(within: 20) }
                for victim in victims { #expect(try victim.run("SELECT v FROM d.t") == ["1"]) }
            }
        }

        @Test func `the KILL of a session does not show its commit before other nodes have it`() throws {
            try run { cluster in
                let killer = try Driver(cluster.master)
                nonisolated(unsafe) let victim = try Driver(cluster.master)
                let id = victim.threadID
                for slave in cluster.slaves { try slave.hold() }
                defer { for slave in cluster.slaves { slave.signal(SIGCONT) } }
                let threads = {
                    try cluster.master.root(
                        "SELECT command, state FROM information_schema.processlist WHERE info LIKE 'INSERT%'"
                    )
                }
                let insert = Background { (try? victim.run("INSERT INTO d.t VALUES (2)")) == nil }
                try waitUntil("it waits") { try threads().contains("semi-sync") }
                try killer.run("KILL \(id)")
                #expect(try insert.value())
                try waitUntil("it is to end") { try threads().contains("Killed") }
                #expect(try cluster.master.root("SELECT COUNT(*) FROM d.t").contains("1"))
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                try waitUntil("the others have it") { try killer.run("SELECT COUNT(*) FROM d.t") == ["2"] }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a KILL QUERY that reaches the database late hits no later statement`() throws {
            try run { cluster in
                let master = cluster.master
                let killer = try Driver(master)
                nonisolated(unsafe) let victim = try Driver(master)
                let id = victim.threadID
                // In the first round, the KILL also waits for the login of the node's own connection.
                for round in 1...5 {
                    try Driver(master).run("DELETE FROM d.t WHERE v = 0")
                    try waitUntil("a driver's connection is free") { try master.status("pool.in_use") == "0" }
                    try master.holdDatabase()
                    defer { master.signalDatabase(SIGCONT) }
                    let next = Background {
                        _ = try? victim.run("DO \(round)")
                        return try victim.run("SELECT SLEEP(0.3)")
                    }
                    try waitUntil("the first statement is sent") { try master.status("pool.in_use") == "1" }
                    try killer.run("KILL QUERY \(id)")
                    master.signalDatabase(SIGCONT)
                    #expect(try next.value() == ["0"])
                }
            }
        }

        @Test func `a commit that waits for other nodes is seen by nobody though its client goes, or somebody ends it`()
            throws
        {
            try run { cluster in
                for slave in cluster.slaves { try slave.hold() }
                defer { for slave in cluster.slaves { slave.signal(SIGCONT) } }
                let leaver = try cluster.master.connect()
                let stayer = try cluster.master.connect()
                try leaver.ask("INSERT INTO d.t VALUES (1000 + 2)")
                try stayer.ask("INSERT INTO d.t VALUES (1000 + 3)")
                let second = try waitFor("both wait") {
                    try runner(of: "1000 + 2", on: [cluster.master]) == nil
                        ? nil : runner(of: "1000 + 3", on: [cluster.master])
                }
                leaver.abort()
                try cluster.master.connect().ok("KILL \(second.id)")
                try waitUntil("it is to end") {
                    try cluster.master.root(
                        "SELECT COUNT(*) FROM information_schema.processlist WHERE command = 'Killed'"
                    ).contains("1")
                }
                #expect(try cluster.master.root("SELECT COUNT(*) FROM d.t").contains("1"))
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                try waitUntil("the others have them") {
                    try cluster.master.connect().value("SELECT COUNT(*) FROM d.t") == "3"
                }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `KILL ends statements of the node it is said to, also where clients use up all connections`() throws
        {
            try Cluster.run(slaves: 1, ["pool": #"{"connectionsMax": 1}"#]) { cluster in
                for node in cluster.nodes {
                    let sleeper = try node.connect()
                    let other = try node.connect()
                    for kill in ["KILL QUERY", "kill hard /* all of it */"] {
                        try sleeper.ask("SELECT SLEEP(60), 'killed'")
                        let found = try waitFor("it sleeps") { try runner(of: "killed", on: [node]) }
                        try other.ok("\(kill) \(found.id);")
                        _ = try sleeper.reply()
                        #expect(try runner(of: "killed", on: cluster.nodes) == nil)
                    }
                    try other.refused("1094", "KILL 999999")
                    #expect(try sleeper.value("SELECT 1") == "1")
                }
                let client = try cluster.master.connect()
                try client.ok("SET @nobody = 999998")
                try client.refused("1094", "KILL @nobody")
            }
        }

        @Test func `a statement that is killed while the node looks up its function is not sent`() throws {
            try run { cluster in
                let master = cluster.master
                let killer = try Driver(master)
                nonisolated(unsafe) let victim = try Driver(master, database: "d")
                let id = try victim.run("SELECT CONNECTION_ID()")[0]
                // The lock is queued behind the definition, so that the node cannot read that in between.
                let definer = try master.connect()
                for slave in cluster.slaves { try slave.hold() }
                defer { for slave in cluster.slaves { slave.signal(SIGCONT) } }
                let position = try master.root("SELECT @@gtid_binlog_pos")
                try definer.ask("CREATE FUNCTION d.adds() RETURNS INT BEGIN INSERT INTO d.t VALUES (2); RETURN 0; END")
                try waitUntil("it is in the binlog") { try master.root("SELECT @@gtid_binlog_pos") != position }
                nonisolated(unsafe) let node = master
                let lock = Background {
                    _ = try? node.root("SET sql_log_bin=0; LOCK TABLES mysql.proc WRITE; SELECT SLEEP(60), 'locks'")
                }
                try waitUntil("the lock is queued") { try runner(of: "LOCK TABLES mysql.proc", on: [master]) != nil }
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                #expect(try definer.reply().error == nil)
                let holder = try waitFor("the routines are locked") { try runner(of: "locks", on: [master]) }
                let selects = {
                    Int(
                        try master.root(
                            """
                            SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = \
                            'COM_SELECT'
                            """
                        )
                    ) ?? 0
                }
                let before = try selects()
                let insert = Background { try victim.refused(1317, "DO adds()") }
                try waitUntil("the node tries to read the function") { try selects() > before + 30 }
                #expect(try runner(of: "DO adds", on: [master]) == nil)
                try killer.run("KILL QUERY \(id)")
                try master.root("KILL \(holder.id)")
                try lock.value()
                _ = try insert.value()
                #expect(try killer.run("SELECT v FROM d.t") == ["1"])
            }
        }

        @Test func `an account ends its own statements, an operator everybody's`() throws {
            let accounts = ["own", "other"].map { "CREATE USER \($0)@localhost IDENTIFIED BY 'p'" }
            try Cluster.withAccounts(making: accounts) { cluster in
                for node in cluster.nodes {
                    let sleeper = try node.login("own")
                    for killer in ["own", "boss"] {
                        try sleeper.ask("SELECT SLEEP(60), 'killed'")
                        let found = try waitFor("it sleeps") { try runner(of: "killed", on: [node]) }
                        let session = try Driver(node, user: "own", password: "p").run(
                            "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT SLEEP%'"
                        )
                        try Driver(node, user: "other", password: "p").refused(
                            1095,
                            "KILL \(try #require(session.first))"
                        )
                        try node.login("other").refused("1095", "KILL \(found.id)")
                        try node.login(killer).ok("KILL QUERY \(found.id)")
                        _ = try sleeper.reply()
                    }
                }
            }
        }
    }
}
