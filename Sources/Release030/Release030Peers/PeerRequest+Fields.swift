import AdminAPI
import ClusterModel
import Consensus
package import PeerProtocol
import Release030Commands
import TableChecksums
import Telemetry

// Release 0.3.0 sends a `PeerRequest` as a row of text fields, of which the first is its name. The reply has rows, or
// the fields of a failure.

extension PeerRequest {
    /// Nil if release 0.3.0 has no such request.
    package var releasedFields: [String?]? {
        switch self {
        case .election(let request): request.fields
        case .kill(let kill):
            ["kill", "\(kill.targetConnectionID)", kill.killsQueryOnly ? "query" : "connection", kill.restrictedToUser]
        case .processes: ["processes"]
        case .monitoring(let request): request.fields
        case .verify(let request): request.wireFields
        case .command(let line, let name): ["admin", line, name]
        case .admin(let request, let name): request.releasedLine.map { ["admin", $0, name] }
        // The receiver merges the text with its own copy, and responds with the result.
        case .readConfiguration: ["configuration", ""]
        case .storeConfiguration(let document): ["configuration", document.releasedText]
        case .fetchConfiguration(let copy, let labels):
            ["configuration", copy.setting(labels, author: "node").releasedText]
        case .identify, .activity: nil
        }
    }

    /// Returns nil for a request that is unknown or malformed.
    package init?(releasedFields fields: [String?]) {
        let words: [String] = fields.map { $0 ?? "" }
        let request: PeerRequest? =
            switch (words.first, words.count) {
            case ("kill", 4):
                UInt32(words[1]).map { .kill(SessionKill($0, isQuery: words[2] == "query", by: fields[3])) }
            case ("processes", _): .processes
            case ("configuration", 2):
                ClusterConfiguration(releasedText: words[1]).map { .fetchConfiguration(copy: $0, labels: [:]) }
            case ("admin", 3): .command(line: words[1], operatorName: words[2])
            default:
                ElectionRequest(fields).map { .election($0) } ?? MonitoringRequest(fields).map { .monitoring($0) }
                    ?? VerifyRequest(fields).map { .verify($0) }
            }
        guard let request else { return nil }
        self = request
    }
}

extension PeerReply {
    /// Returns the rows of a response, or else one row with the fields of a failure.
    package func releasedRows(to request: PeerRequest?) -> (rows: [[String?]], isFailure: Bool) {
        switch self {
        case .election(let replies): return (replies.map(\.fields), false)
        case .killed(let outcome): return ([[outcome.rawValue]], false)
        case .report(let report): return (report.wireRows, false)
        case .rows(let rows): return (rows, false)
        case .verify(let reply):
            if case .verify(.readSchema)? = request {
                return (reply.schemaRows, false)
            } else {
                return (reply.rows, false)
            }
        case .verifyFailed(let error): return ([error.wireFields], true)
        case .refused(let code, let message): return ([["error", code, message]], false)
        case .command(.table(let table)): return ([["table"] + table.columns] + table.rows, false)
        case .command(.fields(let fields)): return ([["fields"]] + fields.map(\.releasedRow), false)
        case .configuration(let document): return ([[document.releasedText]], false)
        case .admin, .instance, .sessions, .activity, .failed: return ([[]], true)
        }
    }

    package init(releasedFailure fields: [String?], to request: PeerRequest) {
        if case .verify = request { self = .verifyFailed(VerifyError(fields)) } else { self = .failed }
    }

    package init(releasedRows rows: [[String?]], to request: PeerRequest) {
        let first: String = rows.first?.first.flatMap(\.self) ?? ""
        let reply: PeerReply? =
            switch request {
            case .election: .election(rows.compactMap(ElectionReply.init))
            case .kill: SessionKill.Outcome(rawValue: first).map { .killed($0) }
            case .monitoring(.report): NodeReport(rows: rows).map { .report($0) }
            case .processes, .monitoring: .rows(rows)
            case .verify(.readSchema): VerifyReply(schemaRows: rows).map { .verify($0) }
            case .verify: .verify(VerifyReply(rows: rows))
            case .command: Self.commandResult(rows)
            case .admin(let request, _): Self.commandResult(rows)?.converted(to: request)
            case .readConfiguration, .fetchConfiguration:
                ClusterConfiguration(releasedText: first).map { .configuration($0) }
            // That node has stored the entries, but cannot store the stamp. It shows any later entries of its own when
            // it fetches.
            case .storeConfiguration(let document): .configuration(document)
            case .activity: nil
            case .identify: nil
            }
        self = reply ?? .failed
    }

    /// The first row names the kind of the result.
    private static func commandResult(_ rows: [[String?]]) -> PeerReply? {
        let (head, rest): ([String], [[String?]]) = (rows.first?.compactMap(\.self) ?? [], Array(rows.dropFirst()))
        switch head.first {
        case "error" where head.count == 3: return .refused(code: head[1], message: head[2])
        case "table" where rest.allSatisfy { $0.count == head.count - 1 }:
            return .command(.table(AdminTable(Array(head.dropFirst()), rest)))
        case "fields":
            let fields: [ReplyField] = rest.map { $0.compactMap(\.self) }.filter { $0.count == 3 }.map { row in
                if row[0] == "number", let number = UInt64(row[2]) {
                    .number(row[1], number)
                } else {
                    row[0] == "key" ? .bareKey(row[1]) : .text(row[1], row[2])
                }
            }
            return .command(.fields(fields))
        default: return nil
        }
    }

    private func converted(to request: AdminRequest) -> PeerReply? {
        switch self {
        case .command(.table(let table)): AdminReply(releasedRows: table.rows, to: request).map { .admin($0) }
        case .command(.fields(let fields)):
            AdminReply(releasedRows: fields.map { Array($0.releasedRow.dropFirst()) }, to: request).map { .admin($0) }
        default: self
        }
    }
}

extension ReplyField {
    fileprivate var releasedRow: [String?] {
        switch self {
        case .bareKey(let key): ["key", key, ""]
        case .text(let key, let text): ["text", key, text]
        case .number(let key, let number): ["number", key, "\(number)"]
        }
    }
}
