package import ClusterModel

/// The word after `.backup`.
package enum BackupAction: String, Sendable {
    case status, create, search, drill, prove
    case archiveEnd = "archive-end"
    case restoreTable = "restore-table"
}

/// A request to a node's backup service. Each but `status` and `archiveEnd` starts a job.
package enum BackupRequest: Equatable, Sendable {
    case status(job: String)
    /// A slave asks its master how far the archive reaches.
    case archiveEnd
    /// The master asks a slave for a drill.
    case drill(history: String)
    /// `isNewRepository` allows a new repository in a location that has lost the cluster's.
    case create(isNewRepository: Bool)
    /// The master completes a base backup if the repository has none, and then a drill.
    case prove
    case search(LogQuery)
    case restoreTable(TableRestoreRequest)

    /// - Parameter parseTime: reads a time, which may be in the node's own zone.
    package init(_ action: BackupAction, message: String, parseTime: (String) -> Moment?) {
        let fields: [String: String] = CommandMessage.fields(in: message)
        switch action {
        case .status: self = .status(job: fields["job"] ?? "")
        case .archiveEnd: self = .archiveEnd
        case .prove: self = .prove
        case .drill: self = .drill(history: fields["history"] ?? "")
        case .create: self = .create(isNewRepository: fields["new_repository"] != nil)
        case .search:
            let since: Moment? = fields["since"].flatMap(parseTime)
            let limit: Int = fields["limit"].flatMap { Int($0) } ?? 100
            self = .search(LogQuery(table: fields["table"], kind: fields["kind"], since: since, limit: limit))
        case .restoreTable:
            self = .restoreTable(
                TableRestoreRequest(
                    table: QualifiedName(database: fields["database"] ?? "", table: fields["table"] ?? ""),
                    copy: QualifiedName(database: fields["new_database"] ?? "", table: fields["new_table"] ?? ""),
                    target: RestoreTarget(message: fields["target"] ?? fields["target_with_skips"] ?? "", parseTime), history: fields["history"],
                    skipped: (fields["skipped"] ?? "").split(separator: ",").compactMap { GTID($0) }))
        }
    }

    package var command: AdminCommand {
        switch self {
        case .status(let job): return .backup(.status, message: CommandMessage.encode(fields: ["job": job]))
        case .archiveEnd: return .backup(.archiveEnd, message: "")
        case .prove: return .backup(.prove, message: "")
        case .drill(let history): return .backup(.drill, message: CommandMessage.encode(fields: ["history": history]))
        case .create(let isNew): return .backup(.create, message: CommandMessage.encode(fields: ["new_repository": isNew ? "yes" : nil]))
        case .search(let query):
            let fields: KeyValuePairs<String, String?> = [
                "table": query.table, "kind": query.kind, "since": query.since?.text, "limit": "\(query.limit)",
            ]
            return .backup(.search, message: CommandMessage.encode(fields: fields))
        case .restoreTable(let request):
            let fields: KeyValuePairs<String, String?> = [
                "database": request.table.database, "table": request.table.table,
                "new_database": request.copy.database, "new_table": request.copy.table,
                // Release 0.3.0 would ignore `skipped`, but refuses a request without `target`.
                request.skipped.isEmpty ? "target" : "target_with_skips": request.target?.message, "history": request.history,
                "skipped": request.skipped.isEmpty ? nil : request.skipped.map(\.description).joined(separator: ","),
            ]
            return .backup(.restoreTable, message: CommandMessage.encode(fields: fields))
        }
    }
}

/// The changes that `ddbnode log search` looks for.
package struct LogQuery: Equatable, Sendable {
    /// The form is `database.table`.
    package let table: String?
    /// `insert`, `update`, `delete`, `ddl`, or the first word of a statement, such as `drop`.
    package let kind: String?
    /// Nil stands for the last 24 hours.
    package let since: Moment?
    package let limit: Int

    package init(table: String?, kind: String?, since: Moment?, limit: Int) {
        self.table = table
        self.kind = kind
        self.since = since
        self.limit = min(10_000, max(1, limit))
    }
}

package struct QualifiedName: Hashable, Sendable, CustomStringConvertible {
    package let database: String
    package let table: String

    package init(database: String, table: String) {
        self.database = database
        self.table = table
    }

    package var description: String { database + "." + table }
    package var quoted: String { Quoting.identifier(database) + "." + Quoting.identifier(table) }
}

package struct TableRestoreRequest: Equatable, Sendable {
    package let table: QualifiedName
    package let copy: QualifiedName
    /// Nil if the request names no valid moment.
    package let target: RestoreTarget?
    package let history: String?
    /// The transactions that the replay leaves out.
    package let skipped: [GTID]

    package init(table: QualifiedName, copy: QualifiedName, target: RestoreTarget?, history: String?, skipped: [GTID] = []) {
        self.skipped = skipped
        self.table = table
        self.copy = copy
        self.target = target
        self.history = history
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

    fileprivate init?(message: String, _ parseTime: (String) -> Moment?) {
        if message == "latest" {
            self = .latest
        } else if let gtid = message.split(separator: " ").last.flatMap({ GTID($0) }) {
            self = message.hasPrefix("before") ? .before(gtid) : .through(gtid)
        } else if let moment = parseTime(message) {
            self = .time(moment)
        } else {
            return nil
        }
    }
}
