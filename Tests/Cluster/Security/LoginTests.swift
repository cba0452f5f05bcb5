import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// With accounts, a client must authenticate.
    @Suite struct LoginTests {
        @Test func `only a password lets a client in, whoever the node runs as`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let master = cluster.master
                let client = try master.connect()
                let name = try #require(getpwuid(geteuid())).pointee.pw_name.map { String(cString: $0) } ?? ""
                try client.ok("CREATE USER plain@localhost IDENTIFIED BY 'p'")
                try client.ok(
                    """
                    CREATE USER mixed@localhost IDENTIFIED VIA mysql_native_password USING PASSWORD('b') OR unix_socket
                    """
                )
                try client.ok("CREATE USER open@localhost")
                if name != "root" { try client.ok("CREATE USER '\(name)'@localhost IDENTIFIED VIA unix_socket") }
                try master.stop()
                master.settings["authentication"] = #""accounts""#
                try master.launch()
                let stranger = try waitFor("plain is let in") { () -> Client? in
                    guard let client = try? master.connect() else { return nil }
                    return try client.run(".auth plain p").error == nil ? client : nil
                }
                #expect(try stranger.value("SELECT CURRENT_USER()") == "plain@localhost")
                for login in [
                    "root anything", "root ", "'root' x", "\"root\" x", "\(name) x", "ddbnode_admin x",
                    "ddbnode_client ", "mixed x", "open ", "open x",
                ] {
                    try stranger.refused("AUTH", ".auth \(login)")
                    try stranger.refused("AUTH-REQUIRED", "SELECT 1")
                }
                try stranger.ok(".auth mixed b")
                #expect(try stranger.value("SELECT CURRENT_USER()") == "mixed@localhost")
                try stranger.ok(".auth plain p")
                #expect(try stranger.rows(".status").contains("pool.in_use|0"))
            }
        }

        @Test func `a login that waits for the pool is not idle`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let master = cluster.master
                try master.connect().ok("CREATE USER first IDENTIFIED BY 'p', second IDENTIFIED BY 'q'")
                try master.stop()
                master.settings["authentication"] = #""accounts""#
                master.settings["pool"] = #"{"connectionsMax": 1}"#
                master.settings["limits"] = #"{"idleMs": 1000}"#
                try master.launch()
                let busy = try waitFor("first is let in") { () -> Client? in
                    guard let client = try? master.connect() else { return nil }
                    return try client.run(".auth first p").error == nil ? client : nil
                }
                try busy.ask("DO SLEEP(4)")
                try waitUntil("it sleeps") { try master.root("SHOW PROCESSLIST").contains("SLEEP(4)") }
                #expect(try Driver(master, user: "second", password: "q").run("SELECT 1") == ["1"])
            }
        }
    }
}
