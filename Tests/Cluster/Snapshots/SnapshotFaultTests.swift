import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// A snapshot meets a kill, a queue, a stalled receiver or damaged files.
    @Suite struct SnapshotFaultTests {
        @Test func `a master killed in the middle of a snapshot gives another when it is back`() throws {
            try Cluster.run(slaves: 0) { cluster in
                try cluster.fillUnreplayable()
                let slave = try cluster.add("slave1")
                try slave.launch()
                let pid = try cluster.master.holdCopy(to: slave)
                cluster.master.kill()
                try waitUntil("the copying program ends with its node") { Processes.isGone(pid) }
                try waitUntil("the slave knows") { slave.logText.contains("the snapshot broke off") }
                #expect(try slave.connect().refused("NOT-READY", "SELECT 1").contains("snapshot"))
                try waitUntil("what came is removed") { !slave.leftovers.contains("mariadb.receiving") }
                try cluster.master.launch()
                try cluster.master.waitUntilServing()
                try cluster.requireFollowing()
            }
        }

        @Test func `a slave killed in the middle of a snapshot takes another when it is back`() throws {
            try Cluster.run(slaves: 0) { cluster in
                try cluster.fillUnreplayable()
                let slave = try cluster.add("slave1")
                try slave.launch()
                let pid = try cluster.master.holdCopy(to: slave)
                slave.kill()
                try waitUntil("the master ends the copy") { Processes.isGone(pid) }
                #expect(slave.leftovers.contains("mariadb.receiving"))
                try slave.launch()
                try cluster.requireFollowing()
            }
        }

        @Test func `a slave killed while its database changes to the snapshot goes on with it`() throws {
            try Cluster.run(slaves: 0) { cluster in
                try cluster.fillUnreplayable()
                let slave = try cluster.add("slave1")
                try slave.launch()
                // From here on until the position is set, what is there is the copy, and not yet a database that can be
                // gone on with.
                try waitUntil("the copy is put in place", within: 60) { slave.leftovers.contains("mariadb.before") }
                slave.kill()
                #expect(slave.leftovers.contains("mariadb.before") && !slave.logText.contains("the snapshot is in use"))
                try slave.launch()
                try cluster.requireFollowing()
            }
        }

        @Test func `one snapshot is given at a time, the other slave waits`() throws {
            try Cluster.run(slaves: 0, ["replication": "{\"acks\": 0}"]) { cluster in
                try cluster.fillUnreplayable()
                let first = try cluster.add("slave1")
                let second = try cluster.add("slave2")
                try first.launch()
                let pid = try cluster.master.holdCopy(to: first)
                try second.launch()
                try waitUntil("the second waits") { (try? second.status("link"))?.contains(", 1 other first") ?? false }
                #expect(try second.connect().refused("NOT-READY", "SELECT 1").contains("waiting for its turn"))
                #expect(try cluster.master.status("snapshot.waiting") == "1")
                kill(pid, SIGCONT)
                try cluster.requireFollowing()
            }
        }

        @Test func `a donor ends a snapshot that its slave has stopped reading`() throws {
            let settings = ["replication": #"{"heartbeatMs": 200, "peerTimeoutMs": 1500, "sendBufferBytes": 65536}"#]
            try Cluster.run(slaves: 0, settings) { cluster in
                try cluster.fillUnreplayable()
                let slave = try cluster.add("slave1", settings)
                try slave.launch()
                let pid = try cluster.master.holdCopy(to: slave)
                // The node lives and talks, its disk stands still.
                try waitUntil("the copy is unpacked") { slave.unpacker != nil }
                let unpacker = try #require(slave.unpacker)
                try Processes.hold(unpacker)
                kill(pid, SIGCONT)
                try waitUntil("the master ends the copy") { Processes.isGone(pid) }
                try waitUntil("it logs the reason") { cluster.master.logText.contains("the joiner read nothing") }
                // Whatever the copy held is free again.
                try cluster.master.connect().ok("INSERT INTO d.t VALUES (100000, 'meanwhile')")
                try cluster.requireFollowing()
                #expect(Processes.isGone(unpacker))
            }
        }

        @Test func `files on which no database starts give way to those that they replaced`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT PRIMARY KEY, v LONGTEXT)")
                try cluster.waitForSlaves()
                try slave.stop()
                // As a crash leaves a snapshot that was put in place and is not started yet.
                let broken = Processes.shell(
                    """
                    cd \(slave.data) && mv mariadb mariadb.before && mkdir mariadb && echo 0-1-2 > \
                    mariadb/ddbnode.snapshot && echo no > mariadb/ibdata1
                    """
                )
                try #require(broken.code == 0, "\(broken.output)")
                try slave.launch()
                try cluster.requireFollowing()
                #expect(slave.logs("the old files are put back"))
                try waitUntil("the audit log has the failure") {
                    try slave.connect().rows(".events").contains { $0.contains("no snapshot to be had") }
                }
            }
        }

        @Test func `a copy that holds more than it is said to gives way to what it replaced`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT PRIMARY KEY, v LONGTEXT)")
                try client.ok("INSERT INTO d.t VALUES (1, 'x')")
                try cluster.waitForSlaves()
                try slave.stop()
                // With this position the last row would be inserted a second time.
                let wrong = Processes.shell(
                    "cd \(slave.data) && cp -a mariadb mariadb.before && echo 0-1-2 > mariadb/ddbnode.snapshot"
                )
                try #require(wrong.code == 0, "\(wrong.output)")
                try slave.launch()
                try cluster.requireFollowing()
                #expect(slave.logs("it holds 0-1-3 but the donor reported 0-1-2"))
            }
        }
    }
}
