/// Parses procedures, functions, triggers and events. Every statement in the body contributes to the classification.
extension StatementParser {
    /// Parses a procedure definition, starting at PROCEDURE.
    mutating func procedure() throws(ClassificationError.Reason) {
        try advance()
        try acceptExistenceClause()
        try qualifiedName()
        try routine()
    }

    /// Parses a function definition, starting at FUNCTION or AGGREGATE. With SONAME, the statement loads a library into the server.
    mutating func function() throws(ClassificationError.Reason) {
        _ = try accept(.aggregate)
        try expect(.function)
        try acceptExistenceClause()
        try qualifiedName()
        try routine { (parser) throws(ClassificationError.Reason) in
            guard try parser.accept(anyOf: .returns, .return) else { throw .unexpectedWord }
            try parser.type()
        }
    }

    /// Parses a routine's parameters, return type, characteristics and body.
    private mutating func routine(returning: (inout StatementParser) throws(ClassificationError.Reason) -> Void = { _ in }) throws(ClassificationError
        .Reason)
    {
        let declaredBefore = locals.count
        try parameters()
        try returning(&self)
        if at(.soname) { return try rest(.breaksReplication) }
        try characteristics()
        if lexer.mode.oracle {
            guard try accept(anyOf: .is, .as) else { throw .unexpectedWord }
            try stored { (parser) throws(ClassificationError.Reason) in try parser.declaredBlock() }
        } else {
            try storedBody()
        }
        locals.removeLast(locals.count - declaredBefore)
    }

    /// Parses name {BEFORE | AFTER} {INSERT | UPDATE [OF columns] | DELETE} ON table FOR EACH ROW [{FOLLOWS | PRECEDES} name] body.
    mutating func trigger() throws(ClassificationError.Reason) {
        try advance()
        try acceptExistenceClause()
        try qualifiedName()
        guard try accept(anyOf: .before, .after), try accept(anyOf: .insert, .update, .delete) else { throw .unexpectedWord }
        if try accept(.of) { repeat { _ = try name() } while try accept(",") }
        try expect(.on)
        try qualifiedName()
        try expect(.for)
        try expect(.each)
        try expect(.row)
        if try accept(anyOf: .follows, .precedes) { _ = try name() }
        try storedBody()
    }

    /// Parses CREATE or ALTER EVENT, starting at EVENT: the schedule and options, then the DO clause, which is optional in ALTER.
    mutating func event() throws(ClassificationError.Reason) {
        found(.tableDefinition, .implicitlyCommits)
        try scan(to: .do, orEnd: true)
        if try accept(.do) { try storedBody() }
    }

    private mutating func storedBody() throws(ClassificationError.Reason) {
        try stored { (parser) throws(ClassificationError.Reason) in try parser.bodyStatement() }
    }

    /// Runs `read` on a stored program's body and discards the session effects, which occur when the program is called, not when it is defined.
    mutating func stored(_ read: (inout StatementParser) throws(ClassificationError.Reason) -> Void) throws(ClassificationError.Reason) {
        let before = result
        let preparedBefore = preparedHere
        result.determinism.kinds = []
        result.facts = []
        result.preparations = []
        try inBody(read)
        result.classes.subtract([StatementClasses(.session), StatementClasses(.transaction)])
        result.classes.formUnion(before.classes)
        result.facts = before.facts
        result.preparations = before.preparations
        preparedHere = preparedBefore
        result.database = before.database
        let inside = result.determinism.kinds
        result.determinism.kinds = before.determinism.kinds.union(inside.intersection([.storedFromQuery, .lossySQLMode]))
        if inside.contains(.createFromQuery) { repeats(.storedFromQuery) }
        found(.tableDefinition, .implicitlyCommits)
    }

    /// Parses a data type and its attributes.
    mutating func type() throws(ClassificationError.Reason) {
        try qualifiedName()
        // An anchored type: `TYPE OF t.a` or `ROW TYPE OF t`.
        if try following().keyword == .of { try advance() }
        if try accept(.of) { try qualifiedName() }
        // An anchored type in Oracle mode: `t.a%TYPE`.
        if try accept("%") { _ = try name() }
        while true {
            if token.isPunctuation("(") {
                try scanParentheses()
            } else if try accept(anyOf: .character, .charset, .collate) {
                _ = try accept(.set)
                if token.kind == .string { try advance() } else { _ = try name() }
            } else if try !accept(anyOf: .unsigned, .signed, .zerofill, .precision, .varying, .binary, .ascii, .unicode, .byte) {
                return
            }
        }
    }

    /// Consumes a routine's characteristics: COMMENT 'text', LANGUAGE SQL, [NOT] DETERMINISTIC, {CONTAINS | NO | READS | MODIFIES} SQL [DATA],
    /// SQL SECURITY {DEFINER | INVOKER}, AUTHID {DEFINER | CURRENT_USER}.
    mutating func characteristics() throws(ClassificationError.Reason) {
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
                _ = try name()
            } else if try accept(.not) {
                try expect(.deterministic)
            } else if try !accept(.deterministic) {
                return
            }
        }
    }
}
