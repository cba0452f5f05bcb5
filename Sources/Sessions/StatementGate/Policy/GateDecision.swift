/// The configuration and session state that the gate's rules depend on.
package struct GateOptions: Sendable, Hashable {
    /// Whether a request may contain several statements.
    package var multiStatements: Bool
    /// Whether statements on the master may read or write the server's files.
    package var files: Bool
    /// Whether the client itself sends the file for LOAD DATA LOCAL.
    package var clientFiles = false
    /// The session's current database is `mysql`.
    package var isInSystemDatabase = false
    /// Whether client statements run under a shared node-owned account, which clients may not change.
    package var sharesAccount: Bool
    /// The server's defaults for the variables that affect DDL.
    package var values: ServerVariableDefaults

    package init(
        multiStatements: Bool = false, files: Bool = false, sharesAccount: Bool = false, values: ServerVariableDefaults = ServerVariableDefaults()
    ) {
        self.multiStatements = multiStatements
        self.files = files
        self.sharesAccount = sharesAccount
        self.values = values
    }
}

/// The gate's verdict on a statement.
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
