import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// A change of master costs a session only the named locks that its client still relies on.
    @Suite struct NamedLockReplayTests {
        private static let schema = [
            "CREATE TABLE k (id INT PRIMARY KEY, v INT)", "INSERT INTO k SELECT seq, 0 FROM seq_1_to_20",
        ]

        /// MediaWiki takes its locks like this.
        private func acquire(_ name: String) -> String {
            "SELECT IF(GET_LOCK('\(name)',0),UNIX_TIMESTAMP(SYSDATE(6)),NULL) AS acquired"
        }
        private func release(_ name: String) -> String { "SELECT RELEASE_LOCK('\(name)') AS released" }
        private func update(_ id: Int) -> String { "UPDATE k SET v = v + 1 WHERE id = \(id)" }

        private func driver(_ node: NodeProcess, after statements: String...) throws -> Driver {
            let driver = try Driver(node, database: "d")
            for sql in statements { try driver.run(sql) }
            return driver
        }

        @Test(arguments: ["kill", "database", "switchover"])
        func `a transaction is replayed if it has released its locks, and only then`(_ change: String) throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let nodes = Array((change == "kill" ? Array(cluster.slaves) : cluster.nodes).enumerated())
                let released = try nodes.map {
                    try driver($1, after: "BEGIN", acquire("r\($0)"), update(1 + $0), release("r\($0)"))
                }
                // A switchover would wait for these.
                let holders =
                    change == "switchover"
                    ? [] : try nodes.map { try driver($1, after: "BEGIN", acquire("h\($0)"), update(11 + $0)) }
                let differing = try driver(
                    cluster.slave(2),
                    after: "BEGIN",
                    acquire("d"),
                    "SELECT UUID()",
                    release("d")
                )
                // A replay could not tell whether this gets its lock.
                let unchecked = try driver(
                    cluster.slave(2),
                    after: "BEGIN",
                    "DO GET_LOCK('u', 0)",
                    "SELECT v FROM k",
                    release("u")
                )
                if change == "switchover" { try unchecked.run("ROLLBACK") }
                try cluster.changeMaster(by: change)
                for driver in released { try driver.run("COMMIT") }
                for holder in holders {
                    #expect(throws: DriverError.self) { try holder.run("COMMIT") }
                    #expect(throws: DriverError.self) { try holder.ping() }
                }
                try differing.refused(1213, "COMMIT")
                if change != "switchover" { try unchecked.refused(1213, "COMMIT") }
                #expect(
                    try differing.run("SELECT SUM(v), MAX(id * v) FROM k FOR UPDATE") == [
                        "\(nodes.count)|\(nodes.count)"
                    ]
                )
                #expect(
                    try differing.run("SELECT GET_LOCK('d', 10), GET_LOCK('r0', 10), GET_LOCK('h0', 10)") == ["1|1|1"]
                )
            }
        }

        @Test func `a lock counts as held unless a reply shows that it is not`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                var holders: [Driver] = []
                for (index, node) in cluster.nodes.enumerated() {
                    let cursor = try driver(node)
                    #expect(try cursor.prepare("SELECT GET_LOCK(?, 0)", fetching: 1).run(["cursor\(index)"]) == ["1"])
                    holders += [
                        cursor,
                        try driver(
                            node,
                            after: "SET character_set_results = utf16",
                            "SELECT GET_LOCK('wide\(index)', 0)"
                        ),
                        try driver(
                            node,
                            after: acquire("limit\(index)"),
                            "SET sql_select_limit = 0",
                            release("limit\(index)")
                        ),
                        try driver(
                            node,
                            after: acquire("all\(index)"),
                            "SET sql_select_limit = 0",
                            "SELECT RELEASE_ALL_LOCKS()"
                        ),
                        try driver(node, after: "START TRANSACTION READ ONLY", acquire("reader\(index)")),
                        try driver(node, after: "BEGIN", acquire("idle\(index)")),
                    ]
                }
                let writer = try driver(cluster.master, after: "BEGIN", acquire("writer"), update(1))
                let other = try driver(cluster.slave(1), after: "START TRANSACTION READ ONLY")
                #expect(
                    try other.run("SELECT GET_LOCK('writer', 0), GET_LOCK('reader2', 0), IS_FREE_LOCK('reader1')") == [
                        "0|0|0"
                    ]
                )
                try other.refused(1792, "SELECT GET_LOCK('writer', 0) FROM k")
                // A switchover that fails costs nobody a lock.
                #expect(throws: DriverError.self) { try Driver(cluster.master).run(".switchover") }
                for holder in holders { try holder.ping() }
                try writer.run("ROLLBACK")
                try Driver(cluster.master).run(".switchover")
                for (index, holder) in holders.enumerated() {
                    // A slave runs a read-only transaction itself, so its lock on the master can move.
                    let mayKeepLock = index >= 6 && index % 6 == 4
                    if mayKeepLock, let released = try? holder.run(release("reader\(index / 6)")) {
                        #expect(released == ["1"], "holder \(index) continues without its lock")
                        continue
                    }
                    try waitUntil("holder \(index) is disconnected") { (try? holder.ping()) == nil }
                }
            }
        }

        @Test func `a replay fails if an acquisition has another result than in its first run`() throws {
            try Cluster.runWithSchema(Self.schema) { cluster in
                let blocker = try driver(cluster.slave(1), after: acquire("a"))
                let client = try driver(
                    cluster.slave(2),
                    after: "BEGIN",
                    update(1),
                    acquire("a"),
                    "DO RELEASE_ALL_LOCKS()"
                )
                try blocker.run(release("a"))
                try cluster.replaceMaster()
                try client.refused(1213, "COMMIT")
                #expect(try blocker.run("SELECT SUM(v) FROM k") == ["0"])
            }
        }

        @Test func `an acquisition in flight is sent again, and so is the release of a session's only lock`() throws {
            try Cluster.runWithSchema(Self.schema, ["failover": #"{"mode": "automatic", "clientWaitMs": 30000}"#]) {
                cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                let node = cluster.slave(2)
                let cases: [(driver: Driver, sql: String, reply: String?)] = [
                    (try driver(node, after: update(1)), "SELECT GET_LOCK('a', 0)", "1"),
                    // The reply is NULL, which says that the lock was gone.
                    (try driver(node, after: acquire("b")), release("b"), "-"),
                    (try driver(node, after: "BEGIN", acquire("c"), update(2)), release("c"), "1"),
                    (try driver(node, after: acquire("d"), acquire("d")), release("d"), nil),
                    (try driver(node, after: acquire("e"), acquire("f")), release("f"), nil),
                    (try driver(node, after: acquire("g")), release("other"), nil),
                    (try driver(node, after: acquire("h")), "SELECT GET_LOCK('i', 0)", nil),
                    (try driver(node, after: "BEGIN", acquire("j")), update(3), nil),
                    (try driver(node, after: acquire("k"), "BEGIN", update(4)), release("k"), "1213"),
                ]
                try cluster.master.hold()
                let replies = cases.map { each in
                    nonisolated(unsafe) let driver = each.driver
                    let sql = each.sql
                    return Background { () -> String? in
                        do throws(DriverError) { return try driver.run(sql).first } catch {
                            return (try? driver.ping()).map { "\(error.number)" }
                        }
                    }
                }
                let received = try replies.map { try $0.value(within: 60) }
                #expect(received == cases.map(\.reply))
                try cases[2].driver.run("COMMIT")
                #expect(
                    try cases[0].driver.run("SELECT GROUP_CONCAT(id ORDER BY id), IS_FREE_LOCK('c') FROM k WHERE v = 1")
                        == ["1,2|1"]
                )
                cluster.master.signal(SIGCONT)
            }
        }
    }
}
