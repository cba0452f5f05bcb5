import ClusterHarness
import Synchronization
import Testing

extension LongTier {
    /// A change of privileges reaches both later logins and open sessions.
    @Suite struct PrivilegeChangeTests {
        private static let made = [
            "CREATE DATABASE d", "CREATE TABLE d.t (v INT)", "INSERT INTO d.t VALUES (1)",
            "CREATE USER u@localhost IDENTIFIED BY 'p'", "CREATE ROLE reading",
            "GRANT reading TO boss@localhost WITH ADMIN OPTION",
        ]
        private static let read = "SELECT v FROM d.t"

        private final class Over: Sendable {
            private let flag = Atomic(false)
            var isSet: Bool { flag.load(ordering: .relaxed) }
            private let count = Atomic(0)
            var runs: Int { count.load(ordering: .relaxed) }
            func ran() { count.add(1, ordering: .relaxed) }
            func set() { flag.store(true, ordering: .relaxed) }
        }

        /// Keeps the account's connections busy for as long as `body` takes.
        private func whileBusy(_ node: NodeProcess, _ body: () throws -> Void) throws {
            let over = Over()
            let port = node.port
            let work = (0..<4).map { _ in
                Background {
                    let client = try Client(port: port, timeout: 30)
                    try client.ok(".auth u p")
                    while !over.isSet {
                        try client.run("SELECT v FROM d.t")
                        over.ran()
                    }
                }
            }
            defer { over.set() }
            try waitUntil("they are busy") { over.runs > 100 }
            try body()
            over.set()
            for one in work { try one.value() }
        }

        /// A way to let the account read, and one to take that back.
        private struct Change {
            let kind: String
            let give: [String]
            let take: [String]
            /// What a fresh login gets afterwards: refused itself, or its read.
            var endsLogins = false
            var sparesSessions = false
            /// Told to the server by root on its socket, as the gate would not let it pass.
            var isBehind = false
        }

        private static let changes = [
            Change(
                kind: "global",
                give: ["GRANT SELECT ON *.* TO u@localhost"],
                take: ["REVOKE SELECT ON *.* FROM u@localhost"]
            ),
            Change(
                kind: "database",
                give: ["GRANT SELECT ON d.* TO u@localhost"],
                take: ["REVOKE SELECT ON d.* FROM u@localhost"]
            ),
            Change(
                kind: "table",
                give: ["GRANT SELECT ON d.t TO u@localhost"],
                take: ["REVOKE SELECT ON d.t FROM u@localhost"]
            ),
            Change(
                kind: "column",
                give: ["GRANT SELECT (v) ON d.t TO u@localhost"],
                take: ["REVOKE SELECT (v) ON d.t FROM u@localhost"]
            ),
            Change(kind: "PUBLIC", give: ["GRANT SELECT ON d.* TO PUBLIC"], take: ["REVOKE SELECT ON d.* FROM PUBLIC"]),
            Change(
                kind: "role, revoked",
                give: [byRole, "GRANT reading TO u@localhost", "SET DEFAULT ROLE reading FOR u@localhost"],
                take: ["REVOKE reading FROM u@localhost"]
            ),
            Change(
                kind: "role, no default any more",
                give: [byRole, "GRANT reading TO u@localhost", "SET DEFAULT ROLE reading FOR u@localhost"],
                take: ["SET DEFAULT ROLE NONE FOR u@localhost"]
            ),
            Change(
                kind: "role, that lost it",
                give: [byRole, "GRANT reading TO u@localhost", "SET DEFAULT ROLE reading FOR u@localhost"],
                take: ["REVOKE SELECT ON *.* FROM reading"]
            ),
            Change(
                kind: "another host's account of the same name",
                give: ["DROP USER u@localhost", "CREATE USER u@'%' IDENTIFIED BY 'p'", "GRANT SELECT ON *.* TO u@'%'"],
                take: ["CREATE USER u@localhost IDENTIFIED BY 'p'"]
            ),
            Change(
                kind: "locked",
                give: ["GRANT SELECT ON d.* TO u@localhost", "ALTER USER u@localhost ACCOUNT UNLOCK"],
                take: ["ALTER USER u@localhost ACCOUNT LOCK"],
                endsLogins: true
            ),
            Change(
                kind: "another password",
                give: [
                    "GRANT SELECT ON d.* TO u@localhost", "ALTER USER u@localhost IDENTIFIED BY 'p' ACCOUNT UNLOCK",
                ],
                take: ["SET PASSWORD FOR u@localhost = PASSWORD('other')"],
                endsLogins: true,
                sparesSessions: true
            ),
            Change(
                kind: "dropped",
                give: [
                    "GRANT SELECT ON d.* TO u@localhost", "ALTER USER u@localhost IDENTIFIED BY 'p' ACCOUNT UNLOCK",
                ],
                take: ["DROP USER u@localhost"],
                endsLogins: true
            ),
            Change(
                kind: "tables changed by hand",
                give: ["GRANT SELECT ON d.* TO u@localhost"],
                take: ["DELETE FROM mysql.db WHERE User = 'u'; FLUSH PRIVILEGES"],
                isBehind: true
            ),
        ]
        private static let byRole = "GRANT SELECT ON *.* TO reading"

        @Test func `what an account may do no more, no session of it does, on the master and on a slave`() throws {
            try Cluster.withAccounts(making: Self.made) { cluster in
                for isBehind in [false, true] {
                    for change in Self.changes where isBehind || !change.isBehind {
                        let boss = try cluster.master.login("boss")
                        for sql in change.give { try cluster.master.root(sql) }
                        try cluster.follow()
                        let sessions = try cluster.nodes.map { node in try (0..<3).map { _ in try node.login("u") } }
                        for session in sessions.joined() { for _ in 0..<20 { try session.ok(Self.read) } }
                        for sql in change.take {
                            if isBehind { try cluster.master.root(sql) } else { try boss.ok(sql) }
                        }
                        try cluster.follow()
                        for (node, sessions) in zip(cluster.nodes, sessions) {
                            let name = "\(node.name): \(change.kind)\(isBehind ? ", behind the gate" : "")"
                            let fresh = try node.connect()
                            let login = try fresh.run(".auth u p")
                            #expect((login.error?.code == "AUTH") == change.endsLogins, "\(name): \(login.explanation)")
                            if !change.endsLogins {
                                #expect(try fresh.run(Self.read).error != nil, "\(name): a fresh login reads")
                            }
                            for session in sessions where change.sparesSessions { try session.ok(Self.read) }
                            for session in sessions where !change.sparesSessions {
                                try waitUntil("\(name): sessions from before do not read", within: 10) {
                                    try session.run(Self.read).error != nil
                                }
                            }
                        }
                        // As it was for the next one.
                        try cluster.master.root("DROP USER IF EXISTS u@localhost, u@'%'")
                        try cluster.master.root("CREATE USER u@localhost IDENTIFIED BY 'p'")
                    }
                }
            }
        }

        @Test func `an account that may only read can't have the cluster forget transactions' ids`() throws {
            try Cluster.withAccounts(slaves: 0, making: Self.made + ["GRANT SELECT, EXECUTE ON d.* TO u@localhost"]) {
                cluster in
                let node = cluster.master
                try node.login("boss").ok(under: "order", "INSERT INTO d.t VALUES (2)")
                // What a routine puts together the node doesn't read.
                let far = "INSERT INTO ddbnode.outcomes (id, at_ms) VALUES ('far', 9000000000000000000)"
                let text = far.utf8.map { String($0, radix: 16) }.joined()
                try node.root("CREATE PROCEDURE d.p() SQL SECURITY INVOKER EXECUTE IMMEDIATE UNHEX('\(text)')")
                try node.login("u").ok("CALL d.p()")
                try waitUntil("the GTID is stored") { try node.root("SELECT COUNT(gtid) FROM ddbnode.outcomes") == "1" }
                try node.stop()
                try node.launch()
                try waitUntil("what it wrote is gone") {
                    node.mariadb("SELECT COUNT(*) FROM ddbnode.outcomes WHERE id = 'far'").output == "0"
                }
                let boss = try waitFor("it lets accounts in") { () -> Client? in
                    guard let client = try? node.connect() else { return nil }
                    return try client.run(".auth boss p").error == nil ? client : nil
                }
                #expect(try boss.ok(".outcome order").word("outcome") == "committed")
            }
        }

        @Test func `a REVOKE reaches the next login at once, while others keep the account's connections busy`() throws
        {
            try Cluster.withAccounts(making: Self.made) { cluster in
                let boss = try cluster.master.login("boss")
                for change in Self.changes.prefix(3) {
                    for node in cluster.nodes {
                        for sql in change.give { try boss.ok(sql) }
                        try cluster.follow()
                        try whileBusy(node) {
                            for _ in 0..<30 { try node.login("u").ok(Self.read) }
                            for sql in change.take { try boss.ok(sql) }
                            try cluster.follow()
                            for _ in 0..<10 {
                                let code = try node.login("u").run(Self.read).error?.code
                                #expect(code == "1142" || code == "1044", "\(node.name): \(change.take)")
                            }
                        }
                    }
                }
            }
        }
    }
}
