/// Parses SET, which changes session, local and global variables as well as character sets, passwords and roles.
extension StatementParser {
    mutating func parseSet() throws(ClassificationError.Reason) {
        try advance()
        switch token.keyword {
        case .statement: try parseSetStatementFor()
        case .transaction:
            let assignments = result.assignments
            try parseSetTransaction(global: false)
            result.assignments = assignments
            result.sessionFacts.formUnion(.setsNextTransaction)
        default: try parseSetAssignments()
        }
    }

    /// Parses SET STATEMENT variable = value, … FOR statement.
    private mutating func parseSetStatementFor() throws(ClassificationError.Reason) {
        try advance()
        let modeBefore = dynamicSQLMode
        let givenBefore = explicitSQLMode
        var scope = Scope.unspecified
        repeat { try parseAssignment(&scope, endingAt: .for) } while try accept(",")
        result.sessionFacts.formUnion(.setsForStatement)
        try expect(.for)
        let start = self
        try withNestingLimit { (parser) throws(ClassificationError.Reason) in try parser.parseStatement() }
        if dynamicSQLMode != lexer.mode, !isReparsingBody, result.determinism.ddlKinds.contains(.storedProgram) {
            try reparseStoredBody(from: start)
        }
        dynamicSQLMode = modeBefore
        explicitSQLMode = givenBefore
    }

    /// Parses a stored program again, under SET STATEMENT's sql_mode. The server uses the session's mode for the
    /// CREATE, but this mode for calls.
    private mutating func reparseStoredBody(from start: StatementParser) throws(ClassificationError.Reason) {
        guard let dynamicSQLMode else { throw .sqlModeInSameText }
        var again = start
        again.lexer.mode = dynamicSQLMode
        again.isReparsingBody = true
        try again.withNestingLimit { (parser) throws(ClassificationError.Reason) in try parser.parseStatement() }
        try again.expectStatementEnd()
        result.classes.formUnion(again.result.classes)
        result.sessionFacts.formUnion(again.result.sessionFacts)
        result.determinism.formUnion(again.result.determinism)
    }

    private mutating func parseSetAssignments() throws(ClassificationError.Reason) {
        if !isInBody { hasOnlyExpressions = true }
        var scope = Scope.unspecified
        repeat {
            if isAt(.global) || isAt(.session) || isAt(.local), try peekNextToken().keyword == .transaction {
                let global = isAt(.global)
                try advance()
                return try parseSetTransaction(global: global)
            }
            try parseAssignment(&scope)
        } while try accept(",")
        try expectStatementEnd()
    }

    private mutating func parseSetTransaction(global: Bool) throws(ClassificationError.Reason) {
        while !isAtStatementEnd {
            if !global, isAt(.read), [.only, .write].contains(try peekNextToken().keyword) {
                recordAssignment(VariableAssignments.accessMode, literal: nil)
            }
            if !global, lexer.text[token.range].lazy.map(lowercased).elementsEqual("isolation".utf8) {
                recordAssignment(VariableAssignments.isolation, literal: "level")
            }
            if global, !isInBody, lexer.text[token.range].lazy.map(lowercased).elementsEqual("isolation".utf8) {
                result.globalAssignments.append(GlobalAssignment(name: VariableAssignments.isolation, isDefault: false))
            }
            if try accept(.read), isAt(.write), !global { result.sessionFacts.formUnion(.setsReadWriteMode) }
            if !isAtStatementEnd { try advance() }
        }
        guard !global else { return record(.serverAdministration) }
        // A compound statement has no verb, and the server does not report this setting.
        if isInBody { result.sessionFacts.formUnion(.setsSessionVariable) }
        recordTransactionVerb(.setCharacteristics)
    }

    /// Parses one item of a SET list: `name = value`, NAMES, CHARACTER SET, PASSWORD or ROLE.
    private mutating func parseAssignment(_ scope: inout Scope, endingAt keyword: Keyword? = nil)
        throws(ClassificationError.Reason)
    {
        // SET STATEMENT accepts only system variables.
        if keyword == nil, scope == .unspecified, isAtLocalVariable, !isAt(.names), !isAt(.password) {
            return try parseLocalAssignment()
        }
        switch token.keyword {
        case .names:
            try advance()
            for name in VariableAssignments.characterSets {
                recordAssignment(name, literal: isAt(.default) ? nil : "name")
            }
            try parseCharacterSet()
        case .character, .charset:
            // The connection's character set becomes that of the current database.
            for name in VariableAssignments.characterSets { recordAssignment(name, literal: nil) }
            if try accept(.character) { try expect(.set) } else { try advance() }
            try parseCharacterSet()
        case .password:
            try parsePasswordOrDefaultRole()
        case .default where try peekNextToken().keyword == .role:
            try parsePasswordOrDefaultRole()
        case .role where try peekNextToken().isNameOrString:
            recordAssignment("role", literal: "name")
            record(.session, .setsSessionVariable)
            try scanToComma()
        default:
            if token.kind == .userVariable {
                try parseUserVariableAssignment()
            } else {
                try parseSystemAssignment(&scope, endingAt: keyword)
            }
        }
    }

    /// Parses an assignment to a local variable, which has no effect outside the body.
    private mutating func parseLocalAssignment() throws(ClassificationError.Reason) {
        try parseQualifiedName()
        try expectAssignmentOperator()
        try scanToComma()
    }

    /// Parses an Oracle-mode assignment without SET. The target is always a variable, never NAMES or PASSWORD.
    mutating func parseVariableAssignment() throws(ClassificationError.Reason) {
        if isAtLocalVariable { return try parseLocalAssignment() }
        var scope = Scope.unspecified
        try parseSystemAssignment(&scope, endingAt: nil)
    }

    /// Parses PASSWORD [FOR account] = value or DEFAULT ROLE name [FOR account]. Here `@` introduces a host.
    private mutating func parsePasswordOrDefaultRole() throws(ClassificationError.Reason) {
        try analyzeAccountDeterminism(isLoggedUnquoted: true)
        try detectAccountReferences(ownUnlessNamed: true)
        let facts = result.sessionFacts
        try scanToComma()
        result.sessionFacts = facts
        record(.accounts, .implicitlyCommits)
    }

    private mutating func parseUserVariableAssignment() throws(ClassificationError.Reason) {
        try advance()
        try expectAssignmentOperator()
        record(.session, .setsUserVariable)
        try scanToComma()
    }

    /// The keywords GLOBAL, SESSION and LOCAL also apply to later names in the list. A prefix such as `@@global.`
    /// applies only to its own name.
    private mutating func parseSystemAssignment(_ scope: inout Scope, endingAt keyword: Keyword?)
        throws(ClassificationError.Reason)
    {
        if isAt(.global) || isAt(.session) || isAt(.local), try peekNextToken().kind != .assign {
            scope = isAt(.global) ? .global : .session
            try advance()
        }
        var global = scope == .global
        var place: Int?
        if token.kind == .systemVariable {
            global = false
            try advance()
            place = token.range.lowerBound - (token.kind == .quotedName ? 1 : 0)
        }
        var name = try parseVariableName()
        var isForNextTransaction = false
        if let prefix = name.first, name.count > 1, SystemVariable.scopePrefixes.contains(prefix) {
            global = prefix == "global"
            name.removeFirst()
        } else if place != nil, name.count == 1, SystemVariable.isTransactionCharacteristic(name[0]) {
            isForNextTransaction = true
            result.sessionFacts.formUnion(.setsNextTransaction)
        } else if let place, name.count == 1 {
            guard dynamicSQLDepth == 0 else { throw .untrackedVariable }
            result.unscopedVariableOffsets.append(place)
        }
        // `event_scheduler` has no session scope.
        if name.last == "event_scheduler" { global = true }
        try expectAssignmentOperator()
        if isForNextTransaction {
            result.assignments.addIndirect(VariableAssignments())
        } else if keyword == nil, !global, let variable = name.last {
            // The meaning of double quotes depends on the session's sql_mode.
            recordAssignment(
                variable,
                literal: token.byte == UInt8(ascii: "\"") ? nil : try peekLiteralValue(endingAt: nil)
            )
        }
        if global, name.count == 1, !isInBody {
            result.globalAssignments.append(GlobalAssignment(name: name[0], isDefault: isAt(.default)))
        }
        try parseAssignedValue(of: name, global: global, endingAt: keyword)
        // A variable set for one statement is restored afterwards.
        if keyword == nil, !global { record(.session, .setsSessionVariable) }
        if global { record(.serverAdministration) }
    }

    /// Parses the value and records the effects of assigning it to the variable.
    private mutating func parseAssignedValue(of name: [String], global: Bool, endingAt keyword: Keyword?)
        throws(ClassificationError.Reason)
    {
        let literal = try peekLiteralValue(endingAt: keyword)
        if let variable = name.last { recordSetting(variable, literal, global: global, isForStatement: keyword != nil) }
        try scanToComma(or: keyword)
        if name.count == 1, SystemVariable.accessModeNames.contains(name[0]), !global, keyword == nil, !isInBody {
            if literal == "default" || !SystemVariable.isOn(literal) {
                result.sessionFacts.formUnion(.setsReadWriteMode)
            }
        } else if name.contains(where: SystemVariable.isNodeOwned),
            global || !TrackingSettings.isNodeValue(name.last, literal)
        {
            record(.breaksReplication)
        }
        guard let variable = name.last else { return }
        if global, VariableAssignments.changesCompletion(variable, to: literal) { record(.breaksReplication) }
        switch variable {
        case "character_set_client" where !global: try recordCharsetChange(literal)
        case "sql_mode" where !global: recordSQLModeChange(literal, isForStatement: keyword != nil)
        case "autocommit" where !global && keyword == nil:
            recordTransactionVerb(.setAutocommit(SystemVariable.isOn(literal)))
        default: return
        }
    }

    /// Returns the lowercase value if it is a single word, string or number. Returns nil for a local variable, whose
    /// value is unknown.
    private func peekLiteralValue(endingAt keyword: Keyword?) throws(ClassificationError.Reason) -> String? {
        if isAtLocalVariable { return nil }
        guard token.isName || token.kind == .string || token.kind == .number, try isSingleTokenValue(endingAt: keyword)
        else { return nil }
        return String(decoding: lexer.text[token.range].map(lowercased), as: UTF8.self)
    }

    private func isSingleTokenValue(endingAt keyword: Keyword?) throws(ClassificationError.Reason) -> Bool {
        let next = try peekNextToken()
        return next.kind == .end || next.isPunctuation(";") || next.isPunctuation(",")
            || (keyword != nil && next.keyword == keyword)
    }

    /// Parses the name or DEFAULT that follows NAMES, CHARACTER SET or CHARSET.
    private mutating func parseCharacterSet() throws(ClassificationError.Reason) {
        guard token.isName || token.kind == .string else { throw .unexpectedWord }
        try recordCharsetChange(isAt(.default) ? nil : String(decoding: lowercasedContent(token), as: UTF8.self))
        try advance()
        if try accept(.collate) {
            guard token.isName || token.kind == .string else { throw .unexpectedWord }
            try advance()
        }
        record(.session, .setsSessionVariable)
    }

    /// Records a change of character set. The name is nil if it is not a literal.
    private mutating func recordCharsetChange(_ name: String?) throws(ClassificationError.Reason) {
        let charset = name.flatMap(ClientCharset.init(name:))
        if charset == .unreadable { throw .characterSet }
        if charset != lexer.mode.charset { result.sessionFacts.formUnion(.setsCharset) }
    }

    /// Records a change of sql_mode for the session or for one statement. The value is nil if it is not a literal.
    private mutating func recordSQLModeChange(_ value: String?, isForStatement: Bool) {
        let isNamed = value?.utf8.allSatisfy { isWordByte($0) || $0 == 0x2C } ?? false
        let isNumber = value?.utf8.first.map(isDigit) ?? false
        let mode =
            isNamed && !isNumber && value != "default"
            ? value.map { LexicalMode(sqlMode: $0, charset: lexer.mode.charset) } : nil
        if isForStatement {
            dynamicSQLMode = mode
        } else if mode != lexer.mode {
            result.sessionFacts.formUnion(.setsSQLMode)
        }
        // In a stored program or compound statement, a non-literal such as `SET sql_mode=@before` is assumed to restore
        // the earlier mode.
        if isForStatement || isInBody && mode != nil {
            explicitSQLMode =
                mode == nil ? Self.worstCaseSQLMode : value?.uppercased().split(separator: ",").map(String.init)
        }
    }

    private static let worstCaseSQLMode = [LossySQLMode.affectingStoredPrograms] + LossySQLMode.affectingTables

    private mutating func recordAssignment(_ name: String, literal: String?) {
        result.assignments.add(name, literal: isInBody ? nil : literal)
    }

    private mutating func expectAssignmentOperator() throws(ClassificationError.Reason) {
        if token.kind == .assign { return try advance() }
        try expect("=")
    }
}

private enum Scope {
    case unspecified
    case session
    case global
}
