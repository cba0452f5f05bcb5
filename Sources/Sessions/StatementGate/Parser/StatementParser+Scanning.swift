/// Scans expressions and clauses token by token.
extension StatementParser {
    /// Scans to the end of the statement and records the effects of function calls, variables, locking clauses and INTO
    /// targets.
    mutating func scan() throws(ClassificationError.Reason) {
        try scan { _ in false }
        try expectStatementEnd()
    }

    /// Scans to the first of the keywords outside parentheses and CASE … END. Throws at the end of the statement,
    /// unless `orEnd` is set.
    mutating func scan(to keywords: Keyword..., orEnd: Bool = false) throws(ClassificationError.Reason) {
        try scan { token in token.keyword.map(keywords.contains) ?? false }
        guard !isAtStatementEnd || orEnd else { throw .unexpectedWord }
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
            guard !isAtStatementEnd else { throw .unbalancedParentheses }
            try scanToken()
        } while open > 0
    }

    @inline(__always)
    private mutating func scan(stoppingAt stops: (Token) -> Bool) throws(ClassificationError.Reason) {
        var open = 0
        var cases = 0
        while !isAtStatementEnd {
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
            try scanToken()
        }
        guard open == 0 else { throw .unbalancedParentheses }
    }

    /// Records the effects of the construct that starts at the current token, and consumes the token.
    private mutating func scanToken() throws(ClassificationError.Reason) {
        switch token.kind {
        case .word:
            if let keyword = token.keyword { return try scanKeyword(keyword) }
            try scanIdentifier()
        case .quotedName:
            try scanIdentifier()
        case .userVariable:
            let name = token
            try advance()
            record(assignsOrReads: token.kind == .assign)
            if token.kind != .assign, result.userVariables.count < Classification.userVariablesMax {
                result.userVariables.append(lexer.decoded(name))
            }
        case .systemVariable:
            try advance()
            try scanSystemVariable()
        case .string, .number, .assign, .punctuation, .end:
            try advance()
        }
    }

    private mutating func record(assignsOrReads assigns: Bool) {
        result.sessionFacts.formUnion(assigns ? .assignsUserVariable : .readsUserVariable)
    }

    private mutating func scanKeyword(_ keyword: Keyword) throws(ClassificationError.Reason) {
        let range = token.range
        let isMember = isAfterDot
        try advance()
        if token.isPunctuation("(") {
            recordBuiltInCall(keyword)
            detectStoredFunctionCall(range, isMember: isMember)
        }
        switch keyword {
        case .for where isAt(.update) || isAt(.share), .lock where isAt(.in):
            record(.lockingRead)
        case .next where isAt(.value):
            try advance()
            if isAt(.for) { record(.lockingRead, .advancesSequence) }
        case .previous where isAt(.value):
            try advance()
            if isAt(.for) { result.sessionFacts.formUnion(.readsLastSequenceValue) }
        case .sqlCalcFoundRows:
            result.sessionFacts.formUnion(.countsFoundRows)
        case .returning:
            result.hasReturningClause = true
        case .curdate, .curtime, .currentDate, .currentTime, .currentTimestamp, .localtime, .localtimestamp, .now,
            .unixTimestamp, .utcDate, .utcTime, .utcTimestamp, .rand:
            result.usesClockOrRandom = true
        case .into:
            try scanIntoTarget()
        default:
            return
        }
    }

    /// Records the target that follows INTO.
    private mutating func scanIntoTarget() throws(ClassificationError.Reason) {
        if isAt(.outfile) { record(.serverFiles) }
        if isAt(.dumpfile), try peekNextToken().kind == .string { record(.serverFiles) }
        while token.kind == .userVariable {
            result.sessionFacts.formUnion(.assignsUserVariable)
            try advance()
            guard token.isPunctuation(","), try peekNextToken().kind == .userVariable else { return }
            try advance()
        }
    }

    /// A quoted or qualified name can also call a function: `` `load_file`(…) ``, `mariadb_schema.load_file(…)`.
    private mutating func scanIdentifier() throws(ClassificationError.Reason) {
        let range = token.range
        let isMember = isAfterDot || token.kind == .quotedName
        try advance()
        guard token.isPunctuation("(") || lexer.mode.isOracleMode else { return }
        if token.isPunctuation("(") { detectStoredFunctionCall(range, isMember: isMember) }
        guard let keyword = KeywordTable.shared.keyword(UnsafeRawBufferPointer(rebasing: lexer.text[range])) else {
            return
        }
        if token.isPunctuation("(") { return recordBuiltInCall(keyword) }
        // Oracle syntax: `s.nextval`, `s.currval`.
        if keyword == .nextval { recordBuiltInCall(.nextval) }
        if keyword == .currval { recordBuiltInCall(.lastval) }
    }

    /// A quoted or qualified name counts as a stored function, even if it spells a built-in one.
    private mutating func detectStoredFunctionCall(_ name: Range<Int>, isMember: Bool) {
        if isMember || !PureFunction.contains(UnsafeRawBufferPointer(rebasing: lexer.text[name])) {
            result.sessionFacts.formUnion(.callsFunction)
        }
    }

    private mutating func recordBuiltInCall(_ function: Keyword) {
        switch function {
        case .nextval: record(.lockingRead, .advancesSequence)
        case .setval: record(.lockingRead)
        case .lastval: result.sessionFacts.formUnion(.readsLastSequenceValue)
        case .getLock, .releaseLock, .releaseAllLocks: record(.lockingRead, .advisoryLock)
        case .isFreeLock, .isUsedLock: result.sessionFacts.formUnion(.readsNamedLocks)
        case .loadFile: record(.serverFiles)
        case .foundRows, .rowCount: result.sessionFacts.formUnion(.readsDiagnostics)
        case .sleep, .benchmark: result.sessionFacts.formUnion(.callsSleepOrBenchmark)
        case .lastInsertID:
            let hasArgument = (try? peekNextToken())?.isPunctuation(")") == false
            result.sessionFacts.formUnion(hasArgument ? [.readsLastInsertID, .setsLastInsertID] : .readsLastInsertID)
        case .connectionID: result.sessionFacts.formUnion(.readsConnectionID)
        default: return
        }
    }

    /// Records the system variable that follows `@@`.
    private mutating func scanSystemVariable() throws(ClassificationError.Reason) {
        let start = token.range.lowerBound - (token.kind == .quotedName ? 1 : 0) - "@@".utf8.count
        var last = self
        while try last.peekNextToken().isPunctuation(".") {
            try last.advance()
            try last.advance()
        }
        let name = try parseVariableName()
        if let endpoint = name.last.flatMap(EndpointVariables.Name.init),
            name.count == 1 || name.count == 2 && endpoint.scopes.contains(name[0])
        {
            let end = last.token.range.upperBound + (last.token.kind == .word ? 0 : 1)
            if dynamicSQLDepth == 0 {
                result.endpointReferences.append(EndpointVariables.Reference(name: endpoint, range: start..<end))
            } else {
                result.sessionFacts.formUnion(.listsVariables)
            }
        }
        switch name.last {
        case "warning_count", "error_count": result.sessionFacts.formUnion(.readsDiagnostics)
        case "last_insert_id", "identity": result.sessionFacts.formUnion(.readsLastInsertID)
        case "last_gtid": result.sessionFacts.formUnion(.readsLastGTID)
        default: return
        }
    }

    /// Consumes a system variable's `name` or `name.name.name` and returns the parts in lowercase.
    mutating func parseVariableName() throws(ClassificationError.Reason) -> [String] {
        var parts: [String] = []
        repeat {
            // A string can name a master connection, as in `@@'m2'.slave_x`.
            if token.kind == .string {
                parts.append(String(decoding: lowercasedContent(token), as: UTF8.self))
                try advance()
            } else {
                parts.append(String(decoding: try parseASCIIName().map(lowercased), as: UTF8.self))
            }
        } while try accept(".")
        return parts
    }
}
