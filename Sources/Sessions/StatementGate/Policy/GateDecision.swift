/// The configuration and session state that determine whether a statement is allowed.
package struct GateOptions: Sendable, Hashable {
    package var allowsMultipleStatements: Bool
    /// Whether statements on the master may read or write the server's files.
    package var allowsServerFiles: Bool
    /// Whether the client itself sends the file for LOAD DATA LOCAL.
    package var clientSendsFiles = false
    /// The session's current database is `mysql`.
    package var isInSystemDatabase = false
    /// Whether all clients' statements run under one database account of the node, which clients may not change.
    package var usesSharedAccount: Bool
    /// Whether the caller finds out by itself whether a called procedure can reach DDL, so that no setting blocks a
    /// CALL here.
    package var checksCalledRoutines: Bool = false
    /// The server's defaults for the variables that affect DDL.
    package var serverDefaults: ServerVariableDefaults

    package init(
        multiStatements: Bool = false,
        files: Bool = false,
        sharesAccount: Bool = false,
        values: ServerVariableDefaults = ServerVariableDefaults()
    ) {
        self.allowsMultipleStatements = multiStatements
        self.allowsServerFiles = files
        self.usesSharedAccount = sharesAccount
        self.serverDefaults = values
    }
}

/// The decision on where a statement runs, or that it is refused.
package enum GateDecision: Equatable, Sendable {
    /// Run on this node, on any connection.
    case run
    /// Forward to the master.
    case forward
    /// Run on the connection that holds the session's state.
    case inSession
    case refuse(Refusal)
}

/// The error returned for a refused statement.
package struct Refusal: Equatable, Sendable {
    package let code: RefusalCode
    /// The SQLSTATE.
    package let state: String
    /// Says what was refused, why, and what to do.
    package let message: String

    package init(code: RefusalCode, state: String = "42000", message: String) {
        self.code = code
        self.state = state
        self.message = message
    }
}

/// The symbolic codes of refusals, as clients see them.
package enum RefusalCode: String, CaseIterable, Hashable, Sendable {
    case drop = "DROP-REFUSED"
    case database = "DATABASE-REFUSED"
    case administration = "ADMIN-REFUSED"
    case nodeOwned = "NODE-OWNED"
    case files = "FILES-REFUSED"
    case multipleStatements = "MULTI-REFUSED"
    case unknown = "UNKNOWN-STATEMENT"
    case dynamic = "DYNAMIC-REFUSED"
    case notRepeatable = "NOT-REPEATABLE"
}
