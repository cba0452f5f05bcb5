import Authentication
import ClusterModel
import MySQLProtocol
import NodeConfig
import NodeCore
import SessionMachine
import StatementGate

/// Classifies and checks a session's SQL with the statement gate, under the session's lexical mode and the node's role
/// and settings.
struct SessionGate {
    private typealias ClassificationResult = Result<Statement, ClassificationError>

    let scope: SessionScope
    let connection: SessionConnection

    private var environment: SessionEnvironment { scope.environment }

    private var lexicalModes: (primary: LexicalMode, other: LexicalMode?) {
        let localMode: LexicalMode = connection.lexicalMode
        return inPlace(&scope.state) { $0.lexicalModes(local: localMode) }
    }

    /// The mode in which the session's next statement is parsed.
    var lexicalMode: LexicalMode { lexicalModes.primary }

    func makeSplitter(_ sql: [UInt8]) -> RequestSplitter {
        RequestSplitter(sql, mode: lexicalMode, serverVersion: environment.node.databaseVersion)
    }

    /// Returns the verdict, and the lexical mode in which the SQL was parsed. The verdict's statement is always a
    /// single one.
    func verdict(on text: [UInt8], _ form: StatementForm) -> (GateVerdict, LexicalMode) {
        let (mode, otherMode) = lexicalModes
        // Some C programs count the terminator of their string.
        var sql = text.last == 0 ? Array(text.dropLast()) : text
        var reading = classifyText(sql, form, mode)
        while case .success(let statement) = reading, let rewritten = rewrite(statement) {
            sql = rewritten
            reading = classifyText(rewritten, form, mode)
        }
        if case .failure(let error) = reading { return (verdict(onUnclassified: sql, form, error), mode) }
        var verdict = GateVerdict(try? reading.get(), refusal: refusal(of: reading))
        if verdict.refusal != nil {
            verdict.isAllowedOnMaster = !environment.conditions.knowsMaster && refusal(of: reading, as: .master) == nil
        } else if let error = verdict.statement.flatMap(outdatedPreparationError) {
            verdict.refusal = error
        } else if let otherMode {
            let other = classifyText(sql, form, otherMode)
            verdict.resultInMasterMode =
                refusal(of: other).map { .failure($0) } ?? (try? other.get()).map { .success($0) }
        }
        return (verdict, mode)
    }

    /// A text that is not one statement is refused, unless it can be split.
    private func verdict(onUnclassified sql: [UInt8], _ form: StatementForm, _ error: ClassificationError)
        -> GateVerdict
    {
        let maySplit: Bool = form.isText && allowsMultipleStatements
        if !maySplit || obeysSlaveRules, let verdict = verdict(refusingWhole: sql, maySplit: maySplit) {
            return verdict
        }
        var verdict: GateVerdict = GateVerdict(nil, refusal: refusal(of: .failure(error)))
        verdict.suggestsSyntaxError = error.reason.suggestsSyntaxError
        let isRequest: Bool = scope.splitRequest == nil && !scope.replies.isMuted
        verdict.hasSeveralStatements =
            maySplit && isRequest && makeSplitter(sql).hasSeveralStatements(mode: lexicalMode)
        return verdict
    }

    /// Judges all statements of a request before any runs, so that a request that a slave refuses has no effect.
    private func verdict(refusingWhole sql: [UInt8], maySplit: Bool) -> GateVerdict? {
        let modes: (primary: LexicalMode, other: LexicalMode?) = lexicalModes
        let prepared: PreparedStatements = scope.state.preparedStatements(role: environment.role)
        for mode in [modes.primary, modes.other].compactMap(\.self) {
            let reading: ClassificationResult = sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared) }.map
            { Statement(sql, $0) }
            guard let error = refusal(of: reading, maySplit: maySplit) else { continue }
            var verdict: GateVerdict = GateVerdict(nil, refusal: error)
            verdict.isAllowedOnMaster =
                !environment.conditions.knowsMaster && refusal(of: reading, as: .master, maySplit: maySplit) == nil
            return verdict
        }
        return nil
    }

    private var obeysSlaveRules: Bool {
        !scope.state.isBoundToMaster && (scope.state.isForwarded || environment.role == .slave)
    }

    private var allowsMultipleStatements: Bool {
        guard scope.state.isDriverClient else { return environment.settings.session.allowsMultiStatements }
        return environment.settings.mysql.allowsMultiStatements && scope.state.allowsMultipleStatements
    }

    /// Returns the refusal of a statement that `verdict` has accepted only on the condition that its procedures run no
    /// DDL.
    func refusalIfCallReachesDDL(_ statement: Statement) -> ReplyError? {
        refusal(of: .success(statement), as: .master, gateOptions)
    }

    private func rewrite(_ statement: Statement) -> [UInt8]? {
        guard statement.classification.mayNeedRewriting else { return nil }
        let sql: [UInt8] = statement.sql
        let kind: Classification = statement.classification
        // The node's connections allow several statements, so the client would get a result that it does not expect.
        if let end = kind.semicolonBeforeComment, scope.state.isDriverClient, !scope.state.allowsMultipleStatements {
            return Array(sql[..<end])
        }
        return kind.withExplicitSessionScope(sql)
            ?? (kind.namesDefiner && usesSharedPrivateAccount ? kind.replacingRootDefiner(sql) : nil)
            ?? (kind.refersToEndpoints ? scope.endpoints.substitutingReferences(in: sql, kind) : nil)
    }

    private func outdatedPreparationError(of statement: Statement) -> ReplyError? {
        guard case .execution(let values) = statement.form, let earlier = values.parsingSettings else { return nil }
        // A connection cannot leave its database, so the statement would be prepared in the current one.
        if values.database == nil, scope.localState.database != nil,
            !SessionFunctions.calledNames(in: statement.sql, mode: connection.lexicalMode).isDisjoint(with: [
                "database", "schema",
            ])
        {
            return ParsingTracker.outdatedPreparation(cause: "the current database")
        }
        guard earlier !== scope.replies.parsingTracker.settings else { return nil }
        return scope.replies.parsingTracker.refusal(
            of: statement,
            login: scope.state.loginOptions,
            defaultSQLMode: environment.defaults.sqlMode
        )
    }

    /// The shared account cannot name another definer. It stands in for root, which gives a dump's objects fewer
    /// privileges, never more.
    private var usesSharedPrivateAccount: Bool {
        scope.identity.account == nil && environment.settings.database.mode == .private
    }

    /// Classifies and checks a statement whose dynamic SQL was replaced by a literal on the master. Returns nil if it
    /// has no classification.
    func classifyResolvedDynamicSQL(_ sql: [UInt8]) throws(ReplyError) -> Classification? {
        let reading = sql.withUnsafeBytes {
            classify($0, mode: connection.lexicalMode, prepared: scope.localState.preparedStatements)
        }
        if let error = refusal(of: reading.map { Statement(sql, $0) }, as: .master, gateOptions) { throw error }
        return try? reading.get()
    }

    private func classifyText(_ sql: [UInt8], _ form: StatementForm, _ mode: LexicalMode) -> ClassificationResult {
        let prepared = inPlace(&scope.state) { [role = environment.role] in $0.preparedStatements(role: role) }
        let result: Result<Classification, ClassificationError> =
            form.isText
            ? sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared, isSingle: true) }
            : environment.classificationCache.classification(sql, mode: mode, prepared: prepared)
        return result.map { Statement(sql, $0, form: form) }
    }

    private func refusal(of reading: ClassificationResult, maySplit: Bool = false) -> ReplyError? {
        // MariaDB gives this error for a text of only comments or semicolons.
        if case .failure(let error) = reading, error.reason == .empty {
            return ReplyError(number: 1065, state: "42000", message: Array("Query was empty".utf8))
        }
        // A forwarded statement is held to a slave's rules on the master too.
        if scope.state.isBoundToMaster { return refusal(of: reading, as: .master, maySplit: maySplit) }
        if scope.state.isForwarded, let error = refusal(of: reading, as: .slave, maySplit: maySplit) { return error }
        return refusal(of: reading, as: environment.role, maySplit: maySplit)
    }

    private func refusal(of reading: ClassificationResult, as role: Role, maySplit: Bool = false) -> ReplyError? {
        var options = gateOptions
        options.allowsMultipleStatements = maySplit
        options.checksCalledRoutines = true
        if scope.state.isDriverClient { options.clientSendsFiles = scope.state.loginOptions.allowsLocalInfile }
        return refusal(of: reading, as: role, options)
    }

    private func refusal(of reading: ClassificationResult, as role: Role, _ options: GateOptions) -> ReplyError? {
        let decision: GateDecision =
            switch reading {
            case .success(let statement):
                decide(
                    statement.classification,
                    role: role,
                    options: options,
                    session: connection.sessionOverrides,
                    master: masterDescription
                )
            case .failure(let error): decide(.failure(error), role: role, options: options, master: masterDescription)
            }
        guard case .refuse(let refusal) = decision else { return nil }
        return ReplyError(ProtocolErrorCode(rawValue: refusal.code.rawValue) ?? .unknownStatement, refusal.message)
    }

    /// The place where this client can reach the master in its own protocol, for a refusal's advice.
    private var masterDescription: String {
        let node = environment.node
        guard scope.state.isDriverClient else { return node.masterDescription }
        if let port = node.masterPortAddress { return "\(port), this node's master port" }
        guard let master = node.masterAddress else { return node.masterDescription }
        return (node.masterMySQLAddress?.description ?? "the MySQL port of node \(master)")
            + ", or set mysql.masterListen"
    }

    private var gateOptions: GateOptions {
        var options = GateOptions(
            files: environment.role == .master
                ? environment.settings.session.allowsFileAccess : scope.state.isBoundToMaster,
            sharesAccount: !scope.identity.hasAccount,
            values: environment.defaults.variableDefaults
        )
        options.isInSystemDatabase = scope.localState.database == SystemTables.databaseName
        return options
    }
}
