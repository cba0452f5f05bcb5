import ClusterHarness
import Testing

extension LongTier {
    /// Wrong passwords cost time, and those who mean well are let in.
    @Suite struct PasswordGuessingTests {
        @Test func `a hundred connections guess no faster than a few, and others log in meanwhile`() throws {
            try Cluster.withAccounts(slaves: 0, making: ["CREATE USER u@localhost IDENTIFIED BY 'p'"]) { cluster in
                let node = cluster.master
                let denied = {
                    try Int(node.root("SHOW GLOBAL STATUS LIKE 'Access_denied_errors'").filter(\.isNumber)) ?? 0
                }
                let before = try denied()
                let began = ContinuousClock.now
                let suspects = try (0..<100).map { number in
                    let client = try node.connect()
                    try client.send((0..<50).map { ".auth u wrong\(number)-\($0)\n" }.joined())
                    return client
                }
                // From another machine: at once.
                try Client(port: node.port, from: 2).ok(".auth u p")
                #expect(try denied() - before < suspects.count, "it did not wait for a turn of each guesser")
                // From the same one: in its turn.
                try node.login("u").ok("SELECT 1")
                let seconds = Double((ContinuousClock.now - began).components.seconds) + 1
                let tried = try denied() - before
                #expect(Double(tried) < 20 + 11 * seconds, "\(tried) in \(seconds) s")
                let told = try node.status(of: "u", "guessing")
                #expect(told.contains("wrong passwords from 127.0.0.1"), "\(told)")
                #expect(node.logs("possible password guessing"))
                for client in suspects { client.close() }
                let atClose = try denied()
                _ = try node.login("u")
                #expect(try denied() - atClose < suspects.count, "the guesses of closed connections are dropped")
            }
        }

        @Test
        func
            `a client that holds every database connection keeps nobody from logging in, nor from changing the cluster`()
            throws
        {
            let accounts = ["CREATE USER u@localhost IDENTIFIED BY 'p'"]
            try Cluster.withAccounts(slaves: 0, ["pool": #"{"connectionsMax": 4}"#], making: accounts) { cluster in
                let holders = try (0..<8).map { _ in try cluster.master.login("u") }
                for holder in holders { try holder.send("SELECT SLEEP(600)\n") }
                try waitUntil("all are taken") { try cluster.master.status(of: "boss", "pool.waiting") == "5" }
                try cluster.master.login("boss").refused("UNKNOWN-NODE", ".remove 99")
            }
        }

        @Test func `a thousand clients of one machine that know their password log in as fast as ever`() throws {
            try Cluster.withAccounts(slaves: 0, making: ["CREATE USER u@localhost IDENTIFIED BY 'p'"]) { cluster in
                let clients = try (0..<1000).map { _ in try cluster.master.connect() }
                for client in clients { try client.send(".auth u p\n") }
                for client in clients { #expect(try client.reply().error == nil) }
                #expect(!cluster.master.logText.contains("possible password guessing"), "nobody was throttled")
            }
        }
    }
}
