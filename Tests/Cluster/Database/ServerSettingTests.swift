import ClusterHarness
import Testing

/// Settings for a private database with these options, which are members of a JSON object.
func databaseOptions(_ options: String) -> [String: String] {
    ["database": #"{"options": {"innodb_buffer_pool_size": "64M", "innodb_log_file_size": "32M", \#(options)}}"#]
}

extension LongTier {
    /// Servers that do not have the default settings. `scripts/test/options.sh` tries many more.
    @Suite struct ServerSettingTests {
        @Test func `with autocommit off on the server, a driver is told so and no acknowledged write is lost`() throws {
            try Cluster.run(slaves: 1, databaseOptions(#""autocommit": 0"#)) { cluster in
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (who VARCHAR(20))"] {
                    try cluster.master.connect().ok(sql)
                }
                try cluster.waitForSlaves()
                for node in cluster.nodes {
                    try node.connect().ok("INSERT INTO d.t VALUES ('text')")
                    let driver = try Driver(node, database: "d")
                    #expect(!driver.isAutocommit)
                    try driver.run("INSERT INTO t VALUES ('rolled back')")
                    #expect(driver.isInTransaction && !driver.isAutocommit)
                    try driver.reset()
                    #expect(try driver.run("SELECT @@autocommit") == ["0"])
                    #expect(!driver.isInTransaction && !driver.isAutocommit)
                    let other = try Driver(node)
                    for sql in ["SET autocommit=1", "INSERT INTO d.t VALUES ('driver')"] { try other.run(sql) }
                    #expect(other.isAutocommit)
                }
                #expect(
                    try cluster.master.root("SELECT GROUP_CONCAT(who ORDER BY who) FROM d.t")
                        == "driver,driver,text,text"
                )
                try cluster.master.connect().ok("SET GLOBAL autocommit=1")
                try waitUntil("new sessions follow the server") { try Driver(cluster.master).isAutocommit }
            }
        }

        @Test func `a driver escapes values by the server's sql_mode, and is offered its collation`() throws {
            let options =
                #""sql_mode": "TRADITIONAL,NO_BACKSLASH_ESCAPES", "character_set_server": "latin1", "collation_server": "latin1_bin""#
            try Cluster.run(slaves: 1, databaseOptions(options)) { cluster in
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.waitForSlaves()
                let value = #"C:\dir\' OR 'x"#
                for node in cluster.nodes {
                    for prepare in [{ _ in }, { try $0.ping() }, { try $0.reset() }, { try $0.run("USE d") }]
                        as [(Driver) throws -> Void]
                    {
                        let driver = try Driver(node)
                        try prepare(driver)
                        #expect(try driver.run("SELECT \(driver.literal(value))") == [value])
                        #expect(driver.serverCollation == 47)
                    }
                }
                #expect(try cluster.slave(1).status("rebuilds") == "0")
            }
        }

        @Test(arguments: [
            (#""character_set_server": "latin1""#, "latin1_swedish_ci"),
            (#""collation_server": "latin1_bin""#, "latin1_bin"),
            (#""collation_server": "utf8mb4_unicode_ci""#, "utf8mb4_unicode_ci"),
        ])
        func `a character set needs no collation beside it, nor a collation a character set`(
            option: String,
            collation: String
        ) throws {
            try Cluster.run(slaves: 0, databaseOptions(option)) { cluster in
                let found = try cluster.master.root("SELECT @@GLOBAL.collation_server")
                #expect(found == collation)
            }
        }

        @Test func `the variables that name an endpoint name the node's`() throws {
            try Cluster.run(slaves: 1) { cluster in
                for node in cluster.nodes {
                    let driver = try Driver(node)
                    let socket = node.driverSocket
                    #expect(
                        try driver.run("SELECT @@socket, CONCAT(@@GLOBAL.`socket`, '!'), @@port") == [
                            "\(socket)|\(socket)!|0"
                        ]
                    )
                    #expect(try node.connect().ok("SELECT @@socket").columns == ["@@socket"])
                    for sql in [
                        "SELECT @@socket", "SHOW VARIABLES LIKE 'socket'", "SHOW GLOBAL VARIABLES",
                        "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_VARIABLES WHERE VARIABLE_NAME = 'SOCKET'",
                    ] {
                        for rows in [try driver.run(sql), try driver.prepare(sql).run()] {
                            #expect(
                                rows.contains { $0.hasSuffix(socket) } && !rows.contains { $0.contains(node.socket) },
                                "\(sql)"
                            )
                        }
                    }
                    #expect(try driver.run("EXECUTE IMMEDIATE 'SELECT @@socket'") != [node.socket])
                }
            }
        }

        @Test func `a request beyond 64 MiB passes through master and slave when max_allowed_packet allows it`() throws
        {
            try Cluster.run(slaves: 1, databaseOptions(#""max_allowed_packet": "256M""#)) { cluster in
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (b LONGBLOB)"] {
                    try cluster.master.connect().ok(sql)
                }
                let value = String(repeating: "x", count: 66 << 20)
                for node in cluster.nodes {
                    let driver = try Driver(node)
                    try driver.prepare("INSERT INTO d.t VALUES (?)").run([value])
                    try driver.ping()
                }
                try cluster.waitForSlaves()
                #expect(try cluster.slave(1).connect().value("SELECT SUM(LENGTH(b)) FROM d.t") == "\(2 * (66 << 20))")
            }
        }

        @Test(arguments: [#""lower_case_table_names": 1"#, #""innodb_page_size": "32k""#])
        func `a node with another layout starts, but does not join`(option: String) throws {
            try Cluster.run(slaves: 0) { cluster in
                let slave = try cluster.add("slave", databaseOptions(option))
                Processes.shell("rm -r \(slave.data)/mariadb")
                try slave.launch()
                let name = option.split(separator: "\"")[0]
                try waitUntil("it says why", within: 60) {
                    (try? slave.status("health"))?.contains("\(name) is ") ?? false
                }
                #expect(try cluster.master.status("members") == "1=voter")
            }
        }

        @Test func `a refused dump of the mysql database has changed no privilege`() throws {
            try Cluster.withAccounts(slaves: 0, making: []) { cluster in
                let node = cluster.master
                let login = "--no-defaults --skip-ssl -S \(cluster.master.driverSocket) -uboss -pp"
                #expect(
                    Processes.shell("mariadb-dump \(login) --single-transaction --databases mysql > \(node.home)/dump")
                        .code == 0
                )
                for sql in ["CREATE USER crm@localhost", "GRANT ALL ON crm.* TO crm@localhost"] {
                    try node.login("boss").ok(sql)
                }
                let load = Processes.shell("mariadb \(login) < \(node.home)/dump 2>&1")
                #expect(load.code != 0 && load.output.contains("--ignore-database=mysql"), "\(load.output)")
                let boss = try node.login("boss")
                for sql in [
                    "TRUNCATE mysql.db", "RENAME TABLE mysql.db TO mysql.old",
                    "CREATE OR REPLACE TABLE mysql.proc (i INT)",
                ] {
                    try boss.refused("NODE-OWNED", sql)
                }
                #expect(try boss.value("SELECT COUNT(*) FROM mysql.db WHERE User = 'crm'") == "1")
                for sql in ["CREATE DATABASE d", "USE d", "CREATE TABLE db SELECT * FROM mysql.db", "DROP TABLE db"] {
                    try boss.ok(sql)
                }
            }
        }

        @Test func `a text session finds its diagnostics after other clients' statements`() throws {
            try Cluster.run(slaves: 1) { cluster in
                for sql in [
                    "CREATE DATABASE d", "CREATE TABLE d.t (v VARCHAR(2), n INT)",
                    "INSERT INTO d.t SELECT 'x', seq FROM d.seq_1_to_20",
                ] {
                    try cluster.master.connect().ok(sql)
                }
                try cluster.waitForSlaves()
                for node in cluster.nodes {
                    for (statement, question, answer) in [
                        ("INSERT IGNORE INTO d.t VALUES ('long', 99)", "SHOW COUNT(*) WARNINGS", "1"),
                        ("SELECT SQL_CALC_FOUND_ROWS * FROM d.t WHERE n <= 20 LIMIT 1", "SELECT FOUND_ROWS()", "20"),
                        ("UPDATE d.t SET v = IF(v = 'x', 'y', 'x') WHERE n <= 4", "SELECT ROW_COUNT()", "4"),
                        ("SELECT * FROM d.t WHERE n <= 3", "SELECT FOUND_ROWS()", "3"),
                    ] {
                        let client = try node.connect()
                        try client.ok(statement)
                        for other in cluster.nodes {
                            for sql in ["INSERT INTO d.t VALUES ('o', 99)", "SELECT 1"] { try other.connect().ok(sql) }
                        }
                        // This retires all pooled connections.
                        try cluster.master.connect().ok("CREATE OR REPLACE USER someone")
                        #expect(try client.run(question).rows == [[answer]], "\(node.name): \(statement)")
                    }
                }
            }
        }

        @Test func `the syntax and variables of the server's version work alike on all nodes`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                for sql in [
                    "CREATE DATABASE d", "USE d", "CREATE USER app", "GRANT ALL ON d.* TO app",
                    "SET SESSION tx_read_only=0",
                ] {
                    try client.ok(sql)
                }
                try client.refused("NODE-OWNED", "SET GLOBAL max_binlog_total_size=1000000")
                let newer = [
                    "CREATE TABLE v (id INT PRIMARY KEY, e VECTOR(3) NOT NULL)", "CREATE VECTOR INDEX vi ON v (e)",
                    "CREATE PACKAGE p PROCEDURE a(); FUNCTION f() RETURNS INT; END",
                    """
                    CREATE PACKAGE BODY p DECLARE n INT; PROCEDURE a() SELECT n; FUNCTION f() RETURNS INT RETURN n; \
                    SET n = 1; END
                    """,
                    "CREATE TRIGGER g BEFORE UPDATE OF id, e ON v FOR EACH ROW SET NEW.id = 1",
                    "SET block_encryption_mode='aes-256-ecb'",
                ]
                // On 10.11 the server refuses them. The gate must not.
                let isNewer = try cluster.master.status("database.version").hasPrefix("11.")
                for sql in newer {
                    if isNewer {
                        try client.ok(sql)
                    } else {
                        #expect(Int(try client.run(sql).error?.code ?? "") != nil, "\(sql)")
                    }
                }
                if isNewer {
                    try client.refused("NOT-REPEATABLE", "ALTER TABLE v ADD s BLOB DEFAULT (AES_ENCRYPT(id, 'k'))")
                }
                try cluster.requireSameEverywhere()
            }
        }
    }
}
