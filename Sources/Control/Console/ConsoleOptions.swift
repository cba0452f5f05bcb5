package import ClusterModel

package struct ConsoleOptions: Sendable {
    package var endpoint: NodeEndpoint
    /// The SQL to run before exiting. Each element may contain several statements. If empty, statements are read from
    /// standard input.
    package var statements: [String]
    /// The output format. If nil, it is `table` on a terminal and `tsv` otherwise.
    package var format: OutputFormat?
    /// The account to log in as.
    package var user: String?
    /// If nil and `user` is set, an interactive console prompts for the password, and a script uses an empty one.
    package var password: String?
    /// The TLS settings, or nil to connect without TLS.
    package var tls: ConsoleTLS?
    /// The default database.
    package var database: String?
    /// Whether a script continues after a failed statement.
    package var continuesAfterError: Bool
    /// Whether to reconnect to the master if the node at `endpoint` is not the master.
    package var connectsToMaster = false
    /// Whether the console runs in the node's own process and shares its terminal.
    package var runsInsideNode: Bool

    package init(
        place: NodeEndpoint,
        statements: [String] = [],
        format: OutputFormat? = nil,
        user: String? = nil,
        password: String? = nil,
        goesOn: Bool = false,
        insideNode: Bool = false
    ) {
        self.endpoint = place
        self.statements = statements
        self.format = format
        self.user = user
        self.password = password
        self.continuesAfterError = goesOn
        self.runsInsideNode = insideNode
    }
}

/// The console's output format for results.
package enum OutputFormat: String, CaseIterable, Sendable {
    /// Aligned columns with borders.
    case table
    /// One line per row, with tab-separated values escaped as in the protocol.
    case tsv
    /// The node's JSON replies, one per line.
    case json
    /// One line per value, with a header for each row.
    case vertical
}
