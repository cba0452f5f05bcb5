import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Sessions that write SQL otherwise than by default: in Oracle's mode, and in character sets of their own.
    @Suite struct DialectTests {
        private func run(_ body: (Cluster) throws -> Void) throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(80))")
                try cluster.waitForSlaves()
                try body(cluster)
            }
        }

        @Test func `a package made in Oracle's mode on the master is used through a slave`() throws {
            try run { cluster in
                let master = try cluster.master.connect()
                for sql in [
                    "USE d", "SET sql_mode = ORACLE",
                    "CREATE PACKAGE g AS FUNCTION f(a INT) RETURN INT; PROCEDURE p(a INT); END",
                    "CREATE PACKAGE BODY g AS FUNCTION f(a INT) RETURN INT AS BEGIN RETURN a * 2; END; "
                        + """
                        PROCEDURE p(a INT) AS BEGIN FOR i IN 1..a LOOP INSERT INTO t (v) VALUES ('p' || i); END LOOP; \
                        END; END
                        """,
                    "CREATE PROCEDURE q(a INT) AS BEGIN g.p(a); EXCEPTION WHEN OTHERS THEN NULL; END",
                    "CREATE FUNCTION h(a INT) RETURN INT AS BEGIN RETURN g.f(a); END",
                ] {
                    try master.ok(sql)
                }
                try cluster.waitForSlaves()
                let client = try cluster.slave(1).connect()
                try client.ok("USE d")
                #expect(try client.value("SELECT h(21)") == "42", "the body is read by its own sql_mode")
                try client.ok("CALL q(2)")
                #expect(try client.value("SELECT GROUP_CONCAT(v) FROM t") == "p1,p2")
                try client.ok("SET sql_mode = ORACLE")
                try client.ok("BEGIN q(1); UPDATE t SET v = 'x' || v; END")
                #expect(try client.value("SELECT GROUP_CONCAT(v ORDER BY id) FROM t") == "xp1,xp2,xp1")
                try client.ok("max_error_count := 77")
                try client.ok("INSERT INTO t (v) VALUES (@@max_error_count || '!')")
                #expect(
                    try client.rows("SELECT v, @@max_error_count FROM t WHERE v LIKE '%!'") == ["77!|77"],
                    "it counts here and there"
                )
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a slave refuses in Oracle's mode what it refuses otherwise`() throws {
            try run { cluster in
                let client = try cluster.slave(1).connect()
                try client.ok("SET sql_mode = ORACLE")
                try client.refused("DROP-REFUSED", "BEGIN DROP TABLE d.t; END")
                try client.refused(
                    "DROP-REFUSED",
                    "CREATE PACKAGE BODY d.g AS PROCEDURE p AS BEGIN DROP TABLE d.t; END; END"
                )
                try client.refused("DYNAMIC-REFUSED", "EXECUTE IMMEDIATE 'DROP ' || 'TABLE d.t'")
                try client.refused(
                    "DYNAMIC-REFUSED",
                    "DECLARE s VARCHAR2(20) := 'DROP TABLE d.t'; BEGIN EXECUTE IMMEDIATE s; END"
                )
                for node in cluster.nodes {
                    let client = try node.connect()
                    try client.ok("SET sql_mode = ORACLE")
                    try client.refused("NODE-OWNED", "sql_log_bin := 0")
                    try client.refused("NODE-OWNED", "BEGIN sql_log_bin := 0; END")
                }
                #expect(try client.value("SELECT COUNT(*) FROM d.t") == "0")
            }
        }

        /// Bytes as they are, in a request of their own.
        private func ok(_ client: Client, _ parts: [UInt8]...) throws {
            try client.send(Array(parts.joined()) + [0x0A])
            let reply = try client.reply()
            #expect(reply.error == nil)
        }

        @Test func `texts come in the client's character set, replies in UTF-8`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    try client.ok("SET NAMES latin1")
                    try ok(client, Array("INSERT INTO d.t (v) VALUES ('".utf8), [0xE9], Array("')".utf8))
                    #expect(try client.value("SELECT v FROM d.t") == "é", "\(node.name)")
                    try ok(
                        client,
                        Array("CREATE TABLE d.".utf8),
                        [0xE9],
                        Array(" (".utf8),
                        [0xE8],
                        Array(" INT PRIMARY KEY)".utf8)
                    )
                    #expect(try client.rows("SHOW TABLES FROM d") == ["t", "é"], "\(node.name)")
                    try client.ok("SET NAMES gbk")
                    // Its second byte is a backslash.
                    try ok(client, Array("UPDATE d.t SET v = '".utf8), [0xBF, 0x5C], Array("'".utf8))
                    #expect(
                        try client.rows("SELECT v, HEX(CONVERT(v USING gbk)) FROM d.t") == ["縗|BF5C"],
                        "\(node.name)"
                    )
                    try client.ok("SET NAMES DEFAULT")
                    try client.ok("SET @name = 'swe7'")
                    try client.refused("UNKNOWN-STATEMENT", "SET character_set_client = @name")
                    #expect(
                        try client.value("SELECT CONCAT('[', v, ']', @@character_set_client) FROM d.t") == "[縗]utf8mb4",
                        "\(node.name)"
                    )
                    try cluster.requireSameEverywhere()
                    let master = try cluster.master.connect()
                    try master.ok("DROP TABLE d.`é`")
                    try master.ok("DELETE FROM d.t")
                    try cluster.waitForSlaves()
                }
            }
        }

        @Test func `a slave's session may ask for transactions that write, and a comment is answered as by a server`()
            throws
        {
            try run { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    try client.ok("SET SESSION TRANSACTION READ WRITE")
                    try client.ok("SET TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE")
                    try client.ok("START TRANSACTION")
                    try client.ok("INSERT INTO d.t (v) VALUES ('x')")
                    try client.ok("COMMIT")
                    try client.ok("/* a comment */")
                    try client.refused("1065", ";")
                }
                #expect(try cluster.slave(1).connect().value("SELECT COUNT(*) FROM d.t") == "2")
                let client = try cluster.slave(1).connect()
                try client.ok("SET SESSION TRANSACTION READ WRITE")
                #expect(try client.value("SELECT @@tx_read_only") == "0")
                let local =
                    "SELECT SESSION_VALUE FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME = 'TX_READ_ONLY'"
                #expect(try client.value(local) == "ON", "the slave's own connection stays read-only")
            }
        }
    }
}
