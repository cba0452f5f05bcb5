import ClusterModel
import MariaDBConnector
import MySQLProtocol
import NodeCore
import SessionMachine
import StatementGate

/// What clients' sessions begin with in this node's database: what the gate has to know of them, and what their connections are set up with.
struct SessionDefaults: Equatable {
    private(set) var sqlMode: String
    let values: ServerVariableDefaults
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
        values = ServerVariableDefaults(variables)
    }

    /// Those of the variables that this server has; what belongs to sessions alone begins with their own value.
    ///
    /// The greeting has one byte for the collation. If the server's has a larger number, the first one of its character set stands for it.
    static let query: String = {
        let names = SessionVariables.watched + SessionVariables.globalsAffectingDDL.sorted() + ["sql_mode", "autocommit", "max_allowed_packet"]
        return """
            SELECT LOWER(VARIABLE_NAME) AS name, IF(VARIABLE_SCOPE = 'SESSION ONLY', SESSION_VALUE, GLOBAL_VALUE) AS value \
            FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME IN (\(names.map { "'\($0)'" }.joined(separator: ","))) \
            UNION ALL (SELECT 'collation', ID FROM information_schema.COLLATIONS WHERE CHARACTER_SET_NAME = @@GLOBAL.character_set_server \
            AND ID < 256 ORDER BY COLLATION_NAME <> @@GLOBAL.collation_server, ID LIMIT 1)
            """
    }()

    /// The status flags of a new driver session.
    var status: ServerStatus { lexicalMode.status.union(autocommit ? .autocommit : []) }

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
