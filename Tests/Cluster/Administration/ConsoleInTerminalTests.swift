import ClusterHarness
import Testing

extension ClusterTier {
    /// What somebody at a terminal sees.
    @Suite struct ConsoleInTerminalTests {
        private func console(_ node: NodeProcess) throws -> Terminal {
            try Terminal("\(Processes.quoted(NodeProcess.binary)) console 127.0.0.1:\(node.port)")
        }

        @Test func `prompts follow a change of master, and answers stay with their statements`() throws {
            try Cluster.run { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                let master = try cluster.master.connect()
                try master.ok("CREATE DATABASE d")
                try master.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try master.ok("CREATE PROCEDURE d.p() BEGIN SELECT 1 AS one; SELECT 2 AS two; END")
                try cluster.waitForSlaves()
                let consoles = try cluster.nodes.map(console)
                for (console, prompt) in zip(consoles, ["master>", "slave>", "slave>"]) {
                    try console.waitForLastLine(prompt)
                }
                consoles[0].type(
                    "CALL d.p();",
                    "Enter",
                    "BEGIN;",
                    "Enter",
                    "INSERT INTO d.t VALUES (1);",
                    "Enter",
                    "SELECT 40 + 2;",
                    "Enter",
                    "ROLLBACK;",
                    "Enter"
                )
                try waitUntil("all is answered") { consoles[0].screen.contains { $0.hasSuffix(" 42 |") } }
                try waitUntil("the row is taken back") {
                    consoles[0].screen.last == "master>"
                        && consoles[0].screen.contains { $0.hasPrefix("master> ROLLBACK") }
                }
                #expect(try master.value("SELECT COUNT(*) FROM d.t") == "0")
                try master.ok(".switchover 2")
                for node in cluster.nodes { try node.waitUntilServing() }
                for (console, prompt) in zip(consoles, ["slave>", "master>", "slave>"]) {
                    console.type("Enter")
                    try console.waitForLastLine(prompt)
                }
            }
        }

        @Test func `Ctrl-C gives up the statement or the line, and closes the console where there is neither`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let console = try console(cluster.master)
                try console.waitForLastLine("master>")
                console.type("SELECT 'half")
                try console.waitForLastLine("master> SELECT 'half")
                console.type("C-c")
                try waitUntil("the line is given up") { console.screen.last == "master>" }
                console.type("SELECT 1,", "Enter", "2,")
                try console.waitForLastLine("    -> 2,")
                console.type("C-c")
                try console.waitForLastLine("master>")
                console.type("SELECT SLEEP(100);", "Enter")
                try waitUntil("it runs") {
                    try cluster.master.root(
                        "SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP%'"
                    ) == "1"
                }
                console.type("C-c")
                try console.waitForLastLine("master>")
                #expect(console.screen.contains { $0.contains("Ctrl-C ended the statement") })
                console.type("SELECT 6 * 7;", "Enter")
                try waitUntil("it works on") { console.screen.contains { $0.hasSuffix(" 42 |") } }
                try console.waitForLastLine("master>")
                console.type("C-c")
                try waitUntil("the console is closed") { console.isOver }
            }
        }

        @Test func `log lines stand above what is typed at a node's own prompt, and Ctrl-D leaves the node running`()
            throws
        {
            let port = Ports.next()
            let folder = Processes.shell("mktemp -d ${TMPDIR:-/tmp}/ddbterminal-XXXXXX").output.split(separator: "\n")
                .joined()
            defer { Processes.shell("rm -rf \(folder)") }
            try DatabaseTemplate.copy(into: folder + "/data")
            let node = try Terminal(
                """
                \(Processes.quoted(NodeProcess.binary)) --role master --listen 127.0.0.1:\(port) --data \(folder)/data \
                --id 7; sleep 1
                """
            )
            try node.waitForLastLine("master>")
            node.type("SELECT 'wör")
            try node.waitForLastLine("master> SELECT 'wör")
            // Something that is logged.
            Processes.shell("printf '.link 99\\n' | nc -N 127.0.0.1 \(port)")
            try waitUntil("it is logged") { node.screen.contains { $0.contains("link that can't be made") } }
            try node.waitForLastLine("master> SELECT 'wör")
            node.type("ld' AS hello;", "Enter")
            try waitUntil("it is run") { node.screen.contains { $0.contains("| wörld |") } }
            node.type("C-d")
            try node.waitForLastLine("The console is closed, but the node is still running.")
            #expect(try Client(port: port).ok(".ping").word("role") == "master")
            node.type("Enter")
            try node.waitForLastLine("master>")
            node.type("C-c")
            try waitUntil("the node stops", within: 40) { node.isOver }
        }
    }
}
