import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// A lock never goes to a waiter while its holder continues without an error.
    @Suite struct LockClaimTests {
        private static let schema = ["CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 0)"]
        private static let lockRow = "SELECT id FROM t WHERE id = 1 FOR UPDATE"

        private func waitForWaiters(_ count: Int, on node: NodeProcess) throws {
            try waitUntil("\(count) wait for the lock") {
                try node.root("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO = '\(Self.lockRow)'")
                    == "\(count)"
            }
        }

        @Test(arguments: ["switchover", "kill"])
        func `the holder of a row lock keeps it, and its waiters keep waiting`(_ change: String) throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let holder = try sessions("BEGIN", Self.lockRow)
                let waiters =
                    try [sessions("BEGIN"), sessions("BEGIN")] + cluster.slaves.map { try Driver($0, database: "d") }
                for waiter in waiters.dropFirst(2) { try waiter.run("BEGIN") }
                for waiter in waiters { try waiter.send(Self.lockRow) }
                try waitForWaiters(4, on: cluster.master)
                try cluster.changeMaster(by: change)
                let master = try cluster.waitForLeader()
                try waitForWaiters(4, on: master)
                try holder.run("UPDATE t SET v = v + 1")
                try holder.run("COMMIT")
                let others = waiters.map { waiter in
                    nonisolated(unsafe) let waiter = waiter
                    return Background {
                        _ = try? waiter.receive()
                        _ = try? waiter.run("UPDATE t SET v = v + 1")
                        _ = try? waiter.run("COMMIT")
                    }
                }
                for other in others { _ = try other.value() }
                #expect(try holder.run("SELECT v FROM t") == ["5"])
            }
        }

        @Test func `a holder whose gateway comes late gets an error, although its replies would be the same`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let holder = try sessions("BEGIN", Self.lockRow)
                let gateway = try #require(sessions.pid)
                try Processes.hold(gateway)
                do {
                    defer { kill(gateway, SIGCONT) }
                    cluster.master.kill()
                    let other = try Driver(try cluster.waitForLeader(), database: "d")
                    for sql in ["BEGIN", Self.lockRow, "COMMIT"] { try other.run(sql) }
                }
                try holder.refused(1213, "COMMIT")
                try holder.run("ROLLBACK")
                #expect(try holder.run("SELECT v FROM t") == ["0"])
            }
        }

        @Test func `a transaction from before the database's restart does not return with the next master`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let holder = try sessions("BEGIN", Self.lockRow)
                try cluster.master.connect().ok(".pause")
                try cluster.master.killDatabase()
                try waitUntil("another has had the lock") { (try? sessions("BEGIN", Self.lockRow, "COMMIT")) != nil }
                try cluster.master.connect().ok(".resume")
                try cluster.changeMaster(by: "switchover")
                #expect(throws: DriverError.self) { try holder.run("COMMIT") }
            }
        }

        @Test func `a transaction that was ended in the database does not return with the next master`() throws {
            try Cluster.runWithGateway(Self.schema) { cluster, sessions in
                let holder = try sessions("BEGIN", Self.lockRow)
                var thread = ""
                try waitUntil("InnoDB lists it") {
                    thread = try cluster.master.root("SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX")
                    return Int(thread) != nil
                }
                try cluster.master.root("KILL \(thread)")
                try sessions("BEGIN", Self.lockRow, "COMMIT")
                try cluster.changeMaster(by: "switchover")
                #expect(throws: DriverError.self) { try holder.run("COMMIT") }
            }
        }
    }
}
