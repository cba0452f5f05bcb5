import BlockingClient
import ClusterModel
import Digests
import StatementGate
import Synchronization
import Testing

@testable import BackupRepository

private final class MemoryStore: ObjectStore {
    let objects = Mutex<[String: [UInt8]]>([:])

    func put(_ name: String, _ bytes: [UInt8]) { objects.withLock { $0[name] = bytes } }
    func get(_ name: String) -> [UInt8]? { objects.withLock { $0[name] } }
    func remove(_ name: String) { objects.withLock { $0[name] = nil } }

    func list(_ directory: String) -> [String] {
        let names = objects.withLock { $0.keys.filter { $0.hasPrefix(directory + "/") } }
        return Set(names.map { String($0.dropFirst(directory.count + 1).prefix { $0 != "/" }) }).sorted()
    }
}

struct RepositoryTests {
    private let store = MemoryStore()
    private let key = Array("0123456789abcdef".utf8)

    private func open(key: [UInt8]?) throws -> Repository { try Repository(store, location: "memory", key: key, creatingFor: ("ddb", "id")) }

    @Test func `an encrypted object opens only unchanged, under its name and with its key`() throws {
        let repository = try open(key: key)
        try repository.write("a", [1, 2, 3])
        #expect(try repository.read("a") == [1, 2, 3])
        let object = try #require(store.get("cluster-ddb/a"))
        store.put("cluster-ddb/b", object)
        #expect(throws: OperationFailure.self) { try repository.read("b") }
        for index in object.indices {
            var altered = object
            altered[index] ^= 1
            store.put("cluster-ddb/a", altered)
            #expect(throws: OperationFailure.self) { try repository.read("a") }
        }
        for other in [nil, key.reversed()] as [[UInt8]?] { #expect(throws: OperationFailure.self) { try open(key: other) } }
    }

    @Test func `retention keeps the newest base backup before the cutoff, and the log after it`() throws {
        let history = try History(creating: "h", in: open(key: nil), after: .start)
        for number: UInt64 in 1...4 {
            let last = GTID(domain: 0, server: 1, sequence: number * 10)
            try history.repository.write("h/base/\(number)/manifest", fields: ["position": "0-1-\(number * 10 - 5)", "time": "\(number * 100)"])
            let name = History.Segment.objectName(first: number * 10 - 9, upload: "u", part: 0, end: (last, Moment(seconds: 1)))
            try history.repository.write("h/" + name, [])
        }
        try history.expire(before: Moment(seconds: 299))
        #expect(try history.bases().map(\.name) == ["2", "3", "4"])
        var kept: [UInt64] = []
        try history.forEachSegment(after: 0) {
            kept.append($0.last.sequence)
            return true
        }
        #expect(kept == [20, 30, 40])
    }

    @Test func `a base backup from a wrong clock neither hides a later one nor expires an earlier one`() throws {
        let history = try History(creating: "h", in: open(key: nil), after: .start)
        for (sequence, time) in [(10, 200), (20, 9000), (30, 5), (40, 400)] {
            try history.repository.write("h/base/\(padded(time, 4))/manifest", fields: ["position": "0-1-\(sequence)", "time": "\(time)"])
        }
        try history.expire(before: Moment(seconds: 100))
        #expect(try history.bases().map(\.position.sequence) == [10, 20, 30, 40])
        #expect(try RestorePlan(history.repository, target: .latest).base.position.sequence == 40)
        #expect(try RestorePlan(history.repository, target: .time(Moment(seconds: 200))).base.position.sequence == 10)
        try history.expire(before: Moment(seconds: 250))
        #expect(try history.bases().map(\.position.sequence) == [10, 20, 30, 40])
    }

    @Test func `a base backup from the future does not make an earlier history the latest`() throws {
        let repository = try open(key: nil)
        for (id, time) in [("a", Moment.now.seconds + 86_400), ("b", Moment.now.seconds + 30)] {
            _ = try History(creating: id, in: repository, after: .start)
            try repository.write("\(id)/base/\(padded(time, 10))/manifest", fields: ["position": "0-1-1", "time": "\(time)"])
        }
        #expect(try RestorePlan(repository, target: .latest).history.id == "b")
    }

    @Test func `a base backup from the future neither stops expiry nor counts for the schedule`() throws {
        let history = try History(creating: "h", in: open(key: nil), after: .start)
        for (sequence, time) in [(10, 100), (20, Moment.now.seconds + 86_400), (30, 300), (40, 400)] {
            try history.repository.write("h/base/\(padded(time, 10))/manifest", fields: ["position": "0-1-\(sequence)", "time": "\(time)"])
        }
        #expect(try history.baseTimes().map(\.seconds) == [100, 300, 400])
        try history.expire(before: Moment(seconds: 350))
        #expect(try history.bases().map(\.position.sequence) == [30, 40])
    }

    /// Source: the examples of https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
    @Test func `signatures are those that AWS publishes`() {
        let signer = RequestSigner(accessKeyID: "AKIAIOSFODNN7EXAMPLE", secretKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", region: "us-east-1")
        func signature(_ method: String, _ path: String, _ query: [String: String], _ more: [String: String], body: String = "") -> Substring {
            let headers = [
                "host": "examplebucket.s3.amazonaws.com", "x-amz-date": "20130524T000000Z",
                "x-amz-content-sha256": Digests.hex(Digests.sha256(Array(body.utf8))),
            ]
            return signer.authorization(method, path: path, query: query, headers: headers.merging(more) { $1 }).suffix(64)
        }
        #expect(signature("GET", "/test.txt", [:], ["range": "bytes=0-9"]) == "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41")
        #expect(signature("GET", "/", ["lifecycle": ""], [:]) == "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543")
        #expect(signature("GET", "/", ["prefix": "J", "max-keys": "2"], [:]) == "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7")
        let more = ["date": "Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class": "REDUCED_REDUNDANCY"]
        let put = signature("PUT", "/test$file.text", [:], more, body: "Welcome to Amazon S3.")
        #expect(put == "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd")
    }

    @Test func `a time has a zone, and must exist`() {
        for text in ["2026-01-31T12:00:00Z", "2026-01-31 13:30+01:30", "2026-01-31 07:00:00.9 -05"] {
            #expect(Moment(text)?.text == "2026-01-31T12:00:00Z")
        }
        for text in ["2026-02-30T12:00:00Z", "2026-01-31", "yesterday", "2026-01-31T24:00Z"] { #expect(Moment(text) == nil) }
    }

    @Test func `a search names the tables of DDL, and nothing else`() {
        let changes = [
            "DROP TABLE IF EXISTS `a`,`x`.`b c` /* generated by server */": ["d.a, x.b c", "drop"], "truncate t": ["d.t", "truncate"],
            "/* app */ DROP DATABASE shop": ["shop.*", "drop"], "RENAME TABLE a TO b": ["d.a, d.b", "rename"],
            "CREATE USER u IDENTIFIED BY 'secret'": ["", "create"], "-- cleanup\nTRUNCATE t": ["d.t", "truncate"],
            "# a\n# b\nDROP TABLE t": ["d.t", "drop"], "/*!40000 DROP DATABASE IF EXISTS `shop`*/": ["shop.*", "drop"],
            "SET STATEMENT lock_wait_timeout=1 FOR ALTER ONLINE IGNORE TABLE t DROP c": ["d.t", "alter"],
        ]
        for (sql, change) in changes {
            #expect(
                LogSearch.definitionChange(LoggedStatement(Array(sql.utf8), database: "d", mode: .standard))
                    == LogSearch.Change(table: change[0], kind: change[1]))
        }
    }
}
