import ClusterHarness
import Glibc
import Testing

extension Cluster {
    /// Runs a cluster with automatic failover, in which these statements have run in the database `d`.
    static func runWithSchema(
        _ statements: [String],
        _ settings: [String: String] = [:],
        _ body: (Cluster) throws -> Void
    ) throws {
        try run(settings.merging(["failover": #"{"mode": "automatic"}"#]) { own, _ in own }) { cluster in
            let driver = try Driver(cluster.master)
            for sql in ["CREATE DATABASE d", "USE d"] + statements { try driver.run(sql) }
            try cluster.waitForSlaves()
            try body(cluster)
        }
    }

    /// Kills the master and its database, and starts it again as a slave once another node serves.
    func replaceMaster() throws {
        let old = try waitForLeader()
        let database = old.databasePID
        old.kill()
        if let database { Glibc.kill(database, SIGKILL) }
        _ = try waitForLeader()
        try old.launch()
        try old.waitUntilServing()
        try waitUntil("\(old.name) follows") { try old.status("link").hasPrefix("receiving") }
    }

    /// `change` is `kill`, `database` or `switchover`.
    func changeMaster(by change: String) throws {
        switch change {
        case "kill": try replaceMaster()
        case "database":
            try master.killDatabase()
            try waitUntil("another epoch") { leader?.standing?.epoch ?? 0 > 1 }
        default: try Driver(master).run(".switchover")
        }
    }

    /// Makes this node the master, and waits until all nodes serve again.
    func switchOver(to target: NodeProcess) throws {
        let id = try target.status("node")
        try waitUntil("\(target.name) is master") {
            let leader = try waitForLeader()
            if leader !== target { _ = try? Driver(leader).run(".switchover \(id)") }
            return self.leader === target
        }
        for node in nodes {
            try waitUntil("\(node.name) serves") {
                (try? Driver(node).run("DO 0")) != nil && (try? Driver(node).run("SELECT 1")) != nil
            }
        }
    }
}
