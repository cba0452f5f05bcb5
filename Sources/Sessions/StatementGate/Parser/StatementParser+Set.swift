/// Parses SET, which changes session, local and global variables as well as character sets, passwords and roles.
extension StatementParser {
    mutating func set() throws(ClassificationError.Reason) {
        try advance()
        switch token.keyword {
        case .statement: try setStatement()
        case .transaction:
            try setTransaction(global: false)
            result.setsOnce = true
        default: try setAssignments()
        }
    }

    /// Parses SET STATEMENT variable = value, … FOR statement.
    private mutating func setStatement() throws(ClassificationError.Reason) {
        try advance()
        let (modeBefore, givenBefore) = (runMode, givenMode)
        var scope = Scope.unnamed
        repeat { try assignment(&scope, endingAt: .for) } while try accept(",")
        result.facts.formUnion(.setsForStatement)
        try expect(.for)
        let start = self
        try nested { (parser) throws(ClassificationError.Reason) in try parser.statement() }
        if runMode != lexer.mode, !isReadAgain, result.determinism.kinds.contains(.stored) { try readStored(from: start) }
        (runMode, givenMode) = (modeBefore, givenBefore)
    }

    /// Parses a stored program again, under SET STATEMENT's sql_mode. The server uses the session's mode for the CREATE, but this mode for calls.
    private mutating func readStored(from start: StatementParser) throws(ClassificationError.Reason) {
        guard let runMode else { throw .sqlModeInSameText }
        var again = start
        again.lexer.mode = runMode
        again.isReadAgain = true
        try again.nested { (parser) throws(ClassificationError.Reason) in try parser.statement() }
        try again.expectEnd()
        result.classes.formUnion(again.result.classes)
        result.facts.formUnion(again.result.facts)
        result.determinism.formUnion(again.result.determinism)
    }

    private mutating func setAssignments() throws(ClassificationError.Reason) {
        if !isInBody { hasOnlyExpressions = true }
        var scope = Scope.unnamed
        repeat {
            if at(.global) || at(.session) || at(.local), try following().keyword == .transaction {
                let global = at(.global)
                try advance()
                return try setTransaction(global: global)
            }
            try assignment(&scope)
        } while try accept(",")
        try expectEnd()
    }

    private mutating func setTransaction(global: Bool) throws(ClassificationError.Reason) {
        while !atEnd {
            if try accept(.read), at(.write), !global { result.facts.formUnion(.opensForWriting) }
            if !atEnd { try advance() }
        }
        if global { found(.serverAdministration) } else { foundTransaction(.setCharacteristics) }
    }

    /// Parses one item of a SET list: `name = value`, NAMES, CHARACTER SET, PASSWORD or ROLE.
    private mutating func assignment(_ scope: inout Scope, endingAt keyword: Keyword? = nil) throws(ClassificationError.Reason) {
        // SET STATEMENT accepts only system variables.
        if keyword == nil, scope == .unnamed, isLocal, !at(.names), !at(.password) { return try localAssignment() }
        switch token.keyword {
        case .names:
            try advance()
            try characterSet()
        case .character, .charset:
            if try accept(.character) { try expect(.set) } else { try advance() }
            try characterSet()
        case .password:
            try accountSetting()
        case .default where try following().keyword == .role:
            try accountSetting()
        case .role where try following().isNameOrString:
            found(.session, .setsSessionVariable)
            try scanToComma()
        default:
            if token.kind == .userVariable { try userVariable() } else { try systemVariable(&scope, endingAt: keyword) }
        }
    }

    /// Parses an assignment to a local variable, which has no effect outside the body.
    private mutating func localAssignment() throws(ClassificationError.Reason) {
        try qualifiedName()
        try assignmentSign()
        try scanToComma()
    }

    /// Parses an Oracle-mode assignment without SET. The target is always a variable, never NAMES or PASSWORD.
    mutating func variableAssignment() throws(ClassificationError.Reason) {
        if isLocal { return try localAssignment() }
        var scope = Scope.unnamed
        try systemVariable(&scope, endingAt: nil)
    }

    /// Parses PASSWORD [FOR account] = value or DEFAULT ROLE name [FOR account]. Here `@` introduces a host.
    private mutating func accountSetting() throws(ClassificationError.Reason) {
        try noteAccountDeterminism(setsDefaultRole: at(.default))
        try noteAccounts(ownUnlessNamed: true)
        let facts = result.facts
        try scanToComma()
        result.facts = facts
        found(.accounts, .implicitlyCommits)
    }

    private mutating func userVariable() throws(ClassificationError.Reason) {
        try advance()
        try assignmentSign()
        found(.session, .setsUserVariable)
        try scanToComma()
    }

    /// The keywords GLOBAL, SESSION and LOCAL also apply to later names in the list. A prefix such as `@@global.` applies only to its own name.
    private mutating func systemVariable(_ scope: inout Scope, endingAt keyword: Keyword?) throws(ClassificationError.Reason) {
        if at(.global) || at(.session) || at(.local), try following().kind != .assign {
            scope = at(.global) ? .global : .session
            try advance()
        }
        var global = scope == .global
        var place: Int?
        if token.kind == .systemVariable {
            global = false
            try advance()
            place = token.range.lowerBound - (token.kind == .quotedName ? 1 : 0)
        }
        var name = try variableName()
        if let prefix = name.first, name.count > 1, SystemVariable.scopes.contains(prefix) {
            global = prefix == "global"
            name.removeFirst()
        } else if let place, name.count == 1 {
            guard depth == 0 else { throw .untrackedVariable }
            result.untold.append(place)
        }
        // `event_scheduler` has no session scope.
        if name.last == "event_scheduler" { global = true }
        try assignmentSign()
        try value(of: name, global: global, endingAt: keyword)
        // A variable set for one statement is restored afterwards.
        if keyword == nil, !global { found(.session, .setsSessionVariable) }
        if global { found(.serverAdministration) }
    }

    /// Parses the value and records the effects of assigning it to the variable.
    private mutating func value(of name: [String], global: Bool, endingAt keyword: Keyword?) throws(ClassificationError.Reason) {
        let literal = try literalValue(endingAt: keyword)
        if let variable = name.last { noteSetting(variable, literal, global: global, isForStatement: keyword != nil) }
        try scanToComma(or: keyword)
        if name.count == 1, SystemVariable.accessModes.contains(name[0]), !global, keyword == nil, !isInBody {
            if literal == "default" || !SystemVariable.isOn(literal) { result.facts.formUnion(.opensForWriting) }
        } else if name.contains(where: SystemVariable.isNodeOwned), global || !TrackingSettings.isOwn(name.last, literal) {
            found(.breaksReplication)
        }
        guard let variable = name.last else { return }
        switch variable {
        case "insert_id": result.setsOnce = true

        case "character_set_client" where !global: try noteCharset(literal)
        case "sql_mode" where !global: noteMode(literal, isForStatement: keyword != nil)
        case "autocommit" where !global && keyword == nil: foundTransaction(.setAutocommit(SystemVariable.isOn(literal)))
        default: return
        }
    }

    /// Returns the lowercase value if it is a single word, string or number. Returns nil for a local variable, whose value is unknown.
    private func literalValue(endingAt keyword: Keyword?) throws(ClassificationError.Reason) -> String? {
        if isLocal { return nil }
        guard token.isName || token.kind == .string || token.kind == .number, try isWholeValue(endingAt: keyword) else { return nil }
        return String(decoding: lexer.text[token.range].map(lowercased), as: UTF8.self)
    }

    private func isWholeValue(endingAt keyword: Keyword?) throws(ClassificationError.Reason) -> Bool {
        let next = try following()
        return next.kind == .end || next.isPunctuation(";") || next.isPunctuation(",") || (keyword != nil && next.keyword == keyword)
    }

    /// Parses the name or DEFAULT that follows NAMES, CHARACTER SET or CHARSET.
    private mutating func characterSet() throws(ClassificationError.Reason) {
        guard token.isName || token.kind == .string else { throw .unexpectedWord }
        try noteCharset(at(.default) ? nil : String(decoding: lowercasedContent(token), as: UTF8.self))
        try advance()
        if try accept(.collate) {
            guard token.isName || token.kind == .string else { throw .unexpectedWord }
            try advance()
        }
        found(.session, .setsSessionVariable)
    }

    /// Records a change of character set. The name is nil if it is not a literal.
    private mutating func noteCharset(_ name: String?) throws(ClassificationError.Reason) {
        let charset = name.flatMap(ClientCharset.init(name:))
        if charset == .unreadable { throw .characterSet }
        if charset != lexer.mode.charset { result.facts.formUnion(.setsCharset) }
    }

    /// Records a change of sql_mode for the session or for one statement. The value is nil if it is not a literal.
    private mutating func noteMode(_ value: String?, isForStatement: Bool) {
        let isNamed = value?.utf8.allSatisfy { isWordByte($0) || $0 == 0x2C } ?? false
        let isNumber = value?.utf8.first.map(isDigit) ?? false
        let mode = isNamed && !isNumber && value != "default" ? value.map { LexicalMode(sqlMode: $0, charset: lexer.mode.charset) } : nil
        if isForStatement { runMode = mode } else if mode != lexer.mode { result.facts.formUnion(.setsSQLMode) }
        // In a stored program or compound statement, a non-literal such as `SET sql_mode=@before` is assumed to restore the earlier mode.
        if isForStatement || isInBody && mode != nil {
            givenMode = mode == nil ? Self.unknownMode : value?.uppercased().split(separator: ",").map(String.init)
        }
    }

    private static let unknownMode = [LossySQLMode.affectingStoredPrograms] + LossySQLMode.affectingTables

    private mutating func assignmentSign() throws(ClassificationError.Reason) {
        if token.kind == .assign { return try advance() }
        try expect("=")
    }
}

private enum Scope {
    case unnamed
    case session
    case global
}
