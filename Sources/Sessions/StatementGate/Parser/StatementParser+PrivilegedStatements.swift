/// Recognizes standalone administrative statements, which may run with privileges that client statements lack.
extension StatementParser {
    /// Returns the scope of the administrative statement at the current token, which must be the text's first, or nil
    /// for any other statement. A parenthesis could hold a subquery or function call, so it is allowed only where the
    /// grammar requires literals.
    func adminScopeAtVerb() throws(ClassificationError.Reason) -> Classification.AdminScope? {
        switch token.keyword {
        case .create: try adminScopeOfCreate()
        case .alter, .drop, .rename: try adminScopeOfObject(peekNextToken().keyword)
        case .grant, .revoke: .accounts
        case .set: try adminScopeOfSet()
        case .kill: hasParenthesis ? nil : .connections
        case .flush, .reset, .backup: hasParenthesis ? nil : .server
        default: nil
        }
    }

    private func adminScopeOfCreate() throws(ClassificationError.Reason) -> Classification.AdminScope? {
        var ahead = self
        try ahead.advance()
        if try ahead.accept(.or) { _ = try ahead.accept(.replace) }
        return adminScopeOfObject(ahead.token.keyword)
    }

    private func adminScopeOfObject(_ keyword: Keyword?) -> Classification.AdminScope? {
        switch keyword {
        case .server: .server
        case .user, .role: .accounts
        default: nil
        }
    }

    /// SET PASSWORD and SET DEFAULT ROLE accept only literals and names. A further assignment adds another class, so
    /// `parseText` drops the scope.
    private func adminScopeOfSet() throws(ClassificationError.Reason) -> Classification.AdminScope? {
        switch try peekNextToken().keyword {
        case .password, .default: .accounts
        case .statement: nil
        default: hasParenthesis ? nil : .server
        }
    }

    private var hasParenthesis: Bool { lexer.text.contains(UInt8(ascii: "(")) }
}

extension Classification.AdminScope {
    fileprivate var statementClass: StatementClass {
        switch self {
        case .server, .connections: .serverAdministration
        case .accounts: .accounts
        }
    }

    /// The only classes that a statement with this scope may contain.
    var allowedClasses: StatementClasses { StatementClasses(statementClass) }
}
