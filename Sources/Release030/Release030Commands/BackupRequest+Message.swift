import AdminAPI
import ClusterModel

extension BackupRequest {
    init(_ action: BackupAction, message: String) {
        let fields: [String: String] = CommandMessage.fields(in: message)
        switch action {
        case .status: self = .status(job: fields["job"] ?? "")
        case .archiveEnd: self = .archiveEnd
        case .prove: self = .prove
        case .drill: self = .drill(history: fields["history"] ?? "")
        case .create: self = .create(isNewRepository: fields["new_repository"] != nil)
        case .search:
            let since: Moment? = fields["since"].flatMap(Moment.init(wireText:))
            let limit: Int = fields["limit"].flatMap { Int($0) } ?? 100
            self = .search(LogQuery(table: fields["table"], kind: fields["kind"], since: since, limit: limit))
        case .restoreTable:
            self = .restoreTable(
                TableRestoreRequest(
                    table: QualifiedName(database: fields["database"] ?? "", table: fields["table"] ?? ""),
                    copy: QualifiedName(database: fields["new_database"] ?? "", table: fields["new_table"] ?? ""),
                    target: RestoreTarget(message: fields["target"] ?? fields["target_with_skips"] ?? ""),
                    history: fields["history"],
                    skipped: (fields["skipped"] ?? "").split(separator: ",").compactMap { GTID($0) }
                )
            )
        }
    }

    var message: String {
        switch self {
        case .status(let job): return CommandMessage.encode(fields: ["job": job])
        case .archiveEnd: return ""
        case .prove: return ""
        case .drill(let history): return CommandMessage.encode(fields: ["history": history])
        case .create(let isNew): return CommandMessage.encode(fields: ["new_repository": isNew ? "yes" : nil])
        case .search(let query):
            let fields: KeyValuePairs<String, String?> = [
                "table": query.table, "kind": query.kind, "since": query.since?.text, "limit": "\(query.limit)",
            ]
            return CommandMessage.encode(fields: fields)
        case .restoreTable(let request):
            let fields: KeyValuePairs<String, String?> = [
                "database": request.table.database, "table": request.table.table,
                "new_database": request.copy.database, "new_table": request.copy.table,
                // Release 0.3.0 would ignore `skipped`, but refuses a request without `target`.
                request.skipped.isEmpty ? "target" : "target_with_skips": request.target?.message,
                "history": request.history,
                "skipped": request.skipped.isEmpty ? nil : request.skipped.map(\.description).joined(separator: ","),
            ]
            return CommandMessage.encode(fields: fields)
        }
    }
}

extension RestoreTarget {
    fileprivate var message: String {
        switch self {
        case .latest: "latest"
        case .time(let moment): moment.text
        case .through(let gtid): "through \(gtid)"
        case .before(let gtid): "before \(gtid)"
        }
    }

    fileprivate init?(message: String) {
        if message == "latest" {
            self = .latest
        } else if let gtid = message.split(separator: " ").last.flatMap({ GTID($0) }) {
            self = message.hasPrefix("before") ? .before(gtid) : .through(gtid)
        } else if let moment = Moment(wireText: message) {
            self = .time(moment)
        } else {
            return nil
        }
    }
}
