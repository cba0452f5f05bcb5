import BlockingClient
import ByteCoding
import ClusterModel
import Digests
import NodeConfig
import NodeLogging
import StatementGate
import Synchronization
import Testing

@testable import BackupRepository

struct RepositoryTests {
    private let store = MemoryStore()
    private let key = Array("0123456789abcdef".utf8)

    private func open(key: [UInt8]?, format: Repository.Format = .second) throws -> Repository {
        // Release 0.2.0 wrote this header, with a key that it did not trim.
        if format == .first, let key, try store.find(repositoryHeaderName) == nil {
            let check = Hex.encode(Digests.hmacSHA256(key: key, Array("ddbnode backup check id".utf8)))
            try store.put(
                repositoryHeaderName,
                Fields.encode(["format": format.rawValue, "cluster": "ddb", "id": "id", "key": check])
            )
        }
        return try Repository(
            store,
            location: "memory",
            key: key.map(Secret.init(trimming:)),
            founder: .init(name: "ddb", id: "id")
        )
    }

    @Test func `an encrypted object opens only unchanged, under its name and with its key`() throws {
        let repository = try open(key: key)
        try repository.write("a", [1, 2, 3])
        #expect(try repository.read("a") == [1, 2, 3])
        let object = try #require(try store.get("cluster-ddb/a"))
        try store.put("cluster-ddb/b", object)
        #expect(throws: OperationFailure.self) { try repository.read("b") }
        for index in object.indices {
            var altered = object
            altered[index] ^= 1
            store.objects.withLock { $0["cluster-ddb/a"] = altered }
            #expect(throws: OperationFailure.self) { try repository.read("a") }
        }
        for other in [nil, key.reversed()] as [[UInt8]?] {
            #expect(throws: OperationFailure.self) { try open(key: other) }
        }
    }

    @Test(arguments: [Repository.Format.first, .second])
    func `a key file may have a byte order mark and blank lines, which format 1 counts`(format: Repository.Format)
        throws
    {
        let edited = [0xEF, 0xBB, 0xBF] + key + Array("\r\n \n".utf8)
        try open(key: edited, format: format).write("a", [1])
        #expect(try open(key: edited).read("a") == [1])
        #expect(((try? open(key: key)) != nil) == (format == .second))
    }

    @Test func `an environment omits secret options, and sizes do not outdate a backup`() {
        let options = [
            "file_key_management_filekey": "hush", "loose_s3_secret_key": "hush", "default_password_lifetime": "9",
            "old_mode": "",
        ]
        var environment = ServerEnvironment(options: options)
        environment.timeZone = .rules([0, 10, 255])
        environment.plugins = ["a.so", "b.so"]
        #expect(environment.options.keys.sorted() == ["default_password_lifetime", "old_mode"])
        #expect(ServerEnvironment(fields: Fields.decode(Fields.encode(environment.fields))) == environment)
        #expect(
            ServerEnvironment(options: ["innodb_buffer_pool_size": "1G"]).replaysLike(ServerEnvironment(options: [:]))
        )
        #expect(!ServerEnvironment(options: ["old_mode": ""]).replaysLike(ServerEnvironment(options: [:])))
    }

    @Test func `a time can be a span before now`() {
        let spans = ["10m ago": 600, "2 Hours ago": 7200, "1h30m ago": 5400, "1 day 1 s ago": 86_401]
        for (text, seconds) in spans {
            #expect(Moment(ago: text, now: Moment(seconds: 100_000))?.seconds == 100_000 - seconds)
        }
        for text in ["10m", "ago", "1 month ago", "-5m ago", "1.5h ago"] { #expect(Moment(ago: text) == nil) }
    }

    /// Source: the examples of https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
    @Test func `signatures are those that AWS publishes`() {
        let signer = RequestSigner(
            accessKeyID: "AKIAIOSFODNN7EXAMPLE",
            secretKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
            region: "us-east-1"
        )
        func signature(
            _ method: String,
            _ path: String,
            _ query: [String: String],
            _ more: [String: String],
            body: String = ""
        ) -> Substring {
            let headers = [
                "host": "examplebucket.s3.amazonaws.com", "x-amz-date": "20130524T000000Z",
                "x-amz-content-sha256": Hex.encode(Digests.sha256(Array(body.utf8))),
            ]
            return signer.authorization(method, path: path, query: query, headers: headers.merging(more) { $1 }).suffix(
                64
            )
        }
        #expect(
            signature("GET", "/test.txt", [:], ["range": "bytes=0-9"])
                == "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"
        )
        #expect(
            signature("GET", "/", ["lifecycle": ""], [:])
                == "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"
        )
        #expect(
            signature("GET", "/", ["prefix": "J", "max-keys": "2"], [:])
                == "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"
        )
        let more = ["date": "Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class": "REDUCED_REDUNDANCY"]
        let put = signature("PUT", "/test$file.text", [:], more, body: "Welcome to Amazon S3.")
        #expect(put == "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd")
    }

    @Test func `a time has a zone, and must exist`() {
        for text in ["2026-01-31T12:00:00Z", "2026-01-31 13:30+01:30", "2026-01-31 07:00:00.9 -05"] {
            #expect(Moment(text)?.text == "2026-01-31T12:00:00Z")
        }
        for text in ["2026-02-30T12:00:00Z", "2026-01-31", "yesterday", "2026-01-31T24:00Z"] {
            #expect(Moment(text) == nil)
        }
    }

    @Test func `a search names the tables of DDL, and nothing else`() {
        let changes = [
            "DROP TABLE IF EXISTS `a`,`x`.`b c` /* generated by server */": ["d.a, x.b c", "drop"],
            "truncate t": ["d.t", "truncate"], "TRUNCATE TABLE .b": ["d.b", "truncate"],
            "/* app */ DROP DATABASE shop": ["shop.*", "drop"], "RENAME TABLE a TO b": ["d.a, d.b", "rename"],
            "CREATE USER u IDENTIFIED BY 'secret'": ["", "create"], "-- cleanup\nTRUNCATE t": ["d.t", "truncate"],
            "# a\n# b\nDROP TABLE t": ["d.t", "drop"], "/*!40000 DROP DATABASE IF EXISTS `shop`*/": ["shop.*", "drop"],
            "SET STATEMENT lock_wait_timeout=1 FOR ALTER ONLINE IGNORE TABLE t DROP c": ["d.t", "alter"],
            "ALTER TABLE t TRUNCATE PARTITION p": ["d.t", "truncate alter"],
            "alter table t drop partition if exists p": ["d.t", "drop alter"],
            "ALTER TABLE t EXCHANGE PARTITION p WITH TABLE x.u": ["d.t, x.u", "exchange alter"],
            "ALTER TABLE t CONVERT PARTITION p TO TABLE u": ["d.t, d.u", "alter"],
            "ALTER TABLE t ADD c INT, RENAME TO u": ["d.t, d.u", "alter rename"],
            "ALTER TABLE t RENAME COLUMN a TO b": ["d.t", "alter"],
            "CREATE OR REPLACE TABLE t (a INT)": ["d.t", "create drop"],
            "CREATE UNIQUE INDEX i ON t (a)": ["d.t", "create"],
            "DROP SEQUENCE IF EXISTS s, x.r": ["d.s, x.r", "drop"],
            "RENAME TABLE a WAIT 1 TO b": ["d.a, d.b", "rename"],
        ]
        for (sql, change) in changes {
            let found = LogSearch.definitionChange(LoggedStatement(Array(sql.utf8), database: "d", mode: .standard))
            #expect([found?.text, found?.kinds.joined(separator: " ")] == change, "\(sql)")
        }
    }
}
