import BinlogFormat
import BlockingClient
import ClusterModel
import StatementGate

/// A statement in the source's binlog, and what the import does with it.
struct SourceStatement: Equatable {
    enum Treatment: Equatable {
        case commit, rollback, savepoint
        /// The statement changes a schema or an account, and runs outside any transaction.
        case definition, account
        /// The statement changes no data.
        case ignored
        /// The statement concerns the source's system tables or its own accounts.
        case leftOut
        /// The statement changes rows, or belongs to an XA transaction.
        case unsupported
    }

    private static let installationUsers: Set<String> = ["root", "mysql", "mariadb.sys", "debian-sys-maint"]
    private static let localHosts: Set<String> = ["localhost", "127.0.0.1", "::1"]
    private static let convertedEngines: Set<String> = Set(
        Definition.convertedEngines.map { $0.lowercased() } + ["heap"])

    let event: [UInt8]
    let query: QueryEvent
    private let mode: LexicalMode
    private let statement: LoggedStatement

    /// Returns nil if the event is malformed.
    init?(event: [UInt8], hasChecksum: Bool) {
        guard let query = event.withUnsafeBytes({ QueryEvent($0, hasChecksum: hasChecksum) }) else { return nil }
        self.event = event
        self.query = query
        mode = LexicalMode(sqlModeBits: query.sqlMode, clientCollationID: query.clientCollationID)
        statement = LoggedStatement(query.sql, database: query.database, mode: mode)
    }

    static func == (left: SourceStatement, right: SourceStatement) -> Bool { left.event == right.event }

    /// The flags of the session's `sql_mode` that change how the text is read.
    var quotingModes: [String] {
        (mode.ansiQuotes ? ["ANSI_QUOTES"] : []) + (mode.noBackslashEscapes ? ["NO_BACKSLASH_ESCAPES"] : [])
    }

    var text: String { String(decoding: query.sql, as: UTF8.self) }
    var summary: String { statement.summary }
    /// Whether only the rows of its tables show whether the statement has run.
    var maySwapTables: Bool { statement.maySwapTables }

    var mayChooseEngine: Bool {
        statement.mentions { $0 == "table" } && statement.mentions(where: Self.convertedEngines.contains)
    }

    var treatment: Treatment {
        switch statement.kind {
        case .commit: .commit
        case .rollback: .rollback
        case .savepoint: .savepoint
        case .begin, .maintenance, .temporaryTable: .ignored
        case .accounts: namesReservedAccount ? .leftOut : .account
        case .definition: changesSystemTable ? .leftOut : .definition
        case .other: .unsupported
        }
    }

    /// - Parameter account: the quoted name of an account, with its host.
    func names(account: String) -> Bool {
        statement.accounts.contains {
            Quoting.identifier($0.user) + "@" + Quoting.identifier($0.host ?? "%") == account
        }
    }

    static func isImported(database: String, table: String) -> Bool {
        !Table.systemDatabases.contains(database) || database == "mysql" && table.hasPrefix("time_zone")
    }

    private var namesReservedAccount: Bool {
        statement.mentions { $0.hasPrefix("ddbnode_") || $0 == "current_user" }
            || statement.accounts.contains {
                Self.installationUsers.contains($0.user.lowercased())
                    && Self.localHosts.contains($0.host?.lowercased() ?? "")
            }
    }

    private var changesSystemTable: Bool {
        guard statement.verb != "rename", let object = statement.objects.first, let table = object.table else {
            return false
        }
        return !Self.isImported(database: object.database, table: table)
    }
}
