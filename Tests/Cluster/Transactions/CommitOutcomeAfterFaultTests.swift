import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// Ids of commits that wait or are broken off.
    @Suite struct CommitOutcomeAfterFaultTests {
        private let count = "SELECT COUNT(*) FROM d.t"

        @Test func `a commit whose connection to the database breaks is open until the server has ended it`() throws {
            try Cluster.runForOutcomes { cluster, client in
                for slave in cluster.slaves { try slave.hold() }
                let other = try cluster.master.connect()
                try other.ok(".id broken")
                try other.ask("INSERT INTO d.t (v) VALUES (1)")
                try cluster.waitUntilCommitWaits()
                let session = try cluster.master.root(
                    "SELECT id FROM information_schema.processlist WHERE state='Waiting for semi-sync ACK from slave'"
                )
                try cluster.master.root("KILL \(session)")
                #expect(try other.reply().error != nil)
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                try waitUntil("it is through") { try client.outcome("broken") == "committed" }
                #expect(try client.value(count) == "1")
            }
        }

        @Test func `a transaction that ended with its database stays ended when its thread's ID recurs`() throws {
            let failover = #"{"mode": "automatic", "databaseTimeoutMs": 2000}"#
            try Cluster.runForOutcomes(["failover": failover]) { cluster, _ in
                let old = cluster.master
                let threads = "SELECT trx_mysql_thread_id FROM information_schema.innodb_trx"
                try waitUntil("all vote") { try old.status("members") == "1=voter 2=voter 3=voter" }
                let writers = try (0..<60).map { _ in try old.connect() }
                for (index, writer) in writers.enumerated() {
                    for sql in [".id t\(index)", "BEGIN", "INSERT INTO d.t (v) VALUES (\(index))"] {
                        try writer.ok(sql)
                    }
                }
                let lost = Set(try old.root(threads).split(separator: "\n"))
                try old.holdDatabase()
                try waitUntil("another leads") { try cluster.waitForLeader() !== old }
                try waitUntil("it follows", within: 60) { try old.status("health").hasPrefix("All is well") }
                try waitUntil("the IDs recur") { try lost.contains(old.root("SELECT CONNECTION_ID()")[...]) }
                try cluster.switchOver(to: old)
                let others = try old.root("SELECT id FROM information_schema.processlist WHERE id <> CONNECTION_ID()")
                try #require(!lost.isDisjoint(with: others.split(separator: "\n")))
                let client = try old.connect()
                #expect(try Set(writers.indices.map { try client.outcome("t\($0)") }) == ["none"])
            }
        }

        private func runOnExternalServer(_ body: (NodeProcess, ExternalServer) throws -> Void) throws {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let server = try ExternalServer(cluster, "db", ExternalServer.right + ["--server-id=1"])
            let master = try cluster.add("master", server.settings)
            try master.launch()
            try master.waitUntilServing()
            for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (v INT PRIMARY KEY)"] { try master.connect().ok(sql) }
            try body(master, server)
        }

        @Test func `a transaction that ended with an external server stays ended when its thread's ID recurs`() throws {
            try runOnExternalServer { master, server in
                let writer = try master.connect()
                for sql in [".id lost", "BEGIN", "INSERT INTO d.t VALUES (1)"] { try writer.ok(sql) }
                let thread = try #require(
                    UInt(server.root("SELECT trx_mysql_thread_id FROM information_schema.innodb_trx"))
                )
                let uptime =
                    "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'uptime'"
                try waitUntil("the next run has another start time") { try server.root(uptime) != "0" }
                try master.hold()
                try server.crashAndRestart()
                let others = try (0..<thread).map { _ in try Driver(socket: server.socket, user: "root") }
                master.signal(SIGCONT)
                try waitUntil("it has ended") { try master.connect().run(".outcome lost").fields["outcome"] == "none" }
                #expect(try others.contains { try $0.run("SELECT CONNECTION_ID()") == ["\(thread)"] })
            }
        }

        @Test func `a commit stays open while an external server that was out of reach still runs it`() throws {
            try runOnExternalServer { master, server in
                let root = try Driver(socket: server.socket, user: "root")
                let threads = "SELECT id FROM information_schema.processlist WHERE user = 'ddbnode_admin'"
                let writer = try master.connect()
                for sql in [".id slow", "BEGIN", "INSERT INTO d.t VALUES (1)"] { try writer.ok(sql) }
                // A commit that waits for its group stands for a slow disk, because no kill ends either wait.
                try root.run("SET GLOBAL binlog_commit_wait_count = 2, GLOBAL binlog_commit_wait_usec = 60000000")
                try writer.ask("COMMIT")
                try waitUntil("it commits") { try !root.run("\(threads) AND info = 'COMMIT'").isEmpty }
                try root.run("KILL CONNECTION USER ddbnode_admin")
                #expect(master.logs("no connection to the database"))
                let answer = try waitFor("the node answers again") {
                    try master.connect().run("SELECT 1").error == nil ? master.connect().outcome("slow") : nil
                }
                #expect(answer == "open")
                try root.run("INSERT INTO d.t VALUES (2)")
                try root.run("SET GLOBAL binlog_commit_wait_count = 0")
                try waitUntil("it is through") { try master.connect().outcome("slow") == "committed" }
            }
        }

        @Test func `a commit that waits is open, whatever its client is told or does`() throws {
            try Cluster.runForOutcomes { cluster, client in
                for slave in cluster.slaves { try slave.hold() }
                let told = try cluster.master.connect()
                let gone = try cluster.master.connect()
                try gone.ok("USE d")
                try told.ok(".id told")
                try told.ask("INSERT INTO d.t (v) VALUES (1)")
                try cluster.waitUntilCommitWaits()
                try gone.ok(".id gone")
                try gone.ok("BEGIN")
                try gone.ok("INSERT INTO d.t (v) VALUES (2)")
                try gone.ask("COMMIT")
                try waitUntil("it is under way") {
                    try cluster.master.root("SELECT COUNT(*) FROM information_schema.processlist WHERE info='COMMIT'")
                        == "1"
                }
                gone.abort()
                #expect(try client.outcome("told") == "open")
                #expect(try told.reply().error?.code == "NO-QUORUM")
                try cluster.master.waitUntilSessionsEnd(in: "d")
                for id in ["told", "gone"] {
                    #expect(try client.outcome(id) == "open", "\(id)")
                    try told.refused("ID-OPEN", under: id, "INSERT INTO d.t (v) VALUES (3)")
                }
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                for id in ["told", "gone"] {
                    try waitUntil("\(id) is through") { try client.outcome(id) == "committed" }
                    #expect(try client.ok(".outcome \(id)").gtid?.hasPrefix("0-1-") ?? false)
                    #expect(try client.ok(under: id, "INSERT INTO d.t (v) VALUES (3)").fields["outcome"] == "committed")
                }
                #expect(try client.value(count) == "2")
                try cluster.requireSameEverywhere()
                try waitUntil("no connection is left in use") { try cluster.master.status("pool.in_use") == "0" }
            }
        }

        @Test func `a commit that waits when the node is killed is open, then committed once`() throws {
            try Cluster.runForOutcomes { cluster, client in
                for slave in cluster.slaves { try slave.hold() }
                let other = try cluster.master.connect()
                try other.ok(".id mine")
                try other.ask("INSERT INTO d.t (v) VALUES (1)")
                try cluster.waitUntilCommitWaits()
                cluster.master.kill()
                try cluster.master.launch()
                try waitUntil("it says what it waits for") {
                    (try? cluster.master.status("health").contains("serves once 2 nodes hold what it has")) ?? false
                }
                let asking = try cluster.master.connect()
                #expect(try asking.outcome("mine") == "open")
                try asking.refused("NOT-READY", ".outcome another")
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                try waitUntil("it is through") { try asking.outcome("mine") == "committed" }
                try cluster.master.waitUntilServing()
                let again = try cluster.master.connect()
                #expect(try again.ok(under: "mine", "INSERT INTO d.t (v) VALUES (1)").fields["outcome"] == "committed")
                try cluster.requireSameEverywhere()
                for node in cluster.nodes {
                    #expect(try node.connect().value(count) == "1", "\(node.name)")
                    #expect(try node.connect().outcome("mine") == "committed", "\(node.name)")
                }
                #expect(try again.outcome("another") == "none")
            }
        }

        @Test func `what is sent until it is known to be committed happens once, whoever dies`() throws {
            try Cluster.run { cluster in
                let load = try RepeatingLoad(on: cluster)
                func goOn() throws {
                    let goal = load.count + 60
                    try waitUntil("writes go on", within: 60) { load.count >= goal }
                }
                try goOn()
                cluster.master.kill()
                try cluster.master.launch()
                try goOn()
                try cluster.master.killDatabase()
                try goOn()
                cluster.slave(1).kill()
                try cluster.slave(1).launch()
                try goOn()
                cluster.master.kill()
                try cluster.master.launch()
                try goOn()
                try load.finish(on: cluster)
                try cluster.requireSameEverywhere()
                try waitUntil("no connection is left in use") { try cluster.master.status("pool.in_use") == "0" }
            }
        }
    }
}
