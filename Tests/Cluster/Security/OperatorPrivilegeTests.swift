import ClusterHarness
import Testing
import TextProtocol

extension LongTier {
    /// Which accounts may do what is no statement.
    @Suite struct OperatorPrivilegeTests {
        private static let makeAccounts = [
            "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY)", "CREATE DATABASE e",
            "CREATE TABLE e.t (id INT PRIMARY KEY)", "CREATE USER nothing@localhost IDENTIFIED BY 'p'",
            "CREATE USER reader@localhost IDENTIFIED BY 'p'", "GRANT SELECT ON *.* TO reader@localhost",
            "CREATE USER readsd@localhost IDENTIFIED BY 'p'", "GRANT SELECT ON d.* TO readsd@localhost",
            "CREATE USER readst@localhost IDENTIFIED BY 'p'", "GRANT SELECT ON d.t TO readst@localhost",
            "CREATE USER almost@localhost IDENTIFIED BY 'p'",
            """
            GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, RELOAD, PROCESS, CREATE USER, SHOW DATABASES, BINLOG \
            MONITOR, BINLOG ADMIN, BINLOG REPLAY, REPLICATION SLAVE, REPLICATION SLAVE ADMIN, SLAVE MONITOR, \
            CONNECTION ADMIN, READ_ONLY ADMIN, SET USER, FEDERATED ADMIN ON *.* TO almost@localhost WITH GRANT OPTION
            """,
            "CREATE USER exact@localhost IDENTIFIED BY 'p'", "GRANT REPLICATION MASTER ADMIN ON *.* TO exact@localhost",
            "CREATE USER mighty@localhost IDENTIFIED BY 'p'", "GRANT ALL PRIVILEGES ON *.* TO mighty@localhost",
            "CREATE ROLE operating", "GRANT REPLICATION MASTER ADMIN ON *.* TO operating", "CREATE ROLE outer_role",
            "GRANT operating TO outer_role", "CREATE USER idlerole@localhost IDENTIFIED BY 'p'",
            "GRANT outer_role TO idlerole@localhost",
            "CREATE USER byrole@localhost IDENTIFIED BY 'p'", "GRANT outer_role TO byrole@localhost",
            "SET DEFAULT ROLE outer_role FOR byrole@localhost",
            // The same name from elsewhere, and no name at all.
            "CREATE USER twin@localhost IDENTIFIED BY 'p'", "CREATE USER twin@'10.%' IDENTIFIED BY 'p'",
            "GRANT ALL PRIVILEGES ON *.* TO twin@'10.%'",
            "CREATE USER stranger@'10.%' IDENTIFIED BY 'nameless'",
            "GRANT ALL PRIVILEGES ON *.* TO stranger@'10.%'",
        ]

        private static let changing = [
            ".switchover", ".switchover 99", ".remove 99", ".promote", ".promote force", ".rebuild", ".shutdown",
            ".events", ".restart", ".reload", ".pause", ".resume", ".digests", ".sessions", ".settings", ".history",
            ".inspect", ".token list", ".token create 60", ".on 1 .restart", ".import status", ".import abort",
            #".control {"importing":{"body":{"start":{"body":{"address":"h:1","password":"p","trustedCAs":"","user":"u"}}}}}"#,
            ".backup status", ".backup restore-table", ".acknowledge", ".reach 127.0.0.1:1",
            ".config get", ".config set", ".config backup-key", ".on 1 .config backup-key", ".rotate certificate",
            ".rotate accept", ".vote 99 off", #".control {"config":{"body":{"get":{}}}}"#,
            #".control {"config":{"body":{"change":{"body":{"isBackupAccess":false,"isForced":true,"values":{}}}}}}"#,
        ]

        /// Who may say a command, where clients have accounts.
        private enum Sayer { case operators, readers, clients, anybody }

        private static let sayers: [String: Sayer] = [
            ".remove": .operators, ".switchover": .operators, ".promote": .operators, ".rebuild": .operators,
            ".shutdown": .operators, ".events": .operators, ".restart": .operators, ".reload": .operators,
            ".pause": .operators, ".resume": .operators, ".digests": .operators, ".sessions": .operators,
            ".settings": .operators, ".history": .operators, ".inspect": .operators, ".token": .operators,
            ".on": .operators, ".import": .operators, ".backup": .operators, ".acknowledge": .operators,
            ".reach": .operators, ".config": .operators, ".rotate": .operators, ".control": .operators,
            ".vote": .operators,
            ".verify": .readers, ".whoami": .clients, ".cluster": .clients, ".kill": .clients,
            ".role": .clients, ".status": .clients, ".nodes": .clients, ".format": .clients, ".wait": .clients,
            ".sql": .clients, ".reset": .clients, ".consistency": .clients, ".max-staleness": .clients, ".id": .clients,
            ".outcome": .clients,
            ".ping": .anybody, ".auth": .anybody, ".help": .anybody, ".quit": .anybody,
        ]

        @Test func `of every command it is said who may say it`() {
            #expect(Set(CommandHelp.all.map(\.name)) == Set(Self.sayers.keys))
            #expect(
                Set(Self.changing.map { $0.split(separator: " ")[0] })
                    == Set(Self.sayers.filter { $0.value == .operators }.keys.map { $0[...] })
            )
        }

        /// What an operator is told where nothing can come of it: so it was let through.
        private static let passed: [(command: String, onMaster: String, onSlave: String)] = [
            (".switchover 99", "UNKNOWN-NODE", "NOT-MASTER"), (".remove 99", "UNKNOWN-NODE", "NOT-MASTER"),
            (".rebuild", "BAD-REQUEST", ""), (".promote", "BAD-REQUEST", ""), (".promote force", "BAD-REQUEST", ""),
            (".vote 99 off", "UNKNOWN-NODE", "NOT-MASTER"),
        ]

        @Test func `only accounts that MariaDB lets administer a master change the cluster`() throws {
            try Cluster.withAccounts(making: Self.makeAccounts) { cluster in
                try cluster.master.root("CREATE USER ''@localhost IDENTIFIED BY 'nameless'")
                for node in cluster.nodes {
                    try waitUntil("\(node.name) knows nobody") {
                        try node.root("SELECT COUNT(*) FROM mysql.user WHERE User = ''") == "1"
                    }
                    for (user, password) in [
                        ("nothing", "p"), ("reader", "p"), ("almost", "p"), ("idlerole", "p"), ("twin", "p"),
                        ("stranger", "nameless"), ("any", "nameless"),
                    ] {
                        let client = try node.login(user, password)
                        for command in Self.changing {
                            let reply = try client.run(command)
                            #expect(
                                reply.error?.code == "ADMIN-REFUSED",
                                "\(user) at \(node.name): \(command): \(reply.explanation)"
                            )
                        }
                    }
                    for user in ["exact", "mighty", "byrole"] {
                        try requirePassed(try node.login(user), node === cluster.master, user)
                    }
                }
                // Nothing of it was carried out.
                #expect(try cluster.master.login("nothing").ok(".role").fields["role"] == "master")
                // A role that is active in the session alone is none of a fresh login's.
                let session = try cluster.master.login("idlerole")
                try session.ok("SET ROLE outer_role")
                try session.refused("ADMIN-REFUSED", ".switchover")
            }
        }

        private func requirePassed(_ client: Client, _ isMaster: Bool, _ user: String) throws {
            for (command, onMaster, onSlave) in Self.passed {
                let code = isMaster ? onMaster : onSlave
                guard !code.isEmpty else { continue }
                let reply = try client.run(command)
                #expect(reply.error?.code == code, "\(user): \(command): \(reply.explanation)")
            }
        }

        @Test func `what was granted or revoked counts at once, for PUBLIC, too`() throws {
            try Cluster.withAccounts(slaves: 2, ["failover": #"{"mode": "automatic"}"#], making: Self.makeAccounts) {
                cluster in
                // Another may have been elected while they were started again.
                let master = try waitFor("one leads") { () -> NodeProcess? in
                    try cluster.nodes.first { try $0.login("nothing").ok(".role").fields["role"] == "master" }
                }
                let exact = try master.login("exact")
                try exact.refused("UNKNOWN-NODE", ".remove 99")
                try master.root("REVOKE REPLICATION MASTER ADMIN ON *.* FROM exact@localhost")
                try exact.refused("ADMIN-REFUSED", ".remove 99")
                try exact.refused("ADMIN-REFUSED", ".switchover")
                let nothing = try master.login("nothing")
                try master.root("GRANT REPLICATION MASTER ADMIN ON *.* TO PUBLIC")
                try requirePassed(nothing, true, "by PUBLIC")
                try master.root("REVOKE REPLICATION MASTER ADMIN ON *.* FROM PUBLIC")
                for command in Self.changing { try nothing.refused("ADMIN-REFUSED", command) }
                let mighty = try master.login("mighty")
                try master.root("ALTER USER mighty@localhost ACCOUNT LOCK")
                try mighty.refused("AUTH", ".switchover")
                try master.root("DROP USER mighty@localhost")
                try mighty.refused("AUTH", ".promote force")
                try master.root("GRANT REPLICATION MASTER ADMIN ON *.* TO exact@localhost")
                try exact.ok(".switchover")
            }
        }

        @Test func `an account verifies what it may read, and is told nothing of the rest`() throws {
            try Cluster.withAccounts(making: Self.makeAccounts) { cluster in
                for (user, allowed, denied) in [
                    ("reader", ["", " d", " d.t", " e"], []), ("readsd", [" d", " d.t"], ["", " e", " e.t"]),
                    ("readst", [" d.t"], ["", " d", " e", " e.t"]),
                    ("nothing", [], ["", " d", " d.t", " nowhere", " `d`.`t`"]), ("exact", [], ["", " d.t"]),
                ] as [(String, [String], [String])] {
                    let client = try cluster.master.login(user)
                    for scope in allowed {
                        #expect(try client.ok(".verify\(scope)").columns.first == "database", "\(user): \(scope)")
                    }
                    for scope in denied { try client.refused("ADMIN-REFUSED", ".verify\(scope)") }
                }
            }
        }

        @Test func `a quote beside a combining mark is part of a name, and no way into the node's own SQL`() throws {
            try Cluster.withAccounts(making: Self.makeAccounts) { cluster in
                let boss = try cluster.master.login("boss")
                let reader = try cluster.master.login("readsd")
                for name in ["a\u{600}``b", "a``\u{301}b", "a\u{600}'b", "a'\u{301}b", "a\u{600}\\"] {
                    try boss.ok("CREATE TABLE d.`\(name)` (`\(name)` INT PRIMARY KEY) SELECT 1 AS `\(name)`")
                    try cluster.follow()
                    let rows = try reader.rows(".verify d.`\(name)`")
                    #expect(!rows.isEmpty && rows.allSatisfy { $0.contains("|same") }, "\(rows)")
                }
                let attack = try reader.run(
                    ".verify d.`x\u{600}` #\u{600}' UNION SELECT 1,extractvalue(1,concat(0x7e,current_user()))#`"
                )
                #expect(attack.error?.code == "BAD-REQUEST")
            }
        }

        @Test func `a name that swallows its backquote in gbk runs nothing in the node's own SQL`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let client = try cluster.master.connect()
                for sql in ["CREATE DATABASE `é`", "USE `é`", "SET NAMES gbk", "SET @ran = 0"] { try client.ok(sql) }
                try client.send(
                    Array("SET GLOBAL lock_wait_timeout = COALESCE(@'a".utf8) + [0x81]
                        + Array("', @', @ran:=1 #', 50)\n".utf8)
                )
                #expect(try client.reply().error != nil)
                #expect(try client.value("SELECT @ran") == "0")
                #expect(try Driver(cluster.master, database: "é").run("SELECT DATABASE()") == ["é"])
            }
        }

        @Test func `a stranger is told nothing but that the node lives`() throws {
            try Cluster.withAccounts(making: Self.makeAccounts) { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    for command in Self.changing + [
                        ".status", ".nodes", ".role", ".verify", ".wait 0-1-1", ".outcome x", ".id x", ".reset",
                        ".format json", ".consistency local", "SELECT 1",
                    ] {
                        try client.refused("AUTH-REQUIRED", command)
                    }
                }
                #expect(
                    Processes.shell("printf '.forwarded 2 5' | nc -N 127.0.0.1 \(cluster.master.port)").output.contains(
                        "by TLS alone"
                    )
                )
                // Other nodes are believed by what they know.
                let client = try cluster.master.connect()
                try client.send(".forwarded 2 4\nSELECT 1\n")
                #expect(try client.line().contains("this node takes other nodes by TLS alone"))
            }
        }
    }
}
