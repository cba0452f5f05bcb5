import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    @Suite struct HTTPTests {
        private static let probes = [
            "/", "/primary", "/replica", "/replica?lag=0", "/read-only", "/sync", "/async", "/liveness", "/readiness",
            "/health",
        ]
        private static let automatic = NodeProcess.web.merging(["failover": #"{"mode": "automatic"}"#]) { $1 }

        private func passed(_ node: NodeProcess, _ options: String = "") -> String {
            Self.probes.filter { node.http($0, options).status == 200 }.joined(separator: " ")
        }

        private func settle(_ cluster: Cluster) throws {
            try waitUntil("all is well", within: 90) {
                cluster.nodes.allSatisfy { $0.http("/cluster").body.contains("All is well") }
            }
        }

        @Test func `probes follow roles, lag and the loss of the quorum`() throws {
            try Cluster.run(NodeProcess.web) { cluster in
                let master = cluster.master
                let slave = cluster.slave(1)
                let client = try cluster.master.connect()
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (v LONGTEXT)"] { try client.ok(sql) }
                for method in ["", "-I", "-X OPTIONS"] {
                    #expect(passed(master, method) == "/ /primary /read-only /liveness /readiness /health")
                    try waitUntil("the slave's probes") {
                        passed(slave, method) == "/replica /replica?lag=0 /read-only /sync /liveness /readiness /health"
                    }
                }
                #expect(slave.http("/", "-H 'Accept: text/html'").status == 200)
                #expect(
                    [slave.http("/replica?lag=soon"), slave.http("/switchover"), slave.http("/nothing")].map(\.status)
                        == [400, 405, 404]
                )

                // It keeps a definition waiting, and all behind that.
                let reader = try slave.connect()
                for sql in ["START TRANSACTION READ ONLY", "SELECT * FROM d.t"] { try reader.ok(sql) }
                for sql in ["TRUNCATE d.t", "INSERT INTO d.t VALUES (REPEAT('x', 2000000))"] { try client.ok(sql) }
                try waitUntil("it lags") {
                    ["1MB", "500ms", "3MB", "5min"].map { slave.http("/replica?lag=\($0)").status } == [
                        503, 503, 200, 200,
                    ]
                }
                try waitUntil("it says that it is stuck") {
                    try slave.status("health").contains("has applied nothing for")
                }
                try waitUntil("its master says so", within: 30) {
                    try master.status("health").contains(/node 2 at \S+ is \d+ s behind/)
                }
                reader.close()
                try waitUntil("it has caught up") { slave.http("/replica?lag=0").status == 200 }
                try waitUntil("all is well again") {
                    try cluster.nodes.allSatisfy { try $0.status("health").hasPrefix("All is well") }
                }
                #expect(
                    master.metric("commit_wait_seconds_count") ?? 0 >= 2
                        && slave.metric("journal_sync_seconds_count") ?? 0 >= 2
                )

                for slave in cluster.slaves { slave.kill() }
                try waitUntil("it takes no writes") { passed(master) == "/read-only /liveness /readiness /health" }
                #expect(master.http("/cluster").body.contains("Writes have stopped"))
                try waitUntil("that is on record") {
                    ["too few nodes", "node 2 is away"].allSatisfy(master.http("/history").body.contains)
                }
            }
        }

        @Test func `a paused cluster waits for its master, and a failover is told everywhere with its cost`() throws {
            try Cluster.run(Self.automatic.merging(["events": #"{"command": "cat >>../told"}"#]) { $1 }) { cluster in
                try settle(cluster)
                #expect(cluster.slave(1).http("/pause", "-X POST").status == 200)
                #expect(cluster.slave(1).http("/switchover", "-X POST").status == 412)
                #expect(cluster.master.http("/switchover", #"-d '{"scheduled_at": "later"}'"#).status == 400)
                #expect(cluster.master.http("/switchover", #"-d '{"leader": "1", "candidate": "2"}'"#).status == 200)
                let master = cluster.slave(1)
                let others = [cluster.master, cluster.slave(2)]
                try waitUntil("the others follow") { others.allSatisfy { $0.http("/sync").status == 200 } }
                #expect(
                    master.http("/history").body.contains(
                        "node 2 is master, since node 1 handed over, as an operator asked"
                    )
                )
                #expect(master.metric("failovers_total") == 0)
                master.kill()
                try waitUntil("three elections would have been") {
                    try others.allSatisfy { try Int($0.status("master.last_heard_ms")) ?? 0 > 4000 }
                }
                #expect(others[0].http("/cluster").body.contains("no master, and failover is paused"))
                try master.launch()
                #expect(try cluster.waitForLeader() === master)
                try waitUntil("it is followed") { others[0].http("/sync").status == 200 }
                others[1].kill()
                #expect(try master.connect().refused("NOT-READY", ".resume").contains("all but node 3"))
                try others[1].launch()
                try settle(cluster)

                // A write that it alone has.
                let client = try master.connect()
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (v INT)"] { try client.ok(sql) }
                let before = try master.root("SELECT @@gtid_binlog_pos")
                try master.hold()
                let writer = try Processes.start(
                    ["/usr/bin/mariadb", "--no-defaults", "-S", master.socket, "-e", "INSERT INTO d.t VALUES (1)"],
                    in: master.home,
                    log: "/dev/null"
                )
                try waitUntil("it is in the binlog") { try master.root("SELECT @@gtid_binlog_pos") != before }
                let next = try waitFor("another master") { others.first { $0.http("/primary").status == 200 } }
                master.kill()
                try waitUntil("its writer has ended") { Processes.ended(writer) != nil }
                for node in others {
                    try waitUntil("\(node.name) tells of it") {
                        try node.connect().rows(".events").contains { $0.contains("node 2 fell silent") }
                    }
                }
                try waitUntil("the command has run") {
                    Files.text(next.home + "/told")?.contains(#""event":"failover""#) ?? false
                }
                #expect(next.metric("failovers_total") == 1)
                try master.launch()
                try waitUntil("all of it is told, once") {
                    master.http("/history").body.matches(
                        of: /failover: \d+\.\d+ s without writes[^"]*; 1 transaction taken back on node 2, kept in/
                    )
                    .count == 1
                }
            }
        }

        @Test func `sessions and digests of all nodes are told to operators, without values`() throws {
            let made = [
                "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY, v TEXT)",
                "CREATE USER app@localhost IDENTIFIED BY 'p'", "GRANT ALL ON d.* TO app@localhost",
                "GRANT REPLICATION MASTER ADMIN ON *.* TO few@localhost IDENTIFIED BY 'p' WITH MAX_USER_CONNECTIONS 4",
            ]
            try Cluster.withAccounts(NodeProcess.web.merging(["log": #"{"slowMs": 100}"#]) { $1 }, making: made) {
                cluster in
                let master = cluster.master
                let slave = cluster.slave(1)
                for (path, method) in [
                    ("/history", "GET"), ("/live", "GET"), ("/pause", "POST"), ("/restart", "POST"),
                    ("/reload", "POST"), ("/switchover", "POST"),
                ] {
                    #expect(
                        ["", "-u app:p", "-u boss:p -H 'Origin: http://example.org'"].map {
                            master.http(path, "-X \(method) \($0)").status
                        } == [
                            401, 403, 403,
                        ]
                    )
                }
                #expect(["-u boss:wrong", "-u boss:p"].map { master.http("/history", $0).status } == [401, 200])
                for _ in 0..<6 {
                    #expect(master.http("/history", "-u few:p").status == 200, "logins leave no connections behind")
                }

                let (boss, holder, app) = (try slave.login("boss"), try master.login("boss"), try slave.login("app"))
                for values in ["(1, 'private')", "(2, 'private'), (3, NULL)", "(1, 'again')"] {
                    try app.run("INSERT INTO d.t VALUES \(values)")
                }
                for _ in 0..<200 { try app.ask("SELECT v FROM d.t WHERE id > 1") }
                for _ in 0..<200 { _ = try app.reply() }
                try app.ok("SELECT SLEEP(0.2), 'private'")
                let digests = try holder.ok(".digests").rows
                func counts(_ text: String) -> [String] {
                    digests.filter { $0.last == text }.map { row in
                        [0, 2, 3, 4, 10, 11].map { row[$0] ?? "" }.joined(separator: " ")
                    }
                }
                #expect(counts("INSERT INTO d.t VALUES (?, ...)") == ["2 3 1 3 0 3"])
                #expect(counts("SELECT v FROM d.t WHERE id > ?") == ["2 200 0 400 200 0"])
                #expect(slave.metric(#"statement_duration_seconds_count{class="write"}"#) == 3)
                try waitUntil("it is in the slow log") {
                    Files.text(slave.data + "/slow.log")?.contains(#""SELECT SLEEP (?), ?""#) ?? false
                }

                for sql in ["BEGIN", "DELETE FROM d.t WHERE id = 1"] { try holder.ok(sql) }
                let number = try #require(try boss.ok(".sessions").rows.first { $0[6] == "idle in transaction" }?[1])
                func blocked() throws -> String {
                    try app.ask("UPDATE d.t SET v = 'private' WHERE id = 1")
                    try waitUntil("who holds it up is told") {
                        try boss.rows(".sessions").contains {
                            $0.hasSuffix("a row lock of session \(number)|UPDATE d.t SET v = ? WHERE id = ?")
                        }
                    }
                    return try #require(try boss.ok(".sessions").rows.first { $0[8] == "the master" }?[1])
                }
                try master.login("app").ok(".kill \(try blocked()) query")
                #expect(try app.reply().error?.code == "1317")
                _ = try blocked()
                try slave.login("app").refused("1227", ".kill \(number)")
                try boss.ok(".kill \(number)")
                #expect(try app.reply().error == nil)
                #expect(try boss.rows(".events").contains { $0.contains("kill \(number)") })
                let other = try #require(try boss.ok(".sessions").rows.first { $0[0] == "2" && $0[2] == "app" }?[1])
                try boss.ok("KILL QUERY \(other)")
                #expect(try boss.rows(".events").contains { $0.contains("kill \(other) query") })
                let admin = try master.login("boss")
                let forger = try master.login("app")
                for sql in [
                    "BEGIN NOT ATOMIC IF 0 THEN SET GLOBAL wait_timeout = 1; END IF; END",
                    "SET @a = 1 /*M!999999 , GLOBAL wait_timeout = 1 */",
                ] {
                    try forger.run(sql)
                }
                #expect(try !admin.rows(".events").contains { $0.contains("a setting of the database") })
                try admin.ok("SET GLOBAL long_query_time = 987654")
                #expect(
                    try admin.rows(".events").contains {
                        $0.contains(#"{"what":"SET GLOBAL long_query_time = ?","by":"boss from"#)
                    }
                )
                master.kill()
                #expect(try boss.rows(".sessions").first?.hasSuffix("(this node does not answer)") == true)
            }
        }

        @Test func `a node reloads, restarts in place, and waits for no command and no stranger`() throws {
            try Cluster.run(
                slaves: 0,
                NodeProcess.web.merging(["loops": "1", "events": #"{"command": ["sleep", "600"], "timeoutMs": 200}"#]) {
                    $1
                }
            ) { cluster in
                let node = cluster.master
                try waitUntil("the command was killed") { node.metric("event_command_failures_total") == 1 }
                #expect(try node.status("health").contains("events.command has failed"))
                #expect(node.http("/restart", "-X POST -H 'Host: example.org'").status == 403)
                try Processes.write("{", to: node.configuration)
                #expect(["/reload", "/restart"].map { node.http($0, "-X POST").status } == [400, 400])
                node.settings["tls"] = #"{"certificate": "/dev/null", "key": "/dev/null"}"#
                try node.writeConfiguration()
                #expect(node.http("/restart", "-X POST").status == 400)
                node.settings.merge(["loops": "2", "tls": #"{"clients": "require"}"#]) { $1 }
                try node.writeConfiguration()
                #expect(
                    node.http("/reload", "-X POST").body.contains(#"{"changed":"tls.clients","need_restart":"loops"}"#)
                )
                #expect(node.http("/primary").status == 403)
                node.settings["tls"] = nil
                try node.writeConfiguration()
                #expect(node.http("/restart", "-X POST", scheme: "https").status == 202)
                try waitUntil("it has begun anew", within: 60) {
                    node.metric(#"loop_delay_seconds_count{loop="clients-2"}"#) != nil
                }
                try waitUntil("it is back", within: 60) { node.http("/primary").status == 200 }
                #expect(node.isRunning)
                for text in [#""need_restart":"loops""#, #""why":"restart""#] {
                    #expect(node.http("/history").body.contains(text))
                }

                let port = node.webPort
                let balancer = try Client(port: port, from: 2)
                let strangers = try (0..<300).map { _ in try Client(port: port) }
                try strangers[299].send("GET /primary HT")
                #expect(node.http("/primary").status == 200)
                try waitUntil("the oldest has made room", within: 5) { strangers[0].isClosedByPeer }
                try balancer.send("GET /primary HTTP/1.1\r\n\r\n")
                #expect(try balancer.line().contains("200 OK"), "but not another host's")
                let pages = try (0..<33).map { _ in try Client(port: port) }
                for page in pages { try page.send("GET /live HTTP/1.1\r\n\r\n") }
                #expect(try pages.count { try $0.line().contains("200 OK") } == 32)
                try waitUntil("the last one's time is over", within: 20) { strangers[299].isClosedByPeer }
                #expect(try node.stop() == 0)
            }
        }

        @Test func `a statement is killed whatever it waits for, and a slow log that can't be written is told`() throws
        {
            let settings = [
                "pool": #"{"connectionsMax": 2}"#, "failover": #"{"clientWaitMs": 600000}"#, "log": #"{"slowMs": 1}"#,
            ]
            try Cluster.run(slaves: 1, settings) { cluster in
                let master = cluster.master
                let slave = cluster.slave(1)
                func killed(_ sql: String, on node: NodeProcess, waitingFor what: String) throws -> String? {
                    let client = try node.connect()
                    let boss = try node.connect()
                    func waiter() throws -> String? {
                        try boss.ok(".sessions").rows.first { $0[8]?.contains(what) ?? false }?[1]
                    }
                    try client.ask(sql)
                    try boss.ok(".kill \(try waitFor("it waits for \(what)", waiter)) query")
                    try waitUntil("it waits no more", within: 3) { try waiter() == nil }
                    return try client.reply().error?.code
                }
                #expect(
                    try killed("SELECT MASTER_GTID_WAIT('0-1-99999')", on: master, waitingFor: "to catch up") == "1317"
                )
                let holders = try (0..<2).map { _ in try master.connect() }
                for holder in holders { for sql in ["BEGIN", "SET @a = 1"] { try holder.ok(sql) } }
                #expect(try killed("DO 1", on: master, waitingFor: "the pool") == "POOL-EXHAUSTED")

                let path = master.data + "/slow.log"
                try #require(Processes.shell("ln -sf /dev/full \(path)").code == 0)
                try holders[0].ok("DO SLEEP(0.01)")
                try waitUntil("it is told") { try master.status("health").contains("The slow log can't be written") }
                unlink(path)
                try waitUntil("it is over") { try !master.status("health").contains("slow log") }
                #expect(Files.text(path)?.contains("lines are missing") == true)

                master.kill()
                #expect(try killed("INSERT INTO d.t VALUES (1)", on: slave, waitingFor: "master") == "1317")
                #expect(try killed("BEGIN", on: slave, waitingFor: "master") == "MASTER-UNREACHABLE")
                #expect(
                    try slave.connect().refused("NOT-READY", ".kill 1077936129").contains(
                        "node 1, which has session 1077936129, does not"
                    )
                )
            }
        }

        @Test func `a statement that is killed before the master has begun it never runs`() throws {
            let made = ["CREATE DATABASE d", "CREATE TABLE d.t (who TEXT)"]
            try Cluster.withAccounts(["failover": #"{"mode": "manual"}"#], making: made) { cluster in
                let master = cluster.master
                let client = try cluster.slave(1).login("boss")
                let boss = try cluster.slave(1).login("boss")
                try client.ok("USE d")
                func killInsert() throws {
                    try master.hold()
                    try client.ask("INSERT INTO t VALUES ('killed')")
                    try boss.ok(
                        """
                        .kill \
                        \(try waitFor("it waits") { try boss.ok(".sessions").rows.first { $0[8] == "the master" }?[1] }) \
                        query
                        """
                    )
                    kill(master.pid, SIGCONT)
                    #expect(try client.reply().error?.code == "1317")
                }
                // While the connection there is made; when it was sent; when its id was.
                for before in [nil, nil, ".id killed"] {
                    if let before { try client.ok(before) }
                    try killInsert()
                    try client.ok("INSERT INTO t VALUES (CURRENT_USER())")
                }
                for sql in ["BEGIN", ".id whole"] { try client.ok(sql) }
                try killInsert()
                try client.refused("ID-GONE", "INSERT INTO t VALUES ('without the id')")
                try client.ok("ROLLBACK")
                #expect(try client.rows("SELECT who, COUNT(*) FROM t GROUP BY who") == ["boss@localhost|3"])
                try client.ok(".id killed")
                try client.ok("INSERT INTO t VALUES ('its id is unused')")
            }
        }

        @Test func `a slave adopts its master's pause although its link never broke`() throws {
            let settings = ["failover": #"{"mode": "manual"}"#, "replication": #"{"peerTimeoutMs": 60000}"#]
            try Cluster.run(NodeProcess.web.merging(settings) { $1 }) { cluster in
                let client = try cluster.slave(1).connect()
                try client.ok(".pause")
                try cluster.master.hold()
                #expect(try client.refused("NOT-READY", ".resume").contains("all but node 1"))
                #expect(cluster.slave(1).metric("failover_paused") == 0)
                kill(cluster.master.pid, SIGCONT)
                try waitUntil("all are paused") { cluster.nodes.allSatisfy { $0.metric("failover_paused") == 1 } }
            }
        }

        @Test func `a slave that comes back hears of the pause, and is behind since it left`() throws {
            try Cluster.run(Self.automatic.merging(["replication": #"{"peerTimeoutMs": 3000}"#]) { $1 }) { cluster in
                try settle(cluster)
                let master = cluster.master
                let slave = cluster.slave(1)
                let client = try cluster.master.connect()
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (v INT)"] { try client.ok(sql) }
                try cluster.waitForSlaves()
                let reader = try slave.connect()
                for sql in ["START TRANSACTION READ ONLY", "SELECT * FROM d.t"] { try reader.ok(sql) }
                try slave.hold()
                try waitUntil("its link is closed") { try client.rows(".nodes").contains { $0.contains("away") } }
                try client.ok("TRUNCATE d.t")
                try client.ok("DO SLEEP(2.5)")
                kill(slave.pid, SIGCONT)
                let lag = try waitFor("it is back") {
                    try master.status("slave.2").firstMatch(of: /lag_ms=(\d+)/).flatMap { Int($0.1) }
                }
                #expect(lag >= 2000)
                reader.close()

                slave.kill()
                try client.refused("NOT-READY", ".pause")
                try slave.launch()
                try waitUntil("it is paused") { slave.metric("failover_paused") == 1 }
            }
        }

        @Test func `a master that stood still blames no other, and ends of incidents are told with their lengths`()
            throws
        {
            try Cluster.run(Self.automatic) { cluster in
                try settle(cluster)
                let old = cluster.master
                let others = cluster.slaves
                let before = try old.connect().rows(".events").count
                try old.hold()
                let next = try waitFor("another master") { others.first { $0.http("/primary").status == 200 } }
                kill(old.pid, SIGCONT)
                try settle(cluster)
                let told = try old.connect().rows(".events").dropFirst(before)
                #expect(!told.contains { $0.contains("a member is away") }, "\(told)")
                #expect(told.contains { $0.contains(/serving again.*"after_ms":"[1-9]/) }, "\(told)")

                let client = try next.connect()
                for command in [".pause", ".resume"] { try client.ok(command) }
                #expect(try client.rows(".events").contains { $0.contains(/failover is resumed.*"after_ms":"\d/) })
                try client.ok(".remove 1")
                try waitUntil("its page says so") {
                    old.http("/cluster").body.contains("This node was removed from the cluster")
                }
            }
        }

        @Test func `a slave that has not said how it is does not pass for well`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let link = try Stranger.link(to: cluster.master)
                defer { link.close() }
                try waitUntil("the master says so") { try cluster.master.status("health").contains("is joining") }
            }
        }

        @Test func `strangers don't operate a witness of a cluster with a secret`() throws {
            let settings = NodeProcess.web.merging(["cluster": #"{"secret": "the-secret-of-these-nodes"}"#]) { $1 }
            try Cluster.run(slaves: 1, settings) { cluster in
                let witness = try cluster.addWitness(settings)
                defer { witness.kill() }
                try witness.launch()
                try waitUntil("it is ready") { passed(witness) == "/liveness /readiness /health" }
                for command in [".shutdown", ".restart", ".reload", ".events"] {
                    try witness.connect().refused("ADMIN-REFUSED", command)
                }
                for command in [".sessions", ".digests", ".pause", ".kill 1077936129"] {
                    #expect(try witness.connect().run(command).error?.code == witness.connect().run("DO 1").error?.code)
                }
                #expect(["/history", "/live"].map { witness.http($0).status } == [403, 403])
                #expect(Processes.shell("\(NodeProcess.binary) console \(witness.data) -e .events").code == 0)
            }
        }
    }
}
