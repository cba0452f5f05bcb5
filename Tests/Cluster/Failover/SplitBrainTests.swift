import ClusterHarness
import Glibc
import Testing

extension LongTier {
    /// An operator forces a promotion, and the excluded nodes come back.
    @Suite struct SplitBrainTests {
        private func runSplit(_ body: (Cluster, _ forced: NodeProcess, _ others: [NodeProcess]) throws -> Void) throws {
            try Cluster.run(NodeProcess.web.merging(["failover": #"{"mode": "automatic"}"#]) { $1 }) { cluster in
                try waitUntil("all vote") {
                    try cluster.nodes.allSatisfy { try $0.status("members") == "1=voter 2=voter 3=voter" }
                }
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.master.connect().ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                // Every new master writes these rows again, which is not a client's write.
                try cluster.master.connect().ok("CREATE TABLE d.m (v INT) ENGINE=MEMORY")
                try cluster.waitForSlaves()
                try body(cluster, cluster.slave(2), [cluster.master, cluster.slave(1)])
            }
        }

        private func force(_ node: NodeProcess) throws {
            try waitUntil("it is promoted") { (try? node.connect().run(".promote force").error == nil) ?? false }
        }

        private func write(_ value: Int, onMasterOf nodes: [NodeProcess]) throws {
            try waitUntil("a master takes \(value)") {
                nodes.contains {
                    $0.standing?.isMaster == true && $0.ask("INSERT IGNORE INTO d.t VALUES (\(value))") != nil
                }
            }
        }

        private func waitUntilReunited(_ cluster: Cluster, with values: [String]) throws {
            let state = { (node: NodeProcess) in
                let rows = node.ask("SELECT v FROM d.t ORDER BY v")?.rows.map { $0[0] ?? "NULL" }
                return "\(node.statusField("members") ?? "no members") with \(rows ?? ["no answer"])"
            }
            do {
                try waitUntil("all vote again, and have \(values)", within: 90) {
                    cluster.nodes.allSatisfy { state($0) == "1=voter 2=voter 3=voter with \(values)" }
                }
            } catch {
                let found = cluster.nodes.map { "\($0.end ?? $0.name): \(state($0)), \($0.health ?? "no health")" }
                throw NotInTime(description: "\(error); \(found.joined(separator: "; "))")
            }
        }

        /// A write of the node's own just before its crash counts as a client's, so none may still be due.
        private func waitUntilMemoryTableIsCopied(by master: NodeProcess) throws {
            try waitUntil("it has written the rows of the MEMORY table") {
                let file = try master.root("SHOW MASTER STATUS").prefix { !$0.isWhitespace }
                let writer = try master.root("SELECT @@server_id")
                return try master.root("SHOW BINLOG EVENTS IN '\(file)'").split(separator: "\n").contains {
                    $0.contains("\tQuery\t\(writer)\t") && $0.contains("DROP TABLE `ddbnode`.`memory_copy`")
                }
            }
        }

        private func waitUntilWell(_ cluster: Cluster) throws {
            try waitUntil("all is well", within: 60) {
                cluster.nodes.allSatisfy { $0.health?.hasPrefix("All is well") == true }
            }
        }

        @Test
        func
            `if both sides have written the forced one wins, and health reports the loss until an operator acknowledges it`()
            throws
        {
            try runSplit { cluster, forced, others in
                for node in others { node.kill() }
                try force(forced)
                try write(100, onMasterOf: [forced])
                forced.kill()
                for node in others { try node.launch() }
                try write(1, onMasterOf: others)
                try forced.launch()
                try waitUntilReunited(cluster, with: ["100"])
                #expect(Processes.shell("ls \(others[0].data)/cut-off").code == 0)
                for node in others {
                    try node.stop()
                    try node.launch()
                    try node.waitUntilServing()
                    #expect(
                        try node.status("writes.cut_off").hasPrefix("after 0-1-") && node.metric("writes_cut_off") == 1
                    )
                }
                try waitUntil("every node reports it") {
                    cluster.nodes.allSatisfy { $0.health?.contains("were cut off") == true }
                }
                let ended = Processes.shell(
                    "\(Processes.quoted(NodeProcess.binary)) acknowledge \(forced.address) --yes 2>&1"
                )
                #expect(ended.code == 0, "\(ended.output)")
                try waitUntilWell(cluster)
                #expect(
                    Files.text(others[0].data + "/audit.log")?.contains("the cut-off writes were acknowledged") == true
                )
                #expect(try forced.connect().ok(".acknowledge").word("acknowledged") == "-")
            }
        }

        @Test func `a forced master without a client's write gives way, even after its own writes and a restart`()
            throws
        {
            try runSplit { cluster, forced, others in
                for node in others { node.kill() }
                try force(forced)
                try waitUntilMemoryTableIsCopied(by: forced)
                try forced.root("INSERT INTO d.m VALUES (1)")
                try waitUntil("it has stored that no client wrote") {
                    let end: String = try forced.root("SELECT @@gtid_binlog_pos")
                    return Files.text(forced.data + "/node.state")?.contains("unwritten=\(end)\n") == true
                }
                forced.kill()
                for node in others { try node.launch() }
                try write(1, onMasterOf: others)
                try forced.launch()
                try waitUntilReunited(cluster, with: ["1"])
                try waitUntilWell(cluster)
            }
        }

        @Test func `the nodes that lose are rebuilt one at a time`() throws {
            try runSplit { cluster, forced, others in
                for node in others { node.kill() }
                try force(forced)
                try write(100, onMasterOf: [forced])
                forced.kill()
                for node in others { try node.launch() }
                for value in 1...20 { try write(value, onMasterOf: others) }
                for node in others {
                    try waitUntil("it has applied the writes") { node.ask("SELECT v FROM d.t")?.rows.count == 20 }
                }
                try forced.launch()
                try waitUntilReunited(cluster, with: ["100"])
                // Their own history was the longer one, and its position would let reads pass without waiting.
                for node in others {
                    try waitUntil("\(node.name) has the master's position") {
                        try node.status("applied") == forced.status("applied")
                    }
                }
                let periods = others.map(\.firstSnapshotPeriod).sorted { $0.began < $1.began }
                try #require(!periods[0].began.isEmpty && periods[0].ended <= periods[1].began, "\(periods)")
            }
        }

        @Test func `a forced master stays if the others have only elected a master`() throws {
            try runSplit { cluster, forced, others in
                for node in others { node.kill() }
                try force(forced)
                try write(100, onMasterOf: [forced])
                try forced.hold()
                for node in others { try node.launch() }
                try waitUntil("they have a master") { others.contains { $0.standing?.isMaster == true } }
                forced.signal(SIGCONT)
                try waitUntilReunited(cluster, with: ["100"])
            }
        }

        @Test(arguments: [false, true])
        func `a node with writes does not follow a forced master before a client has written there`(isForcedToo: Bool)
            throws
        {
            try runSplit { cluster, forced, others in
                forced.kill()
                try write(1, onMasterOf: others)
                for node in others { node.kill() }
                try forced.launch()
                try force(forced)
                try others[0].launch()
                try waitUntil("the master says so") {
                    forced.health?.contains("This master lacks writes of node 1") == true
                }
                #expect(try others[0].status("writes.cut_off") == "none")
                if isForcedToo {
                    try force(others[0])
                    try waitUntil("the first one follows") { forced.ask("SELECT v FROM d.t")?.rows.count == 1 }
                }
                try others[1].launch()
                try waitUntilReunited(cluster, with: ["1"])
                try waitUntilWell(cluster)
            }
        }

        @Test func `a master that has served throughout keeps its writes`() throws {
            try runSplit { cluster, forced, others in
                // The node loses the others by looking for them at addresses where no node listens.
                try forced.stop()
                let list: String = forced.data + "/members"
                let port: UInt16 = forced.port
                let wrong: String = others.map { "-e s/:\($0.port)\\ /:\(Ports.next())\\ /" }.joined(separator: " ")
                try #require(Processes.shell("sed -i -e 1d \(wrong) \(list)").code == 0)
                forced.master = nil
                forced.settings["listen"] = "\"127.0.0.1:\(Ports.next())\""
                forced.settings["role"] = "\"master\""
                try forced.launch()
                let console: String = "\(Processes.quoted(NodeProcess.binary)) console \(forced.data) -e"
                try waitUntil("it is promoted") { Processes.shell("\(console) '.promote force'").code == 0 }
                try waitUntil("it takes a write") {
                    Processes.shell("\(console) 'INSERT IGNORE INTO d.t VALUES (100)'").code == 0
                }
                try write(1, onMasterOf: others)
                try forced.stop()
                forced.settings["listen"] = "\"127.0.0.1:\(port)\""
                try forced.launch()
                try waitUntilReunited(cluster, with: ["1"])
                #expect(
                    try forced.status("writes.cut_off").hasPrefix("after 0-1-")
                        && others[0].status("writes.cut_off") == "none"
                )
            }
        }
    }
}
