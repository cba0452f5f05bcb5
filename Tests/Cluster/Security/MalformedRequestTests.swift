import ClusterHarness
import Digests
import Foundation
import MySQLProtocol
import Testing

extension LongTier {
    @Suite struct MalformedRequestTests {
        /// Requests of real drivers, some of them damaged, on connections that were let in.
        @Test func `whatever a driver sends, the node lives on and keeps nothing of it`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let packets = try Self.packets()
                for node in cluster.nodes {
                    var random = SystemRandomNumberGenerator()
                    func send(_ connections: Int) throws {
                        for _ in 0..<connections {
                            try Self.talk(
                                to: node.driverSocket,
                                (0..<12).flatMap { _ in Self.damaged(packets, &random) }
                            )
                        }
                    }
                    try send(50)
                    let before = try Holdings(node)
                    let memory = node.memory
                    try send(400)
                    try node.waitUntilBack(to: before, kept: 16, after: "nonsense")
                    #expect(node.memory - memory < 32 << 20, "grown by \((node.memory - memory) >> 20) MB")
                    #expect(try Driver(node).run("SELECT 1") == ["1"])
                }
            }
        }

        @Test func `a pipelined execution keeps the database and the settings of its preparation`() throws {
            try Cluster.run(slaves: 1) { cluster in
                let client = try cluster.master.connect()
                for name in ["one", "two"] {
                    for sql in ["CREATE DATABASE \(name)", "CREATE TABLE \(name).t SELECT 'row of \(name)' AS v"] {
                        try client.ok(sql)
                    }
                }
                try cluster.waitForSlaves()
                func answer(_ node: NodeProcess, preparing sql: String, then change: String) throws -> String {
                    let executeLast: [UInt8] = [0x17, 0xff, 0xff, 0xff, 0xff, 0, 1, 0, 0, 0]
                    let commands = [
                        [3] + Array("USE one".utf8), [0x16] + Array(sql.utf8), [3] + Array(change.utf8), executeLast,
                    ]
                    let connection = try Self.open(
                        node.driverSocket,
                        commands.flatMap { PacketWriter.framed($0, sequence: 0) }
                    )
                    defer { close(connection) }
                    shutdown(connection, Int32(SHUT_WR))
                    return String(decoding: Self.answer(connection), as: UTF8.self)
                }
                for node in cluster.nodes {
                    #expect(try answer(node, preparing: "SELECT v FROM t", then: "USE two").contains("row of one"))
                    #expect(
                        try answer(node, preparing: "SELECT 0 || 1", then: "SET sql_mode = PIPES_AS_CONCAT").contains(
                            "prepare it again"
                        )
                    )
                }
            }
        }

        @Test func `requests that never end take no more memory than all clients may`() throws {
            try Cluster.run(slaves: 0, ["limits": #"{"allRequestBytes": 33554432}"#]) { cluster in
                let node = cluster.master
                let before = node.memory
                let piece = [UInt8](repeating: 0x78, count: 4_000_000)
                let clients = try (0..<60).map { _ in
                    try Self.open(node.driverSocket, [0xf0, 0xff, 0xff, 0, 3] + piece)
                }
                defer { for client in clients { close(client) } }
                #expect(node.memory - before < 150 << 20, "grown by \((node.memory - before) >> 20) MB")
                #expect(try Driver(node).run("SELECT 1") == ["1"])
            }
        }

        @Test func `what comes behind the wish for TLS is not taken for the client's word`() throws {
            try Cluster.run(slaves: 0) { cluster in
                var whole = Self.response
                whole.capabilities.insert(.tls)
                let wish = Array(whole.payload.prefix(32))
                let sql = Array("CREATE DATABASE injected".utf8)
                let login = [UInt8(whole.payload.count), 0, 0, 2] + whole.payload
                let connection = try Self.connect(
                    cluster.master.driverSocket,
                    [32, 0, 0, 1] + wish + login + [UInt8(sql.count + 1), 0, 0, 0, 3] + sql
                )
                defer { close(connection) }
                #expect(Self.answer(connection).count < 200, "the greeting, and TLS's word that this is none")
                #expect(try cluster.master.root("SHOW DATABASES LIKE 'injected'") == "")
            }
        }

        @Test func `a login that comes byte by byte is not waited for`() throws {
            try Cluster.run(slaves: 0) { cluster in
                let slow = try Self.connect(cluster.master.driverSocket, [])
                defer { close(slow) }
                let took = try timed {
                    try waitUntil("the node closes it", within: 20) {
                        usleep(200_000)
                        return send(slow, [1], 1, Int32(MSG_NOSIGNAL)) < 0
                    }
                }
                #expect(took > .seconds(5), "\(took)")
            }
        }

        /// The node itself challenges a user who has no account.
        @Test(arguments: [true, false]) func `logins that stall leave the pool to others, give way, and are on record`(
            hasAccount: Bool
        ) throws {
            let accounts =
                ["CREATE USER open@localhost"] + (hasAccount ? ["CREATE USER app@localhost IDENTIFIED BY 'p'"] : [])
            try Cluster.withAccounts(slaves: 0, ["pool": #"{"connectionsMax": 8}"#, "loops": "1"], making: accounts) {
                cluster in
                let node = cluster.master
                let boss = try node.login("boss")
                let stalled = try (0..<10).map { _ in try Self.open(node.driverSocket, []) }
                defer { for client in stalled { close(client) } }
                let asked = {
                    try Int(
                        node.root(
                            """
                            SELECT COUNT(*) FROM information_schema.processlist WHERE user LIKE 'unauth%' OR user = \
                            'app'
                            """
                        )
                    ) ?? 0
                }
                try waitUntil("one is challenged") {
                    try hasAccount ? asked() > 0 : stalled.contains(where: Self.hasPacketAfterGreeting)
                }
                let took = try timed {
                    try boss.ok("CREATE DATABASE d")
                    _ = try Driver(node, user: "open")
                }
                #expect(took < .seconds(5), "\(took)")
                #expect(try asked() <= 4, "two, and two that are just closing")
                for client in stalled { shutdown(client, Int32(SHUT_RDWR)) }
                try waitUntil("each is on record") {
                    try boss.rows(".events").count { $0.contains(#""user":"app""#) } == stalled.count
                }
            }
        }

        @Test func `compressed requests inflate no further than all clients' may`() throws {
            try Cluster.run(slaves: 0, ["limits": #"{"allRequestBytes": 33554432}"#]) { cluster in
                var response = Self.response
                response.capabilities.insert(.compression)
                let client = try Self.connect(
                    cluster.master.driverSocket,
                    [UInt8(response.payload.count), 0, 0, 1] + response.payload
                )
                defer { close(client) }
                var heard = [UInt8]()
                var chunk = [UInt8](repeating: 0, count: 1024)
                try waitUntil("the greeting and OK are there") {
                    let count = recv(client, &chunk, chunk.count, 0)
                    heard += chunk.prefix(max(0, count))
                    return heard.count > 4 + Int(heard.first ?? 0)
                }
                let packed = try #require(
                    [UInt8](repeating: 0xff, count: 0xff_ffff).withUnsafeBytes { Compression.deflated($0) }
                )
                let head: [UInt8] =
                    [0, 8, 16].map { UInt8(truncatingIfNeeded: packed.count >> $0) } + [0, 0xff, 0xff, 0xff]
                let bomb = (0..<8).flatMap { _ in head + packed }
                _ = send(client, bomb, bomb.count, Int32(MSG_NOSIGNAL))
                try waitUntil("it is disconnected") { cluster.master.logText.contains("limits.allRequestBytes") }
                #expect(try Driver(cluster.master).run("SELECT 1") == ["1"])
            }
        }

        @Test func `a file that never comes holds no table, and one that comes too fast no memory`() throws {
            try Cluster.run { cluster in
                let master = cluster.master
                let holder = try cluster.master.connect(timeout: 10)
                for sql in ["CREATE DATABASE d", "CREATE TABLE d.t (v INT PRIMARY KEY)"] { try holder.ok(sql) }
                var response = Self.response
                response.capabilities.insert(.localFiles)
                let request =
                    PacketWriter.framed(response.payload, sequence: 1)
                    + PacketWriter.framed([3] + Array("LOAD DATA LOCAL INFILE 'f' INTO TABLE d.t".utf8), sequence: 0)
                let loads = {
                    try master.root("SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'LOAD%'")
                }

                try holder.ok("LOCK TABLES d.t WRITE")
                let gone = try Self.connect(master.driverSocket, request)
                try waitUntil("it waits for the table") { try loads() == "1" }
                close(gone)
                try waitUntil("the node knows that it is gone") { try master.status("clients") == "2" }
                try holder.ok("UNLOCK TABLES")
                try waitUntil("its statement is over", within: 10) { try loads() == "0" }

                for sql in ["BEGIN", "INSERT INTO d.t VALUES (1)"] { try holder.ok(sql) }
                let fast = try Self.connect(cluster.slave(1).driverSocket, request)
                defer { close(fast) }
                var chunk = [UInt8](repeating: 0, count: 1024)
                try waitUntil("it is asked for the file") {
                    let count = recv(fast, &chunk, chunk.count, 0)
                    return chunk.prefix(max(0, count)).suffix(2) == [0xfb, UInt8(ascii: "f")]
                }
                // The first row waits for the holder's.
                let part = PacketWriter.framed(Array(String(repeating: "1\n", count: 1 << 19).utf8), sequence: 2)
                let takenMiB = (0..<200).prefix { _ in send(fast, part, part.count, Int32(MSG_NOSIGNAL)) == part.count }
                    .count
                #expect(takenMiB < 100)
            }
        }

        private static func packets() throws -> [[UInt8]] {
            let file = URL(
                fileURLWithPath: repositoryRoot + "/Tests/Unit/Protocols/MySQLProtocolTests/Golden/drivers.packets"
            )
            var rest = [UInt8](try Data(contentsOf: file))[...]
            var found = [[UInt8]]()
            while rest.count >= 4 {
                let count = 4 + Int(rest[rest.startIndex]) + Int(rest[rest.startIndex + 1]) << 8
                // What numbers itself otherwise belongs to a login.
                if rest[rest.startIndex + 3] == 0 { found.append(Array(rest.prefix(count))) }
                rest = rest.dropFirst(count)
            }
            return found
        }

        private static func damaged(_ packets: [[UInt8]], _ random: inout SystemRandomNumberGenerator) -> [UInt8] {
            var packet = packets.randomElement(using: &random) ?? []
            for _ in 0..<Int.random(in: 0...2, using: &random) {
                // The head rarely: what follows would be read as a part of it.
                let first = Int.random(in: 0..<20, using: &random) == 0 ? 0 : 4
                guard first < packet.count else { break }
                packet[Int.random(in: first..<packet.count, using: &random)] = UInt8.random(in: 0...255, using: &random)
            }
            return packet
        }

        /// Sends all at once, and reads until the node has said all that it has to say.
        private static func talk(to path: String, _ requests: [UInt8]) throws {
            let descriptor = try open(path, requests)
            defer { close(descriptor) }
            shutdown(descriptor, Int32(SHUT_WR))
            _ = answer(descriptor)
        }

        /// All until the node closes it.
        private static func answer(_ descriptor: Int32) -> [UInt8] {
            var all: [UInt8] = []
            var chunk = [UInt8](repeating: 0, count: 65536)
            while true {
                let count = recv(descriptor, &chunk, chunk.count, 0)
                guard count > 0 else { return all }
                all += chunk.prefix(count)
            }
        }

        private static var response: HandshakeResponse {
            var response = HandshakeResponse(
                capabilities: [.protocol41, .secureConnection, .pluginAuth, .transactions],
                user: Array("app".utf8)
            )
            response.plugin = Array("mysql_native_password".utf8)
            return response
        }

        /// Logs in and sends that; the connection is the caller's.
        private static func hasPacketAfterGreeting(_ client: Int32) -> Bool {
            var bytes = [UInt8](repeating: 0, count: 1024)
            return recv(client, &bytes, bytes.count, Int32(MSG_PEEK | MSG_DONTWAIT)) > 4 + Int(bytes[0])
        }

        private static func open(_ path: String, _ requests: [UInt8]) throws -> Int32 {
            let login = response.payload
            return try connect(path, [UInt8(login.count), 0, 0, 1] + login + requests)
        }

        private static func connect(_ path: String, _ bytes: [UInt8]) throws -> Int32 {
            let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
            var limit = timeval(tv_sec: 5, tv_usec: 0)
            for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
                setsockopt(descriptor, SOL_SOCKET, option, &limit, socklen_t(MemoryLayout<timeval>.size))
            }
            var address = sockaddr_un()
            address.sun_family = sa_family_t(AF_UNIX)
            withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
            let isConnected = withUnsafePointer(to: &address) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                    Glibc.connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size)) == 0
                }
            }
            try #require(isConnected)
            _ = bytes.withUnsafeBytes { Glibc.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
            return descriptor
        }
    }
}
