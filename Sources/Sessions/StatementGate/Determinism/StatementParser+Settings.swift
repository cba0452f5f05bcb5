/// Finds the settings, calls and target tables that affect how other nodes apply DDL and rows.
extension StatementParser {
    /// Records a SET of a system variable. The value is nil if it is not a literal.
    mutating func recordSetting(_ name: String, _ value: String?, global: Bool, isForStatement: Bool) {
        let place: Determinism.Setting.Scope =
            global ? .server : isForStatement ? .statement : isInBody ? .body : .session
        switch SessionVariables.effect(of: name) {
        case .affectsDDL, .resetByNode: break
        case .harmless, .recordedInBinlog, .permissiveOnAppliers, .nodeOwned, nil:
            guard global, SessionVariables.globalsAffectingDDL.contains(name) else { return }
        }
        var found = Determinism()
        found.settings = [Determinism.Setting(name: name, value: value, scope: place)]
        result.determinism.formUnion(found)
    }

    /// Merges the determinism analysis of a nested, prepared or dynamic statement.
    mutating func mergeDeterminism(_ inner: Determinism) {
        result.determinism.formUnion(isInBody ? inner.withoutTableChecks() : inner)
    }

    /// Detects an INSERT, REPLACE, UPDATE or DELETE on a table that each node maintains for itself. Slaves could not
    /// apply such row changes.
    mutating func detectNodeLocalTables() throws(ClassificationError.Reason) {
        var ahead = self
        for _ in 0..<Self.targetTokensMax {
            try ahead.advance()
            if ahead.isAtStatementEnd || ahead.token.isPunctuation("(") { return }
            if ahead.isAt(.values) || ahead.isAt(.value) || ahead.isAt(.select) || ahead.isAt(.set)
                || ahead.isAt(.where)
            {
                return
            }
            guard ahead.token.isName else { continue }
            let name = String(decoding: ahead.lexer.decoded(ahead.token).map(lowercased), as: UTF8.self)
            if name == "innodb_table_stats" || name == "innodb_index_stats" {
                result.determinism.addReason(.innoDBStatisticsWrite)
            }
            if name == Self.replicaPositionTable { record(.breaksReplication) }
        }
    }

    /// The table that stores the position from which a replica resumes. Both DML and DDL on it are refused.
    static let replicaPositionTable = "gtid_slave_pos"
    private static let targetTokensMax = 64

    /// - Parameter isLoggedUnquoted: whether the server logs the statement in its own words, with names in UTF-8 and
    ///   without escapes.
    mutating func analyzeAccountDeterminism(isLoggedUnquoted: Bool) throws(ClassificationError.Reason) {
        recordDDLKinds(.accounts)
        var ahead = self
        var checksNames: Bool = isLoggedUnquoted
        while !ahead.isAtStatementEnd {
            let name = ahead.token.kind == .word ? Array(ahead.lexer.text[ahead.token.range]).map(lowercased) : []
            if name == Self.currentRole { result.determinism.addReason(.currentRole) }
            // A password follows, which the log has only as a hash.
            if ahead.token.isPunctuation("=") || ahead.token.kind == .assign { checksNames = false }
            if checksNames, ahead.token.isName || ahead.token.kind == .string || ahead.token.kind == .userVariable {
                let content = ahead.lexer.decoded(ahead.token)
                let needsEscape: Bool = content.contains(UInt8(ascii: "'")) || content.contains(UInt8(ascii: "\\"))
                let isMisread: Bool = lexer.mode.charset != .utf8 && content.contains { $0 >= 0x80 }
                if needsEscape || isMisread { result.determinism.addReason(.quotedRole) }
            }
            try ahead.advance()
        }
    }

    /// The server logs the session's account with every account statement, except one that grants or revokes a role.
    mutating func analyzeRoleGrant() throws(ClassificationError.Reason) {
        var words: Set<String> = []
        var ahead: StatementParser = self
        while !ahead.isAtStatementEnd {
            if ahead.token.kind == .word {
                words.insert(String(decoding: ahead.lexer.text[ahead.token.range].map(lowercased), as: UTF8.self))
            }
            try ahead.advance()
        }
        if words.contains("current_user"), words.isDisjoint(with: ["on", "all"]) {
            result.determinism.addReason(.roleOfCurrentUser)
        }
    }

    private static let currentRole = Array("current_role".utf8)
}
