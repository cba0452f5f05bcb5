import BinlogFormat
import BlockingClient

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

    let database: String
    let sql: String
    let event: [UInt8]

    /// The words of the statement's beginning in upper case, without comments. The content of an executable comment counts.
    private var words: [String] {
        let code = String(sql.prefix(4096)).replacing(/(?s)\/\*(?![!M]).*?\*\/|(?m)(?:--\s|#)[^\n]*/, with: " ").replacing(/\/\*M?!\d*/, with: " ")
        let all = code.uppercased().split { !$0.isLetter && !$0.isNumber && $0 != "_" }.map(String.init)
        return all.starts(with: ["SET", "STATEMENT"]) ? Array(all.drop { $0 != "FOR" }.dropFirst()) : all
    }

    /// The flags of the session's `sql_mode` that change how the text is read. They are in the event's second status variable.
    var quotingModes: [String] {
        let variables = Array(event.dropFirst(EventHeader.byteCount + 13).prefix(14))
        guard variables.count == 14, variables[0] == 0, variables[5] == 1 else { return [] }
        return (variables[6] & 0x04 == 0 ? [] : ["ANSI_QUOTES"]) + (variables[8] & 0x10 == 0 ? [] : ["NO_BACKSLASH_ESCAPES"])
    }

    /// The first words, which name the kind of statement and reveal no value.
    var summary: String { words.prefix(2).joined(separator: " ") }

    var treatment: Treatment {
        if sql == "COMMIT" { return .commit }
        let words = self.words
        let (verb, object) = (words.first ?? "", words.dropFirst().first { !["OR", "REPLACE"].contains($0) } ?? "")
        switch verb {
        case "BEGIN", "ANALYZE", "OPTIMIZE", "REPAIR", "FLUSH": return .ignored
        case "SAVEPOINT": return .savepoint
        case "ROLLBACK": return object == "TO" ? .savepoint : .rollback
        case "GRANT", "REVOKE", "SET": return namesReservedAccount ? .leftOut : .account
        case "CREATE", "ALTER", "DROP", "RENAME", "TRUNCATE":
            if ["USER", "ROLE"].contains(object) { return namesReservedAccount ? .leftOut : .account }
            let isMaintenance = zip(words, words.dropFirst()).contains {
                ["ANALYZE", "OPTIMIZE", "REPAIR", "CHECK"].contains($0) && $1 == "PARTITION"
            }
            if object == "TEMPORARY" || verb == "ALTER" && isMaintenance { return .ignored }
            return changesSystemTable ? .leftOut : .definition
        default: return .unsupported
        }
    }

    /// Whether the statement names an account, which is given as `user`@`host` in backquotes.
    func names(account: String) -> Bool {
        let mentions = sql.matches(of: /(?i)(?:\b(?:TO|FROM|USER|FOR|EXISTS)\s|,)\s*['"`]?([\w.$-]*)['"`]?(?:\s*@\s*['"`]?([^'"`\s,]*))?/)
        return mentions.contains { "`\($0.1)`@`\($0.2 ?? "%")`" == account }
    }

    private var namesReservedAccount: Bool {
        sql.contains(/(?i)\b(root|mysql|mariadb\.sys|debian-sys-maint)['"`]?\s*@\s*['"`]?(localhost|127\.0\.0\.1|::1)|\bddbnode_|\bCURRENT_USER\b/)
    }

    private var changesSystemTable: Bool {
        let pattern =
            /(?i)^\s*(?:TRUNCATE(?:\s+TABLE)?|(?:CREATE|ALTER|DROP)\s+(?:OR\s+REPLACE\s+)?TABLE)\s+(?:IF\s+(?:NOT\s+)?EXISTS\s+)?(?:`?([^`.\s]+)`?\.)?`?(\w*)/
        guard let match = sql.firstMatch(of: pattern) else { return false }
        return !Self.isImported(database: match.1.map(String.init) ?? database, table: String(match.2))
    }

    static func isImported(database: String, table: String) -> Bool {
        !Table.systemDatabases.contains(database) || database == "mysql" && table.hasPrefix("time_zone")
    }

    /// Whether the statement can exchange two tables of the same definition, so that only their rows show whether it has run.
    var maySwapTables: Bool { words.starts(with: ["RENAME"]) && sql.contains(",") || words.contains("EXCHANGE") }

    var mayChooseEngine: Bool { words.contains("TABLE") && sql.contains(/(?i)\b(MyISAM|Aria|MEMORY|HEAP|ARCHIVE|CSV)\b/) }
}
