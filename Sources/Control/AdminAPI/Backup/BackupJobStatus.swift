/// One item of a backup job's result. Its fields travel as text.
package protocol BackupRecord: Equatable, Sendable {
    var fields: [String] { get }
    init?(fields: [String])
}

/// The reply to `BackupRequest.status`.
package enum BackupJobStatus: Equatable, Sendable {
    case running(progress: String)
    case failed(String)
    /// Each record is encoded. `records(as:)` decodes them.
    case done(encodedRecords: [String])

    package static func done(_ records: [some BackupRecord]) -> BackupJobStatus {
        .done(encodedRecords: records.map { CommandMessage.encode([$0.fields]) })
    }

    package init(rows: [[String?]]) {
        let rows: [[String]] = rows.map { $0.map { $0 ?? "" } }.filter { $0.count == 2 }
        let fields: [String: String] = CommandMessage.fields(in: rows)
        if let error = fields["error"] {
            self = .failed(error)
        } else if let progress = fields["progress"] {
            self = .running(progress: progress)
        } else {
            self = .done(encodedRecords: rows.filter { $0[0] == "row" }.map { $0[1] })
        }
    }

    package var table: AdminTable {
        let rows: [[String?]] =
            switch self {
            case .running(let progress): [["progress", progress]]
            case .failed(let error): [["error", error]]
            case .done(let records): [["done", "true"]] + records.map { ["row", $0] }
            }
        return AdminTable(["name", "value"], rows)
    }

    /// Returns nil unless the job is done.
    package func records<Record: BackupRecord>(as type: Record.Type) -> [Record]? {
        guard case .done(let records) = self else { return nil }
        return records.compactMap { CommandMessage.decode($0)?.first.flatMap(Record.init) }
    }
}

/// The result of `BackupRequest.create`.
package struct CreatedBase: BackupRecord {
    package let position: String
    package let history: String

    package init(position: String, history: String) {
        self.position = position
        self.history = history
    }

    package init?(fields: [String]) {
        guard fields.count == 2 else { return nil }
        self.init(position: fields[0], history: fields[1])
    }

    package var fields: [String] { [position, history] }
}

/// The result of `BackupRequest.restoreTable`.
package struct RestoredTable: BackupRecord {
    package let rowCount: Int
    package let position: String
    package let time: String

    package init(rowCount: Int, position: String, time: String) {
        self.rowCount = rowCount
        self.position = position
        self.time = time
    }

    package init?(fields: [String]) {
        guard fields.count == 3, let rowCount = Int(fields[0]) else { return nil }
        self.init(rowCount: rowCount, position: fields[1], time: fields[2])
    }

    package var fields: [String] { ["\(rowCount)", position, time] }
}

/// A result of `BackupRequest.search`: the changes of one kind that one transaction made to one table.
package struct LoggedChange: BackupRecord {
    package let time: String
    package let gtid: String
    /// DDL can name several tables, or none.
    package let table: String
    package let kind: String
    /// Nil for DDL.
    package let rowCount: Int?
    /// Nil for the current history.
    package let history: String?

    package init(time: String, gtid: String, table: String, kind: String, rowCount: Int?, history: String?) {
        self.time = time
        self.gtid = gtid
        self.table = table
        self.kind = kind
        self.rowCount = rowCount
        self.history = history
    }

    package init?(fields: [String]) {
        guard fields.count == 6 else { return nil }
        self.init(
            time: fields[0], gtid: fields[1], table: fields[2], kind: fields[3], rowCount: Int(fields[4]),
            history: fields[5].isEmpty ? nil : fields[5])
    }

    package var fields: [String] { [time, gtid, table, kind, rowCount.map(String.init) ?? "", history ?? ""] }
}
