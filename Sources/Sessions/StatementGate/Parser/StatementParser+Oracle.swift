/// Parses the PL/SQL syntax of sql_mode ORACLE: assignments, calls without CALL, declarations before BEGIN, and
/// packages.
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
    mutating func parseOracleAssignment() throws(ClassificationError.Reason) {
        if try accept(":") {
            guard isInBody else { throw .unexpectedWord }
            try parseQualifiedName()
            return try scan()
        }
        try parseVariableAssignment()
        try expectStatementEnd()
    }

    /// Parses a procedure call without CALL, which Oracle mode allows in stored programs and compound statements.
    mutating func parseImplicitCall() throws(ClassificationError.Reason) {
        guard lexer.mode.isOracleMode, isInBody, token.isName else { throw .unknownVerb }
        try parseQualifiedName()
        guard isAtStatementEnd || token.isPunctuation("(") else { throw .unknownVerb }
        recordDDLKinds(.callOrDynamicSQL)
        try recordAndScanRest(.write, .callsRoutine)
    }

    /// Parses the declarations before BEGIN, then the block.
    mutating func parseDeclarationsAndBlock() throws(ClassificationError.Reason) {
        while !isAt(.begin) {
            try parseDeclaration()
            try expect(";")
        }
        try parseBlock()
    }

    /// Parses PACKAGE [BODY] name … {IS | AS} … END [name]. Outside Oracle mode (MariaDB 11.4 and later) there is no IS
    /// or AS.
    mutating func parsePackage() throws(ClassificationError.Reason) {
        try advance()
        let isBody = try accept(.body)
        try acceptExistenceClause()
        try parseQualifiedName()
        try parseCharacteristics()
        guard lexer.mode.isOracleMode else {
            return try withStoredBodyContext { (parser) throws(ClassificationError.Reason) in
                try parser.parseStandardPackage(isBody: isBody)
            }
        }
        guard try accept(anyOf: .is, .as) else { throw .unexpectedWord }
        try withStoredBodyContext { (parser) throws(ClassificationError.Reason) in
            try parser.parseOraclePackage(isBody: isBody)
        }
    }

    /// Parses declarations and routines, then the statements that initialize the package.
    private mutating func parseStandardPackage(isBody: Bool) throws(ClassificationError.Reason) {
        while isAt(.declare) || isAt(.procedure) || isAt(.function) {
            if isAt(.declare) { try parseDeclare() } else { try parsePackageRoutine(isBody: isBody) }
            try expect(";")
        }
        if isBody { try parseStatements(upTo: .end) }
        try expect(.end)
        if token.isName { try parseQualifiedName() }
    }

    private mutating func parseOraclePackage(isBody: Bool) throws(ClassificationError.Reason) {
        while !isAt(.end), !isAt(.begin) || !isBody {
            if isAt(.procedure) || isAt(.function) {
                try parsePackageRoutine(isBody: isBody)
            } else if isBody {
                try parseDeclaration()
            } else {
                throw .unexpectedWord
            }
            try expect(";")
        }
        if isAt(.begin) { return try parseBlock() }
        try advance()
        if token.isName { try parseQualifiedName() }
    }

    /// Parses a routine's signature and, in a package body, its implementation unless this is a forward declaration.
    private mutating func parsePackageRoutine(isBody: Bool) throws(ClassificationError.Reason) {
        let declaredBefore = localVariableNames.count
        let isFunction = isAt(.function)
        try advance()
        _ = try parseName()
        try parseParameters()
        if isFunction {
            try expect(lexer.mode.isOracleMode ? .return : .returns)
            try parseDataType()
        }
        try parseCharacteristics()
        if lexer.mode.isOracleMode {
            if isBody, try accept(anyOf: .is, .as) { try parseDeclarationsAndBlock() }
        } else if isBody, !isAtStatementEnd {
            try parseBodyStatement()
        }
        localVariableNames.removeLast(localVariableNames.count - declaredBefore)
    }
}
