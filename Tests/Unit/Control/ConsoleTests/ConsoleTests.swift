import ClusterModel
import Glibc
import Testing
import TextProtocol

@testable import Console

@Suite struct ConsoleTests {
    @Test func `statements on the command line are run in order, and all is well`() throws {
        let node = try CannedNode {
            $0 == "SELECT 1" ? "ROWS 1\n1\n\\. rows=1 warnings=0\n" : "OK affected=1 insert_id=0 warnings=0\n"
        }
        defer { node.stop() }
        let result = run(
            ConsoleOptions(place: .address(node.address), statements: ["INSERT 1; SELECT 1", "UPDATE 2;"])
        )
        #expect(
            result
                == Result(
                    code: 0,
                    out: "OK affected=1 insert_id=0 warnings=0\n1\n1\nOK affected=1 insert_id=0 warnings=0\n",
                    errors: ""
                )
        )
        #expect(node.requests == ["INSERT 1", "SELECT 1", "UPDATE 2"])
    }

    @Test(arguments: ["bad;\n-- a comment\nDO 1", "bad; DO 1"])
    func `a script ends at its first error, with 1`(script: String) throws {
        let node = try CannedNode(replies: refusingBad)
        defer { node.stop() }
        var stopped = Result(code: 1, out: "", errors: "ERROR 1064 (42000): no SQL (at line 1 of standard input)\n")
        #expect(run(ConsoleOptions(place: .address(node.address)), input: script) == stopped)
        stopped.errors = "ERROR 1064 (42000): no SQL (at line 1 of -e argument 1)\n"
        #expect(run(ConsoleOptions(place: .address(node.address), statements: [script, "DO 2"])) == stopped)
        #expect(node.requests == ["bad", "bad"])
        #expect(run(ConsoleOptions(place: .address(node.address)), input: ".format xml\nDO 1").code == 1)
        #expect(node.requests == ["bad", "bad"])
    }

    @Test func `a script that is to go on after errors does so, and still ends with 1`() throws {
        let node = try CannedNode(replies: refusingBad)
        defer { node.stop() }
        var done = Result(code: 1, out: "OK affected=0 insert_id=0 warnings=0\n", errors: "")
        done.errors = "ERROR 1064 (42000): no SQL (at line 1 of standard input)\n"
        #expect(
            run(ConsoleOptions(place: .address(node.address), goesOn: true), input: "bad;\n-- a comment\nDO 1") == done
        )
        done.errors = "ERROR 1064 (42000): no SQL (at line 1 of -e argument 1)\n"
        #expect(run(ConsoleOptions(place: .address(node.address), statements: ["bad", "DO 1"], goesOn: true)) == done)
    }

    @Test(arguments: [("-- note\n\nbad\n;", 3), ("DO 1;\r\nDO 2; bad", 2), ("DELIMITER //\nDO 1;\n/* a\n*/\nbad//", 5)])
    func `an error names the line on which the statement starts`(script: String, line: Int) throws {
        let node = try CannedNode(replies: refusingBad)
        defer { node.stop() }
        let result = run(ConsoleOptions(place: .address(node.address)), input: script)
        #expect(result.errors == "ERROR 1064 (42000): no SQL (at line \(line) of standard input)\n")
    }

    @Test func `an error skips the remaining statements before the same delimiter`() throws {
        let node = try CannedNode { $0 == "DO 1" ? "ERR 1064 42000 no SQL\n" : "OK\n" }
        defer { node.stop() }
        #expect(
            run(ConsoleOptions(place: .address(node.address), goesOn: true), input: "DELIMITER //\nDO 1; DO 2// DO 3//")
                .code == 1
        )
        #expect(node.requests == ["DO 1", "DO 3"])
    }

    @Test func `a new SQL mode applies to the rest of the line`() throws {
        let query = "SELECT @@SESSION.sql_mode LIMIT 1"
        let node = try CannedNode { $0 == query ? "ROWS m\nNO_BACKSLASH_ESCAPES\n\\. rows=1\n" : "OK\n" }
        defer { node.stop() }
        let result = run(ConsoleOptions(place: .address(node.address)), input: #"SET SQL_MODE=@saved; DO 'C:\'; DO 2;"#)
        #expect(result == Result(code: 0, out: "OK\nOK\nOK\n", errors: ""))
        #expect(node.requests == ["SET SQL_MODE=@saved", query, #"DO 'C:\'"#, "DO 2"])
    }

    @Test func `all parts of an answer are shown before the next statement is sent`() throws {
        let node = try CannedNode {
            $0 == "CALL p()"
                ? "ROWS a\n1\n\\. rows=1 more=1\nROWS b\n2\n3\n\\. rows=2 more=1\nOK affected=0 more=1\nOK affected=0\n"
                : "ROWS \($0)\n\\. rows=0\n"
        }
        defer { node.stop() }
        let result = run(ConsoleOptions(place: .address(node.address), statements: ["CALL p(); SELECT 7"]))
        #expect(
            result == Result(code: 0, out: "a\n1\nb\n2\n3\nOK affected=0 more=1\nOK affected=0\nSELECT 7\n", errors: "")
        )
        let people = run(ConsoleOptions(place: .address(node.address), statements: ["CALL p()"], format: .table))
        #expect(
            people.out.contains("| 1 |\n+---+\n1 row in set") && people.out.contains("2 rows in set"),
            "\(people.out)"
        )
    }

    @Test func `the statements of a file are run up to the first that fails`() throws {
        let node = try CannedNode(replies: refusingBad)
        defer { node.stop() }
        let path = "/tmp/ddbnode-source-\(getpid()).sql"
        defer { unlink(path) }
        let file = try #require(fopen(path, "w"))
        fputs("DO 1;\nDO 2;\nbad;\nDO 3;\n", file)
        fclose(file)
        let result = run(
            ConsoleOptions(place: .address(node.address), goesOn: true),
            input: "source \(path)\nDO 4;\n\\. /nosuch\n"
        )
        #expect(result.code == 1 && result.errors.contains("/nosuch can't be run: No such file"), "\(result)")
        #expect(node.requests == ["DO 1", "DO 2", "bad", "DO 3", "DO 4"])
        #expect(result.errors.contains("no SQL (at line 3 of \(path))"))
        #expect(
            run(ConsoleOptions(place: .address(node.address)), input: "source \(path)\nDO 5;\n").errors.contains(
                "the rest of \(path) was not run"
            )
        )
        #expect(node.requests.last == "bad")
    }

    @Test func `a statement with line breaks goes with its length`() throws {
        let node = try CannedNode { _ in "ROWS 1\n1\n\\. rows=1\n" }
        defer { node.stop() }
        #expect(run(ConsoleOptions(place: .address(node.address)), input: "SELECT\n1\n;\n").code == 0)
        #expect(node.requests == ["SELECT\n1"])
    }

    @Test(arguments: ["DELETE FROM t WHERE id = 12", "DELETE FROM t\nWHERE id = 12"])
    func `no part of a statement runs if the console ends while it sends it`(statement: String) {
        let framed = NodeSession.framedBytes(of: Array(statement.utf8))
        for count in 0...framed.count {
            var reader = RequestReader(lineBytesMax: 1000)
            framed[..<count].withUnsafeBytes { reader.append($0) }
            let request = reader.next() ?? reader.finishInput()
            let ran: [UInt8]? = if case .sql(let sql)? = request { sql } else { nil }
            #expect(ran == (count >= framed.count - 1 ? Array(statement.utf8) : nil), "after \(count) bytes")
        }
    }

    @Test func `JSON is forwarded as the node sends it`() throws {
        let node = try CannedNode { $0 == "bad" ? "{\"error\":{\"code\":1}}\n" : "{\"ok\":{\"affected\":1}}\n" }
        defer { node.stop() }
        let result = run(ConsoleOptions(place: .address(node.address), statements: ["good; bad"], format: .json))
        let errors = "the failed statement is at line 1 of -e argument 1\n"
        #expect(result == Result(code: 1, out: "{\"ok\":{\"affected\":1}}\n{\"error\":{\"code\":1}}\n", errors: errors))
        #expect(node.requests == [".format json", "good", "bad"])
    }

    @Test func `the format can change on the way`() throws {
        let node = try CannedNode { _ in "ROWS a\n1\n\\. rows=1\n" }
        defer { node.stop() }
        let result = run(
            ConsoleOptions(place: .address(node.address), format: .vertical),
            input: ".format tsv\nSELECT 1;\n.format xml\n"
        )
        #expect(result.out == "a\n1\n")
        #expect(result.errors == "the console's formats are table, tsv, json, vertical; write: .format table\n")
        #expect(node.requests == ["SELECT 1"])
    }

    @Test func `who we are is said first, and a refusal ends it`() throws {
        let node = try CannedNode { $0 == ".auth app two words" ? "OK\n" : "ERR AUTH 28000 wrong user or password\n" }
        defer { node.stop() }
        #expect(
            run(ConsoleOptions(place: .address(node.address), statements: [""], user: "app", password: "two words"))
                .code == 0
        )
        let refused = run(
            ConsoleOptions(place: .address(node.address), statements: ["SELECT 1"], user: "app", password: "x")
        )
        #expect(refused.code == 1)
        #expect(refused.errors == "\(node.address) rejected the login of app: AUTH wrong user or password\n")
        #expect(!node.requests.contains("SELECT 1"))
    }

    @Test func `a lost connection ends a script, for the rest may rest on it`() throws {
        let node = try CannedNode { $0 == "BEGIN" ? "OK affected=0 insert_id=0 warnings=0\n" : nil }
        defer { node.stop() }
        let result = run(ConsoleOptions(place: .address(node.address), statements: ["BEGIN; DELETE FROM t; COMMIT"]))
        #expect(result.code == 1)
        #expect(result.errors.contains("is lost: the node closed it\nwhether the statement took effect is not known\n"))
        #expect(node.requests == ["BEGIN", "DELETE FROM t"])
    }

    @Test func `no node is told with what to do`() throws {
        let node = try CannedNode { _ in nil }
        node.stop()
        let result = run(ConsoleOptions(place: .address(node.address), statements: ["SELECT 1"]))
        let explanation =
            "cannot connect to \(node.address): connection refused; is a node running there?\n"
        #expect(result == Result(code: 1, out: "", errors: explanation))
    }

    @Test func `another server is told from a node`() throws {
        let node = try CannedNode { _ in "HTTP/1.1 400 Bad Request\n" }
        defer { node.stop() }
        let result = run(ConsoleOptions(place: .address(node.address), statements: ["SELECT 1"]))
        #expect(result.code == 1 && result.errors.contains("not a ddbnode node: it sent 'HTTP/1.1 400 Bad Request'"))
    }

    @Test func `leaving ends a script`() throws {
        let node = try CannedNode { _ in "OK pong node=1 role=master\n" }
        defer { node.stop() }
        #expect(
            run(ConsoleOptions(place: .address(node.address)), input: ".ping\nquit\nSELECT 1;\n")
                == Result(code: 0, out: "OK pong node=1 role=master\n", errors: "")
        )
        #expect(node.requests == [".ping"])
    }
}

@Sendable private func refusingBad(_ request: String) -> String? {
    request == "bad" ? "ERR 1064 42000 no SQL\n" : "OK affected=0 insert_id=0 warnings=0\n"
}

private struct Result: Equatable {
    var code: Int32
    var out: String
    var errors: String
}

private func run(_ options: ConsoleOptions, input: String = "") -> Result {
    let files = (0..<3).map { _ in temporaryFile() }
    defer { files.forEach { close($0) } }
    _ = Array(input.utf8).withUnsafeBytes { write(files[0], $0.baseAddress, $0.count) }
    lseek(files[0], 0, SEEK_SET)
    var console = Console(options, input: files[0], out: Output(files[1]), errors: Output(files[2]))
    let code = console.run()
    return Result(code: code, out: contents(of: files[1]), errors: contents(of: files[2]))
}
