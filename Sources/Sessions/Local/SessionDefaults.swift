import ClusterModel
import MariaDBConnector
import MySQLProtocol
import NodeCore
import StatementGate

/// What clients' sessions begin with in this node's database: what the gate has to know of them, and what their connections are set up with.
struct SessionDefaults: Equatable {
    private(set) var sqlMode: String
    let values: ServerValues
    /// False until the database has been up once.
    let isKnown: Bool
    /// Whether a driver's session begins with autocommit on. Pooled connections and text sessions always do.
    let autocommit: Bool
    /// The number of the server's collation, for the greeting.
    let collation: UInt8
    /// `max_allowed_packet`
    let packetBytes: Int

    init(_ found: SmallResult? = nil) {
        var variables: [String: String] = [:]
        for row in found?.rows ?? [] where row.count == 2 { variables[row[0] ?? ""] = row[1] ?? "" }
        isKnown = found != nil
        sqlMode = variables.removeValue(forKey: "sql_mode") ?? ""
        autocommit = variables.removeValue(forKey: "autocommit") != "OFF"
        collation = variables.removeValue(forKey: "collation").flatMap { UInt8($0) } ?? 45
        packetBytes = variables.removeValue(forKey: "max_allowed_packet").flatMap { Int($0) } ?? 0
        values = ServerValues(variables)
    }

    /// Those of the variables that this server has; what belongs to sessions alone begins with their own value.
    ///
    /// The greeting has one byte for the collation. If the server's has a larger number, the first one of its character set stands for it.
    static let query: String = {
        let names = SessionVariables.watched + SessionVariables.shapingOfServer.sorted() + ["sql_mode", "autocommit", "max_allowed_packet"]
        return """
            SELECT LOWER(VARIABLE_NAME) AS name, IF(VARIABLE_SCOPE = 'SESSION ONLY', SESSION_VALUE, GLOBAL_VALUE) AS value \
            FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME IN (\(names.map { "'\($0)'" }.joined(separator: ","))) \
            UNION ALL (SELECT 'collation', ID FROM information_schema.COLLATIONS WHERE CHARACTER_SET_NAME = @@GLOBAL.character_set_server \
            AND ID < 256 ORDER BY COLLATION_NAME <> @@GLOBAL.collation_server, ID LIMIT 1)
            """
    }()

    /// The status flags of a new driver session.
    var status: ServerStatus { lexicalMode.status.union(autocommit ? .autocommit : []) }

    /// With it on, `id IS NULL` finds the row that the session inserted last.
    static let autoIsNull = "sql_auto_is_null"

    var lexicalMode: LexicalMode { LexicalMode(sqlMode: sqlMode) }

    /// As the server's are now, while sessions run: texts that wait were read by the rules before, so these stay until the database starts again.
    func renewed(by new: SessionDefaults) -> SessionDefaults {
        var new = new
        if new.lexicalMode != lexicalMode { new.sqlMode = sqlMode }
        return new
    }

    /// Sessions start alike on every connection: how their SQL is read must be what the gate thinks it is, and the server tells what they change of it.
    func setup(statementMs: Int, waitTimeoutS: Int) -> String {
        """
        SET SESSION sql_mode='\(sqlMode)', autocommit=1, max_statement_time=\(Double(statementMs) / 1000), wait_timeout=\(waitTimeoutS), \
        session_track_schema=1, session_track_state_change=1, session_track_system_variables=\(TrackingSettings.trackedVariables)
        """
    }
}

extension LexicalMode {
    /// The status flags by which a driver learns this mode.
    var status: ServerStatus { (noBackslashEscapes ? ServerStatus.noBackslashEscapes : []).union(ansiQuotes ? .ansiQuotes : []) }
}

extension LocalSession {
    /// Sessions that are there keep theirs when that of new ones changes.
    func keep(sqlMode: String) { if options.sqlMode == nil { options.sqlMode = sqlMode } }

    /// Its queries may ask for the row that it inserted last.
    var asksForLastRow: Bool { ["ON", "1"].contains(pinned?.variables[SessionDefaults.autoIsNull]) }

    /// What the session has otherwise than the server's sessions begin with.
    var shape: SessionShape {
        if pinned == nil, let along { return along.shape }
        let values = service.defaults.values
        let changed =
            pinned?.variables.filter { !SessionVariables.kinds(shapedBy: $0.key).isEmpty && values.differs($0.key, $0.value) }.keys.sorted() ?? []
        return SessionShape(variables: changed, sqlMode: pinned?.sqlMode ?? service.defaults.sqlMode)
    }

    /// READ WRITE holds for the session's transactions on the master; here they stay as they are.
    func closeForWriting(_ connection: MariaDBConnection) {
        guard service.role == .slave else { return }
        connection.query("SET SESSION TRANSACTION READ ONLY") { _ in }
        // For the next one alone it was set apart.
        if !connection.inTransaction { connection.query("SET TRANSACTION READ ONLY") { _ in } }
    }

    /// Sets back what sessions can't have: the character set of replies, and `unique_checks`, with which off the server can lose rows that only its
    /// binlog has.
    func overrule(_ connection: MariaDBConnection) {
        guard !connection.variables.isEmpty else { return }

        overruleCharsets(connection)
        guard let value = connection.variables[SessionVariables.uniqueChecks], value == "OFF" else { return }
        connection.query("SET SESSION \(SessionVariables.uniqueChecks)=1") { _ in }
    }
}
