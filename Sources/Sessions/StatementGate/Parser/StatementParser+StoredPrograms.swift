/// Parses procedures, functions, triggers and events. Every statement in the body contributes to the classification.
extension StatementParser {
    /// Parses a procedure definition, starting at PROCEDURE.
    mutating func parseProcedure() throws(ClassificationError.Reason) {
        try advance()
        try acceptExistenceClause()
        try parseQualifiedName()
        try parseRoutine()
    }

    /// Parses a function definition, starting at FUNCTION or AGGREGATE. With SONAME, the statement loads a library into
    /// the server.
    mutating func parseFunction() throws(ClassificationError.Reason) {
        _ = try accept(.aggregate)
        try expect(.function)
        try acceptExistenceClause()
        try parseQualifiedName()
        try parseRoutine { (parser) throws(ClassificationError.Reason) in
            guard try parser.accept(anyOf: .returns, .return) else { throw .unexpectedWord }
            try parser.parseDataType()
        }
    }

    /// Parses a routine's parameters, return type, characteristics and body.
    private mutating func parseRoutine(
        returning: (inout StatementParser) throws(ClassificationError.Reason) -> Void = { _ in }
    )
        throws(ClassificationError
        .Reason)
    {
        let declaredBefore = localVariableNames.count
        try parseParameters()
        try returning(&self)
        if isAt(.soname) { return try recordAndScanRest(.breaksReplication) }
        try parseCharacteristics()
        if lexer.mode.isOracleMode {
            guard try accept(anyOf: .is, .as) else { throw .unexpectedWord }
            try withStoredBodyContext { (parser) throws(ClassificationError.Reason) in
                try parser.parseDeclarationsAndBlock()
            }
        } else {
            try parseStoredBody()
        }
        localVariableNames.removeLast(localVariableNames.count - declaredBefore)
    }

    /// Parses name {BEFORE | AFTER} {INSERT | UPDATE [OF columns] | DELETE} [OR …] ON table FOR EACH ROW
    /// [{FOLLOWS | PRECEDES} name] body.
    mutating func parseTrigger() throws(ClassificationError.Reason) {
        try advance()
        try acceptExistenceClause()
        try parseQualifiedName()
        guard try accept(anyOf: .before, .after) else { throw .unexpectedWord }
        repeat {
            guard try accept(anyOf: .insert, .update, .delete) else { throw .unexpectedWord }
            if try accept(.of) { repeat { _ = try parseName() } while try accept(",") }
        } while try accept(.or)
        try expect(.on)
        try parseQualifiedName()
        try expect(.for)
        try expect(.each)
        try expect(.row)
        if try accept(anyOf: .follows, .precedes) { _ = try parseName() }
        try parseStoredBody()
    }

    /// Parses CREATE or ALTER EVENT, starting at EVENT: the schedule and options, then the DO clause, which is optional
    /// in ALTER.
    mutating func parseEvent() throws(ClassificationError.Reason) {
        result.changesEvents = true
        record(.tableDefinition, .implicitlyCommits)
        try scan(to: .do, orEnd: true)
        if try accept(.do) { try parseStoredBody() }
    }

    private mutating func parseStoredBody() throws(ClassificationError.Reason) {
        try withStoredBodyContext { (parser) throws(ClassificationError.Reason) in try parser.parseBodyStatement() }
    }

    /// Runs `read` on a stored program's body and discards the session effects, which occur when the program is called,
    /// not when it is defined.
    mutating func withStoredBodyContext(_ read: (inout StatementParser) throws(ClassificationError.Reason) -> Void)
        throws(ClassificationError.Reason)
    {
        let before = result
        let preparedBefore = preparedInText
        result.determinism.ddlKinds = []
        result.sessionFacts = []
        result.preparations = []
        try withBodyContext(read)
        result.classes.subtract([StatementClasses(.session), StatementClasses(.transaction)])
        result.classes.formUnion(before.classes)
        result.sessionFacts = before.sessionFacts
        result.preparations = before.preparations
        preparedInText = preparedBefore
        result.database = before.database
        let inside = result.determinism.ddlKinds
        result.determinism.ddlKinds = before.determinism.ddlKinds.union(
            inside.intersection([.storedCreateFromQuery, .lossySQLMode])
        )
        if inside.contains(.createFromQuery) { recordDDLKinds(.storedCreateFromQuery) }
        record(.tableDefinition, .implicitlyCommits)
    }

    /// Parses a data type and its attributes.
    mutating func parseDataType() throws(ClassificationError.Reason) {
        try parseQualifiedName()
        // An anchored type: `TYPE OF t.a` or `ROW TYPE OF t`.
        if try peekNextToken().keyword == .of { try advance() }
        if try accept(.of) { try parseQualifiedName() }
        // An anchored type in Oracle mode: `t.a%TYPE`.
        if try accept("%") { _ = try parseName() }
        while true {
            if token.isPunctuation("(") {
                try scanParentheses()
            } else if try accept(anyOf: .character, .charset, .collate) {
                _ = try accept(.set)
                if token.kind == .string { try advance() } else { _ = try parseName() }
            } else if try !accept(
                anyOf: .unsigned,
                .signed,
                .zerofill,
                .precision,
                .varying,
                .binary,
                .ascii,
                .unicode,
                .byte
            ) {
                return
            }
        }
    }

    /// Consumes a routine's characteristics: COMMENT 'text', LANGUAGE SQL, [NOT] DETERMINISTIC, {CONTAINS | NO | READS
    /// | MODIFIES} SQL [DATA], SQL SECURITY {DEFINER | INVOKER}, AUTHID {DEFINER | CURRENT_USER}.
    mutating func parseCharacteristics() throws(ClassificationError.Reason) {
        while true {
            if try accept(.comment) {
                guard token.kind == .string else { throw .unexpectedWord }
                try advance()
            } else if try accept(anyOf: .language, .contains, .no) {
                try expect(.sql)
            } else if try accept(anyOf: .reads, .modifies) {
                try expect(.sql)
                try expect(.data)
            } else if try accept(.sql) {
                try expect(.security)
                guard try accept(anyOf: .definer, .invoker) else { throw .unexpectedWord }
            } else if try accept(.authid) {
                _ = try parseName()
            } else if try accept(.not) {
                try expect(.deterministic)
            } else if try !accept(.deterministic) {
                return
            }
        }
    }
}
