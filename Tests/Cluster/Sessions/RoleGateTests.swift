import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// The gate over the wire: what each role runs, forwards and refuses.
    @Suite struct RoleGateTests {
        @Test func `each role runs what the table of statements says`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let master = try cluster.master.connect()
                let slave = try cluster.slave(1).connect()
                try master.ok("CREATE DATABASE d")
                try master.ok("CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
                try master.ok("CREATE SEQUENCE d.q")
                try master.ok(
                    """
                    CREATE FUNCTION d.writes() RETURNS INT\nBEGIN\n  INSERT INTO d.t (v) VALUES (666);\n  RETURN \
                    1;\nEND
                    """
                )
                try cluster.waitForSlaves()
                for sql in [
                    "SELECT 1", "SHOW TABLES FROM d", "DESCRIBE d.t", "EXPLAIN SELECT * FROM d.t",
                    "WITH a AS (SELECT 1) SELECT * FROM a",
                ] {
                    try master.ok(sql)
                    try slave.ok(sql)
                }
                for sql in [
                    "INSERT INTO d.t (v) VALUES (1)", "SELECT * FROM d.t FOR UPDATE", "SELECT NEXTVAL(d.q)",
                    "CREATE INDEX k ON d.t (v)", "ALTER TABLE d.t ADD c INT",
                    "CREATE TABLE d.`drop` (a INT)", "INSERT INTO d.`drop` VALUES (1)", "TRUNCATE TABLE d.`drop`",
                ] { try slave.ok(sql) }
                let drop = try slave.refused("DROP-REFUSED", "DROP TABLE d.t")
                #expect(drop.hasSuffix("send it to the master at 127.0.0.1:\(cluster.master.port)"), "\(drop)")
                for (code, sql) in [
                    ("DROP-REFUSED", "/*!50000 DROP */ TABLE d.t"),
                    ("DROP-REFUSED", "EXECUTE IMMEDIATE 'DROP TABLE d.t'"),
                    ("DROP-REFUSED", "ALTER TABLE d.t DROP COLUMN v"),
                    ("DATABASE-REFUSED", "CREATE DATABASE x"), ("DATABASE-REFUSED", "DROP DATABASE d"),
                    ("ADMIN-REFUSED", "CREATE USER u"), ("ADMIN-REFUSED", "SET GLOBAL max_connections = 5"),
                    ("ADMIN-REFUSED", "FLUSH TABLES"), ("DYNAMIC-REFUSED", "EXECUTE IMMEDIATE @x"),
                    ("FILES-REFUSED", "SELECT 1 INTO OUTFILE '/tmp/x'"),
                ] { try slave.refused(code, sql) }
                for (code, sql) in [
                    ("NODE-OWNED", "SET sql_log_bin = 0"), ("NODE-OWNED", "SET GLOBAL read_only = 1"),
                    ("NODE-OWNED", "RESET MASTER"), ("NODE-OWNED", "STOP SLAVE"), ("NODE-OWNED", "SHUTDOWN"),
                    ("MULTI-REFUSED", "SELECT 1; SELECT 2"), ("UNKNOWN-STATEMENT", "FROBNICATE d.t"),
                    ("FILES-REFUSED", "SELECT LOAD_FILE('/etc/passwd')"), ("UNKNOWN-COMMAND", ".frobnicate"),
                ] {
                    try master.refused(code, sql)
                    try slave.refused(code, sql)
                }
                // The second wall: the gate can't see into a function, the database can.
                let before = try slave.value("SELECT COUNT(*) FROM d.t")
                #expect(try slave.run("SELECT d.writes()").error != nil)
                #expect(try slave.value("SELECT COUNT(*) FROM d.t") == before)
                try master.ok("FLUSH TABLES")
                try master.ok("SET GLOBAL long_query_time = 9")
                try master.ok("DROP TABLE d.`drop`")
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `clients have the rights to administer, and no more than that`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let master = try cluster.master.connect()
                let slave = try cluster.slave(1).connect()
                for sql in [
                    "FLUSH STATUS", "SET GLOBAL long_query_time = 9", "SET @@global.sort_buffer_size = 300000",
                    "RESET QUERY CACHE",
                ] {
                    try master.ok(sql)
                }
                // The same without being bare: with the rights of the clients' account, which lacks this one.
                // The same with something around it has the rights of the clients' account, which may not.
                for sql in [
                    "BEGIN NOT ATOMIC SET GLOBAL long_query_time = 9; END",
                    "EXECUTE IMMEDIATE 'SET GLOBAL long_query_time = 9'", "SET GLOBAL long_query_time = (SELECT 9)",
                    "SET @x = 1, GLOBAL long_query_time = 9",
                ] { try master.refused("1227", sql) }
                #expect(
                    try master.value("SELECT CURRENT_USER()") == "ddbnode_client@localhost",
                    "no statement is left with more rights"
                )
                for sql in [
                    "SET GLOBAL general_log_file = '/tmp/ddbnode-never'",
                    "SET GLOBAL slow_query_log_file = '/tmp/ddbnode-never'", "SET GLOBAL log_output = 'TABLE'",
                    "SET GLOBAL innodb_flush_log_at_trx_commit = 0", "DROP USER ddbnode_admin@localhost",
                    "GRANT SUPER ON *.* TO ddbnode_client@localhost",
                    "SET PASSWORD FOR ddbnode_client@localhost = PASSWORD('x')", "SET PASSWORD = PASSWORD('x')",
                    "ALTER USER CURRENT_USER() IDENTIFIED BY 'x'",
                ] {
                    try master.refused("NODE-OWNED", sql)
                }
                // The account gives what it has: all rights to a database, not those that would take the server from
                // the node.
                try master.ok("CREATE USER 'shop'@'localhost' IDENTIFIED BY 'a password'")
                try master.refused("1045", "GRANT ALL ON *.* TO 'shop'@'localhost'")
                try master.ok("GRANT ALL ON shop.* TO 'shop'@'localhost'")
                try master.ok("GRANT SELECT, RELOAD, PROCESS ON *.* TO 'shop'@'localhost'")
                // That holds for what the session has the master do.
                try slave.ok("SET SESSION TRANSACTION READ WRITE")
                try slave.ok("SET tx_read_only = 0")
                #expect(try slave.value("SELECT @@tx_read_only") == "0")
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.requireSameEverywhere()
            }
        }
    }
}
