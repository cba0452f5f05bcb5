import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    @Suite struct SiteTests {
        private func settings(_ site: String, votes: Bool = true) -> [String: String] {
            [
                "site": "\"\(site)\"", "failover": #"{"preferredSiteWaitMs": 2000}"#,
                "defaults": #"{"failover": {"votes": \#(votes)}}"#, "replication": #"{"snapshotAfterTransactions": 1}"#,
            ]
        }

        @discardableResult private func run(
            _ command: String,
            _ node: NodeProcess,
            _ arguments: String = "",
            exitsWith code: Int32? = 0
        ) throws
            -> String
        {
            let ended = Processes.shell(
                """
                timeout 200 \(Processes.quoted(NodeProcess.binary)) \(command) 127.0.0.1:\(node.port) \(arguments) \
                </dev/null
                """
            )
            try #require(ended.code == code ?? ended.code, "\(command) \(arguments): \(ended.output)")
            return ended.output
        }

        private func waitForMembers(_ members: String, on node: NodeProcess) throws {
            try waitUntil("the members are \(members)", within: 90) {
                (try? node.status("members")) == members
                    && (try? node.status("health"))?.hasPrefix("All is well") == true
            }
        }

        @Test func `distant slaves get their votes although writes never pause`() throws {
            let automatic = ["failover": #"{"mode": "automatic"}"#]
            try Cluster.run(slaves: 0, automatic) { cluster in
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)"] {
                    try cluster.master.connect().ok(sql)
                }
                let proxy = try LinkProxy(to: cluster.master.port)
                defer { proxy.stop() }
                proxy.delay(by: .milliseconds(100))
                let writer = try Writer(cluster.master, from: 1)
                // The third node is near, so that commits need no distant one until the fourth votes.
                for number in 2...4 {
                    try cluster.add("node\(number)", automatic, through: number == 3 ? nil : proxy.port).launch()
                    try waitUntil("node \(number) votes", within: 60) {
                        try cluster.master.status("members").hasSuffix("\(number)=voter")
                    }
                }
                #expect(try cluster.master.status("commits") == "commits wait until 3 nodes hold them")
                let count = try writer.end()
                for node in cluster.nodes {
                    try waitUntil("\(node.name) has all rows") {
                        (try? node.connect().run("SELECT COUNT(*) FROM d.t").rows) == [["\(count)"]]
                    }
                }
            }
        }

        @Test func `the master returns to its site, and a slave without a vote takes over only by force`() throws {
            try Cluster.run(slaves: 1, settings("a")) { cluster in
                let first = cluster.master
                let second = cluster.slave(1)
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (i INT PRIMARY KEY)"] {
                    #expect(try first.connect().run(sql).error == nil)
                }
                let third = try cluster.add("third", settings("b"))
                try third.launch()
                try waitForMembers("1=voter 2=voter 3=voter", on: first)
                try run("config set", first, "failover.preferredSite a")
                let copy = try cluster.add("copy", settings("b", votes: false))
                try copy.launch()
                try waitForMembers("1=voter 2=voter 3=voter 4=learner", on: first)
                let status = try waitFor("all is well") {
                    try? run("status", copy, exitsWith: nil).wholeMatch(of: /(?s).*is healthy.*/)?.0
                }
                #expect(
                    Files.text(copy.log)?.contains("from_node=3") == true,
                    "the snapshot has come from the same site"
                )
                #expect(
                    status.contains("slave (no vote)") && status.contains("If site a is lost, writes stop"),
                    "\(status)"
                )

                let writer = try Writer(copy, from: 1)
                #expect(try run("switchover", first, "--to 3 --yes").contains("will hand back"))
                try waitUntil("site a has the master again") {
                    [first.port, second.port].contains(cluster.leader?.port)
                }
                try run("switchover", first, "--site b --yes")
                #expect(try run("config get", copy, "failover.preferredSite 2>/dev/null") == "b\n")
                try run("vote", first, "4 on --yes")
                try run("vote", first, "2 off --yes")
                try waitForMembers("1=voter 2=learner 3=voter 4=voter", on: third)
                try run("vote", first, "2 on --yes")
                try run("vote", first, "4 off --yes")
                try run("switchover", first, "--site a --yes")
                let count = try writer.end()
                try waitUntil("the copy has all rows") {
                    try copy.connect().run("SELECT COUNT(*) FROM d.t").rows == [["\(count)"]]
                }

                for node in [first, second, third] { node.kill() }
                try waitUntil("the copy has noticed") { try copy.status("health").contains("does not reach") }
                #expect(try run("promote", copy, "--yes", exitsWith: 1).contains("has no vote"))
                try run("promote", copy, "--force --site-lost --yes")
                // No client writes here, so without --site-lost the returning majority would win.
                try copy.hold()
                for node in [first, second, third] { try node.launch() }
                try waitUntil("the former site accepts a write", within: 90) {
                    [first, second, third].contains {
                        (try? $0.connect(timeout: 10).run("INSERT INTO d.t VALUES (0)")).map { $0.error == nil } == true
                    }
                }
                copy.signal(SIGCONT)
                try waitUntil("all nodes follow the survivor", within: 180) {
                    try copy.status("role") == "master" && copy.status("members") == "1=voter 2=voter 3=voter 4=voter"
                }
                #expect(try copy.connect().run("SELECT COUNT(*), MIN(i) FROM d.t").rows == [["\(count)", "1"]])
                #expect(try run("status", copy, exitsWith: 1).contains("cut off"))
            }
        }
    }
}
