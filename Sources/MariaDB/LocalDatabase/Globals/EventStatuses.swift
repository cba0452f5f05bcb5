import ClusterModel

/// Compares the status of each event with the replicated record of it in `ddbnode.events`.
///
/// A slave marks every replicated event as SLAVESIDE_DISABLED, whether it was enabled or not. The master therefore
/// records the statuses, and a new master restores them.
package struct EventStatuses {
    private struct Name: Hashable {
        let database: String
        let event: String

        init(_ row: inout RowReader) {
            database = row.text()
            event = row.text()
        }
    }

    private struct LocalEvent {
        let name: Name
        /// Nil if the status is only the mark that replication left.
        let isEnabled: Bool?
        /// Whether a client has changed the event on this master, which makes its status newer than any record.
        var isChangedHere: Bool
        let definer: String
        /// The columns that ALTER EVENT overwrites, as assignments: those that it takes from the session's variables,
        /// and the others.
        let characterSets: String
        let otherColumns: String

        /// Reads a row of `localSQL`, in which NULL may have become an empty text.
        init(_ row: inout RowReader) {
            name = Name(&row)
            let status: String = row.text()
            isEnabled = status.isEmpty ? nil : status == "1"
            definer = row.text()
            characterSets = row.text()
            otherColumns = row.text()
            isChangedHere = row.flag()
        }
    }

    package static let localSQL: String = """
        SELECT db, name, IF(status = 'SLAVESIDE_DISABLED' AND originator <> @@GLOBAL.server_id, NULL, status = \
        'ENABLED'), definer, CONCAT('character_set_client=', QUOTE(character_set_client), ', collation_connection=', \
        QUOTE(collation_connection)), CONCAT('modified=', QUOTE(modified), ', db_collation=', QUOTE(db_collation)), \
        originator = @@GLOBAL.server_id FROM mysql.event
        """
    static let recordedSQL: String = "SELECT db, name, enabled FROM ddbnode.events"
    private static let createTableSQL: String = """
        CREATE TABLE IF NOT EXISTS ddbnode.events (db VARCHAR(64) NOT NULL, name VARCHAR(64) NOT NULL, enabled BOOLEAN \
        NOT NULL, PRIMARY KEY (db, name)) ENGINE=InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin
        """

    private var events: [LocalEvent]
    private let recorded: [Name: Bool]

    /// - Parameter recorded: the rows of `recordedSQL`, or those of `localSQL`, which begin with the same fields.
    init(local: [[String?]], recorded: [[String?]]) {
        events = local.decode(LocalEvent.init)
        let statuses: [(Name, Bool)] = recorded.decode { row in
            let name: Name = Name(&row)
            let status: String = row.text()
            return status.isEmpty ? nil : (name, status == "1")
        }
        self.recorded = Dictionary(statuses) { first, _ in first }
    }

    /// The statements that give the local events their recorded status, one for each event. They are not written to the
    /// binlog.
    ///
    /// The server reads an event's body in the stored character set, so no step changes that. The session gets its own
    /// back, also after an error.
    ///
    /// `last_executed` is not replicated, and a server without it starts an event at any time within the second of
    /// `STARTS`. The former master may have done so already, so that run is marked as done.
    var restoringSQL: [String] {
        let reset: String = "SET character_set_client=own_client, collation_connection=own_collation"
        return events.compactMap { event -> String? in
            guard !event.isChangedHere, let isEnabled = recorded[event.name], isEnabled != event.isEnabled else {
                return nil
            }
            let name = "\(Quoting.identifier(event.name.database)).\(Quoting.identifier(event.name.event))"
            return """
                SET STATEMENT sql_log_bin=0 FOR BEGIN NOT ATOMIC DECLARE own_client VARCHAR(64) DEFAULT \
                @@character_set_client; DECLARE own_collation VARCHAR(64) DEFAULT @@collation_connection; DECLARE EXIT \
                HANDLER FOR SQLEXCEPTION BEGIN \(reset); RESIGNAL; END; UPDATE mysql.event SET last_executed=starts, \
                modified=modified WHERE \(Self.condition(event.name)) AND starts=UTC_TIMESTAMP(); SET \
                \(event.characterSets); ALTER DEFINER=\(Self.account(event.definer)) EVENT \(name) \
                \(isEnabled ? "ENABLE" : "DISABLE"); UPDATE mysql.event SET \(event.otherColumns) WHERE \
                \(Self.condition(event.name)); \(reset); END
                """
        }
    }

    /// The statements that give one server's events the statuses that they have on another. The rows are of `localSQL`,
    /// with NULL as empty text.
    package static func copyingSQL(from origin: [[String]], to local: [[String]]) -> [String] {
        var statuses: EventStatuses = EventStatuses(local: local, recorded: origin)
        for index in statuses.events.indices { statuses.events[index].isChangedHere = false }
        return statuses.restoringSQL
    }

    /// The statements that bring the record up to date.
    var recordingSQL: [String] {
        let dropped = Set(recorded.keys).subtracting(events.map(\.name)).map {
            "DELETE FROM ddbnode.events WHERE \(Self.condition($0))"
        }
        let changed = events.compactMap { event -> String? in
            guard let isEnabled = event.isEnabled, isEnabled != recorded[event.name] else { return nil }
            let database = Quoting.stringLiteral(event.name.database)
            let name = Quoting.stringLiteral(event.name.event)
            return "REPLACE INTO ddbnode.events VALUES (\(database), \(name), \(isEnabled))"
        }
        guard !dropped.isEmpty || !changed.isEmpty else { return [] }
        return (recorded.isEmpty ? [Self.createTableSQL] : []) + ["START TRANSACTION"] + dropped + changed + ["COMMIT"]
    }

    private static func condition(_ name: Name) -> String {
        "db = \(Quoting.stringLiteral(name.database)) AND name = \(Quoting.stringLiteral(name.event))"
    }

    /// A definer is stored as `user@host`, or as `role@`.
    private static func account(_ definer: String) -> String {
        guard let at = definer.lastIndex(of: "@") else { return Quoting.identifier(definer) }
        let user = String(definer[..<at])
        let host = String(definer[at...].dropFirst())
        return Quoting.identifier(user) + (host.isEmpty ? "" : "@" + Quoting.identifier(host))
    }
}
