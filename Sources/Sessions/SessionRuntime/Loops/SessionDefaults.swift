import ClusterModel
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// The initial settings of clients' sessions on the local database. The gate needs them, and new connections are set up
/// with them.
struct SessionDefaults: Equatable {
    private(set) var sqlMode: String
    /// It follows from `sqlMode`, and is stored because every login needs it.
    private(set) var lexicalMode: LexicalMode
    let variableDefaults: ServerVariableDefaults
    let isLoadedFromDatabase: Bool
    /// Whether a driver's session begins with autocommit on. Pooled connections and text protocol sessions always begin
    /// with it on.
    let autocommit: Bool
    let isSerializable: Bool
    /// The ID of the server's collation, which the handshake sends to drivers.
    let collationID: UInt8
    let collations: HandshakeCollations
    let maxAllowedPacketBytes: Int
    /// `wait_timeout` and `interactive_timeout`. Each is nil while it has MariaDB's default.
    let waitTimeoutMs: Int?, interactiveTimeoutMs: Int?
    private let completionType: String

    private let readVariables: [String: String]

    /// The form in which a gateway receives the defaults.
    var variables: [String: String] { readVariables.merging(["sql_mode": sqlMode]) { $1 } }

    init(_ found: SmallResult? = nil) {
        self.init(variables: found.map { Dictionary($0.rows.namedValues.map { ($0.name, $0.value ?? "") }) { $1 } })
    }

    init(variables found: [String: String]?) {
        var variables: [String: String] = found ?? [:]
        readVariables = variables.filter { $0.key != "sql_mode" }
        isLoadedFromDatabase = found != nil
        sqlMode = variables.removeValue(forKey: "sql_mode") ?? ""
        lexicalMode = LexicalMode(sqlMode: sqlMode)
        autocommit = variables.removeValue(forKey: "autocommit") != "OFF"
        isSerializable = variables.removeValue(forKey: "tx_isolation") == "SERIALIZABLE"
        collationID = variables.removeValue(forKey: "collation").flatMap { UInt8($0) } ?? 45
        maxAllowedPacketBytes = variables.removeValue(forKey: "max_allowed_packet").flatMap { Int($0) } ?? 0
        let timeouts: [Int?] = ["wait_timeout", "interactive_timeout"].map { name in
            variables.removeValue(forKey: name).flatMap { Int32($0) }.flatMap {
                $0 == LoginOptions.defaultWaitTimeoutS ? nil : Int($0) * 1000
            }
        }
        waitTimeoutMs = timeouts[0]
        interactiveTimeoutMs = timeouts[1]
        completionType = variables.removeValue(forKey: "completion_type") ?? "NO_CHAIN"
        variableDefaults = ServerVariableDefaults(variables.filter { !$0.key.hasPrefix(HandshakeCollations.prefix) })
        collations = HandshakeCollations(variables)
    }

    /// The gate refuses such a default, but it may come from an earlier release or an external server.
    var healthProblem: String? {
        guard completionType != "NO_CHAIN" else { return nil }
        return
            """
            This node's database has completion_type=\(completionType), so writes that a client rolls back may be \
            committed: run SET GLOBAL completion_type=NO_CHAIN on the master, and remove the server option.
            """
    }

    /// Reads the defaults of the variables that this server has: the global value, or the session value of a
    /// session-only variable.
    ///
    /// The handshake has one byte for the collation ID. If the server's collation has a larger ID, the query returns
    /// the first collation of the same character set instead.
    static let defaultsQuery: String = {
        let names =
            SessionVariables.namesWithQueriedDefaults + SessionVariables.globalsAffectingDDL.sorted() + [
                "sql_mode", "autocommit", "max_allowed_packet", "completion_type", "wait_timeout",
                "interactive_timeout", "tx_isolation",
            ]
        return """
            SELECT LOWER(VARIABLE_NAME) AS name, IF(VARIABLE_SCOPE = 'SESSION ONLY', SESSION_VALUE, GLOBAL_VALUE) AS \
            value FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_NAME IN \
            (\(names.map { "'\($0)'" }.joined(separator: ","))) UNION ALL (SELECT 'collation', ID FROM \
            information_schema.COLLATIONS WHERE CHARACTER_SET_NAME = @@GLOBAL.character_set_server AND ID < 256 ORDER \
            BY COLLATION_NAME <> @@GLOBAL.collation_server, ID LIMIT 1) UNION ALL \(HandshakeCollations.rowsSQL)
            """
    }()

    /// The status flags of a new driver session.
    var statusFlags: ServerStatus { lexicalMode.statusFlags.union(autocommit ? .autocommit : []) }

    /// Returns the new defaults, but keeps the old `sql_mode` if the new one changes how SQL is parsed. Queued
    /// statements were classified under the old mode, so it stays in effect until the database restarts.
    func updated(by new: SessionDefaults) -> SessionDefaults {
        var new = new
        if new.lexicalMode != lexicalMode {
            new.sqlMode = sqlMode
            new.lexicalMode = lexicalMode
        }
        return new
    }

    /// Returns the SQL that initializes every connection, so that the server parses SQL as the gate does and reports
    /// session state changes.
    ///
    /// - Parameter statementMs: it applies unless the server or the account has a lower limit.
    func connectionSetupSQL(statementMs: Int) -> String {
        let seconds: Double = Double(statementMs) / 1000
        let limit: String =
            statementMs == 0
            ? ""
            : "max_statement_time=IF(@@max_statement_time>0, LEAST(@@max_statement_time, \(seconds)), \(seconds)), "
        return """
            SET SESSION sql_mode='\(sqlMode)', autocommit=1, \
            \(limit)\(LoginOptions.waitTimeoutSQL(from: "wait_timeout")), \(TransactionTracker.variable)=STATE, \
            session_track_schema=1, session_track_state_change=1, \
            session_track_system_variables=\(TrackingSettings.trackedVariables)
            """
    }
}
