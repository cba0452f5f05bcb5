import ClusterHarness
import Testing

extension LongTier {
    /// The numbers of a domain are consecutive: a transaction that is missing on the way is noticed.
    @Suite struct LogGapTests {
        @Test(arguments: ["false", "true"])
        func `a frame that is lost on the way is noticed, and comes over the next link`(compression: String)
            throws
        {
            let cluster = try Cluster()
            defer { cluster.remove() }
            let settings = ["replication": #"{"compression": \#(compression)}"#]
            let master = try cluster.add("master", settings)
            let proxy = try LinkProxy(to: master.port, losesFrames: true)
            defer { proxy.stop() }
            let slave = try cluster.add("slave", settings, through: proxy.port)
            for node in cluster.nodes {
                try node.launch()
                try node.waitUntilServing()
            }
            let client = try master.connect()
            try client.ok("CREATE DATABASE d")
            try client.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
            try client.ok("INSERT INTO d.t VALUES (1)")
            try cluster.waitForSlaves()
            proxy.dropNextEvents()
            let lost = try #require(try client.ok("INSERT INTO d.t VALUES (2)").gtid)
            try waitUntil("the frame is lost") { proxy.framesDropped == 1 }
            for value in 3...6 { try client.ok("INSERT INTO d.t VALUES (\(value))") }
            try cluster.waitForSlaves()
            try cluster.requireSameEverywhere()
            #expect(try slave.connect().value("SELECT GROUP_CONCAT(v ORDER BY v) FROM d.t") == "1,2,3,4,5,6")
            let parts = lost.split(separator: "-").compactMap { UInt64($0) }
            let explanation =
                "transaction 0-1-\(parts[2] + 1) comes after 0-1-\(parts[2] - 1): what is between them is missing"
            #expect(slave.logs(explanation), "\(lost)")
        }

        @Test func `a commit that waits for good behind a gap is named, and gone after the documented way out`() throws
        {
            try Cluster.run(slaves: 2) { cluster in
                let old = cluster.master
                let new = cluster.slave(1)
                let client = try old.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try client.ok("INSERT INTO d.t VALUES (1)")
                try cluster.waitForSlaves()
                try waitUntil("commits wait") { try old.status("commits").contains("2 nodes") }
                let socket = old.socket
                let waits = Background {
                    Processes.shell(
                        """
                        mariadb --no-defaults -S \(socket) -uroot -e 'SET gtid_seq_no=5000; INSERT INTO d.t VALUES (2)'
                        """
                    ).code
                }
                try waitUntil("it is named") {
                    try old.status("health").contains("transaction 0-1-5000 comes after 0-1-3")
                }
                #expect(try old.status("health").hasPrefix("Writes are blocked permanently on this master"))
                old.kill()
                #expect(try waits.value() != 0)
                try new.connect().ok(".promote")
                try new.connect().ok("INSERT INTO d.t VALUES (3)")
                try old.launch()
                try waitUntil("the old master follows", within: 60) {
                    (try? old.status("health").hasPrefix("All is well")) ?? false
                }
                for node in cluster.nodes {
                    try waitUntil("\(node.name) has what counts") {
                        try node.connect().rows("SELECT v FROM d.t ORDER BY v") == ["1", "3"]
                    }
                }
            }
        }

        @Test func `a number that root's session leaves out makes slaves take a snapshot, and no row is missing`()
            throws
        {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (v INT PRIMARY KEY)")
                try cluster.waitForSlaves()
                try cluster.master.root("SET gtid_seq_no=5000; INSERT INTO d.t VALUES (1)")
                try client.ok("INSERT INTO d.t VALUES (2)")
                try waitUntil("the slave has a snapshot") {
                    try cluster.slave(1).connect().value("SELECT COUNT(*) FROM d.t") == "2"
                }
                try client.ok("INSERT INTO d.t VALUES (3)")
                try cluster.waitForSlaves()
                try cluster.requireSameEverywhere()
                #expect(
                    cluster.slave(1).logs("transaction 0-1-5000 comes after 0-1-2: what is between them is missing")
                )
            }
        }
    }
}
