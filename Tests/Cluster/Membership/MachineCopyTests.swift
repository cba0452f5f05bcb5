import ClusterHarness
import ClusterModel
import Glibc
import Testing

extension ClusterTier {
    /// Machines that are reverted to a snapshot, or cloned.
    @Suite struct MachineCopyTests {
        private func rows(_ node: NodeProcess) -> [String]? { try? node.connect().rows("SELECT i FROM d.t ORDER BY i") }

        private func insert(_ values: ClosedRange<Int>, on node: NodeProcess) throws {
            for value in values { try node.connect().ok("INSERT INTO d.t VALUES (\(value))") }
        }

        private func restart(_ node: NodeProcess, after script: String = "true") throws {
            try node.stop()
            try #require(Processes.shell("cd \(node.home) && " + script).code == 0)
            try node.launch()
            try node.waitUntilServing()
        }

        /// The master's snapshot has an empty table, and it has sent the rows 1 to 5 since.
        private func runWithSnapshot(
            slaves: Int = 1,
            _ settings: [String: String] = [:],
            _ body: (Cluster) throws -> Void
        ) throws {
            try Cluster.run(slaves: slaves, settings) { cluster in
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)"] {
                    try cluster.master.connect().ok(sql)
                }
                if settings["backup"] != nil {
                    try waitUntil("the archive has a base backup") {
                        try cluster.master.status("backup.first_restorable") != "-"
                    }
                }
                try restart(cluster.master, after: "cp -a data snapshot")
                try insert(1...5, on: cluster.master)
                for slave in cluster.slaves { try waitUntil("the slave has the rows") { rows(slave)?.count == 5 } }
                try body(cluster)
            }
        }

        private static let revert = "rm -r data && mv snapshot data"

        @Test func `a reverted master takes no write until its slave's rows are given up`() throws {
            try runWithSnapshot { cluster in
                let master = cluster.master
                let slave = cluster.slave(1)
                try restart(master, after: Self.revert)
                #expect(
                    try master.connect().run("INSERT INTO d.t VALUES (100)").error?.message.contains(
                        "ddbnode rebuild 2"
                    ) == true
                )
                try waitUntil("the slave says why") { slave.health?.contains("snapshot") == true }
                try waitUntil("the rebuild begins") { try slave.connect().run(".rebuild").error == nil }
                try waitUntil("all is well") {
                    cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                }
                try insert(100...107, on: master)
                try waitUntil("the slave has the master's rows") { rows(slave) == (100...107).map { "\($0)" } }
            }
        }

        @Test func `a slave that was down does not follow the reissued positions, even after restarts`() throws {
            try runWithSnapshot { cluster in
                let master = cluster.master
                let slave = cluster.slave(1)
                try slave.stop()
                try restart(master, after: Self.revert)
                try insert(100...120, on: master)
                try restart(master)
                try slave.launch()
                for node in [master, slave] {
                    try waitUntil("both report it") {
                        cluster.nodes.allSatisfy { $0.health?.contains("has lost transactions") == true }
                    }
                    try restart(node)
                }
                try waitUntil("the slave asks again") {
                    try slave.status("link").contains("lost") || slave.health?.contains("has lost") == true
                }
                #expect(rows(slave) == ["1", "2", "3", "4", "5"])
            }
        }

        @Test(arguments: [101, 108]) func `a reverted master that returns to a promoted slave is rebuilt`(lastRow: Int)
            throws
        {
            try runWithSnapshot { cluster in
                let master = cluster.master
                let slave = cluster.slave(1)
                try slave.stop()
                try restart(master, after: Self.revert)
                try insert(100...lastRow, on: master)
                try master.stop()
                try slave.launch()
                try waitUntil("it is promoted") { (try? slave.connect().ok(".promote site-lost")) != nil }
                try master.launch()
                try waitUntil("it has the slave's rows", within: 90) {
                    rows(master) == ["1", "2", "3", "4", "5"] && (try? master.status("role")) == "slave"
                }
                #expect(try master.status("writes.cut_off").hasPrefix("after 0-1-2,"))
            }
        }

        @Test(arguments: [false, true])
        func `a slave that has joined after the snapshot is not mixed with the reverted master`(meets: Bool) throws {
            try runWithSnapshot(slaves: 0) { cluster in
                let master = cluster.master
                let slave = try cluster.add("late")
                try slave.launch()
                try waitUntil("the slave has joined") { rows(slave)?.count == 5 }
                try insert(6...6, on: master)
                try waitUntil("the slave follows") { rows(slave)?.count == 6 }
                try slave.stop()
                try restart(master, after: Self.revert)
                try insert(100...120, on: master)
                if meets { try restart(master) } else { try master.stop() }
                try slave.launch()
                if meets {
                    try waitUntil("both report it") {
                        cluster.nodes.allSatisfy { $0.health?.contains("promote --force --site-lost") == true }
                    }
                    try master.stop()
                }
                try waitUntil("it is promoted") { (try? slave.connect().ok(".promote site-lost")) != nil }
                try master.launch()
                try waitUntil("both have the slave's rows", within: 90) {
                    cluster.nodes.allSatisfy { rows($0) == (1...6).map { "\($0)" } }
                        && (try? master.status("role")) == "slave"
                }
            }
        }

        @Test func `a reverted master that has given its slave's ID to another node follows that slave`() throws {
            try runWithSnapshot(slaves: 0) { cluster in
                let master = cluster.master
                let slave = try cluster.add("late")
                try slave.launch()
                try waitUntil("the slave has joined") { rows(slave)?.count == 5 }
                try slave.stop()
                try restart(master, after: Self.revert)
                let other = try cluster.add("other")
                try other.launch()
                try waitUntil("another node has that ID") { rows(other) == [] && (try? other.status("node")) == "2" }
                for node in [other, master] { try node.stop() }
                try slave.launch()
                try waitUntil("it is promoted") { (try? slave.connect().ok(".promote site-lost")) != nil }
                for node in [master, other] { try node.launch() }
                try waitUntil("the master follows", within: 90) {
                    rows(master)?.count == 5 && (try? master.status("role")) == "slave"
                }
                try waitUntil("the other node reports a problem") { other.health?.hasPrefix("All is well") == false }
                try insert(6...6, on: slave)
                try waitUntil("it stays that way") { rows(master)?.count == 6 }
                #expect(try slave.status("role") == "master")
            }
        }

        @Test func `a slave that is loaded by hand is no sign of a revert`() throws {
            try runWithSnapshot(slaves: 2) { cluster in
                let broken = cluster.slave(1)
                let healthy = cluster.slave(2)
                try broken.stop()
                try insert(6...9, on: cluster.master)
                try waitUntil("the other slave has the rows") { rows(healthy)?.count == 9 }
                try restart(
                    healthy,
                    after: "rm -r \(broken.data)/mariadb \(broken.data)/journal && cp -a data/mariadb \(broken.data)"
                )
                try broken.launch()
                try waitUntil("all is well") {
                    cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                }
                #expect(rows(broken)?.count == 9)
            }
        }

        @Test func `the archive does not continue with a reverted master's transactions`() throws {
            let store = try Cluster()
            defer { store.remove() }
            let repository = store.root + "/repository"
            try runWithSnapshot(slaves: 0, ["backup": #"{"repository": "\#(repository)", "verifySchedule": "off"}"#]) {
                cluster in
                let history = try cluster.master.status("backup.history")
                let end = try cluster.master.status("committed")
                try waitUntil("the rows are archived") { try cluster.master.status("backup.archived") == end }
                // The store is away until the master has passed the archive's end.
                try restart(cluster.master, after: Self.revert + " && mv \(repository) away && touch \(repository)")
                try insert(100...120, on: cluster.master)
                try #require(
                    Processes.shell("rm \(repository) && mv \(cluster.master.home)/away \(repository)").code == 0
                )
                try waitUntil("a new history begins", within: 90) {
                    try !["-", "", history].contains(cluster.master.status("backup.history"))
                }
            }
        }

        @Test(arguments: [0, 1]) func `a clone stays out, and the original keeps its place`(number: Int) throws {
            try Cluster.run(["failover": #"{"mode": "automatic"}"#]) { cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                let original = cluster.nodes[number]
                let clone = try NodeProcess(
                    name: "clone",
                    port: Ports.next(),
                    in: cluster.root,
                    role: original.role,
                    master: original.master?.port,
                    settings: original.settings
                )
                defer { clone.kill() }
                Processes.shell("cp -a \(original.data) \(clone.data)")
                try clone.launch()
                try waitUntil("both name it") {
                    [clone, original].allSatisfy { $0.health?.contains("copy of th") == true }
                }
                #expect(try clone.connect().run("SELECT 1").error?.code == "REMOVED")
                // The copy does not replace a member that has failed.
                original.kill()
                clone.kill()
                try clone.launch()
                let leader = try cluster.waitForLeader()
                try leader.connect().ok("CREATE DATABASE d")
                try waitUntil("it still stays out") { clone.health?.contains("copy of the data directory") == true }
                #expect(try !leader.connect().rows(".nodes").contains { $0.contains(":\(clone.port)|") })
                try original.launch()
                try waitUntil("the original names it again") {
                    original.health?.contains("A copy of this node's") == true
                }
                clone.kill()
                try waitUntil("all is well") {
                    cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
                }
            }
        }

        @Test func `the former machine of a slave that has moved does not take its place back`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let former = cluster.slave(1)
                let moved = try NodeProcess(
                    name: "moved",
                    port: Ports.next(),
                    in: cluster.root,
                    role: "slave",
                    master: cluster.master.port,
                    settings: former.settings
                )
                defer { moved.kill() }
                try former.stop()
                try #require(Processes.shell("cp -a \(former.data) \(moved.data)").code == 0)
                try moved.launch()
                try waitUntil("the move works") { moved.health?.hasPrefix("All is well") == true }
                try former.launch()
                try waitUntil("the former machine stays out") {
                    former.health?.contains("copy of the data directory") == true
                }
                #expect(
                    try cluster.master.connect().rows(".nodes").contains { $0.contains(":\(moved.port)|streaming") }
                )
            }
        }
    }
}
