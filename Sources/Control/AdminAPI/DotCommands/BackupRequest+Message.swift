import ClusterModel

extension BackupRequest {
    init(_ action: BackupAction, message: String) {
        let fields: [String: String] = HexRows.fields(in: message)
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
}

extension RestoreTarget {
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
