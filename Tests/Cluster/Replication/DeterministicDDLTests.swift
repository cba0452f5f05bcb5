import Testing

extension LongTier {
    /// Definitions that depend on their session, their server or chance come out the same on every node, or are
    /// refused.
    @Suite struct DeterministicDDLTests {
        private func run(_ body: (Client, Cluster) throws -> Void) throws {
            try Cluster.run { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("USE d")
                try body(client, cluster)
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a setting goes along with a definition, or holds it up`() throws {
            try run { client, _ in
                try client.ok("SET innodb_strict_mode=OFF")
                try client.ok("CREATE TABLE loose (i INT) ROW_FORMAT=COMPACT KEY_BLOCK_SIZE=8")
                try client.ok("SET default_storage_engine=Aria, div_precision_increment=12")
                try client.ok("CREATE TABLE aria (a INT, b INT, s POINT)")
                try client.ok("CREATE TABLE chosen COMMENT 'x' SELECT 1 a, 3 b")
                #expect(
                    try client.value(
                        """
                        SELECT GROUP_CONCAT(DISTINCT engine) FROM information_schema.tables WHERE table_name IN \
                        ('aria','chosen')
                        """
                    )
                        == "Aria"
                )
                try client.refused("NOT-REPEATABLE", "ALTER TABLE chosen ADD q DECIMAL(30,20) AS (a/b) PERSISTENT")
                try client.refused("NOT-REPEATABLE", "CREATE SEQUENCE s")
                try client.ok("SET div_precision_increment=DEFAULT, default_storage_engine=InnoDB")
                try client.ok("ALTER TABLE chosen ADD q DECIMAL(30,20) AS (a/b) PERSISTENT")
                try client.ok("SET old_mode=''")
                try client.refused("NOT-REPEATABLE", "CREATE TABLE wide (s VARCHAR(9) CHARACTER SET utf8)")
                try client.ok("SET old_mode=DEFAULT")
                try client.ok("CREATE TABLE wide (s VARCHAR(9) CHARACTER SET utf8)")
                try client.refused(
                    "NOT-REPEATABLE",
                    "CREATE FUNCTION sets() RETURNS INT BEGIN SET default_week_format=3; RETURN 1; END"
                )
            }
        }

        @Test func `a database is replaced whole or not at all`() throws {
            try run { client, _ in
                for sql in [
                    "CREATE TABLE a (i INT PRIMARY KEY)", "CREATE TABLE b (i INT, FOREIGN KEY (i) REFERENCES a (i))",
                    "CREATE TABLE c (i INT)",
                ] {
                    try client.ok(sql)
                }
                try client.refused("NOT-REPEATABLE", "CREATE OR REPLACE DATABASE d")
                #expect(try client.rows("SHOW TABLES").count == 3)
                try client.ok("DROP TABLE b")
                try client.ok("CREATE OR REPLACE DATABASE d")
                #expect(try client.rows("SHOW TABLES FROM d") == [])
            }
        }

        @Test func `rows that are there get the same values and numbers everywhere`() throws {
            try run { client, cluster in
                try client.ok("CREATE TABLE t (id INT)")
                try client.ok("ALTER TABLE t ADD u VARCHAR(36) DEFAULT UUID()")
                try client.ok("INSERT INTO t (id) VALUES (3), (1), (2)")
                try client.refused("NOT-REPEATABLE", "ALTER TABLE t ADD r DOUBLE DEFAULT RAND()")
                let other = try cluster.master.connect()
                for (first, second) in [("7", "5"), ("8", "4")] {
                    try client.ok("BEGIN")
                    try client.ok("INSERT INTO t VALUES (\(first), 'x')")
                    try other.ok("INSERT INTO d.t VALUES (\(second), 'x')")
                    try client.ok("COMMIT")
                }
                try client.refused("NOT-REPEATABLE", "ALTER TABLE t ADD n INT AUTO_INCREMENT PRIMARY KEY FIRST")
                for sql in [
                    "ALTER TABLE t ADD n INT", "UPDATE t SET n = ROWNUM()",
                    "ALTER TABLE t MODIFY n INT AUTO_INCREMENT PRIMARY KEY",
                ] {
                    try client.ok(sql)
                }
                #expect(try client.rows("SELECT id FROM t ORDER BY n") == ["3", "1", "2", "7", "5", "8", "4"])
                try client.ok("UPDATE t SET u='changed' WHERE n=2")
                try client.ok("CREATE TABLE text_only (v TEXT)")
                try client.ok("INSERT INTO text_only VALUES ('a'), ('A')")
                try client.refused("NOT-REPEATABLE", "ALTER TABLE text_only ADD n INT AUTO_INCREMENT PRIMARY KEY")
                // As phpMyAdmin's dumps do it.
                try client.ok("CREATE TABLE php (id INT NOT NULL, v INT) ENGINE=InnoDB")
                try client.ok("INSERT INTO php VALUES (4, 1), (2, 1)")
                try client.ok("ALTER TABLE php ADD PRIMARY KEY (id)")
                try client.ok("ALTER TABLE php MODIFY id INT NOT NULL AUTO_INCREMENT, AUTO_INCREMENT=5")
                for none in ["NULL", "0"] {
                    try client.ok("CREATE OR REPLACE TABLE unnumbered (a BIGINT)")
                    try client.ok("INSERT INTO unnumbered VALUES (1), (2), (3), (\(none)), (\(none))")
                    try client.refused(
                        "NOT-REPEATABLE",
                        "ALTER TABLE unnumbered MODIFY a BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY"
                    )
                }
            }
        }

        @Test func `dynamic SQL is answered in every character set and sql_mode`() throws {
            try run { client, _ in
                try client.ok("SET NAMES latin1")
                try client.ok("SET @s = 'SELECT LENGTH(''é'')'")
                #expect(try client.rows("EXECUTE IMMEDIATE @s") == ["2"])
                try client.ok("SET @u = CONVERT('SELECT 7' USING ucs2)")
                #expect(try client.rows("EXECUTE IMMEDIATE @u") == ["7"])
                try client.ok("SET @b = CAST(x'53454C454354204F52442827FF2729' AS BINARY)")
                #expect(try client.rows("EXECUTE IMMEDIATE @b") == ["255"], "bytes stay as they are")
                try client.ok("PREPARE p FROM CONCAT(@b, '+1')")
                #expect(try client.rows("EXECUTE p") == ["256"])
                try client.ok("SET character_set_client = cp1257")
                #expect(try client.run("EXECUTE IMMEDIATE _cp1257 0xD182").error?.code == "UNKNOWN-STATEMENT")
                try client.ok("SET NAMES utf8mb4")
                try client.ok("SET @m = 'ANSI_QUOTES', @s = 'SELECT 1'")
                try client.refused("UNKNOWN-STATEMENT", "SET STATEMENT sql_mode=@m FOR EXECUTE IMMEDIATE @s")
                #expect(try client.rows("EXECUTE IMMEDIATE @s") == ["1"])
                let sql =
                    """
                    SET STATEMENT max_sort_length=1025 FOR EXECUTE IMMEDIATE CONCAT('SELECT ', @@max_sort_length, '+', \
                    @@max_sort_length)
                    """
                #expect(try client.rows(sql) == ["2050"])
            }
        }

        @Test func `dynamic SQL is held to the same, wherever its text comes from`() throws {
            try run { client, _ in
                try client.ok("CREATE TABLE t (id INT PRIMARY KEY)")
                try client.ok("INSERT INTO t VALUES (1), (2)")
                // What it set, other nodes would be told, too.
                try client.ok("SET NAMES utf8mb4")
                try client.ok("PREPARE written FROM 'ALTER TABLE t ADD w VARCHAR(40) DEFAULT UUID()'")
                try client.refused("NOT-REPEATABLE", "EXECUTE written")
                try client.ok(
                    """
                    SET @u = 'ALTER TABLE t ADD u VARCHAR(40) DEFAULT UUID()', @d = 'CREATE TABLE there (i INT) DATA \
                    DIRECTORY=''/tmp'''
                    """
                )
                try client.refused("NOT-REPEATABLE", "EXECUTE IMMEDIATE @u")
                try client.refused(
                    "NOT-REPEATABLE",
                    "EXECUTE IMMEDIATE CONCAT(@u, ', ADD', CHAR(32 USING utf8mb4), 'w INT') -- and a comment"
                )
                try client.ok("PREPARE p FROM /* it */ @d /*! */")
                try client.refused("NOT-REPEATABLE", "EXECUTE p")
                try client.ok("PREPARE p FROM @`u`")
                try client.refused("NOT-REPEATABLE", "EXECUTE p")
                try client.ok("SET @n = 7, @i = 'INSERT INTO t VALUES (?)'")
                try client.ok("EXECUTE IMMEDIATE @i USING @n")
                try client.ok("PREPARE p FROM @i")
                try client.ok("EXECUTE p USING @n + 1")
                #expect(try client.rows("SELECT id FROM t") == ["1", "2", "7", "8"])
                #expect(try client.run("EXECUTE IMMEDIATE @nothing").error?.code == "1064")
                try client.ok(
                    "CREATE FUNCTION writes() RETURNS TEXT BEGIN INSERT INTO t VALUES (99); RETURN 'SELECT 1'; END"
                )
                try client.refused("UNKNOWN-STATEMENT", "EXECUTE IMMEDIATE writes()")
                try client.refused("UNKNOWN-STATEMENT", "PREPARE p FROM CONCAT(writes(), ' ')")
                #expect(try client.rows("SELECT COUNT(*) FROM t WHERE id = 99") == ["0"])
                // What a routine puts together nobody reads before: no slave stops for it.
                try client.ok(
                    """
                    CREATE PROCEDURE makes() EXECUTE IMMEDIATE CONCAT(TRIM('CREATE TABLE there (i INT) ENGINE=Aria \
                    DATA DIR'), 'ECTORY=''/tmp''')
                    """
                )
                try client.ok("CALL makes()")
                try client.ok("INSERT INTO there VALUES (1)")
                try client.ok("CREATE TABLE back LIKE t")
                try client.ok("DROP TABLE there")
            }
        }

        @Test func `variables that share their storage in the server are each noticed`() throws {
            try run { client, _ in
                try client.ok("CREATE TABLE t (k INT PRIMARY KEY)")
                for sql in [
                    "SET timestamp=5", "SET sql_safe_updates=0", "SET foreign_key_checks=0", "SET unique_checks=0",
                ] { try client.ok(sql) }
                #expect(try client.value("SELECT @@unique_checks") == "1")
                let written = try client.ok("INSERT INTO t VALUES (1)").gtid
                #expect(try client.value("SELECT @@gtid_binlog_pos") == written)
                try client.ok("SET insert_id=7")
                try client.refused("NOT-REPEATABLE", "ALTER TABLE t ADD COLUMN v INT")
            }
        }

        @Test func `a load with unique checks off keeps its rows`() throws {
            try run { client, _ in
                try client.ok("CREATE TABLE t (k INT PRIMARY KEY, v INT, u INT UNIQUE)")
                try client.ok("/*!40014 SET @OLD_UNIQUE_CHECKS=@@UNIQUE_CHECKS, UNIQUE_CHECKS=0 */")
                try client.ok("SET FOREIGN_KEY_CHECKS=0")
                try client.ok("INSERT IGNORE INTO t VALUES (1, 1, 1), (1, 2, 2), (3, 3, 1)")
                #expect(try client.rows("SELECT k, v FROM t") == ["1|1"])
                try client.ok("BEGIN")
                try client.ok("REPLACE INTO t VALUES (5, 1, 5), (5, 2, 6)")
                try client.ok("COMMIT")
                try client.ok("SET UNIQUE_CHECKS=@OLD_UNIQUE_CHECKS")
            }
        }

        @Test func `a temporary table is renamed by ALTER alone`() throws {
            try run { client, _ in
                try client.ok("CREATE TEMPORARY TABLE tt (a INT)")
                try client.ok("CREATE TABLE kept (a INT)")
                try client.refused("NOT-REPEATABLE", "RENAME TABLE kept TO moved, tt TO uu")
                try client.ok("RENAME TABLE kept TO moved")
                try client.ok("ALTER TABLE tt RENAME uu")
            }
        }
    }
}
