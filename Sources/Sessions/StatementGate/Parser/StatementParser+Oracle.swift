/// Parses the PL/SQL syntax of sql_mode ORACLE: assignments, calls without CALL, declarations before BEGIN, and packages.
///
/// Source: https://mariadb.com/kb/en/sql_modeoracle/, and the server's grammar (`sql_yacc.yy`, `%ifdef ORACLE`).
extension StatementParser {
    /// Whether the next tokens are `name :=`, `name.name :=` or `:NEW.name :=`.
    func isAssignment() throws(ClassificationError.Reason) -> Bool {
        var ahead = self
        _ = try ahead.accept(":")
        guard ahead.token.isName else { return false }
        repeat {
            guard ahead.token.isName else { return false }
            try ahead.advance()
        } while try ahead.accept(".")
        return ahead.token.kind == .assign
    }

    /// Parses an assignment. As in SET, a target that is not a local variable is a system variable.
    mutating func oracleAssignment() throws(ClassificationError.Reason) {
        if try accept(":") {
            guard isInBody else { throw .unexpectedWord }
            try qualifiedName()
            return try scan()
        }
        try variableAssignment()
        try expectEnd()
    }

    /// Parses a procedure call without CALL, which Oracle mode allows in stored programs and compound statements.
    mutating func directCall() throws(ClassificationError.Reason) {
        guard lexer.mode.oracle, isInBody, token.isName else { throw .unknownVerb }
        try qualifiedName()
        guard atEnd || token.isPunctuation("(") else { throw .unknownVerb }
        repeats(.hidden)
        try rest(.write, .callsRoutine)
    }

    /// Parses the declarations before BEGIN, then the block.
    mutating func declaredBlock() throws(ClassificationError.Reason) {
        while !at(.begin) {
            try declared()
            try expect(";")
        }
        try block()
    }

    /// Parses PACKAGE [BODY] name … {IS | AS} … END [name]. Outside Oracle mode (MariaDB 11.4 and later) there is no IS or AS.
    mutating func package() throws(ClassificationError.Reason) {
        try advance()
        let isBody = try accept(.body)
        try acceptExistenceClause()
        try qualifiedName()
        try characteristics()
        guard lexer.mode.oracle else {
            return try stored { (parser) throws(ClassificationError.Reason) in try parser.standardPackageContent(isBody: isBody) }
        }
        guard try accept(anyOf: .is, .as) else { throw .unexpectedWord }
        try stored { (parser) throws(ClassificationError.Reason) in try parser.packageContent(isBody: isBody) }
    }

    /// Parses declarations and routines, then the statements that initialize the package.
    private mutating func standardPackageContent(isBody: Bool) throws(ClassificationError.Reason) {
        while at(.declare) || at(.procedure) || at(.function) {
            if at(.declare) { try declaration() } else { try packageRoutine(isBody: isBody) }
            try expect(";")
        }
        if isBody { try statements(upTo: .end) }
        try expect(.end)
        if token.isName { try qualifiedName() }
    }

    private mutating func packageContent(isBody: Bool) throws(ClassificationError.Reason) {
        while !at(.end), !at(.begin) || !isBody {
            if at(.procedure) || at(.function) {
                try packageRoutine(isBody: isBody)
            } else if isBody {
                try declared()
            } else {
                throw .unexpectedWord
            }
            try expect(";")
        }
        if at(.begin) { return try block() }
        try advance()
        if token.isName { try qualifiedName() }
    }

    /// Parses a routine's signature and, in a package body, its implementation unless this is a forward declaration.
    private mutating func packageRoutine(isBody: Bool) throws(ClassificationError.Reason) {
        let declaredBefore = locals.count
        let isFunction = at(.function)
        try advance()
        _ = try name()
        try parameters()
        if isFunction {
            try expect(lexer.mode.oracle ? .return : .returns)
            try type()
        }
        try characteristics()
        if lexer.mode.oracle {
            if isBody, try accept(anyOf: .is, .as) { try declaredBlock() }
        } else if isBody, !atEnd {
            try bodyStatement()
        }
        locals.removeLast(locals.count - declaredBefore)
    }
}
