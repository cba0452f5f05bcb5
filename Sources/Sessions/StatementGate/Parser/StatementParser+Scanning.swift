/// Scans expressions and clauses token by token.
extension StatementParser {
    /// Scans to the end of the statement and records the effects of function calls, variables, locking clauses and INTO targets.
    mutating func scan() throws(ClassificationError.Reason) {
        try scan { _ in false }
        try expectEnd()
    }

    /// Scans to the first of the keywords outside parentheses and CASE … END. Throws at the end of the statement, unless `orEnd` is set.
    mutating func scan(to keywords: Keyword..., orEnd: Bool = false) throws(ClassificationError.Reason) {
        try scan { token in token.keyword.map(keywords.contains) ?? false }
        guard !atEnd || orEnd else { throw .unexpectedWord }
    }

    /// Scans to a comma outside parentheses, the keyword, or the end of the statement.
    mutating func scanToComma(or keyword: Keyword? = nil) throws(ClassificationError.Reason) {
        try scan { token in token.isPunctuation(",") || (keyword != nil && token.keyword == keyword) }
    }

    /// Scans from the current `(` past its matching `)`.
    mutating func scanParentheses() throws(ClassificationError.Reason) {
        var open = 0
        repeat {
            if token.isPunctuation("(") { open += 1 }
            if token.isPunctuation(")") { open -= 1 }
            guard !atEnd else { throw .unbalancedParentheses }
            try note()
        } while open > 0
    }

    @inline(__always)
    private mutating func scan(stoppingAt stops: (Token) -> Bool) throws(ClassificationError.Reason) {
        var open = 0
        var cases = 0
        while !atEnd {
            if token.kind == .punctuation {
                if token.byte == 0x28 { open += 1 }
                if token.byte == 0x29 { open -= 1 }
                guard open >= 0 else { throw .unbalancedParentheses }
            }
            if open == 0 {
                if cases == 0, stops(token) { return }
                if token.keyword == .case { cases += 1 }
                if token.keyword == .end, cases > 0 { cases -= 1 }
            }
            try note()
        }
        guard open == 0 else { throw .unbalancedParentheses }
    }

    /// Records the effects of the construct that starts at the current token, and consumes the token.
    private mutating func note() throws(ClassificationError.Reason) {
        switch token.kind {
        case .word:
            if let keyword = token.keyword { return try noteWord(keyword) }
            try noteMember()
        case .quotedName:
            try noteMember()
        case .userVariable:
            let name = token
            try advance()
            found(assignsOrReads: token.kind == .assign)
            if token.kind != .assign, result.userVariables.count < Classification.userVariablesMax {
                result.userVariables.append(lexer.decoded(name))
            }
        case .systemVariable:
            try advance()
            try noteSystemVariable()
        case .string, .number, .assign, .punctuation, .end:
            try advance()
        }
    }

    private mutating func found(assignsOrReads assigns: Bool) {
        result.facts.formUnion(assigns ? .assignsUserVariable : .readsUserVariable)
    }

    private mutating func noteWord(_ keyword: Keyword) throws(ClassificationError.Reason) {
        let (range, isMember) = (token.range, isAfterDot)
        try advance()
        if token.isPunctuation("(") {
            noteCall(keyword)
            noteCallee(range, isMember: isMember)
        }
        switch keyword {
        case .for where at(.update) || at(.share), .lock where at(.in):
            found(.lockingRead)
        case .next where at(.value):
            try advance()
            if at(.for) { found(.lockingRead, .advancesSequence) }
        case .previous where at(.value):
            try advance()
            if at(.for) { result.facts.formUnion(.readsLastValue) }
        case .sqlCalcFoundRows:
            result.facts.formUnion(.countsFoundRows)
        case .into:
            try noteTarget()
        default:
            return
        }
    }

    /// Records the target that follows INTO.
    private mutating func noteTarget() throws(ClassificationError.Reason) {
        if at(.outfile) { found(.serverFiles) }
        if at(.dumpfile), try following().kind == .string { found(.serverFiles) }
        while token.kind == .userVariable {
            result.facts.formUnion(.assignsUserVariable)
            try advance()
            guard token.isPunctuation(","), try following().kind == .userVariable else { return }
            try advance()
        }
    }

    /// A quoted or qualified name can also call a function: `` `load_file`(…) ``, `mariadb_schema.load_file(…)`.
    private mutating func noteMember() throws(ClassificationError.Reason) {
        let (range, isMember) = (token.range, isAfterDot || token.kind == .quotedName)
        try advance()
        guard token.isPunctuation("(") || lexer.mode.oracle else { return }
        if token.isPunctuation("(") { noteCallee(range, isMember: isMember) }
        guard let keyword = KeywordTable.shared.keyword(UnsafeRawBufferPointer(rebasing: lexer.text[range])) else { return }
        if token.isPunctuation("(") { return noteCall(keyword) }
        // Oracle syntax: `s.nextval`, `s.currval`.
        if keyword == .nextval { noteCall(.nextval) }
        if keyword == .currval { noteCall(.lastval) }
    }

    /// A quoted or qualified name counts as a stored function, even if it spells a built-in one.
    private mutating func noteCallee(_ name: Range<Int>, isMember: Bool) {
        if isMember || !PureFunction.isNamed(UnsafeRawBufferPointer(rebasing: lexer.text[name])) { result.facts.formUnion(.callsFunction) }
    }

    private mutating func noteCall(_ function: Keyword) {
        switch function {
        case .nextval: found(.lockingRead, .advancesSequence)
        case .setval: found(.lockingRead)
        case .lastval: result.facts.formUnion(.readsLastValue)
        case .getLock, .releaseLock, .releaseAllLocks: found(.lockingRead, .advisoryLock)
        case .loadFile: found(.serverFiles)
        case .foundRows, .rowCount: result.facts.formUnion(.readsDiagnostics)
        case .sleep, .benchmark: result.facts.formUnion(.takesTime)
        case .lastInsertID: result.facts.formUnion(.readsLastInsertID)
        case .connectionID: result.facts.formUnion(.readsConnectionID)
        default: return
        }
    }

    /// Records the system variable that follows `@@`.
    private mutating func noteSystemVariable() throws(ClassificationError.Reason) {
        let start = token.range.lowerBound - (token.kind == .quotedName ? 1 : 0) - "@@".utf8.count
        var last = self
        while try last.following().isPunctuation(".") {
            try last.advance()
            try last.advance()
        }
        let name = try variableName()
        if let endpoint = name.last.flatMap(EndpointVariables.Name.init), name.count == 1 || name.count == 2 && name[0] == "global" {
            let end = last.token.range.upperBound + (last.token.kind == .word ? 0 : 1)
            if depth == 0 {
                result.endpointReferences.append(EndpointVariables.Reference(name: endpoint, range: start..<end))
            } else {
                result.facts.formUnion(.listsVariables)
            }
        }
        switch name.last {
        case "warning_count", "error_count": result.facts.formUnion(.readsDiagnostics)
        case "last_insert_id", "identity": result.facts.formUnion(.readsLastInsertID)
        case "last_gtid": result.facts.formUnion(.readsLastGTID)
        default: return
        }
    }

    /// Consumes a system variable's `name` or `name.name.name` and returns the parts in lowercase.
    mutating func variableName() throws(ClassificationError.Reason) -> [String] {
        var parts: [String] = []
        repeat {
            // A string can name a master connection, as in `@@'m2'.slave_x`.
            if token.kind == .string {
                parts.append(String(decoding: lowercasedContent(token), as: UTF8.self))
                try advance()
            } else {
                parts.append(String(decoding: try asciiName().map(lowercased), as: UTF8.self))
            }
        } while try accept(".")
        return parts
    }
}
