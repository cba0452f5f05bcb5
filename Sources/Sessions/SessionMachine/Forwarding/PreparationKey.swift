import MySQLProtocol
import StatementGate

/// Everything besides the `DefinitionsVersion` on which the answer to a PREPARE depends.
package struct PreparationKey: Hashable, Sendable {
    private static let sqlBytesMax: Int = 16 << 10
    private static let classes: StatementClasses = [
        StatementClasses(.read), StatementClasses(.lockingRead), StatementClasses(.write),
    ]

    private let sql: [UInt8]
    private let user: [UInt8]
    private let privileges: UInt64
    private let database: [UInt8]?
    private let options: LoginOptions
    private let mode: LexicalMode?
    private let settings: [[UInt8]]

    /// Returns nil unless the statement is a query or a row change, and the master has allowed an earlier answer.
    ///
    /// - Parameter user: the name with which the client has logged in.
    package init?(_ statement: Statement, user: [UInt8], _ state: borrowing SessionState) {
        let kind: Classification = statement.classification
        let chosen: SessionSettings = state.forwarding.session.settings
        // The type of a variable follows from its value, and a role's privileges from the time of the USE.
        guard let privileges = state.forwarding.shortcutGrant?.privileges, kind.classes.isSubset(of: Self.classes),
            kind.sessionFacts.isSubset(of: .callsFunction), !kind.readsMetadata, !kind.hasCompoundStatement,
            statement.sql.count <= Self.sqlBytesMax, !statement.sql.contains(UInt8(ascii: "@")),
            !chosen.hasUserVariables, chosen.role == nil
        else { return nil }
        sql = statement.sql
        self.user = user
        self.privileges = privileges
        database = state.local.database
        options = state.loginOptions
        mode = state.forwarding.session.lexicalMode
        settings = chosen.statements
    }

    package var byteCount: Int { settings.reduce(sql.count) { $0 + $1.count } }

    /// An array would hash its bytes one by one.
    package func hash(into hasher: inout Hasher) {
        for bytes in [sql, database ?? []] + settings { bytes.withUnsafeBytes { hasher.combine(bytes: $0) } }
        hasher.combine(privileges)
    }
}
