import ClusterHarness
import Testing

extension ClusterTier {
    @Suite struct AuthenticationPluginTests {
        @Test func `encrypted tables, ed25519 accounts and the audit plugin work through a snapshot and a failover`()
            throws
        {
            let keys = try Cluster()
            defer { keys.remove() }
            try Files.write("1;" + String(repeating: "5a", count: 32) + "\n", to: keys.root + "/keys")
            let options = """
                {"options": {"plugin_load_add": "auth_ed25519;server_audit;file_key_management", \
                "innodb_log_file_size": "32M",
                "file_key_management_filename": "\(keys.root)/keys", "innodb_encrypt_tables": "ON", \
                "innodb_encrypt_log": true,
                "server_audit_logging": true, "server_audit_events": "QUERY_DML"}}
                """
            let statements = [
                "CREATE DATABASE d", "CREATE TABLE d.t (id INT PRIMARY KEY, s TEXT)",
                "INSERT INTO d.t VALUES (1, 'a plain secret')",
                "CREATE USER ed@localhost IDENTIFIED VIA ed25519 USING PASSWORD('p')",
                "GRANT ALL ON d.* TO ed@localhost",
            ]
            try Cluster.withAccounts(
                slaves: 2,
                ["database": options, "failover": #"{"mode": "automatic"}"#],
                making: statements
            ) { cluster in
                func client(_ node: NodeProcess, _ sql: String) -> String {
                    Processes.shell(
                        "mariadb --no-defaults -S \(node.driverSocket) -ued -pp -N -e \(Processes.quoted(sql)) 2>&1"
                    ).output
                }
                func isMaster(_ node: NodeProcess) -> Bool { (try? node.status(of: "boss", "role")) == "master" }
                let master = try waitFor("a master") { cluster.nodes.first(where: isMaster) }
                let others = cluster.nodes.filter { $0 !== master }
                for node in others {
                    try node.login("boss").ok(".rebuild")
                    try waitUntil("\(node.name) has the snapshot", within: 90) {
                        node.logText.contains("the snapshot is in use")
                    }
                    try waitUntil("\(node.name) serves") {
                        client(node, "SELECT s FROM d.t").contains("a plain secret")
                    }
                }
                try master.killDatabase()
                master.kill()
                let successor = try waitFor("a new master") { others.first(where: isMaster) }
                try waitUntil("it takes writes") {
                    client(successor, "REPLACE INTO d.t VALUES (2, 'audited'); SELECT COUNT(*) FROM d.t") == "2\n"
                }
                #expect(Files.text(successor.data + "/mariadb/server_audit.log")?.contains("audited") == true)
                for node in others {
                    try node.stop()
                    let table = try #require(Files.bytes(node.data + "/mariadb/d/t.ibd"))
                    #expect(!table.contains(Array("a plain secret".utf8)))
                }
            }
        }
    }
}
