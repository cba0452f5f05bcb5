import ClusterHarness
import Testing

extension Cluster {
    /// A cluster whose clients say who they are, as accounts that root made before; `boss` may do everything. Passwords
    /// are `p`.
    static func withAccounts(
        slaves: Int = 1,
        _ settings: [String: String] = [:],
        making accounts: [String],
        _ body: (Cluster) throws -> Void
    ) throws {
        try run(slaves: slaves, settings) { cluster in
            let boss = [
                "CREATE USER boss@localhost IDENTIFIED BY 'p'", "GRANT ALL ON *.* TO boss@localhost WITH GRANT OPTION",
            ]
            for sql in boss + accounts { try cluster.master.root(sql) }
            try cluster.waitForSlaves()
            for node in cluster.nodes {
                try node.stop()
                node.settings["authentication"] = #""accounts""#
                try node.launch()
            }
            for node in cluster.nodes {
                try waitUntil("\(node.name) serves") {
                    guard let client = try? node.connect(), try client.run(".auth boss p").error == nil else {
                        return false
                    }
                    return try client.run("SELECT 1").error == nil
                }
            }
            try waitUntil("the slaves follow") {
                try cluster.nodes.contains {
                    try $0.login("boss").rows(".nodes").filter { $0.contains("|streaming|") }.count == slaves
                }
            }
            try body(cluster)
        }
    }

    /// Waits until every slave has what the master has.
    func follow() throws {
        let position = try master.root("SELECT @@gtid_binlog_pos")
        for slave in slaves {
            try waitUntil("\(slave.name) follows") { try slave.root("SELECT @@gtid_slave_pos") == position }
        }
    }
}

extension NodeProcess {
    /// A client that has said who it is.
    func login(_ user: String, _ password: String = "p") throws -> Client {
        let client = try connect()
        try client.ok(".auth \(user) \(password)")
        return client
    }

    /// A value of `.status`, as that client is told it.
    func status(of user: String, _ name: String) throws -> String {
        try login(user).ok(".status").rows.first { $0.first == name }?.last.flatMap { $0 } ?? ""
    }
}
