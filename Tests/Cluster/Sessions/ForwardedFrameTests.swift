import ClusterHarness
import Foundation
import Testing

/// Plays a slave that forwards a driver's session. It builds its frames by hand, without the product's encoders.
private final class FrameClient {
    private let client: Client
    private var input: [UInt8] = []

    init(_ master: NodeProcess) throws {
        client = try master.connect()
        try client.send(".forwarded 2 6\n")
        while !input.contains(10) { input += try client.bytes() }
        #expect(input.starts(with: "OK".utf8))
        input = []
        try send([6, 2, 1])
        #expect(try error() == nil)
    }

    func send(_ frames: [UInt8]...) throws {
        try client.send(
            frames.flatMap { frame in (0..<3).map { UInt8(truncatingIfNeeded: frame.count >> (8 * $0)) } + [0] + frame }
        )
    }

    /// Sends a payload of any size, in packets of at most 16 MB.
    func send(large payload: [UInt8]) throws {
        for start in stride(from: 0, through: payload.count, by: 0xff_ffff) {
            try send(Array(payload[start..<min(start + 0xff_ffff, payload.count)]))
        }
    }

    /// Reads one reply, or its frames up to one of the given kind.
    func reply(upTo kind: UInt8 = 8) throws -> [[UInt8]] {
        var frames: [[UInt8]] = []
        while frames.last?.first != 8, frames.last?.first != kind {
            while input.count < 4 || input.count < 4 + length {
                let more = try client.bytes()
                guard !more.isEmpty else { throw NotInTime(description: "the master closed the connection") }
                input += more
            }
            frames.append(Array(input[4..<4 + length]))
            input.removeFirst(4 + length)
        }
        return frames
    }

    private var length: Int { Int(input[0]) | Int(input[1]) << 8 | Int(input[2]) << 16 }

    /// Reads one reply, and returns the text of its error.
    func error() throws -> String? { try reply().first { $0[0] == 6 }.map { String(decoding: $0, as: UTF8.self) } }

    func ok(_ statements: String...) throws {
        for sql in statements {
            try send([13] + sql.utf8)
            #expect(try error() == nil, "\(sql)")
        }
    }

    func commit(id: String) throws -> String? {
        try send([12, 64] + [UInt8](repeating: 0, count: 24) + id.utf8, [13] + "COMMIT".utf8)
        return try error()
    }

    /// Sends the identity of session 1 of node 2.
    func identify(level: UInt8) throws {
        try send([11, 1, 0, 0x80, 0x40, 0] + [UInt8](repeating: 0, count: 8) + [level, 0])
        #expect(try error() == nil)
    }

    func write(_ sql: String, id: String, isRepetition: Bool = false) throws -> String? {
        try send([12, isRepetition ? 2 : 0] + [UInt8](repeating: 0, count: 24) + id.utf8, [13] + sql.utf8)
        return try error()
    }

    func outcome(of id: String) throws -> String {
        try send([16] + id.utf8)
        return String(decoding: try reply()[0], as: UTF8.self)
    }
}

extension LongTier {
    @Suite struct ForwardedFrameTests {
        private func run(_ settings: [String: String] = [:], _ body: (Cluster) throws -> Void) throws {
            try Cluster.run(slaves: 1, settings) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT PRIMARY KEY, v INT)")
                try cluster.waitForSlaves()
                try body(cluster)
            }
        }

        private func id(_ number: Int, ageSeconds: Double = 0) -> String {
            """
            ddbnode:\(String(UInt64(Date.now.timeIntervalSince1970 - ageSeconds) * 1000 | 1 << 48, radix: 16))-\(number)
            """
        }

        @Test func `a COMMIT that arrives after its slave was told of a rollback is refused`() throws {
            try run { cluster in
                let session = try FrameClient(cluster.master)
                let asking = try FrameClient(cluster.master)
                let first = id(1)
                let second = id(2)
                try session.ok("BEGIN", "INSERT INTO d.t VALUES (1, 1)")
                #expect(try session.commit(id: first) == nil)
                #expect(try asking.outcome(of: first).contains("committed"))

                try session.ok("BEGIN", "INSERT INTO d.t VALUES (2, 2)")
                #expect(try asking.outcome(of: second).contains("none"))
                #expect(try session.commit(id: second)?.contains("ID-GONE") == true)
                #expect(try cluster.master.root("SELECT GROUP_CONCAT(id) FROM d.t") == "1")
            }
        }

        @Test func `an autocommit write that arrives after its rollback is refused, also if its slave repeats it`()
            throws
        {
            try run { cluster in
                let session = try FrameClient(cluster.master)
                let asking = try FrameClient(cluster.master)
                try session.identify(level: 3)
                let earlier = id(1)
                let asked = id(2)
                #expect(try asking.outcome(of: asked).contains("none"))
                for isRepetition in [false, true] {
                    #expect(
                        try session.write("INSERT INTO d.t VALUES (1, 1)", id: asked, isRepetition: isRepetition) != nil
                    )
                }
                #expect(try session.write("INSERT INTO d.t VALUES (4, 4)", id: earlier) == nil)
                #expect(try cluster.master.root("SELECT GROUP_CONCAT(id) FROM d.t") == "4")
            }
        }

        @Test func `the master gives no outcome for an ID that it may have deleted`() throws {
            try run { cluster in
                let asking = try FrameClient(cluster.master)
                #expect(try asking.outcome(of: id(1, ageSeconds: 240)).contains("none"))
                #expect(try asking.outcome(of: id(1, ageSeconds: 360)).contains("not known"))
            }
        }

        @Test func `a COMMIT never runs behind an ID that could not be stored`() throws {
            try run { cluster in
                let session = try FrameClient(cluster.master)
                try session.ok("BEGIN", "INSERT INTO d.t VALUES (1, 1)", "DELETE FROM d.t")
                #expect(try session.commit(id: id(0)) == nil)
                try cluster.master.root(
                    """
                    SET sql_log_bin=0; CREATE TRIGGER ddbnode.refuse BEFORE INSERT ON ddbnode.outcomes FOR EACH ROW \
                    SIGNAL SQLSTATE '45000'
                    """
                )
                try session.ok("BEGIN", "INSERT INTO d.t VALUES (1, 1)")
                #expect(try session.commit(id: id(1))?.contains("ID-GONE") == true)
                #expect(try cluster.master.root("SELECT COUNT(*) FROM d.t") == "0")

                // A real slave then commits without an ID.
                let driver = try Driver(cluster.slave(1))
                for sql in ["BEGIN", "INSERT INTO d.t VALUES (2, 2)", "COMMIT"] { try driver.run(sql) }
                #expect(try cluster.master.root("SELECT GROUP_CONCAT(id) FROM d.t") == "2")
            }
        }

        private static let littleMemory = ["limits": #"{"lineBytes": 1048576, "allRequestBytes": 1048576}"#]

        @Test(arguments: [(4, "MEMORY-LIMIT"), (70, "LINE-TOO-LONG")])
        func `a statement that exceeds a limit is skipped, and its transaction goes on`(megabytes: Int, code: String)
            throws
        {
            try run(code == "MEMORY-LIMIT" ? Self.littleMemory : [:]) { cluster in
                let session = try FrameClient(cluster.master)
                try session.ok("BEGIN", "INSERT INTO d.t VALUES (1, 1)")
                try session.send(
                    large: [13] + "INSERT INTO d.t VALUES (9, 9)".utf8 + [UInt8](repeating: 32, count: megabytes << 20)
                )
                #expect(try session.error()?.contains(code) == true)
                try session.ok("INSERT INTO d.t VALUES (2, 2)", "COMMIT")
                #expect(try cluster.master.root("SELECT GROUP_CONCAT(id ORDER BY id) FROM d.t") == "1,2")
            }
        }

        @Test func `a part of a file is not skipped when the memory for requests is used up`() throws {
            try run(Self.littleMemory) { cluster in
                let session = try FrameClient(cluster.master)
                try cluster.master.connect().ok("CREATE TABLE d.texts (v TEXT)")
                try session.send([13] + "LOAD DATA LOCAL INFILE 'rows' INTO TABLE d.texts".utf8)
                let frames = try session.reply(upTo: 10)
                try #require(frames.last?.first == 10, "\(String(decoding: frames[0], as: UTF8.self))")
                let line = Array((String(repeating: "x", count: 999) + "\n").utf8)
                try session.send([8] + Array(repeating: line, count: 4000).joined(), [8])
                #expect(try session.error() == nil)
                #expect(try cluster.master.root("SELECT COUNT(*) FROM d.texts") == "4000")
            }
        }

        @Test func `a switchover waits for the whole request that a node of the former release has forwarded`() throws {
            try Cluster.runWithSchema(["CREATE TABLE t (i INT PRIMARY KEY)"]) { cluster in
                let session = try FrameClient(cluster.master)
                try session.send(
                    [13]
                        + "SET @i = 1; INSERT INTO d.t VALUES (@i); SELECT SLEEP(3); INSERT INTO d.t VALUES (@i + 1)"
                        .utf8
                )
                try waitUntil("the request runs") { try cluster.master.root("SHOW PROCESSLIST").contains("User sleep") }
                try cluster.switchOver(to: cluster.slave(1))
                #expect(try session.error() == nil)
                #expect(try Driver(cluster.slave(1)).run("SELECT i FROM d.t") == ["1", "2"])
            }
        }

        /// The session's next statement would find the change of role, and end the session with its locks.
        @Test func `a session that has begun before its master's takeover claims no named lock`() throws {
            let claim: [UInt8] = [28] + [UInt8](repeating: 0, count: 8) + [1] + "a".utf8
            try Cluster.run { cluster in
                let earlier = try FrameClient(cluster.master)
                try cluster.switchOver(to: cluster.slave(1))
                try cluster.switchOver(to: cluster.master)
                try earlier.send(claim)
                #expect(try earlier.error()?.contains("NOT-MASTER") == true)
                #expect(try cluster.master.root("SELECT IS_FREE_LOCK('a')") == "1")

                let later = try FrameClient(cluster.master)
                try later.send(claim)
                #expect(try later.error()?.contains("another session may have had its locks") == true)
            }
        }

        @Test func `a statement on the direct path is listed and can be killed, and its transaction goes on`() throws {
            try run { cluster in
                let holder = try FrameClient(cluster.master)
                let session = try FrameClient(cluster.master)
                try holder.ok("BEGIN", "INSERT INTO d.t VALUES (1, 1)")
                try session.ok("BEGIN", "INSERT INTO d.t VALUES (2, 2)")
                for isListed in [false, true] {
                    try session.send([13] + "UPDATE d.t SET v = 9 WHERE id = 1".utf8)
                    try waitUntil("the update waits") {
                        try cluster.master.root("SHOW PROCESSLIST").contains("UPDATE d.t")
                    }
                    if isListed {
                        #expect(try cluster.master.connect().rows(".sessions").contains { $0.contains("UPDATE d.t") })
                    }
                    try session.send([9])
                    #expect(try session.error()?.contains("interrupted") == true)
                }
                try holder.ok("ROLLBACK")
                try session.ok("COMMIT")
                #expect(try cluster.master.root("SELECT GROUP_CONCAT(id, '=', v) FROM d.t") == "2=2")
            }
        }
    }
}
