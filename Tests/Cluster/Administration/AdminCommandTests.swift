import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    @Suite struct AdminCommandTests {
        private func ddbnode(_ arguments: String, input: String = "") -> Processes.Ended {
            Processes.shell("printf '\(input)' | timeout 300 \(Processes.quoted(NodeProcess.binary)) \(arguments)")
        }

        private func succeed(_ arguments: String, sourceLocation: SourceLocation = #_sourceLocation) throws -> String {
            let ended = ddbnode(arguments)
            try #require(ended.code == 0, "\(arguments)\n\(ended.output)", sourceLocation: sourceLocation)
            return ended.output
        }

        @Test func `a switchover asks first, and a rolling restart loses no write`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (id INT PRIMARY KEY)"]) { cluster in
                let node = cluster.slave(1).data
                try waitUntil("it is healthy") { ddbnode("status \(node)").code == 0 }
                #expect(try succeed("switchover \(node) --dry-run").contains("nothing was changed"))
                #expect(
                    [ddbnode("switchover \(node)").code, ddbnode("switchover \(node)", input: "n\\n").code] == [2, 1]
                )
                #expect(cluster.leader === cluster.master)
                #expect(ddbnode("switchover \(node) --to \(cluster.slave(2).address)", input: "y\\n").code == 0)
                #expect(cluster.leader === cluster.slave(2))

                try cluster.slave(2).connect().ok("INSERT INTO d.t VALUES (1)")
                let result = try succeed("restart \(node) --rolling --yes --json 2>/dev/null")
                #expect(
                    result.hasPrefix(#"{"dry_run":false,"steps":[{"action":"restart","node":1,"#)
                        && result.count { $0 == "\n" } == 1
                )
                for node in cluster.nodes {
                    #expect(node.logText.ranges(of: "msg=stopping").count == 1)
                    #expect(try node.connect().value("SELECT COUNT(*) FROM d.t") == "1")
                }
                let history = try succeed("history \(node) --limit 500")
                #expect(history.contains("Switchover: ") && !history.contains("Failover: "))
            }
        }

        @Test func `status follows a cluster through a pause, a rebuild, failures and a promotion`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (id INT PRIMARY KEY)"]) { cluster in
                let slave = cluster.slave(1)
                let node = cluster.slave(1).data
                let id = try slave.status("node")
                let other = try cluster.slave(2).status("node")
                func waitForStatus(_ code: Int32) throws {
                    try waitUntil("status exits with \(code)") { ddbnode("status \(node)").code == code }
                }
                try waitForStatus(0)
                _ = try succeed("pause \(node)")
                try waitForStatus(1)
                _ = try succeed("resume \(node)")
                try waitForStatus(0)
                _ = try succeed("rebuild \(node) --yes")
                #expect(slave.logs("the snapshot is in use"))
                #expect(ddbnode("promote \(node) --yes").output.contains("switchover --to \(id)"))
                #expect(
                    [
                        ddbnode("remove \(node) --yes").code, ddbnode("remove \(node) 99 --yes").code,
                        ddbnode("status nonsense").code,
                    ] == [2, 1, 2]
                )

                cluster.slave(2).kill()
                try waitForStatus(1)
                #expect(ddbnode("restart \(node) --rolling --yes").code == 1)
                cluster.master.kill()
                try waitForStatus(3)
                #expect(ddbnode("status \(cluster.master.address)").code == 3)
                #expect(ddbnode("promote \(node) --yes").code == 1)
                _ = try succeed("promote \(node) --force --yes")
                _ = try succeed("remove \(node) \(other) --yes")
                try slave.connect().ok("INSERT INTO d.t VALUES (1)")
                #expect(try slave.status("members").contains("\(other)=") == false)
            }
        }

        @Test func `doctor's fixes work, and its bundle has no secret and no row`() throws {
            let schema = [
                "CREATE TABLE `no key` (a VARCHAR(20), b INT, UNIQUE (b))",
                "CREATE TABLE isam (id INT PRIMARY KEY) ENGINE=MyISAM", "CREATE TABLE sound (a INT NOT NULL UNIQUE)",
                "CREATE SEQUENCE numbers", "INSERT INTO `no key` VALUES ('private-row', 1)",
            ]
            let settings = [
                "cluster": #"{"secret": "private-cluster-secret"}"#,
                "database": #"{"options": {"loose_s3_secret_key": "private-option"}}"#,
            ]
            try Cluster.runWithSchema(schema, settings) { cluster in
                let node = cluster.slave(1).data
                let bundle = cluster.root + "/bundle.json"
                try cluster.master.connect().ok("SET GLOBAL max_connect_errors = 555")
                #expect(try succeed("settings \(node) --json") == "{\"settings\":{\"max_connect_errors\":555}}\n")
                let report = ddbnode("doctor \(node) --output \(bundle)")
                let fixes = report.output.matches(of: /Fix: ((?:ALTER TABLE|LOCK TABLES) .*);/).map { String($0.1) }
                #expect(report.code == 1 && fixes.count == 2, "\(report.output)")
                let text = try #require(Files.text(bundle))
                #expect(text.contains("`d`.`no key`") && text.contains("disk.fsync_us") && !text.contains("private-"))
                let client = try cluster.master.connect()
                for step in fixes.flatMap({ $0.split(separator: "; ") }) { try client.ok(String(step)) }
                try cluster.master.connect().ok("INSERT INTO d.`no key` VALUES ('two columns', 2)")
                #expect(!ddbnode("doctor \(node) --json").output.contains("ALTER TABLE"))
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `the demo runs until it is stopped, and leaves nothing`() throws {
            try Machines.run { machines in
                let port = Ports.firstOfThree()
                try machines.start("demo", ["TMPDIR=\(machines.root)"], ["demo", "--port", "\(port)"])
                let master = try waitFor("it is ready", within: 120) {
                    machines.log("demo").firstMatch(of: /node 1 is (\d+)/).flatMap { pid_t($0.1) }
                }
                machines.expect("ddbnode demo --port \(port)", exitsWith: 1, saying: "--port")
                // Without --skip-ssl, a client of MariaDB 11.4 or later adds a warning to the output of a login without
                // a password.
                let client = "mariadb --no-defaults --skip-ssl -h 127.0.0.1 -P \(port + 99) -N -e"
                try machines.succeed("\(client) 'CREATE DATABASE shop; CREATE TABLE shop.t (id INT PRIMARY KEY)'")
                let transaction =
                    "BEGIN; INSERT INTO shop.t VALUES (7);\nsystem kill -9 \(master)\nCOMMIT; SELECT id FROM shop.t"
                #expect(try machines.succeed("\(client) '\(transaction)'") == "7\n")
                try waitUntil("the node returns") { machines.log("demo").contains("Node 1 runs again") }
                try machines.waitUntilHealthy("127.0.0.1:\(port)")
                kill(try #require(machines.pids["demo"]), SIGINT)
                #expect(try machines.waitForEnd("demo") == 0)
                #expect(try machines.succeed("ls") == "demo.log\n")
            }
        }
    }
}
