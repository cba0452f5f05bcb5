import ClusterHarness
import Glibc
import Synchronization
import Testing

extension ClusterTier {
    /// An application behind a gateway notices no change of master.
    @Suite struct GatewayTests {
        private func run(_ body: (Cluster, Machines, _ port: UInt16) throws -> Void) throws {
            let schema = ["CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v BIGINT)"]
            try Cluster.runWithSchema(schema, ["failover": #"{"mode": "automatic"}"#]) { cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                try Machines.run { try body(cluster, $0, Ports.next()) }
            }
        }

        @Test func `clients that never retry see no error when nodes are killed, frozen, stopped or replaced`() throws {
            try run { cluster, machines, port in
                try machines.startGateway(port: port, through: cluster.slave(1), waitMs: 30_000)
                let writers = Writers(port: port)
                for fault in ["kill", "freeze", "stop", "switchover"] {
                    try writers.awaitProgress()
                    let leader = try cluster.waitForLeader()
                    switch fault {
                    case "kill": leader.kill()
                    case "freeze": try leader.hold()
                    case "stop": try leader.stop()
                    default: try leader.connect().ok(".switchover")
                    }
                    try writers.awaitProgress()
                    if leader.isRunning { leader.signal(SIGCONT) } else { try leader.launch() }
                    try waitUntil("all is well", within: 90) {
                        cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                    }
                }
                let acknowledged = try writers.finish()
                #expect(
                    try Driver(socket: nil, port: port).run("SELECT v FROM d.t ORDER BY v")
                        == acknowledged.sorted().map { "\($0)" }
                )
            }
        }

        /// `DDBNODE_KILLS` sets the number of kills. A rolling restart follows the first and every fifth after it.
        @Test func `no client sees an error when any node is killed, or all are restarted in turn`() throws {
            try run { cluster, machines, port in
                try machines.startGateway(port: port, through: cluster.master)
                let writers = Writers(port: port)
                let kills = getenv("DDBNODE_KILLS").flatMap { Int(String(cString: $0)) } ?? 1
                for round in 0..<kills {
                    try writers.awaitProgress()
                    let leader = try cluster.waitForLeader()
                    let victim =
                        round % 3 == 0 ? try #require(cluster.nodes.filter { $0 !== leader }.randomElement()) : leader
                    victim.kill()
                    try writers.awaitProgress()
                    try victim.launch()
                    try waitUntil("all is well", within: 90) {
                        cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                    }
                    if round % 5 == 0 {
                        try machines.succeed("ddbnode restart 127.0.0.1:\(leader.port) --rolling --yes")
                    }
                }
                let acknowledged = try writers.finish()
                #expect(
                    try Driver(socket: nil, port: port).run("SELECT v FROM d.t ORDER BY v")
                        == acknowledged.sorted().map { "\($0)" }
                )
                print("\(kills) kills, \((kills + 4) / 5) rolling restarts, \(acknowledged.count) writes")
            }
        }

        @Test func `a gateway starts without its configured node, and names the nodes that it cannot reach`() throws {
            try run { cluster, machines, port in
                let seed = cluster.slave(1)
                try machines.startGateway(port: port, through: seed)
                try Driver(socket: nil, port: port).run("DO 1")
                try machines.start(
                    "twin",
                    [],
                    ["--role", "gateway", "--master", "127.0.0.1:\(seed.port)", "--mysql-listen", "127.0.0.2:\(port)"]
                )
                #expect(
                    try machines.waitForEnd("twin") == 2
                        && machines.log("twin").contains("used by another running ddbnode")
                )
                machines.kill("gateway")
                seed.kill()
                try machines.startGateway(port: port, through: seed, waitMs: 1000)
                let driver = try waitFor("it serves") { try? Driver(socket: nil, port: port) }
                for node in cluster.nodes { node.kill() }
                try waitUntil("it has noticed") { machines.log("gateway").contains("reaches no node") }
                #expect(
                    try driver.refused(1205, "INSERT INTO d.t (v) VALUES (1)").contains(
                        "127.0.0.1:\(seed.port) is unreachable"
                    )
                )
                #expect(
                    #expect(throws: DriverError.self) { try Driver(socket: nil, port: port) }?.text.contains(
                        "reaches no node"
                    ) == true
                )
            }
        }

        @Test func `a syntax error is the server's own, and leaves the transaction replayable`() throws {
            try run { cluster, machines, port in
                try machines.startGateway(port: port, through: cluster.master)
                let driver = try Driver(socket: nil, port: port, database: "d")
                let errors = [
                    "SELEKT", "SELECT 'a", "INSERT INTO t (v) VALUES (2); INSERT INTO t (v) VALUES (3)",
                    "COMMIT; SELEKT",
                ]
                for sql in errors {
                    let explanation = try driver.refused(1064, sql)
                    #expect(explanation.hasPrefix("You have an error in your SQL syntax"), "\(explanation)")
                    #expect(try driver.run("SHOW ERRORS") == ["Error|1064|\(explanation)"])
                }
                for sql in ["SELECT 5; -- comment", "SELECT 5;; /* comment */ ;", "SELECT 5 ;# comment"] {
                    #expect(try driver.run(sql) + driver.run("SELECT ROW_COUNT()") == ["5", "-1"], "\(sql)")
                }
                for sql in ["BEGIN", "INSERT INTO t (v) VALUES (1)"] { try driver.run(sql) }
                for sql in errors { try driver.refused(1064, sql) }
                // The server would accept this text, but the gate cannot read it.
                let nested =
                    String(repeating: "BEGIN ", count: 40) + "INSERT INTO t (v) VALUES (4); "
                    + String(repeating: "END; ", count: 40)
                #expect(try driver.refused(1064, "BEGIN NOT ATOMIC \(nested) END").hasPrefix("UNKNOWN-STATEMENT"))
                cluster.master.kill()
                try driver.run("COMMIT")
                #expect(try driver.run("SELECT v FROM t") == ["1"])
            }
        }

        @Test func `a session keeps its database in every character set, through a reset and a change of master`()
            throws
        {
            try run { cluster, machines, port in
                try machines.startGateway(port: port, through: cluster.master)
                // Each name is what the bytes of the one before it mean in latin1.
                for name in ["é", "Ã©", "ÃƒÂ©"] { try Driver(cluster.master).run("CREATE DATABASE `\(name)`") }
                let hex = ["utf8mb4": "C3A9", "latin1": "C383C2A9"]
                var sessions: [(driver: Driver, hex: String)] = []
                for login in hex.keys {
                    for (names, expected) in hex {
                        for socket in [nil, cluster.master.driverSocket, cluster.slave(2).driverSocket] {
                            let driver = try Driver(socket: socket, port: port, charset: login)
                            for sql in ["SET NAMES \(names)", "USE `é`"] { try driver.run(sql) }
                            sessions.append((driver, expected))
                        }
                    }
                }
                let query = "SELECT HEX(DATABASE()) FROM d.t RIGHT JOIN (SELECT 1) AS one ON FALSE"
                for change in [
                    { try cluster.switchOver(to: cluster.slave(1)) },
                    { for session in sessions { try session.driver.reset() } },
                ] {
                    try change()
                    for (driver, expected) in sessions {
                        #expect(try driver.run(query) + driver.run(query + " FOR UPDATE") == [expected, expected])
                    }
                }
            }
        }

        @Test func `a read that a switchover breaks off runs again, unless a view may have hidden a write in it`()
            throws
        {
            try run { cluster, machines, port in
                try machines.startGateway(port: port, through: cluster.master)
                for sql in [
                    "CREATE FUNCTION touch() RETURNS INT BEGIN UPDATE t SET v = v + 1; RETURN 1; END",
                    "CREATE VIEW slow_write AS SELECT SLEEP(3) + touch()", "CREATE VIEW slow AS SELECT SLEEP(3)",
                ] { try Driver(cluster.master, database: "d").run(sql) }
                func read(_ view: String) throws -> [Background<[String]>] {
                    try [nil, cluster.master.driverSocket].map { socket in
                        nonisolated(unsafe) let driver = try Driver(socket: socket, port: port, database: "d")
                        try driver.run("SET SESSION tx_isolation = 'READ-COMMITTED'")
                        return Background { try driver.run("SELECT * FROM \(view)") }
                    }
                }
                let (plain, writing) = try (read("slow"), read("slow_write"))
                try waitUntil("the reads run") {
                    try cluster.master.root("SHOW PROCESSLIST").ranges(of: "FROM slow").count == 4
                }
                try cluster.switchOver(to: cluster.slave(1))
                for read in plain { #expect(try read.value() == ["0"]) }
                for read in writing {
                    let text = #expect(throws: DriverError.self) { try read.value() }?.text
                    #expect(text?.contains("check whether it took effect") == true)
                }
            }
        }

        @Test func `a COMMIT passes a global read lock that waits for its row locks`() throws {
            try run { cluster, machines, port in
                try machines.startGateway(port: port, through: cluster.master)
                let holder = try Driver(socket: nil, port: port, database: "d")
                nonisolated(unsafe) let waiter = try Driver(socket: nil, port: port, database: "d")
                nonisolated(unsafe) let dump = try Driver(cluster.master)
                let observer = try Driver(cluster.master)
                for sql in ["INSERT INTO t VALUES (1, 0)", "BEGIN", "UPDATE t SET v = v + 1"] { try holder.run(sql) }
                try waiter.run("SET innodb_lock_wait_timeout = 40")
                let update = Background { try? waiter.run("UPDATE t SET v = v + 10") }
                let states = "SELECT STATE FROM information_schema.PROCESSLIST"
                try waitUntil("the update waits") { try observer.run(states).contains("Updating") }
                let flush = Background { try? dump.run("FLUSH TABLES WITH READ LOCK") }
                try waitUntil("the lock is requested") { try observer.run(states).contains("Waiting for backup lock") }
                try holder.run("COMMIT")
                #expect(try flush.value(within: 60) != nil)
                try dump.run("UNLOCK TABLES")
                #expect(try update.value(within: 60) != nil)
                #expect(try holder.run("SELECT v FROM t") == ["11"])
            }
        }

        @Test func `its sessions are listed and killed from any node, and finish their transactions when it stops`()
            throws
        {
            try run { cluster, machines, port in
                try machines.startGateway(port: port, through: cluster.master)
                nonisolated(unsafe) let victim = try Driver(socket: nil, port: port, database: "d")
                let id = try victim.run("SELECT CONNECTION_ID()")[0]
                #expect(id == "\(victim.threadID)")
                let others = [
                    try Driver(socket: nil, port: port), try Driver(cluster.master), try Driver(cluster.slave(1)),
                ]
                let state = "SELECT STATE FROM information_schema.PROCESSLIST WHERE ID = \(id)"
                for other in others {
                    let sleep = Background { try? victim.run("SELECT SLEEP(60)") }
                    try waitUntil("it sleeps") { try other.run(state) == ["User sleep"] }
                    try other.run("KILL QUERY \(id)")
                    _ = try sleep.value(within: 20)
                }
                try others[2].run("KILL \(id)")
                #expect(throws: DriverError.self) { try victim.run("DO 1") }
                try others[0].refused(1227, ".switchover")
                for sql in ["BEGIN", "INSERT INTO d.t (v) VALUES (7)"] { try others[0].run(sql) }
                Glibc.kill(try #require(machines.pids["gateway"]), SIGTERM)
                try waitUntil("its port is closed") { (try? Client(port: port)) == nil }
                try others[0].run("COMMIT")
                #expect(try machines.waitForEnd("gateway") == 0)
                #expect(try others[1].run("SELECT v FROM d.t") == ["7"])
            }
        }
    }
}

/// Each writer uses transactions, autocommit, or a new connection for every write. Its first error ends it.
private final class Writers: Sendable {
    private let acknowledged = Mutex<[[Int]]>([[], [], []])
    private let errors = Mutex<[String]>([])
    private let isEnding = Atomic(false)
    private nonisolated(unsafe) var threads: [Background<Void>] = []

    init(port: UInt16) {
        threads = (0..<3).map { kind in
            Background { [self] in
                do { try write(kind, port: port) } catch { errors.withLock { $0.append("writer \(kind): \(error)") } }
            }
        }
    }

    private func write(_ kind: Int, port: UInt16) throws {
        var driver = try Driver(socket: nil, port: port, database: "d")
        for value in stride(from: kind, to: 1_000_000, by: 3) where !isEnding.load(ordering: .relaxed) {
            if kind == 2 { driver = try Driver(socket: nil, port: port, database: "d") }
            let insert = "INSERT INTO t (v) VALUES (\(value))"
            // The explicit IDs keep the transactions from competing with the other writers.
            let statements =
                kind == 0 ? ["BEGIN", "INSERT INTO t VALUES (-1 - \(value), \(value))", "COMMIT"] : [insert]
            for sql in statements { try driver.run(sql) }
            acknowledged.withLock { $0[kind].append(value) }
        }
    }

    func awaitProgress() throws {
        let goals = acknowledged.withLock { $0.map { $0.count + 10 } }
        try waitUntil("all write", within: 60) {
            errors.withLock { !$0.isEmpty } || acknowledged.withLock { zip($0, goals).allSatisfy { $0.count >= $1 } }
        }
        try #require(errors.withLock { $0 } == [])
    }

    func finish() throws -> [Int] {
        isEnding.store(true, ordering: .relaxed)
        for thread in threads { try thread.value() }
        try #require(errors.withLock { $0 } == [])
        return acknowledged.withLock { $0.flatMap { $0 } }
    }
}
