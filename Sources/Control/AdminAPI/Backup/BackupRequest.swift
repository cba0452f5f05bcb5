package import ClusterModel

/// The name of a backup request.
package enum BackupAction: String, Sendable {
    case status, create, search, drill, prove
    case archiveEnd = "archive-end"
    case restoreTable = "restore-table"
}

/// A request to a node's backup service. Each but `status` and `archiveEnd` starts a job.
package enum BackupRequest: Equatable, Codable, Sendable {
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

    package var action: BackupAction {
        switch self {
        case .status: .status
        case .archiveEnd: .archiveEnd
        case .drill: .drill
        case .create: .create
        case .prove: .prove
        case .search: .search
        case .restoreTable: .restoreTable
        }
    }

}

/// The changes that `ddbnode log search` looks for.
package struct LogQuery: Equatable, Codable, Sendable {
    /// The form is `database.table`.
    package let table: String?
    /// `insert`, `update`, `delete`, `ddl`, or the first word of a statement, such as `drop`.
    package let kind: String?
    /// Nil stands for the last 24 hours.
    package let since: Moment?
    private let wantedCount: Int
    package var limit: Int { min(10_000, max(1, wantedCount)) }

    package init(table: String?, kind: String?, since: Moment?, limit: Int) {
        self.table = table
        self.kind = kind
        self.since = since
        wantedCount = limit
    }
}

package struct QualifiedName: Hashable, Codable, Sendable, CustomStringConvertible {
    package let database: String
    package let table: String

    package init(database: String, table: String) {
        self.database = database
        self.table = table
    }

    /// Reads two fields.
    package init(row: inout RowReader) { self.init(database: row.text(), table: row.text()) }

    package var description: String { database + "." + table }
    package var quoted: String { Quoting.identifier(database) + "." + Quoting.identifier(table) }
}

package struct TableRestoreRequest: Equatable, Codable, Sendable {
    /// An empty name of a table stands for the whole database.
    package let table: QualifiedName
    package let copy: QualifiedName
    /// Nil if the request names no valid moment.
    package let target: RestoreTarget?
    package let history: String?
    /// The transactions that the replay leaves out.
    package let skipped: [GTID]
    /// The tables whose rows the replay leaves out once they do not fit. Release 0.4.0 neither sends nor reads this
    /// field.
    package var skippedTables: [QualifiedName]?
    package var keepsForeignKeys: Bool = false, keepsTriggers: Bool = false

    package init(
        table: QualifiedName,
        copy: QualifiedName,
        target: RestoreTarget?,
        history: String?,
        skipped: [GTID] = []
    ) {
        self.skipped = skipped
        self.table = table
        self.copy = copy
        self.target = target
        self.history = history
    }
}
