/// The reply to `BackupRequest.status`.
package enum BackupJobStatus: Equatable, Codable, Sendable {
    case running(progress: String)
    case failed(String)
    case done(bases: [CreatedBase] = [], tables: [RestoredTable] = [], changes: [LoggedChange] = [])
}

/// The result of `BackupRequest.create`.
package struct CreatedBase: Equatable, Codable, Sendable {
    package let position: String
    package let history: String

    package init(position: String, history: String) {
        self.position = position
        self.history = history
    }

}

/// The result of `BackupRequest.restoreTable`.
package struct RestoredTable: Equatable, Codable, Sendable {
    package let rowCount: Int
    package let position: String
    package let time: String
    /// The objects that came back with the rows, and a sentence for each that did not.
    package var objects: [String] = [], omissions: [String] = []

    package init(rowCount: Int, position: String, time: String) {
        self.rowCount = rowCount
        self.position = position
        self.time = time
    }

}

/// A result of `BackupRequest.search`: the changes of one kind that one transaction made to one table.
package struct LoggedChange: Equatable, Codable, Sendable {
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

    package var fields: [String] { [time, gtid, table, kind, rowCount.map(String.init) ?? "", history ?? ""] }
}
