import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// A connection is a session, on the master and through a slave.
    @Suite struct SessionTests {
        private func run(_ settings: [String: String] = [:], _ body: (Cluster) throws -> Void) throws {
            try Cluster.run(slaves: 1, settings) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE DATABASE e")
                try client.ok("CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
                try cluster.waitForSlaves()
                try body(cluster)
            }
        }

        @Test func `state lasts from one request to the next, on either role`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    try client.ok("USE d")
                    #expect(try client.value("SELECT DATABASE()") == "d", "\(node.name)")
                    try client.ok("SET @a = 5, SESSION sql_select_limit = 1234")
                    #expect(try client.rows("SELECT @a, @@sql_select_limit") == ["5|1234"], "\(node.name)")
                    let id = try #require(try client.ok("INSERT INTO t (v) VALUES (1), (2)").fields["insert_id"])
                    #expect(try client.value("SELECT LAST_INSERT_ID()") == id, "\(node.name)")
                    try client.ok("PREPARE p FROM 'SELECT ? + 1'")
                    #expect(try client.value("EXECUTE p USING @a") == "6", "\(node.name)")
                    try client.ok("DEALLOCATE PREPARE p")
                    try client.ok("CREATE TEMPORARY TABLE tmp (a INT)")
                    try client.ok("INSERT INTO tmp VALUES (7)")
                    #expect(try client.rows("SELECT * FROM tmp") == ["7"], "\(node.name)")
                    try client.ok("DROP TEMPORARY TABLE tmp")
                    #expect(try client.value("SELECT GET_LOCK('l', 1)") == "1")
                    #expect(
                        try cluster.master.connect().value("SELECT GET_LOCK('l', 0)") == "0",
                        "\(node.name): the lock is the cluster's"
                    )
                    #expect(try client.value("SELECT RELEASE_LOCK('l')") == "1")
                    try client.ok("LOCK TABLES t WRITE")
                    try client.ok("INSERT INTO t (v) VALUES (3)")
                    try client.ok("UNLOCK TABLES")
                }
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `transactions, on either role`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    let other = try cluster.master.connect()
                    let count = "SELECT COUNT(*) FROM d.t"
                    let before = try other.value(count)
                    try client.ok("BEGIN")
                    try client.ok("INSERT INTO d.t (v) VALUES (10)")
                    #expect(
                        try client.value("SELECT v FROM d.t WHERE v = 10") == "10",
                        "\(node.name): its own writes are seen"
                    )
                    #expect(try other.value(count) == before)
                    try client.ok("ROLLBACK")
                    #expect(try client.value(count) == before)
                    try client.ok("SET autocommit = 0")
                    try client.ok("INSERT INTO d.t (v) VALUES (10)")
                    try client.ok("ROLLBACK")
                    try client.ok("INSERT INTO d.t (v) VALUES (11)")
                    try client.ok("COMMIT")
                    try client.ok("SET autocommit = 1")
                    #expect(try client.rows("SELECT v FROM d.t WHERE v > 9") == ["11"], "\(node.name)")
                    try client.ok("DELETE FROM d.t WHERE v > 9")
                    try client.ok("START TRANSACTION READ ONLY")
                    #expect(try client.run("INSERT INTO d.t (v) VALUES (1)").error != nil, "\(node.name)")
                    try client.ok("COMMIT")
                }
            }
        }

        @Test func `what a session set within a transaction through a slave is there after it`() throws {
            try run { cluster in
                let client = try cluster.slave(1).connect()
                try client.ok("USE d")
                try client.ok("BEGIN")
                try client.ok("INSERT INTO t (v) VALUES (1)")
                try client.ok("SET @x = 41")
                try client.ok("USE e")
                try client.ok("COMMIT")
                #expect(try client.rows("SELECT @x, DATABASE()") == ["41|e"])
            }
        }

        @Test func `LAST_INSERT_ID is a session's own`() throws {
            try run { cluster in
                let a = try cluster.master.connect()
                let b = try cluster.master.connect()
                let mine = try #require(try a.ok("INSERT INTO d.t (v) VALUES (1)").fields["insert_id"])
                try b.ok("INSERT INTO d.t (v) VALUES (2)")
                try a.ok("SELECT 1")
                try a.ok("INSERT INTO d.t (v) VALUES (LAST_INSERT_ID() + 1000)")
                #expect(try a.value("SELECT MAX(v) - 1000 FROM d.t") == mine)
                let own = try a.value("SELECT LAST_INSERT_ID()")
                try b.ok("INSERT INTO d.t (v) VALUES (3)")
                try a.ok("BEGIN")
                #expect(try a.value("SELECT LAST_INSERT_ID()") == own)
                try a.ok("ROLLBACK")
                let fresh = try cluster.master.connect()
                try fresh.ok("SELECT 1")
                #expect(try fresh.value("SELECT LAST_INSERT_ID()") == "0")
            }
        }

        @Test func `.reset makes a session new`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    try client.ok("USE d")
                    try client.ok("SET @a = 1")
                    try client.ok("BEGIN")
                    try client.ok("INSERT INTO t (v) VALUES (99)")
                    try client.ok(".reset")
                    #expect(try client.rows("SELECT @a, DATABASE()") == ["NULL|NULL"], "\(node.name)")
                    #expect(try client.value("SELECT COUNT(*) FROM d.t WHERE v = 99") == "0", "\(node.name)")
                }
            }
        }

        @Test func `a session on a slave reads its own writes, even if the slave does not apply them`() throws {
            try run(["session": #"{"readYourWritesMs": 700}"#]) { cluster in
                let client = try cluster.slave(1).connect()
                for value in 100..<150 {
                    try client.ok("INSERT INTO d.t (v) VALUES (\(value))")
                    #expect(try client.value("SELECT COUNT(*) FROM d.t WHERE v = \(value)") == "1")
                }
                // The applier waits for this lock, whatever the node does about it.
                let slave = cluster.slave(1)
                let lock = "LOCK TABLES d.t READ; SELECT SLEEP(4)"
                let socket = slave.socket
                let holder = Background {
                    Processes.shell("mariadb --no-defaults -S \(socket) -uroot -e '\(lock)'").code
                }
                try waitUntil("the table is locked") { try slave.root("SHOW PROCESSLIST").contains("SLEEP(4)") }
                try client.ok("INSERT INTO d.t (v) VALUES (1000)")
                #expect(try client.value("SELECT COUNT(*) FROM d.t WHERE v = 1000") == "1")
                #expect(try holder.value() == 0)
                try waitUntil("it is applied") {
                    try client.run("SELECT COUNT(*) FROM d.t WHERE v = 1000").rows == [["1"]]
                }
            }
        }

        @Test func `.wait waits for a position, and says when it does not come`() throws {
            try run { cluster in
                let gtid = try #require(try cluster.master.connect().ok("INSERT INTO d.t (v) VALUES (5)").gtid)
                let slave = try cluster.slave(1).connect()
                try slave.ok(".wait \(gtid) 5000")
                #expect(try slave.value("SELECT v FROM d.t") == "5")
                let took = try timed { try slave.refused("WAIT-TIMEOUT", ".wait 0-1-99999 300") }
                #expect(took > .milliseconds(250))
            }
        }

        @Test func `requests sent ahead are answered in order, also when sending has ended`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    try client.send(
                        (0..<500).map {
                            $0 % 7 == 0
                                ? ".ping\n" : $0 % 50 == 1 ? "INSERT INTO d.t (v) VALUES (\($0))\n" : "SELECT \($0)\n"
                        }.joined()
                    )
                    client.finishSending()
                    for number in 0..<500 {
                        let reply = try client.reply()
                        if number % 7 == 0 {
                            #expect(reply.fields["pong"] == "")
                        } else if number % 50 == 1 {
                            #expect(reply.fields["affected"] == "1", "\(node.name) \(reply.explanation)")
                        } else {
                            #expect(reply.rows == [["\(number)"]], "\(node.name)")
                        }
                    }
                    #expect(throws: ClientError.closed) { try client.reply() }
                }
            }
        }

        @Test func `a client that goes away leaves nothing behind`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let leaver = try node.connect()
                    try leaver.ok("BEGIN")
                    try leaver.ok("INSERT INTO d.t (id, v) VALUES (5000, 77)")
                    leaver.close()
                    // The same row waits for the transaction's end, and comes in where that was a rollback.
                    try cluster.master.connect().ok("INSERT INTO d.t (id, v) VALUES (5000, 78)")
                    try cluster.master.connect().ok("DELETE FROM d.t WHERE id = 5000")

                    let sleepers =
                        "SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP(3000)%'"
                    let sleeper = try node.connect()
                    try sleeper.ask("SELECT SLEEP(3000)")
                    let local = try node.connect()
                    try waitUntil("it sleeps") { try local.value(sleepers) == "1" }
                    sleeper.abort()
                    try waitUntil("its statement is killed") { try local.value(sleepers) == "0" }
                }
            }
        }

        @Test func `replies in JSON, on either role`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    try client.send(
                        """
                        .format json\nSELECT 1 AS a, NULL AS n, 'x' AS s, 12345678901234567890.5 AS d, x'00FF' AS \
                        b\nSELEC\nINSERT INTO d.t (v) VALUES (1)\n
                        """
                    )
                    #expect(try client.line() == #"{"ok":{"format":"json"}}"#)
                    let rows = try client.line()
                    #expect(rows.contains(#""rows":[[1,null,"x",12345678901234567890.5,"AP8="]]"#), "\(rows)")
                    #expect(
                        try client.line().hasPrefix(#"{"error":{"code":"UNKNOWN-STATEMENT","state":"42000","message":"#)
                    )
                    #expect(try client.line().hasPrefix(#"{"ok":{"affected":1,"insert_id":"#))
                }
            }
        }
    }
}
