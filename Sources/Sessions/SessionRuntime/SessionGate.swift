import Authentication
import ClusterModel
import MySQLProtocol
import NodeConfig
import NodeCore
import SessionMachine
import StatementGate

/// Classifies and checks a session's SQL with the statement gate, under the session's lexical mode and the node's role and settings.
struct SessionGate {
    private typealias ClassificationResult = Result<Statement, ClassificationError>

    let scope: SessionScope
    let connection: SessionConnection

    private var environment: SessionEnvironment { scope.environment }

    /// Returns the verdict, and the lexical mode in which the SQL was parsed.
    func verdict(on text: [UInt8], _ form: StatementForm) -> (GateVerdict, LexicalMode) {
        let localMode = connection.lexicalMode
        let (mode, otherMode) = inPlace(&scope.state) { $0.lexicalModes(local: localMode) }
        // Some C programs count the terminator of their string.
        var sql = text.last == 0 ? Array(text.dropLast()) : text
        var reading = classifyText(sql, form, mode)
        while case .success(let statement) = reading, let rewritten = rewrite(statement) {
            sql = rewritten
            reading = classifyText(rewritten, form, mode)
        }
        var verdict = GateVerdict(try? reading.get(), refusal: refusal(of: reading))
        if verdict.refusal != nil {
            verdict.isAllowedOnMaster = !environment.conditions.knowsMaster && refusal(of: reading, as: .master) == nil
        } else if let error = verdict.statement.flatMap(outdatedPreparationError) {
            verdict.refusal = error
        } else if let otherMode {
            let other = classifyText(sql, form, otherMode)
            verdict.resultInMasterMode = refusal(of: other).map { .failure($0) } ?? (try? other.get()).map { .success($0) }
        }
        return (verdict, mode)
    }

    private func rewrite(_ statement: Statement) -> [UInt8]? {
        guard statement.classification.mayNeedRewriting else { return nil }
        let (sql, kind) = (statement.sql, statement.classification)
        // The node's connections allow several statements, so the client would get a result that it does not expect.
        if let end = kind.semicolonBeforeComment, kind.statementCount == 1, scope.state.isDriverClient, !scope.state.allowsMultipleStatements {
            return Array(sql[..<end])
        }
        return kind.withExplicitSessionScope(sql) ?? (kind.namesDefiner && usesSharedPrivateAccount ? kind.replacingRootDefiner(sql) : nil)
            ?? (kind.refersToEndpoints ? scope.endpoints.substitutingReferences(in: sql, kind) : nil)
    }

    private func outdatedPreparationError(of statement: Statement) -> ReplyError? {
        guard case .execution(let values) = statement.form, let earlier = values.parsingSettings else { return nil }
        // A connection cannot leave its database, so the statement would be prepared in the current one.
        if values.database == nil, scope.localState.database != nil,
            !SessionFunctions.calledNames(in: statement.sql, mode: connection.lexicalMode).isDisjoint(with: ["database", "schema"])
        {
            return ParsingTracker.outdatedPreparation(cause: "the current database")
        }
        guard earlier !== scope.replies.parsingTracker.settings else { return nil }
        return scope.replies.parsingTracker.refusal(of: statement, login: scope.state.loginOptions, defaultSQLMode: environment.defaults.sqlMode)
    }

    /// The shared account cannot name another definer. It stands in for root, which gives a dump's objects fewer privileges, never more.
    private var usesSharedPrivateAccount: Bool { scope.identity.account == nil && environment.settings.database.mode == .private }

    /// Classifies and checks a statement whose dynamic SQL was replaced by a literal on the master. Returns nil if it has no classification.
    func classifyResolvedDynamicSQL(_ sql: [UInt8]) throws(ReplyError) -> Classification? {
        let reading = sql.withUnsafeBytes { classify($0, mode: connection.lexicalMode, prepared: scope.localState.preparedStatements) }
        if let error = refusal(of: reading.map { Statement(sql, $0) }, as: .master, gateOptions) { throw error }
        return try? reading.get()
    }

    private func classifyText(_ sql: [UInt8], _ form: StatementForm, _ mode: LexicalMode) -> ClassificationResult {
        let prepared = inPlace(&scope.state) { [role = environment.role] in $0.preparedStatements(role: role) }
        let result: Result<Classification, ClassificationError> =
            form.isText
            ? sql.withUnsafeBytes { classify($0, mode: mode, prepared: prepared) }
            : environment.classificationCache.classification(sql, mode: mode, prepared: prepared)
        return result.map { Statement(sql, $0, form: form) }
    }

    private func refusal(of reading: ClassificationResult) -> ReplyError? {
        // MariaDB gives this error for a text of only comments or semicolons.
        if case .failure(let error) = reading, error.reason == .empty {
            return ReplyError(number: 1065, state: "42000", message: Array("Query was empty".utf8))
        }
        // A forwarded statement is held to a slave's rules on the master too.
        if scope.state.isBoundToMaster { return refusal(of: reading, as: .master) }
        return (scope.state.isForwarded ? refusal(of: reading, as: .slave) : nil) ?? refusal(of: reading, as: environment.role)
    }

    private func refusal(of reading: ClassificationResult, as role: Role) -> ReplyError? {
        var options = gateOptions
        if scope.state.isDriverClient {
            options.allowsMultipleStatements = environment.settings.mysql.allowsMultiStatements && scope.state.allowsMultipleStatements
            options.clientSendsFiles = scope.state.loginOptions.allowsLocalInfile
        }
        return refusal(of: reading, as: role, options)
    }

    private func refusal(of reading: ClassificationResult, as role: Role, _ options: GateOptions) -> ReplyError? {
        let decision: GateDecision =
            switch reading {
            case .success(let statement):
                decide(statement.classification, role: role, options: options, session: connection.sessionOverrides, master: masterDescription)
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
        return (node.masterMySQLAddress?.description ?? "the MySQL port of node \(master)") + ", or set mysql.masterListen"
    }

    private var gateOptions: GateOptions {
        var options = GateOptions(
            multiStatements: environment.settings.session.allowsMultiStatements,
            files: environment.role == .master ? environment.settings.session.allowsFileAccess : scope.state.isBoundToMaster,
            sharesAccount: !scope.identity.hasAccount, values: environment.defaults.variableDefaults)
        options.isInSystemDatabase = scope.localState.database == SystemTables.databaseName
        return options
    }
}
