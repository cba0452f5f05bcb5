/// The codes of errors that the node itself raises. In a reply, such a code takes the place of MariaDB's error number.
///
/// A test compares the table in `Docs/TextProtocol.md` with this list.
package enum ProtocolErrorCode: String, CaseIterable, Sendable {
    case lineTooLong = "LINE-TOO-LONG"
    case badRequest = "BAD-REQUEST"
    case unknownCommand = "UNKNOWN-COMMAND"
    case memoryLimit = "MEMORY-LIMIT"
    case tooManyConnections = "TOO-MANY-CONNECTIONS"
    case idleTimeout = "IDLE-TIMEOUT"
    case auth = "AUTH"
    case authRequired = "AUTH-REQUIRED"
    case waitTimeout = "WAIT-TIMEOUT"
    case staleRead = "STALE-READ"
    case dropRefused = "DROP-REFUSED"
    case databaseRefused = "DATABASE-REFUSED"
    case adminRefused = "ADMIN-REFUSED"
    case nodeOwned = "NODE-OWNED"
    case filesRefused = "FILES-REFUSED"
    case multiRefused = "MULTI-REFUSED"
    case unknownStatement = "UNKNOWN-STATEMENT"
    case dynamicRefused = "DYNAMIC-REFUSED"
    case notRepeatable = "NOT-REPEATABLE"
    case variableRefused = "VARIABLE-REFUSED"
    case notReady = "NOT-READY"
    case removed = "REMOVED"
    case noQuorum = "NO-QUORUM"
    case idCommitted = "ID-COMMITTED"
    case idOpen = "ID-OPEN"
    case idGone = "ID-GONE"
    case notMaster = "NOT-MASTER"
    case unknownNode = "UNKNOWN-NODE"
    case masterUnreachable = "MASTER-UNREACHABLE"
    case databaseDown = "DATABASE-DOWN"
    case poolExhausted = "POOL-EXHAUSTED"
    case diagnosticsGone = "DIAGNOSTICS-GONE"
    case connectionLost = "CONNECTION-LOST"
    case verifyRunning = "VERIFY-RUNNING"
    case verifyFailed = "VERIFY-FAILED"
    case shuttingDown = "SHUTTING-DOWN"

    /// The five-character SQLSTATE. It matches MariaDB's where MariaDB has an equivalent error.
    package var sqlState: String {
        switch self {
        case .lineTooLong, .badRequest, .unknownCommand, .unknownNode: "42000"
        case .dropRefused, .databaseRefused, .adminRefused, .nodeOwned, .filesRefused, .multiRefused, .unknownStatement,
            .dynamicRefused, .notRepeatable:
            "42000"
        case .variableRefused: "25006"
        case .auth, .authRequired: "28000"
        case .tooManyConnections, .poolExhausted, .removed: "08004"
        case .masterUnreachable, .databaseDown: "08001"
        case .idleTimeout, .shuttingDown: "08S01"
        case .noQuorum: "40003"
        case .idCommitted: "23000"
        case .idGone: "40000"
        case .notMaster: "25006"
        case .connectionLost: "08007"
        case .memoryLimit: "HY001"
        case .waitTimeout, .staleRead, .notReady, .idOpen, .diagnosticsGone, .verifyRunning, .verifyFailed: "HY000"
        }
    }

    /// The one-line description in the manual.
    package var manualDescription: String {
        switch self {
        case .lineTooLong: "The request exceeds `limits.lineBytes`. It was skipped, and the connection stays open."
        case .badRequest: "The request is malformed or not allowed here. The message gives the correct form."
        case .unknownCommand: "No command has this name. `.help` lists the commands."
        case .memoryLimit:
            "Pending requests have reached `limits.allRequestBytes`. The request was skipped; retry later."
        case .tooManyConnections: "The node has reached its connection limit, and closes the connection."
        case .idleTimeout: "The client was idle or did not log in in time. The node closes the connection."
        case .auth: "The user or password is wrong, on this node or, for a forwarded statement, on the master."
        case .authRequired: "The client must first send `.auth <user> <password>`."
        case .waitTimeout: "The position was not applied within the timeout of `.wait`."
        case .staleRead: "The slave is too far behind for the session's read consistency. Retry, or read on the master."
        case .dropRefused: "A slave does not run `DROP`. Send the statement to the master."
        case .databaseRefused: "A slave does not create, alter or drop databases. Send the statement to the master."
        case .adminRefused:
            "A slave does not administer accounts or the server, or the account lacks the required privilege."
        case .nodeOwned: "The statement would break replication, or change something that the node manages."
        case .filesRefused: "The statement accesses server files, which the configuration does not allow."
        case .multiRefused: "The request contains several statements. Send them one at a time."
        case .unknownStatement: "The node cannot classify the statement, so it does not run it."
        case .dynamicRefused:
            "A slave does not run dynamic SQL whose text it cannot inspect. Send the statement to the master."
        case .notRepeatable: "The statement is nondeterministic across nodes. The message names an alternative."
        case .variableRefused:
            "A `READ ONLY` transaction on a slave cannot assign user variables. Assign them before it begins."
        case .notReady: "The node is starting or changing its role. Retry shortly."
        case .removed:
            "This node was removed from its cluster and serves no data. The message explains how it can rejoin."
        case .noQuorum:
            """
            Too few nodes are reachable. The request was refused, or its outcome is unknown after \
            `replication.ackTimeoutMs`.
            """
        case .idCommitted:
            "The transaction with this ID is already committed. Send `ROLLBACK` to end the repeated attempt."
        case .idOpen: "A transaction with this ID is open or waits for the quorum. Poll it with `.outcome`."
        case .idGone: "The transaction with this ID was rolled back or never began. Send `ROLLBACK`, then retry it."
        case .notMaster: "Only the master runs this request. The message gives its address."
        case .unknownNode: "The cluster has no node with this ID, or that node is the master. `.nodes` lists the nodes."
        case .masterUnreachable: "The slave cannot reach the master to forward the request. Nothing was run."
        case .databaseDown: "The node's MariaDB server does not answer. The node restarts it."
        case .poolExhausted: "No database connection became free in time."
        case .diagnosticsGone:
            """
            An earlier statement's warnings, counts, `LASTVAL()` or `@@last_gtid` are lost, because the session was \
            parked or the master has changed.
            """
        case .connectionLost: "The connection to the database or the master broke, and the session state on it is lost."
        case .verifyRunning: "This node is already running a verification. `.status` shows its progress."
        case .verifyFailed: "Nothing could be compared. The message gives the reason."
        case .shuttingDown: "The node is shutting down. Connect to another node."
        }
    }
}
