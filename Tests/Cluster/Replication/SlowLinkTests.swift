import ClusterHarness
import Dispatch
import Glibc
import Synchronization
import Testing

/// Asks a node again and again, and keeps how long the longest answer took.
private final class Watch: Sendable {
    private let isOver = Atomic(false)
    private let longest = Mutex(Duration.zero)
    private let group = DispatchGroup()

    init(_ node: NodeProcess, _ request: String) {
        let port = node.port
        DispatchQueue(label: "watch").async(group: group) { [self] in
            do {
                let client = try Client(port: port, timeout: 30)
                while !isOver.load(ordering: .relaxed) {
                    let took = try timed { _ = try client.run(request) }
                    longest.withLock { $0 = max($0, took) }
                    usleep(5000)
                }
            } catch {
                longest.withLock { $0 = .seconds(1000) }
            }
        }
    }

    func end() -> Duration {
        isOver.store(true, ordering: .relaxed)
        group.wait()
        return longest.withLock { $0 }
    }
}

extension LongTier {
    /// What nodes tell each other to stay a cluster never waits behind data.
    @Suite struct SlowLinkTests {
        private static let automatic = #"{"mode": "automatic", "electionTimeoutMs": 1000}"#

        /// A master and two slaves that reach it over links of that rate.
        private func run(_ bytesPerSecond: Int, _ settings: [String: String], _ body: (Cluster) throws -> Void) throws {
            try Cluster.run(slaves: 0, settings) { cluster in
                let proxies = try (0..<2).map { _ in
                    try LinkProxy(to: cluster.master.port, bytesPerSecond: bytesPerSecond)
                }
                defer { for proxy in proxies { proxy.stop() } }
                for (number, proxy) in proxies.enumerated() {
                    let slave = try cluster.add("slave\(number + 1)", settings, through: proxy.port)
                    try slave.launch()
                    try slave.waitUntilServing()
                    try waitUntil("it follows") { try slave.status("link").hasPrefix("receiving") }
                }
                try body(cluster)
            }
        }

        @Test(arguments: [(125_000, 2), (1_000_000, 8)])
        func `a large row over a slow link leaves the master in office`(rate: Int, megabytes: Int)
            throws
        {
            let settings = ["failover": Self.automatic, "replication": #"{"ackTimeoutMs": 120000}"#]
            try run(rate, settings) { cluster in
                let client = try cluster.master.connect(timeout: 120)
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT PRIMARY KEY, v LONGBLOB)")
                let epoch = try cluster.master.connect().ok(".role").word("epoch")
                let watches = cluster.nodes.map { Watch($0, ".ping") }
                let took = try timed { try client.ok("INSERT INTO d.t VALUES (1, REPEAT('x', \(megabytes << 20)))") }
                #expect(took > .seconds(megabytes * 500_000 / rate), "it went over the slow link")
                for watch in watches { #expect(watch.end() < .seconds(1)) }
                let role = try cluster.master.connect().ok(".role")
                #expect(role.word("role") == "master" && role.word("epoch") == epoch)
                try cluster.waitForSlaves()
                try cluster.requireSameEverywhere()
            }
        }

        @Test func `a slave whose journal is full hears its master, and passes writes on`() throws {
            let settings = [
                "failover": #"{"mode": "automatic", "electionTimeoutMs": 1000, "clientWaitMs": 0}"#,
                "replication":
                    #"{"journalBytesMax": 16777216, "journalSegmentBytes": 1048576, "heartbeatMs": 200, "peerTimeoutMs": 2000}"#,
            ]
            try Cluster.run(settings) { cluster in
                let client = try cluster.master.connect()
                let slave = cluster.slave(1)
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT PRIMARY KEY, v LONGBLOB)")
                try cluster.waitForSlaves()
                let socket = Processes.quoted(slave.socket)
                let lock = "LOCK TABLES d.t READ; SELECT SLEEP(300)"
                let locked = Background {
                    Processes.shell("mariadb --no-defaults -S \(socket) -uroot -e '\(lock)'").code
                }
                try waitUntil("its database can't apply") { try slave.root("SHOW PROCESSLIST").contains("SLEEP(300)") }
                for id in 0..<40 { try client.ok("INSERT INTO d.t VALUES (\(id), REPEAT('x', 1000000))") }
                let end = ContinuousClock.now + .seconds(4)
                var id = 1000
                while ContinuousClock.now < end {
                    #expect(try slave.status("link").hasPrefix("receiving"))
                    #expect(try Int(slave.status("master.last_heard_ms")) ?? 9999 < 1000)
                    try slave.connect().ok("INSERT INTO d.t VALUES (\(id), 'forwarded')")
                    id += 1
                }
                #expect(
                    try Int(slave.status("journal.bytes")) ?? 0 < 40_000_000,
                    "it takes no more of the log than it has room for"
                )
                try slave.root("KILL \(slave.process(running: "SLEEP(300)"))")
                _ = try locked.value()
                try cluster.waitForSlaves()
                try cluster.requireSameEverywhere()
            }
        }
    }
}
