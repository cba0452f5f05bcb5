/// SET, which changes variables of the session, its bodies or the server, but also characters, accounts and roles.
extension StatementParser {
    mutating func set() throws(Unsorted.Reason) {
        try advance()
        switch token.keyword {
        case .statement: try setStatement()
        case .transaction:
            try setTransaction(global: false)
            result.setsOnce = true
        default: try setAssignments()
        }
    }

    /// SET STATEMENT variable = value, … FOR statement
    private mutating func setStatement() throws(Unsorted.Reason) {
        try advance()
        let (modeBefore, givenBefore) = (runMode, givenMode)
        var scope = Scope.unnamed
        repeat { try assignment(&scope, endingAt: .for) } while try accept(",")
        result.facts.formUnion(.setsForStatement)
        try expect(.for)
        let start = self
        try nested { (parser) throws(Unsorted.Reason) in try parser.statement() }
        if runMode != lexer.mode, !isReadAgain, result.repetition.kinds.contains(.stored) { try readStored(from: start) }
        (runMode, givenMode) = (modeBefore, givenBefore)
    }

    /// The statement itself is read as the session is, but a body that it stores is read again whenever it is used: as the variables are that it was set for.
    private mutating func readStored(from start: StatementParser) throws(Unsorted.Reason) {
        guard let runMode else { throw .sqlModeInSameText }
        var again = start
        again.lexer.mode = runMode
        again.isReadAgain = true
        try again.nested { (parser) throws(Unsorted.Reason) in try parser.statement() }
        try again.expectEnd()
        result.classes.formUnion(again.result.classes)
        result.facts.formUnion(again.result.facts)
        result.repetition.formUnion(again.result.repetition)
    }

    private mutating func setAssignments() throws(Unsorted.Reason) {
        if !isInBody { callsAreCalls = true }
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

    private mutating func setTransaction(global: Bool) throws(Unsorted.Reason) {
        while !atEnd {
            if try accept(.read), at(.write), !global { result.facts.formUnion(.opensForWriting) }
            if !atEnd { try advance() }
        }
        if global { found(.serverAdministration) } else { foundTransaction(.setCharacteristics) }
    }

    /// One of a SET's list: `name = value`, but also NAMES, CHARACTER SET, PASSWORD and ROLE.
    private mutating func assignment(_ scope: inout Scope, endingAt keyword: Keyword? = nil) throws(Unsorted.Reason) {
        // SET STATEMENT knows system variables alone.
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

    /// Of a variable that a body declares, which is nobody else's.
    private mutating func localAssignment() throws(Unsorted.Reason) {
        try qualifiedName()
        try assignmentSign()
        try scanToComma()
    }

    /// As Oracle's mode has it without SET: of a variable, never of NAMES or PASSWORD.
    mutating func variableAssignment() throws(Unsorted.Reason) {
        if isLocal { return try localAssignment() }
        var scope = Scope.unnamed
        try systemVariable(&scope, endingAt: nil)
    }

    /// PASSWORD [FOR account] = value, DEFAULT ROLE name [FOR account]: `@` begins a host here.
    private mutating func accountSetting() throws(Unsorted.Reason) {
        try noteAccountRepetition(setsDefaultRole: at(.default))
        try noteAccounts(ownUnlessNamed: true)
        let facts = result.facts
        try scanToComma()
        result.facts = facts
        found(.accounts, .implicitlyCommits)
    }

    private mutating func userVariable() throws(Unsorted.Reason) {
        try advance()
        try assignmentSign()
        found(.session, .setsUserVariable)
        try scanToComma()
    }

    /// The word GLOBAL, SESSION or LOCAL holds for the names after it too; `@@global.` and its like hold for their own name.
    private mutating func systemVariable(_ scope: inout Scope, endingAt keyword: Keyword?) throws(Unsorted.Reason) {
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
            guard depth == 0 else { throw .untoldVariable }
            result.untold.append(place)
        }
        // It exists for the whole server only.
        if name.last == "event_scheduler" { global = true }
        try assignmentSign()
        try value(of: name, global: global, endingAt: keyword)
        // A variable set for one statement is set back after it.
        if keyword == nil, !global { found(.session, .setsSessionVariable) }
        if global { found(.serverAdministration) }
    }

    /// The value, with what it and the variable mean together.
    private mutating func value(of name: [String], global: Bool, endingAt keyword: Keyword?) throws(Unsorted.Reason) {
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

    /// The value's spelling in lower case where it is one word, string or number; it is not moved over. A body's variable may hold anything.
    private func literalValue(endingAt keyword: Keyword?) throws(Unsorted.Reason) -> String? {
        if isLocal { return nil }
        guard token.isName || token.kind == .string || token.kind == .number, try isWholeValue(endingAt: keyword) else { return nil }
        return String(decoding: lexer.text[token.range].map(lowercased), as: UTF8.self)
    }

    /// Whether the token is all there is of a value.
    private func isWholeValue(endingAt keyword: Keyword?) throws(Unsorted.Reason) -> Bool {
        let next = try following()
        return next.kind == .end || next.isPunctuation(";") || next.isPunctuation(",") || (keyword != nil && next.keyword == keyword)
    }

    /// After NAMES, CHARACTER SET or CHARSET: a name or DEFAULT
    private mutating func characterSet() throws(Unsorted.Reason) {
        guard token.isName || token.kind == .string else { throw .unexpectedWord }
        try noteCharset(at(.default) ? nil : String(decoding: asWritten(token), as: UTF8.self))
        try advance()
        if try accept(.collate) {
            guard token.isName || token.kind == .string else { throw .unexpectedWord }
            try advance()
        }
        found(.session, .setsSessionVariable)
    }

    /// Nil: not written out.
    private mutating func noteCharset(_ name: String?) throws(Unsorted.Reason) {
        let charset = name.flatMap(ClientCharset.init(name:))
        if charset == .unreadable { throw .characterSet }
        if charset != lexer.mode.charset { result.facts.formUnion(.setsCharset) }
    }

    /// How the server reads texts from now on, or those that the statement has it run; nil: not written out.
    private mutating func noteMode(_ value: String?, isForStatement: Bool) {
        let isNamed = value?.utf8.allSatisfy { isWordByte($0) || $0 == 0x2C } ?? false
        let isNumber = value?.utf8.first.map(isDigit) ?? false
        let mode = isNamed && !isNumber && value != "default" ? value.map { LexicalMode(sqlMode: $0, charset: lexer.mode.charset) } : nil
        if isForStatement { runMode = mode } else if mode != lexer.mode { result.facts.formUnion(.setsSQLMode) }
        // In a body `SET sql_mode=@before` sets it back.
        if isForStatement || isInBody && mode != nil {
            givenMode = mode == nil ? Self.unknownMode : value?.uppercased().split(separator: ",").map(String.init)
        }
    }

    private static let unknownMode = [TerseMode.ofBodies] + TerseMode.ofTables

    private mutating func assignmentSign() throws(Unsorted.Reason) {
        if token.kind == .assign { return try advance() }
        try expect("=")
    }
}

private enum Scope {
    case unnamed
    case session
    case global
}
