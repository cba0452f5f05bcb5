import ClusterModel
import Glibc
import NodeConfig
import Testing

@testable import Provisioning

struct OptionFileTests {
    private func options(_ bytes: [UInt8]) throws -> [String] {
        try file(bytes).lines.map { "\($0.option.name)=\($0.option.value)" }
    }

    private func file(_ bytes: [UInt8]) throws -> OptionFile {
        var template = Array("/tmp/ddbnode-my.XXXXXX".utf8CString)
        let descriptor = mkstemp(&template)
        let path = template.withUnsafeBytes { String(decoding: $0.dropLast(), as: UTF8.self) }
        defer { _ = (close(descriptor), unlink(path)) }
        try #require(write(descriptor, bytes, bytes.count) == bytes.count)
        return try OptionFile(path: path, series: "10.11")
    }

    @Test(arguments: [
        ("sql-mode = ANSI # a comment", "sql_mode=ANSI"), ("\tslow_query_log  ", "slow_query_log=ON"),
        ("sql_mode =", "sql_mode="), (#"init_connect = "SET @a = '#'" # the "first" one"#, "init_connect=SET @a = '#'"),
        (#"a = 'b' # isn't 'c'"#, "a=b"), (#"a = "b\"c\sd""#, #"a=b"c d"#),
    ])
    func `a line has the value that the server reads`(line: String, option: String) throws {
        #expect(try options(Array("[mysqld]\n\(line)\n".utf8)) == [option])
    }

    @Test(arguments: [
        ("slow_query_log=1\nlog-slow-query=0", "OFF"), ("skip-slow-query-log\nloose_slow_query_log=ON", "ON"),
        ("slow_query_log\ndisable_log_slow_query", "OFF"),
    ])
    func `of two spellings of an option, the later one is kept`(lines: String, value: String) throws {
        let kept = try file(Array("[mysqld]\n\(lines)\n".utf8)).translated { _ in nil }.options
        let options = kept.map { DatabaseOption(name: $0, value: $1 == "0" ? "OFF" : $1).canonical }
        #expect(options == [DatabaseOption(name: "slow_query_log", value: value)])
    }

    @Test func `several lines of optimizer_switch become one value, which names each flag once`() throws {
        let text = "[mysqld]\noptimizer_switch = mrr=on,rowid_filter=on\noptimizer-switch = rowid_filter=off\n"
        #expect(
            try file(Array(text.utf8)).translated { _ in nil }.options == [
                "optimizer_switch": "mrr=on,rowid_filter=off"
            ]
        )
    }

    @Test func `the defaults of an old series are kept, unless its file has chosen a value`() {
        let kept = OptionFile.keepingBehavior(["max-recursive-iterations": "5"], of: ServerSeries(10, 5))
        #expect(kept["explicit_defaults_for_timestamp"] == "OFF" && kept["max_recursive_iterations"] == nil)
        #expect(OptionFile.keepingBehavior([:], of: ServerSeries(10, 11)).isEmpty)
    }

    @Test func `only the groups of this server and series apply`() throws {
        let text =
            "[client]\na=1\n[MySQLd] # main\nb=2\n[mariadb-10.5]\nc=3\n[mariadb-10.11]\nd=4\n; e=5\n[mysqld_safe]\nf=6"
        #expect(try options(Array(text.utf8)) == ["b=2", "d=4"])
    }

    @Test func `a byte order mark, CRLF and a Latin-1 comment change nothing`() throws {
        #expect(try options(Array("\u{FEFF}[mysqld]\r\na = 1\r\n\r\nb\r\n".utf8)) == ["a=1", "b=ON"])
        #expect(try options(Array("[mysqld]\n# gr".utf8) + [0xF6, 0xDF] + Array("er\na = 1\n".utf8)) == ["a=1"])
    }

    @Test(
        arguments: [
            ([10, 11], [:], "latin1 -"), ([10, 11], ["character_set_server": "utf8mb4"], "utf8mb4 -"),
            ([11, 8], [:], "- utf8mb4_uca1400_ai_ci"), ([11, 8], ["character_set_server": "latin1"], "latin1 -"),
            ([11, 8], ["collation_server": "utf8mb4_bin"], "- utf8mb4_bin"),
            ([11, 8], ["character_set_collations": "utf8mb4=utf8mb4_bin"], "- utf8mb4_bin"),
            ([11, 8], ["character_set_collations": ""], "- -"),
        ] as [([Int], [String: String], String)]
    )
    func `a server keeps the default collation of its version`(
        version: [Int],
        given: [String: String],
        expected: String
    ) {
        let options = OptionFile.keepingCharacterSet(given, of: ServerSeries(version[0], version[1]))
        #expect("\(options["character_set_server"] ?? "-") \(options["collation_server"] ?? "-")" == expected)
    }

    @Test func `a line that is no option, and a missing include, are errors`() {
        for text in ["[mysqld]\ntwo words\n", "!include /nonexistent/my.cnf\n"] {
            #expect(throws: (any Error).self) { try options(Array(text.utf8)) }
        }
    }
}
