import AdminAPI
import BackupRepository
import BlockingClient
import ClusterModel
import LocalDatabase
import SchemaCatalog

/// The changes that make a restored database the beginning of a new history. A drill makes them too, so that it fails
/// wherever a restore would.
struct NewHistory {
    private struct Account {
        let user: String
        let host: String
        let mayCreateUsers: Bool
    }

    private struct Event {
        let name: ObjectName
        let isEnabled: Bool
        let isOverdue: Bool
    }

    private static let accountsSQL: String = """
        SELECT User, Host, Create_user_priv FROM mysql.user WHERE is_role = 'N' AND User NOT LIKE 'ddbnode%' \
        AND NOT (User IN ('root', 'mysql', 'mariadb.sys') AND Host IN ('localhost', '127.0.0.1', '::1'))
        """

    /// Messages for the operator about the restore's changes and limits.
    let notes: [String]
    /// Whether an account can create others.
    let hasAdministrator: Bool
    /// The users that have an account for every host.
    let users: [String]
    let configuration: ClusterConfiguration

    /// Changes the database, and stops its server.
    init(_ restored: RestoredDatabase) throws(OperationFailure) {
        let connection: BlockingConnection = try restored.connect()
        try ArchiveIdentity.forget(on: connection)
        try ArchiveIdentity(clusterID: restored.plan.history.repository.clusterID, history: History.makeID()).store(
            on: connection
        )
        var notes: [String] = try Self.endImport(on: connection) + Self.prepareEvents(on: connection)
        let skipped: [String] = restored.plan.skipped.map(\.description)
        if !skipped.isEmpty {
            notes.append(
                "The data lacks the changes of these skipped transactions: \(skipped.joined(separator: ", "))."
            )
        }
        let preparedCount: Int = try connection.rows("XA RECOVER").count
        if preparedCount > 0 {
            notes.append(
                """
                Prepared XA transactions (\(preparedCount)) hold their locks until you commit or roll them back. XA \
                RECOVER lists them.
                """
            )
        }
        self.notes =
            notes + restored.skippedTables.notes
            + restored.incompleteTables.map { "The table \(EmptiedTables.explanation($0))." }
        try connection.run("SET GLOBAL gtid_slave_pos=''")
        let accounts: [Account] = try connection.textRows(Self.accountsSQL).decode {
            Account(user: $0.text(), host: $0.text(), mayCreateUsers: $0.text() == "Y")
        }
        hasAdministrator = accounts.contains(where: \.mayCreateUsers)
        users = accounts.filter { $0.host == "%" }.map(\.user)
        let isRecorded: Bool = try !connection.textRowsIfPresent(RecordedConfiguration.selectSQL).isEmpty
        let rows: [BlockingConnection.Row] = isRecorded ? try connection.rows(RecordedConfiguration.selectSQL) : []
        configuration = RecordedConfiguration.configuration(
            rows: rows.map { $0.map { $0.map { String(decoding: $0, as: UTF8.self) } } }
        )
        try restored.stop()
    }

    /// The import's source still has the accident in its binlog, and may serve the application by now.
    private static func endImport(on connection: BlockingConnection) throws(OperationFailure) -> [String] {
        let stored: String? = try connection.textRowsIfPresent("SELECT value FROM ddbnode.import WHERE name = 'phase'")
            .first?.first
        guard let phase = stored.flatMap(ImportPhase.init), phase.isActive else { return [] }
        try connection.run("DELETE FROM ddbnode.import")
        let isPartial: Bool = phase == .copying || phase == .aborting
        return [
            """
            An import was in its phase \(phase.rawValue) at that moment. It has been ended, so the node will not \
            contact its source.
            """
                + (isPartial ? " The imported tables are incomplete." : "")
        ]
    }

    /// The server would at once run a one-time event whose time has passed, although it may have been the accident.
    private static func prepareEvents(on connection: BlockingConnection) throws(OperationFailure) -> [String] {
        let recorded: [ObjectName] = try connection.textRowsIfPresent(
            "SELECT db, name FROM ddbnode.events WHERE enabled"
        )
        .decode { ObjectName(&$0) }
        let events: [Event] = try connection.textRows(
            "SELECT db, name, status, execute_at <= UTC_TIMESTAMP() FROM mysql.event"
        ).decode { Event(name: ObjectName(&$0), isEnabled: $0.text() == "ENABLED", isOverdue: $0.flag()) }
        let enabled: [Event] = events.filter { $0.isEnabled || recorded.contains($0.name) }
        let overdue: [ObjectName] = enabled.filter(\.isOverdue).map(\.name)
        for event in overdue {
            let condition: String =
                "db = \(Quoting.stringLiteral(event.database)) AND name = \(Quoting.stringLiteral(event.name))"
            try connection.run("UPDATE mysql.event SET status = 'DISABLED', modified = modified WHERE \(condition)")
            _ = try connection.textRowsIfPresent("UPDATE ddbnode.events SET enabled = FALSE WHERE \(condition)")
        }
        // A new master restores the status of the events that it has not changed itself.
        try connection.run("UPDATE mysql.event SET originator = 0, modified = modified")
        let names: String =
            overdue.prefix(20).map { "\($0.database).\($0.name)" }.joined(separator: ", ")
            + (overdue.count > 20 ? " and others" : "")
        return overdue.isEmpty
            ? [] : ["These one-time events were due after that moment, and are now disabled: \(names)."]
    }
}
