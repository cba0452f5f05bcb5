package import ClusterModel
package import MySQLProtocol
package import StatementGate

/// One statement of a client, and its classification. It is a class so that passing it on copies nothing.
package final class Statement: Sendable {
    package let sql: [UInt8]
    package let classification: Classification
    package let form: StatementForm

    package init(_ sql: [UInt8], _ kind: Classification, form: StatementForm = .text) {
        self.sql = sql
        self.classification = kind
        self.form = form
    }

    package static let beginSQL: [UInt8] = Array("START TRANSACTION".utf8)
    package static let autocommitOffSQL: [UInt8] = Array("SET autocommit=0".utf8)

    /// Whether the statement is a BEGIN without options, in a spelling that every server accepts.
    var isBareBegin: Bool {
        guard classification.transactionVerb == .begin(readOnly: false), form.isText, sql.count < 32 else {
            return false
        }
        let text: [UInt8] = sql.map { (0x61...0x7a).contains($0) ? $0 - 0x20 : $0 }
        let words: ArraySlice<UInt8> = text.last == UInt8(ascii: ";") ? text.dropLast() : text[...]
        return ["BEGIN", "BEGIN WORK", "START TRANSACTION"].contains { words.elementsEqual($0.utf8) }
    }

    /// Whether the statement changes autocommit and no other variable.
    var setsOnlyAutocommit: Bool {
        guard case .setAutocommit? = classification.transactionVerb else { return false }
        return classification.sessionFacts == .setsSessionVariable && !sql.contains(UInt8(ascii: ","))
    }

    /// Whether the statement may assign DEFAULT. The classifier treats `SET autocommit=DEFAULT` as switching autocommit
    /// on.
    var mentionsDefault: Bool { String(decoding: sql, as: UTF8.self).uppercased().contains("DEFAULT") }

    /// Whether the statement changes rows, and has the same effect inside a transaction of its own as under autocommit.
    var isSimpleWrite: Bool {
        let classes: StatementClasses = [
            StatementClasses(.write), StatementClasses(.read), StatementClasses(.lockingRead),
        ]
        let facts: SessionFacts = [
            .callsFunction, .callsSleepOrBenchmark, .readsLastInsertID, .setsLastInsertID, .readsConnectionID,
            .readsUserVariable, .assignsUserVariable,
        ]
        return classification.rowChange != nil && form.executesStatement && classification.classes.isSubset(of: classes)
            && classification.sessionFacts.isSubset(of: facts)
    }

    /// Whether the statement is a query, or may contain one. Other statements leave `FOUND_ROWS()` as it is.
    package var setsFoundRows: Bool {
        let kind = classification
        let queries: StatementClasses = [StatementClasses(.read), StatementClasses(.lockingRead)]
        if !kind.sessionFacts.isDisjoint(with: [.callsRoutine, .executesPrepared]) { return true }
        if kind.hasCompoundStatement { return !kind.classes.isDisjoint(with: queries) }
        guard kind.classes.isSubset(of: queries) else { return false }
        return !kind.sessionFacts.contains(.readsDiagnostics) || !readsOnlyWarnings
    }

    /// Whether the statement changes nothing but the session's database and settings, so that it may run again on
    /// another connection.
    package var changesOnlySession: Bool {
        let kind = classification
        let facts: SessionFacts = [.setsSessionVariable, .setsCharset, .setsSQLMode, .setsReadWriteMode]
        let classes: StatementClasses = [StatementClasses(.session), StatementClasses(.transaction)]
        guard kind.classes.isSubset(of: classes), kind.sessionFacts.isSubset(of: facts) else { return false }
        // A subquery could reach a function through a view.
        return (kind.changesSettings || onlyChangesDatabase)
            && SessionFunctions.identifiers(in: sql, mode: .standard)?.contains("select") == false
    }

    /// Whether the statement is a SET of user variables, and perhaps of settings, that reads no table.
    var onlyAssignsVariables: Bool {
        let facts: SessionFacts = [
            .setsUserVariable, .readsUserVariable, .assignsUserVariable, .setsSessionVariable, .setsCharset,
            .setsSQLMode,
        ]
        let kind: Classification = classification
        guard kind.sessionFacts.contains(.setsUserVariable), kind.sessionFacts.isSubset(of: facts),
            kind.classes == StatementClasses(.session)
        else { return false }
        return SessionFunctions.identifiers(in: sql, mode: .standard)?.contains("select") == false
    }

    /// Whether the statement may call a stored procedure or function. The gate does not look for function calls in a
    /// write.
    package var mayCallRoutine: Bool {
        form.executesStatement
            && (classification.isWrite || classification.mayRunProgram
                || classification.sessionFacts.contains(.callsFunction))
    }

    /// Whether a part of the statement may have committed or changed the session before an error.
    package var mayFailWithEffects: Bool {
        form.executesStatement && (classification.mayCommit || classification.mayRunProgram)
    }

    /// Whether the statement evidently uses a table, and so replaces the warnings of earlier ones.
    package var usesTable: Bool {
        classification.rowChange != nil || !classification.mayRunProgram && SessionFunctions.namesTable(sql)
    }

    /// Whether the statement is a USE.
    package var onlyChangesDatabase: Bool { classification.database != nil }

    /// Whether the statement reads only the previous statement's warnings or errors.
    package var readsOnlyWarnings: Bool {
        ["SHOW WARNINGS", "SHOW ERRORS", "SHOW COUNT"].contains(SQLText.firstWords(2, of: sql))
    }

    /// Whether the statement reads the previous statement's counts or warnings, and cannot reach a table.
    func readsOnlyDiagnostics(mode: LexicalMode) -> Bool {
        let facts: SessionFacts = [.readsDiagnostics, .readsLastInsertID, .readsConnectionID]
        guard classification.sessionFacts.contains(.readsDiagnostics), classification.sessionFacts.isSubset(of: facts)
        else { return false }
        return readsOnlyWarnings || SessionFunctions.identifiers(in: sql, mode: mode)?.contains("from") == false
    }

    /// Whether the statement reads only the previous statement's row, warning or error count, and no table.
    package var readsOnlyDiagnosticCount: Bool {
        guard sql.count < 40 else { return false }
        let tokens = String(decoding: sql, as: UTF8.self).uppercased().split { $0.isWhitespace || $0 == ";" }
        return tokens.count == 2 && tokens[0] == "SELECT"
            && ["ROW_COUNT()", "FOUND_ROWS()", "@@WARNING_COUNT", "@@ERROR_COUNT"].contains(tokens[1])
    }
}

/// The result of classifying and checking SQL with the statement gate.
package struct GateVerdict {
    /// Nil if the text could not be classified.
    package var statement: Statement?
    /// The reason why this node may not run the statement.
    package var refusal: ReplyError?
    /// Whether a master would accept the text that this slave refuses.
    package var isAllowedOnMaster = false
    /// Whether the text is a request of several statements, which are judged one by one. The refusal then does not
    /// apply.
    package var hasSeveralStatements: Bool = false
    /// Whether the server will most likely find a syntax error in the first statement of the refused text.
    package var suggestsSyntaxError: Bool = false
    /// The result under the lexical mode that the session has on the master. Nil unless that mode differs from the
    /// local one.
    package var resultInMasterMode: Result<Statement, ReplyError>?

    package init(_ statement: Statement?, refusal: ReplyError? = nil) {
        self.statement = statement
        self.refusal = refusal
    }
}
