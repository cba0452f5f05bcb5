import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// MariaDB's crash recovery does not reconcile XA transactions with the binlog.
    @Suite struct XARecoveryTests {
        private func run(
            mode: String = "automatic",
            timeoutMs: Int = 1000,
            onDisk: Bool = false,
            _ body: (Cluster) throws -> Void
        ) throws {
            try Cluster.run(["failover": #"{"mode": "\#(mode)", "electionTimeoutMs": \#(timeoutMs)}"#], onDisk: onDisk)
            { cluster in
                let driver = try Driver(cluster.master)
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)", "INSERT INTO d.t VALUES (0)"] {
                    try driver.run(sql)
                }
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                try body(cluster)
            }
        }

        /// Returns the session of a transaction that has inserted the value, and has then run these XA statements.
        @discardableResult private func branch(_ node: NodeProcess, _ value: Int, _ verbs: String...) throws -> Driver {
            let driver = try Driver(node, database: "d")
            for sql in ["XA START 'x'", "INSERT INTO t VALUES (\(value))", "XA END 'x'"] + verbs {
                try driver.run(sql.replacing("'x'", with: "'x\(value)'"))
            }
            return driver
        }

        private func requireSame(_ cluster: Cluster) throws {
            try cluster.requireWellAndSameEverywhere()
            #expect(Set(try cluster.nodes.map { try $0.root("XA RECOVER") }).count == 1)
            // Two preparations of a rebuilt database at once can cause this false report.
            #expect(!cluster.nodes.contains { $0.logText.contains("the accounts of the node were changed") })
        }

        /// The database's commits wait after the binlog has them, and before InnoDB does.
        private func waitUntilCommitWaits(on node: NodeProcess) throws {
            try waitUntil("the commit waits") { try node.root("SHOW PROCESSLIST").contains("semi-sync ACK") }
        }

        private func killMaster(of cluster: Cluster, during sql: String, in session: Driver) throws {
            nonisolated(unsafe) let driver = session
            for slave in cluster.slaves { try slave.hold() }
            let client = Background { _ = try? driver.run(sql) }
            try waitUntilCommitWaits(on: cluster.master)
            try cluster.master.killDatabase()
            cluster.master.kill()
            for slave in cluster.slaves { slave.signal(SIGCONT) }
            try client.value()
        }

        @Test func `acknowledged outcomes survive the kill of a master, which needs no rebuild`() throws {
            try run(onDisk: true) { cluster in
                let empty = try Driver(cluster.master, database: "d")
                for sql in ["CREATE TABLE m (i INT) ENGINE=Aria", "XA START 'empty'", "INSERT INTO m VALUES (1)"] {
                    try empty.run(sql)
                }
                try empty.refused(1062, "INSERT INTO t VALUES (9), (0)")
                for sql in ["XA END 'empty'", "XA PREPARE 'empty'"] { try empty.run(sql) }
                try branch(cluster.master, 1, "XA PREPARE 'x'")
                for (round, ending) in [["XA COMMIT 'x' ONE PHASE"], ["XA PREPARE 'x'", "XA ROLLBACK 'x'"]].enumerated()
                {
                    let driver = try branch(cluster.waitForLeader(), 2 + round)
                    for sql in ending { try driver.run(sql.replacing("'x'", with: "'x\(2 + round)'")) }
                    try cluster.replaceMaster()
                    try requireSame(cluster)
                    if round == 0 { try Driver(cluster.waitForLeader()).run("XA COMMIT 'x1'") }
                }
                for node in cluster.nodes {
                    #expect(try node.root("SELECT GROUP_CONCAT(i) FROM d.t") == "0,1,2")
                    #expect(!node.logText.contains("taking a snapshot"))
                }
            }
        }

        @Test(arguments: ["XA COMMIT 'x1' ONE PHASE", "XA PREPARE 'x1'", "XA COMMIT 'x1'"])
        func `a master that is killed within an XA statement rejoins with the cluster's outcome`(last: String) throws {
            // The master must not step down by itself while its slaves are held.
            try run(timeoutMs: 5000) { cluster in
                let driver = try branch(cluster.master, 1)
                if last == "XA COMMIT 'x1'" { try driver.run("XA PREPARE 'x1'") }
                try killMaster(of: cluster, during: last, in: driver)
                _ = try cluster.waitForLeader()
                try cluster.master.launch()
                try requireSame(cluster)
            }
        }

        @Test func `such a master that alone has the last write hands it over instead of serving`() throws {
            try run(timeoutMs: 5000) { cluster in
                nonisolated(unsafe) let driver = try branch(cluster.master, 1)
                for slave in cluster.slaves { try slave.hold() }
                let client = Background { _ = try? driver.run("XA COMMIT 'x1' ONE PHASE") }
                try waitUntilCommitWaits(on: cluster.master)
                try cluster.master.killDatabase()
                for node in cluster.nodes { node.kill() }
                try client.value()
                for node in [cluster.master, cluster.slave(1)] { try node.launch() }
                try waitUntil("the slave is master", within: 90) { cluster.leader === cluster.slave(1) }
                try cluster.slave(2).launch()
                try requireSame(cluster)
                // A snapshot that began earlier could withhold the acknowledgement that the takeover needs.
                #expect(!cluster.master.logText.contains("does not lead yet"))
                #expect(try cluster.master.root("SELECT GROUP_CONCAT(i) FROM d.t") == "0,1")
            }
        }

        @Test func `such a master helps to elect another if its donor dies during the snapshot`() throws {
            try run(timeoutMs: 5000) { cluster in
                try killMaster(of: cluster, during: "XA COMMIT 'x1' ONE PHASE", in: branch(cluster.master, 1))
                nonisolated(unsafe) let donor = try cluster.waitForLeader()
                let survivor = donor === cluster.slave(1) ? cluster.slave(2) : cluster.slave(1)
                // The snapshot waits for this backup lock.
                let blocker = Background { _ = try? donor.root("BACKUP STAGE START; DO SLEEP(100)") }
                try waitUntil("backups are blocked") { try donor.root("SHOW PROCESSLIST").contains("User sleep") }
                try cluster.master.launch()
                try waitUntil("the snapshot has begun", within: 90) {
                    cluster.master.logText.contains("taking a snapshot")
                }
                try donor.killDatabase()
                donor.kill()
                try blocker.value()
                try waitUntil("the survivor is master", within: 90) { cluster.leader === survivor }
                try Driver(survivor).run("INSERT INTO d.t VALUES (2)")
                try donor.launch()
                try requireSame(cluster)
            }
        }

        @Test(arguments: ["XA PREPARE 'x1'", "XA COMMIT 'x1'"])
        func `a slave applies an XA statement that only its binlog has`(last: String) throws {
            try run { cluster in
                let slave = cluster.slave(1)
                let driver = try branch(cluster.master, 1)
                if last == "XA COMMIT 'x1'" { try driver.run("XA PREPARE 'x1'") }
                try cluster.waitForSlaves()
                // The applier is kept before its commit until the node is held, because the node would switch semi-sync
                // off again.
                try slave.reload(["replication": #"{"readerGraceMs": 0}"#])
                nonisolated(unsafe) let server = slave
                let blocker = Background {
                    _ = try? server.root("BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT; DO SLEEP(100)")
                }
                let sleeper = "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"
                try waitUntil("commits are blocked") { try slave.root(sleeper) != "" }
                try driver.run(last)
                let applier = "SELECT STATE FROM information_schema.PROCESSLIST WHERE COMMAND = 'Slave_SQL'"
                try waitUntil("the applier waits") { try slave.root(applier).contains("backup lock") }
                try slave.hold()
                try slave.root(
                    """
                    SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC, GLOBAL rpl_semi_sync_master_timeout = \
                    600000
                    """
                )
                try slave.root("SET GLOBAL rpl_semi_sync_master_enabled = ON; KILL \(slave.root(sleeper))")
                try blocker.value()
                try waitUntilCommitWaits(on: slave)
                try slave.killDatabase()
                slave.signal(SIGCONT)
                try waitUntil("it has restarted") { slave.logText.contains("serving again") }
                try requireSame(cluster)
                #expect(!slave.logText.contains("taking a snapshot"))
            }
        }

        @Test func `a master that resumes after such a crash reports it, and a switchover repairs it`() throws {
            try run(mode: "manual", timeoutMs: 5000) { cluster in
                nonisolated(unsafe) let driver = try branch(cluster.master, 1)
                for slave in cluster.slaves { try slave.hold() }
                let client = Background { _ = try? driver.run("XA COMMIT 'x1' ONE PHASE") }
                try waitUntilCommitWaits(on: cluster.master)
                try cluster.master.killDatabase()
                for slave in cluster.slaves { slave.signal(SIGCONT) }
                try client.value()
                try waitUntil("health reports it") {
                    cluster.master.health?.contains("XA transactions X'7831',X''") == true
                }
                try cluster.master.stop()
                try cluster.master.launch()
                try waitUntil("health still reports it") {
                    cluster.master.health?.contains("XA transactions X'7831',X''") == true
                }
                try cluster.switchOver(to: cluster.slave(1))
                try requireSame(cluster)
                #expect(try cluster.master.root("SELECT GROUP_CONCAT(i) FROM d.t") == "0,1")
            }
        }
    }
}
