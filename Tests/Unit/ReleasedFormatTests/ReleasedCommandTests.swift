import ClusterModel
import JSONCoding
import Testing

@testable import AdminAPI

/// The messages and replies of `.import` and `.backup`, as release 0.3.0 has offered them.
struct ReleasedCommandTests {
    private let source = ImportSource(address: NodeAddress(host: "h", port: 1), user: "u", password: "a b/,ä")
    private let moment = Moment(seconds: 86_400)

    @Test func `the encoding keeps any text`() {
        let rows = [["a b/,", ""], ["\n😀"]]
        #expect(HexRows.decode(HexRows.encode(rows)) == rows)
        #expect(HexRows.decode("6x") == nil)
    }

    @Test func `import requests keep their released encoding`() {
        let login = "61646472657373,683a31/75736572,75/70617373776f7264,6120622f2cc3a4"
        let requests: [(ImportRequest, String)] = [
            (.check(source), login), (.start(source), login), (.status, ""), (.abort, ""), (.revert, ""),
            (.cutover(CutoverOptions(reverse: true)), "72657665727365,74727565"),
            (.finish(force: false), "666f726365,66616c7365"),
        ]
        for (request, message) in requests {
            #expect(ImportRequest(request.action, message: message) == request)
            let numbered = ImportWorkerRequest(number: 7, request)
            #expect(JSON.decode(JSON.encode(numbered)) == numbered)
        }
        #expect(ImportRequest(.start, message: "") == nil)
    }

    @Test func `newer requests and differences survive their encoding`() {
        var source = ImportSource(address: NodeAddress(host: "h", port: 1), user: "u", password: "")
        source.trustedCAs = "-----BEGIN\n"
        let requests: [(ImportRequest, [[String]])] = [
            (
                .start(source),
                [["verified_address", "h:1"], ["user", "u"], ["password", ""], ["ca", "-----BEGIN\n"]]
            ),
            (
                .verify(id: "c1", accepted: ["a.b:c,d", "é"]),
                [["id", "c1"], ["accepted", HexRows.encode([["a.b:c,d", "é"]])]]
            ),
            (.recopy(QualifiedName(database: "a", table: "b.c")), [["database", "a"], ["table", "b.c"]]),
            (
                .cutover(CutoverOptions(reverse: false, accepted: ["x"], waitsForReadOnly: true)),
                [["reverse", "false"], ["accepted", "78"], ["wait", "true"]]
            ),
        ]
        for (request, fields) in requests {
            let numbered = ImportWorkerRequest(number: 7, request)
            #expect(JSON.decode(JSON.encode(numbered)) == numbered)
            #expect(ImportRequest(request.action, message: HexRows.encode(fields)) == request)
        }
        var report = ImportReport()
        report.differences = [
            ImportDifference("a", source: "1", cluster: ""), ImportDifference("b", source: "", cluster: "2"),
        ]
        let differences = [
            ["difference", "a"], ["difference_source", "1"], ["difference_cluster", ""],
            ["difference", "b"], ["difference_source", ""], ["difference_cluster", "2"],
        ]
        #expect(report.rows.suffix(6) == differences[...])
    }

    @Test func `an import's report keeps its released fields`() {
        let rows = [
            ["copied_bytes", "1"], ["cutover_ms", "2"], ["error", "e"], ["error_is_transient", "false"],
            ["lag_ms", "3"], ["last_error", "l"], ["phase", "cut-over"], ["position", "b.000001:4"],
            ["reverse", "true"], ["seconds_left", "4"], ["source", "u@h:1"], ["source_writes", "true"], ["step", "s"],
            ["total_bytes", "5"], ["request", "revert"],
            ["note", "one"], ["note", "two"],
        ]
        var report = ImportReport()
        report.copiedBytes = 1
        report.cutoverMs = 2
        report.problem = ImportReport.Problem("e", isTransient: false)
        report.lagMs = 3
        report.lastError = "l"
        report.phase = .cutOver
        report.position = "b.000001:4"
        report.isReverse = true
        report.secondsLeft = 4
        report.source = "u@h:1"
        report.hasSourceWrites = true
        report.step = "s"
        report.totalBytes = 5
        report.request = "revert"
        report.notes = ["one", "two"]
        #expect(report.rows == rows)
        let messages: [ImportWorkerMessage] = [
            .answered(number: 1, answer: .report(report)), .answered(number: 2, answer: .refused("no\n")),
            .answered(number: 3, answer: .findings([])),
            .answered(number: 4, answer: .findings([ImportFinding(.obstacle, check: "c", message: "m", fix: "")])),
            .changed(.copying, problem: nil), .changed(.following, problem: "p"),
        ]
        for message in messages { #expect(JSON.decode(JSON.encode(message)) == message) }
    }

    @Test func `backup requests keep their released encoding`() {
        func restore(_ target: RestoreTarget) -> BackupRequest {
            let (table, copy) = (QualifiedName(database: "d", table: "t"), QualifiedName(database: "d", table: "c"))
            return .restoreTable(TableRestoreRequest(table: table, copy: copy, target: target, history: nil))
        }
        let names = "6461746162617365,64/7461626c65,74/6e65775f6461746162617365,64/6e65775f7461626c65,63/746172676574,"
        let gtid = GTID(domain: 0, server: 1, sequence: 5)
        let time = "313937302d30312d30325430303a30303a30305a"
        let requests: [(BackupRequest, BackupAction, String)] = [
            (.create(isNewRepository: false), .create, ""), (.archiveEnd, .archiveEnd, ""),
            (.drill(history: "h"), .drill, "686973746f7279,68"), (.status(job: "j"), .status, "6a6f62,6a"),
            (
                .search(LogQuery(table: nil, kind: nil, since: moment, limit: 9)), .search,
                "73696e6365,\(time)/6c696d6974,39"
            ),
            (restore(.time(moment)), .restoreTable, names + time),
            (restore(.before(gtid)), .restoreTable, names + "6265666f726520302d312d35"),
            (restore(.through(gtid)), .restoreTable, names + "7468726f75676820302d312d35"),
        ]
        for (request, action, message) in requests {
            #expect(BackupRequest(action, message: message) == request)
        }
    }

    @Test func `a job's status keeps its released rows`() {
        let change = LoggedChange(time: "t", gtid: "g", table: "", kind: "drop", rowCount: nil, history: nil)
        let statuses: [(BackupJobStatus, [[String?]])] = [
            (.running(progress: "p"), [["progress", "p"]]), (.failed("e"), [["error", "e"]]),
            (.done(changes: [change]), [["done", "true"], ["row", "74,67,,64726f70,,"]]),
        ]
        for (status, rows) in statuses {
            #expect(AdminReply.job(status).dotCommandTable.rows == rows)
        }
    }
}
